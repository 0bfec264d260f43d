//! The network client of BonsaiDb.
//!
//! [`AsyncClient`] and [`BlockingClient`] implement the same traits as a storage in the process, so the same generic
//! code works with both. The address selects the transport:
//!
//! | address | transport |
//! |---|---|
//! | `bonsaidb://host` | QUIC, on UDP port 5645 |
//! | `wss://host/path`, `ws://host/path` | WebSockets, with and without TLS |
//! | `bonsaidb+unix:///path` | a Unix domain socket |
//!
//! # In a browser
//!
//! On `wasm32-unknown-unknown` there are [`AsyncClient`] and WebSockets, and the browser decides which certificates it trusts.
//! Tasks run on the event loop, so a blocking call such as `Receiver::receive` never returns there.
//! The repository's example `todo` is a page and its server.

mod api;
#[cfg(not(target_family = "wasm"))]
mod blocking;
mod bookmarks;
mod builder;
mod connect;
mod connection;
mod deadline;
mod error;
mod handle;
mod link;
mod session;
mod write_slots;

pub use api::ApiCallback;
#[cfg(not(target_family = "wasm"))]
pub use blocking::{BlockingClient, BlockingRemoteDatabase, BlockingRemoteSubscriber};
pub use bonsaidb_core as core;
/// Certificates and keys.
#[cfg(not(target_family = "wasm"))]
pub use bonsaidb_wire::tls as fabruic;
#[cfg(not(target_family = "wasm"))]
pub use builder::Blocking;
pub use builder::{Async, Builder};
pub use error::{ApiError, Error};
pub use handle::{AsyncClient, AsyncRemoteDatabase, AsyncRemoteSubscriber};
pub use url;

/// What BonsaiDb's own crates need. It is not part of the API, and may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::connect::{Connect, Stream};
    pub use crate::handle::GatewayBody;
}

type Result<T, E = Error> = std::result::Result<T, E>;
