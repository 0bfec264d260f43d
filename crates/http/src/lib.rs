//! The HTTP interface of a BonsaiDb server: a JSON API, live queries, Prometheus metrics and the admin console.
//!
//! [`HttpExt::http`] returns the [`Http`] service of a server. The [`gateway`] is the JSON API alone, without networking.

mod block_in_place;
mod custom_apis;
pub mod gateway;
mod handlers;
mod live;
mod lookup;
mod message;
mod metrics;
mod problem;
mod query;
mod readiness;
mod request_context;
mod routes;
mod server_sent;
mod service;
mod setup;
mod state;
mod tasks;
mod tickets;

#[cfg(feature = "cluster")]
#[doc(hidden)]
pub use service::StartupHttp;
#[doc(hidden)]
pub use service::parse_origin;
pub use service::{Http, HttpBody, HttpExt, TrustedProxies};
