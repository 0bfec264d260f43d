//! The async client API: handles to a server, a database, a cursor and a pub/sub subscriber, whose operations are RPCs.

mod client;
mod database;
mod gateway;
mod inbox;
mod pages;
mod subscriber;

pub use client::AsyncClient;
pub use database::AsyncRemoteDatabase;
pub use gateway::GatewayBody;
pub use subscriber::AsyncRemoteSubscriber;
