//! The database engine of BonsaiDb: the documents, indexes, key-value store and change feed of one database.
//!
//! [`Engine`] is an open database on top of `bonsaidb-store`, and [`Access`] runs operations on it. The engine is blocking. Callers
//! authorize and route a request first. It applies access rules, which depend on documents. It knows whether it is a replica and whether
//! that leads, but not where the others are: it asks its cluster through [`ClusterHooks`].
//!
//! This crate is internal and has no stable API. Programs use `bonsaidb-local`, which re-exports its error and configuration types.

// Nearly every function fails with the errors of the store, and no caller is outside of this workspace.
#![allow(clippy::missing_errors_doc)]
// These docs are for contributors, who read them with the private items.
#![allow(rustdoc::private_intra_doc_links)]

mod alarm;
mod callers;
pub mod cascades;
pub mod catalog;
pub mod changes;
pub mod changeset;
pub mod compression;
mod context;
mod cursor;
mod database;
pub mod documents;
pub mod encryption;
mod error;
mod execute;
mod fold;
mod housekeeping;
pub mod idempotency;
pub mod index;
pub mod jobs;
pub mod kv;
pub mod limits;
mod mismatch;
mod options;
pub mod parallel;
pub mod progress;
pub mod query;
mod redact;
mod replica;
#[cfg(feature = "access")]
pub mod rules;
mod schema_change;
#[cfg(feature = "search")]
pub mod search;
#[cfg(not(feature = "search"))]
#[path = "search/disabled.rs"]
mod search;
mod sort;
pub mod statistics;
mod steps;
pub mod sync;
pub mod tables;
#[cfg(test)]
mod testing;
pub mod usage;
pub mod user_code;
mod varint;
pub mod views;
pub mod write;

pub use catalog::index_kinds::{drop_indexes, is_packed_table, stored_indexes};
pub use catalog::table_setup::update_tables;
pub use catalog::{described, stored_schema};
pub use compression::Compression;
pub use context::Context;
#[cfg(feature = "replication")]
pub use database::follower::{apply_remote_entry, changes_types};
pub use database::{Engine, recovery_marker};
pub use documents::IdShare;
use error::Result;
#[cfg(feature = "encryption")]
pub use error::VaultError;
pub use error::{Error, ReadPasswordError, with_sources};
pub use execute::{Access, DeletionRetries, Policy, Unrestricted};
pub use options::{ClusterHooks, EngineOptions, KeyValuePersistence, PersistenceThreshold};

pub use cursor::Cursor;
pub use fold::Fold;
pub use query::finish_groups;
pub use redact::{REDACTED, redact};
pub use schema_change::{Consequence, SchemaChange, SchemaChangeKind};

pub use progress::{ProgressPosition, ProgressTracker};
