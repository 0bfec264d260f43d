//! The HTTP interface of a BonsaiDb server: a JSON API, live queries, Prometheus metrics and the admin console.
//!
//! [`HttpExt::http`] returns the [`Http`] service of a server.
//!
//! # Routes
//!
#![doc = include_str!("routes/routes.md")]

mod block_in_place;
mod custom_apis;
mod end_users;
mod gateway;
mod handlers;
mod joins;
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
mod typescript;

#[cfg(feature = "smtp")]
pub use end_users::Smtp;
#[cfg(feature = "oidc")]
pub use end_users::oidc::{Claims, Provider};
pub use end_users::{Accounts, EndUsersExt, Mail, MailError, MailPurpose, Mailer, Orphans, SignUp};
pub use problem::Problem;
pub use service::{Http, HttpBody, HttpExt, LogIn, TrustedProxies, Unrestricted, User, Visitor};

/// What BonsaiDb's own crates need. It is not part of the API, and may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::end_users::SignUpStep;
    #[cfg(feature = "cluster")]
    pub use crate::service::StartupHttp;
    pub use crate::service::parse_origin;

    pub mod gateway {
        pub use crate::gateway::*;
    }
}
