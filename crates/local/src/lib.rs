//! The embedded BonsaiDb, which runs in the application's process. A *storage* is one data directory with its databases
//! and user accounts.
//!
//! [`Storage`] opens a folder, and [`Database`] is a [`Connection`](bonsaidb_core::connection::Connection).
//! [`AsyncStorage`] and [`AsyncDatabase`] are their forms for a Tokio runtime.
//!
//! This crate has the handles, the catalog, authentication, authorization, backups and the vault. `bonsaidb-engine` executes the
//! requests.

// A feature gates its entry points. The compiler generates no code for what only they reach.
#![cfg_attr(
    not(all(feature = "maintenance", feature = "replication")),
    allow(dead_code, unused_imports)
)]

// The derive macros name this crate by its own name, also inside of it.
extern crate self as bonsaidb_local;

#[cfg(feature = "async")]
mod accounts;
#[cfg(feature = "async")]
mod asynchronous;
#[cfg(feature = "maintenance")]
mod backup;
#[cfg(feature = "cli")]
pub mod cli;
pub mod config;
mod database;
#[cfg(feature = "async")]
mod offload;

#[doc(hidden)]
pub mod internal;

mod administration;
mod auth;
#[cfg(feature = "maintenance")]
mod backup_locks;
mod catalog;
mod cluster;
#[cfg(feature = "shared")]
mod control;
mod database_name;
mod encryption_policy;
mod folder;
mod forward;
mod history;
mod host;
#[cfg(feature = "encryption")]
mod key_rotation;
#[cfg(feature = "password-hashing")]
mod limiter;
#[cfg(feature = "shared")]
mod message_log;
#[cfg(feature = "password-hashing")]
mod passwords;
mod registry;
#[cfg(feature = "maintenance")]
mod release;
mod service;
mod shards;
#[cfg(feature = "shared")]
mod shared;
#[cfg(feature = "shared")]
mod sharing;
#[cfg(feature = "maintenance")]
mod snapshot_reader;
mod span;
pub mod statistics;
mod storage;
mod storage_id;
mod unreadable;

#[cfg(feature = "encryption")]
pub mod vault;
mod verify;

#[cfg(feature = "password-hashing")]
pub use argon2;
#[cfg(feature = "async")]
pub use asynchronous::{AsyncDatabase, AsyncStorage};
#[cfg(feature = "maintenance")]
pub use backup::{
    BackupInfo, BackupLocation, IncrementalBackups, RestoreOptions, UnreadableBackup,
};
pub use bonsaidb_core as core;
/// Reports the progress of one backup, restore, verification or compaction, and can cancel it.
///
/// [Listeners](crate::config::Builder::on_backup_progress) receive the progress of all such calls on a storage.
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use bonsaidb_local::{Storage, ProgressTracker};
///
/// let storage = Storage::open(StorageConfiguration::new(folder.path()).with_schema::<()>()?)?;
/// let tracker = ProgressTracker::default();
/// assert!(tracker.during(|| storage.verify())?.is_empty());
/// assert_eq!(tracker.position().database, "_admin");
///
/// tracker.cancel(); // as another thread may do meanwhile
/// assert!(tracker.during(|| storage.verify()).is_err());
/// # Ok(())
/// # }
/// ```
pub use bonsaidb_engine::ProgressTracker;
pub use bonsaidb_engine::{Consequence, Error, ProgressPosition, SchemaChange, SchemaChangeKind};
pub use database::{Database, DatabaseNonBlocking, Subscriber};
pub use history::check_history;
pub use storage::{Storage, StorageNonBlocking};
pub use storage_id::StorageId;
pub use unreadable::UnreadableDocument;
pub use verify::Problem;

use bonsaidb_engine::catalog::description;
use bonsaidb_engine::{changes, changeset, documents, jobs, kv, sync, user_code};
use bonsaidb_store::varint;

/// A result whose error is an [`Error`] by default.
type Result<T, E = Error> = std::result::Result<T, E>;
