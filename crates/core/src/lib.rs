//! The core types of BonsaiDb: keys, documents, schemas, views, transactions, permissions and the connection traits.
//!
//! This crate does no I/O and needs no runtime. A library that defines collections, views or key types needs no other.
//! Backends implement [`connection::Connection`] or [`connection::AsyncConnection`].

// The public modules `connection`, `document` and `schema` hold the typed API, whose traits refer to each other. They re-export
// the untyped layers below them under the paths of BonsaiDb 0.5. `Cargo.toml` lists the layers.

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

#[doc(hidden)]
#[path = "derive_lints.rs"]
pub mod __derive_lints;
#[cfg(feature = "access")]
pub mod access;
pub mod actionable;
pub mod admin;
mod any_error;
pub mod api;
mod auth;
#[cfg(feature = "async")]
mod awaitable;
mod by_key;
mod catalog;
pub mod circulate;
mod clock;
pub mod connection;
mod conversions;
mod debug_fields;
pub mod document;
mod error;
pub mod evaluate;
pub mod field;
pub mod filter;
pub mod find;
pub mod handle;
#[doc(hidden)]
pub mod hex;
#[cfg(feature = "json")]
pub mod json;
#[cfg(feature = "schemars")]
#[doc(hidden)]
pub mod json_schema;
pub mod key;
pub mod keyvalue;
pub mod limits;
mod mapping;
mod names;
pub mod networking;
#[doc(hidden)]
pub mod opaque;
mod path;
pub mod permissions;
mod platform;
pub mod pubsub;
mod query;
mod record;
#[doc(hidden)]
mod reflect;
pub mod request;
pub mod schema;
pub mod search;
pub mod serialization;
mod setters;
mod statement;
pub mod transact;
pub mod transaction;
mod untyped_key;
mod view_macros;

pub use any_error::AnyError;
#[doc(hidden)]
pub use bonsaidb_macros::{Inject, boxed};
#[doc(hidden)]
pub use error::display;
pub use error::{
    BrokenReference, Error, IncompleteView, NewerDocument, Refusal, Result, StorageErrorKind,
};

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
