//! The BonsaiDb server, which serves the databases of a data directory to network clients.
//!
//! A [`Server`] is a storage that clients reach by QUIC ([`listen_on`](CustomServer::listen_on)), by WebSockets
//! ([`listen_for_websockets_on`](CustomServer::listen_for_websockets_on)) and by a Unix socket
//! ([`listen_on_socket`](CustomServer::listen_on_socket)). Anonymous clients have the
//! [`default_permissions`](ServerConfiguration::default_permissions), which are empty by default.

// The derive macros name this crate by its own name, also inside of it.
extern crate self as bonsaidb_server;

#[cfg(feature = "acme")]
mod acme;
pub mod api;
mod backend;
mod certificates;
#[cfg(feature = "cli")]
pub mod cli;
mod client;
#[cfg(feature = "cluster")]
pub mod cluster;
#[cfg(feature = "cluster")]
mod cluster_sync;
mod configuration;
mod connected_client;
mod connection;
#[cfg(feature = "cli")]
mod control;
#[cfg(feature = "cli")]
mod control_socket;
mod database;
mod detached;
mod error;
mod format;
mod gateway;
mod half_open;
#[doc(hidden)]
mod handle;
mod hosted;
mod listen;
#[doc(hidden)]
mod metrics;
mod pinned_file;
mod platform;
#[doc(hidden)]
mod quota;
mod registry;
mod server;
mod service;
#[doc(hidden)]
mod sessions;
#[doc(hidden)]
mod shutdown;
mod signals;
#[cfg(all(feature = "cli", feature = "cluster"))]
mod startup;
#[doc(hidden)]
mod state;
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

pub use client::Transport;
pub use configuration::{DefaultPermissions, ServerConfiguration};
pub use connected_client::{ConnectedClient, LockedClientDataGuard};
pub use database::ServerDatabase;
pub use error::{BackendError, Error};
pub use listen::BonsaiListenConfig;
pub use server::{CustomServer, Server};
pub use service::{ApplicationProtocols, HttpService, Peer, StandardTcpProtocols, TcpService};

/// What BonsaiDb's own crates need. It is not part of the API, and may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::certificates::Origin;
    #[cfg(feature = "cli")]
    pub use crate::cli::{
        address::{default_port, parse_address},
        extension::{Extension, Task},
        tcp_port::TcpPort,
    };
    pub use crate::client::Client;
    #[cfg(feature = "cluster")]
    pub use crate::cluster::lifecycle::Cluster;
    pub use crate::format::Format;
    pub use crate::gateway::{Admission, Body, BodyStream, Caller, Gateway};
    pub use crate::half_open::{ActivityFlag, HalfOpen};
    pub use crate::handle::{ApiCall, ServerHandle};
    pub use crate::hosted::HOSTED;
    #[cfg(all(feature = "hyper", feature = "websockets"))]
    pub use crate::listen::upgrade::upgrade;
    pub use crate::metrics::{Metrics, Outcome, Protocol, SlowRequest};
    pub use crate::quota::{ConnectionPermit, MemoryPermit, Meter, Principal, Quota, Unsent};
    pub use crate::service::{AnyTcpService, BoxedStream};
    pub use crate::sessions::{BearerSession, LastBearer, fingerprint};
    pub use crate::shutdown::Shutdown;
    #[cfg(all(feature = "cli", feature = "cluster"))]
    pub use crate::startup::StartupEndpoint;
    pub use crate::state::ServerState;
    #[cfg(feature = "cli")]
    pub use crate::{control::admits_clients, control_socket::connect as connect_to_folder};
    pub use bonsaidb_engine::sync::lock;

    #[cfg(all(feature = "cli", feature = "cluster"))]
    pub mod cluster_addresses {
        pub use crate::cluster::addresses::*;
    }

    #[cfg(all(feature = "cli", feature = "cluster"))]
    pub mod cluster_admin {
        pub use crate::cluster::admin::*;
    }
}

type Result<T, E = Error> = std::result::Result<T, E>;
