//! BonsaiDb for programs that serve others.
//!
//! A [`Server`] is a storage that clients reach by QUIC ([`listen_on`](CustomServer::listen_on)), by WebSockets
//! ([`listen_for_websockets_on`](CustomServer::listen_for_websockets_on)) and by a socket of this machine
//! ([`listen_on_socket`](CustomServer::listen_on_socket)). What they may do before they log in is up to
//! [`default_permissions`](ServerConfiguration::default_permissions), and nothing unless set.

// The derive macros name this crate by its own name, also inside of it.
extern crate self as bonsaidb_server;

#[cfg(feature = "acme")]
mod acme;
pub mod api;
mod backend;
mod calls;
mod certificates;
#[cfg(feature = "cli")]
pub mod cli;
mod client;
#[cfg(feature = "cluster")]
pub mod cluster;
mod configuration;
mod connection;
mod database;
mod error;
#[cfg(feature = "http")]
mod health;
mod hooks;
#[cfg(feature = "http")]
mod http;
mod listen;
#[cfg(feature = "gateway")]
mod live;
mod login_limiter;
#[cfg_attr(not(feature = "http"), allow(dead_code))] // They are counted all the same.
mod metrics;
mod outcomes;
mod quota;
mod resuming;
mod server;
mod service;
mod shutdown;
mod sync;
mod web_session;
mod write_alarm;

#[cfg(feature = "acme")]
pub use acme::{
    AcmeConfiguration, LETS_ENCRYPT_PRODUCTION_DIRECTORY, LETS_ENCRYPT_STAGING_DIRECTORY,
};
pub use backend::{Backend, ConnectionHandling, NoBackend};
pub use bonsaidb_core as core;
pub use bonsaidb_local as local;
/// Certificates and keys.
pub use bonsaidb_wire::tls as fabruic;
#[cfg(feature = "websockets")]
pub use bonsaidb_wire::websocket;
#[doc(hidden)]
pub use certificates::HOSTED;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub use cli::CONTROL_SOCKET;
pub use client::{ConnectedClient, LockedClientDataGuard, Transport};
pub use configuration::{DefaultPermissions, ServerConfiguration};
pub use database::ServerDatabase;
pub use error::{BackendError, Error};
#[cfg(feature = "http")]
pub use http::{Http, HttpBody, TrustedProxies};
pub use listen::BonsaiListenConfig;
pub use server::{CustomServer, Server};
pub use service::{ApplicationProtocols, HttpService, Peer, StandardTcpProtocols, TcpService};
