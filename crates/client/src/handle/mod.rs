//! Remote handles: a storage, a database and a subscriber whose operations are requests to a server.

mod client;
mod database;
mod gateway;
mod pages;
mod subscriber;

pub use client::AsyncClient;
pub use database::AsyncRemoteDatabase;
pub use gateway::GatewayBody;
pub use subscriber::AsyncRemoteSubscriber;
