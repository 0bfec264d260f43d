//! The core types of BonsaiDb: keys, documents, schemas, views, transactions, permissions and the connection traits.
//!
//! This crate does no I/O and needs no runtime. A library that defines collections, views or key types needs no other.
//! Backends implement [`connection::Connection`] or [`connection::AsyncConnection`].

// The folders, each of which depends only on those above it in this list. `Cargo.toml` has the exact order.
//
//   support   macros and small helpers
//   value     keys, ids, revisions, names and serialized values
//   error     the error type
//   auth      permissions, credentials and sessions
//   expr      filters, orders and updates: their syntax, and their evaluation
//   catalog   the definitions of collections, indexes and views
//   request   what travels between the layers: `Query`, `Write`, `Change`
//   typed     the traits and builders that programs call
//
// Programs see the modules that this file re-exports, under the paths of BonsaiDb 0.5. Our other crates use `internal`.

// The derive macros name this crate by its own name, also inside of it.
extern crate self as bonsaidb_core;

#[cfg(feature = "async")]
pub use async_trait;
#[cfg(feature = "schemars")]
pub use schemars;
#[cfg(feature = "uuid")]
pub use uuid;
pub use {arc_bytes, ordered_varint, transmog};
#[cfg(feature = "compat")]
pub use {num_traits, transmog_pot};

mod auth;
mod catalog;
mod error;
mod expr;
#[doc(hidden)]
pub mod internal;
mod request;
mod support;
mod typed;
mod value;

pub use auth::statements as actionable;
pub use catalog::api;
pub use error::{
    BrokenReference, Error, IncompleteView, NewerDocument, Refusal, Result, StorageErrorKind,
    networking,
};
pub use request::limits;
pub use support::any_error::AnyError;
#[cfg(feature = "access")]
pub use typed::access;
pub use typed::search;
pub use typed::{
    admin, circulate, connection, document, field, find, keyvalue, permissions, pubsub, schema,
    transaction,
};
pub use value::{key, serialization};

/// True if this build can encrypt at rest: with the feature `encryption`.
pub const ENCRYPTION_ENABLED: bool = cfg!(feature = "encryption");

/// Expands to its input with the feature `async`, and to nothing without. Derives use it: they cannot see this crate's features.
#[cfg(feature = "async")]
#[doc(hidden)]
#[macro_export]
macro_rules! __if_async {
    ($($item:tt)*) => { $($item)* };
}

#[cfg(not(feature = "async"))]
#[doc(hidden)]
#[macro_export]
macro_rules! __if_async {
    ($($item:tt)*) => {};
}
