//! The traits and builders that programs call. Each call becomes a [`Request`](crate::request::Request), in [`handle`].
//!
//! The crate's root re-exports these modules, and they re-export the types of the lower folders that a program names.

#[cfg(feature = "access")]
pub mod access;
pub mod admin;
pub mod circulate;
pub mod connection;
#[doc(hidden)]
pub mod derive_lints;
pub mod document;
pub mod field;
pub mod find;
pub mod handle;
#[cfg(feature = "schemars")]
#[doc(hidden)]
pub mod json_schema;
pub mod keyvalue;
pub mod permissions;
pub mod pubsub;
pub mod schema;
pub mod search;
pub mod transaction;
mod view_macros;
