//! The HTTP interface of a BonsaiDb server: a JSON API, live queries, Prometheus metrics and the admin console.
//!
//! [`HttpExt::http`] returns the [`Http`] service of a server. The [`gateway`] is the JSON API alone, without networking.

mod block_in_place;
mod custom_apis;
mod end_users;
pub mod gateway;
mod handlers;
#[cfg(feature = "schemars")]
mod json_schemas;
mod live;
mod lookup;
mod message;
mod metrics;
mod problem;
mod query;
mod readiness;
mod request_context;
mod restriction;
mod routes;
mod server_sent;
mod service;
mod setup;
mod state;
mod tasks;
mod tickets;

#[cfg(feature = "smtp")]
pub use end_users::Smtp;
pub use end_users::{
    EndUsersExt, Mail, MailError, MailPurpose, Mailer, Orphans, SignUp, SignUpStep,
};
#[cfg(feature = "cluster")]
#[doc(hidden)]
pub use service::StartupHttp;
#[doc(hidden)]
pub use service::parse_origin;
pub use service::{Http, HttpBody, HttpExt, TrustedProxies, Unrestricted, User, Visitor};
