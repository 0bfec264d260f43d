//! The types and traits of BonsaiDb that are the same for every database: embedded, remote or clustered.
//!
//! Programs reach this crate as `bonsaidb::core`. It does no I/O and needs no runtime, so a library that only defines collections,
//! views or key types can depend on it alone.
//!
//! | to | see |
//! |---|---|
//! | define collections, indexes and views | [`schema`], and [`key`] for the types of ids and index keys |
//! | store and read documents | [`SerializedCollection`](schema::SerializedCollection), [`document`] |
//! | filter, sort and aggregate them | [`find`], with the conditions of [`field`]; [`search`] for words |
//! | change several at once | [`transaction`] |
//! | write code for any kind of database | [`connection`] |
//! | keep counters, and send messages | [`keyvalue`], [`pubsub`] |
//! | say who may do what | [`permissions`], [`admin`], and with its feature `access` |
//! | call your own code on a server | [`api`] |
//! | handle failures | [`Error`] |
//!
//! The modules [`actionable`], [`circulate`], [`limits`] and [`networking`], and the macros, are there for programs of BonsaiDb 0.5.

// The folders, each of which depends only on those above it in this list. `Cargo.toml` has the exact order.
//
//   support          macros and small helpers
//   value            keys, ids, revisions, names and serialized values
//   error            the error type
//   auth             permissions, credentials and sessions
//   expr             filters, orders and updates: their syntax, and their evaluation
//   catalog          the definitions of collections, indexes and views
//   request          what travels between the layers: `Query`, `Write`, `Change`
//   typed            the traits and builders that programs call
//   derive_support   what the code of the derives calls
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
mod derive_support;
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
    BrokenReference, Error, IncompleteView, NewerDocument, QuotaExceeded, Refusal, Result,
    StepFailure, StorageErrorKind, networking,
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
