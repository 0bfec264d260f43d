//! BonsaiDb on one machine: storages in a folder, databases in a storage, documents and views in
//! a database.
//!
//! [`Storage`] opens a folder; [`Database`] is a [`Connection`](bonsaidb_core::connection::Connection).
//! Their async twins, [`AsyncStorage`] and [`AsyncDatabase`], run the same code on the blocking
//! threads of a Tokio runtime.
//!
//! This crate knows nothing of networks; how bytes become durable is `bonsaidb-store`'s business.

// A feature gates its entry points. The compiler generates no code for what only they reach.
#![cfg_attr(
    not(all(
        feature = "backup-series",
        feature = "recovery",
        feature = "replication"
    )),
    allow(dead_code, unused_imports)
)]

// The derive macros name this crate by its own name, also inside of it.
extern crate self as bonsaidb_local;

#[cfg(feature = "async")]
mod asynchronous;
#[cfg(feature = "backup")]
mod backup;
mod changeset;
#[cfg(feature = "cli")]
pub mod cli;
mod compression;
pub mod config;
mod database;
mod description;
#[cfg(feature = "async")]
mod dispatch;
mod documents;
mod error;
mod guard;
mod ids;
pub mod inspect;
mod jobs;
mod keyvalue;
mod pages;
#[cfg(feature = "password-hashing")]
mod passwords;
mod protection;
mod read_ahead;
#[cfg(feature = "recovery")]
mod recovery;
#[doc(hidden)]
pub mod replication;
mod shards;
mod sort;
mod span;
pub mod statistics;
mod storage;
mod sync;
mod transactions;
mod user_code;

#[cfg(feature = "encryption")]
pub mod vault;
mod verify;
mod views;
mod watch;

#[cfg(feature = "password-hashing")]
pub use argon2;
#[cfg(feature = "async")]
pub use asynchronous::{AsyncDatabase, AsyncPages, AsyncStorage};
#[cfg(feature = "async")]
#[doc(hidden)] // for servers
pub use asynchronous::{CpuMeter, run_blocking, with_cpu_meter};
#[cfg(feature = "backup")]
#[doc(hidden)] // for command lines and servers
pub use backup::BackupPlace;
#[doc(hidden)]
#[cfg(feature = "backup")]
pub use backup::FileName;
#[cfg(feature = "backup")]
pub use backup::{BackupLocation, RestoreOptions};
#[cfg(feature = "backup-series")]
pub use backup::{BackupSeries, SeriesBackup, UnreadableBackup};
pub use bonsaidb_core as core;
#[doc(hidden)]
pub use bonsaidb_store::write_secret;
pub use database::{Database, DatabaseNonBlocking, Subscriber};
pub use error::Error;
pub use pages::Pages;
#[cfg(feature = "recovery")]
pub use recovery::{RecoveredCollection, RecoveredDatabase};
#[cfg(feature = "async")]
#[doc(hidden)]
pub use storage::delete_with_references_async;
#[doc(hidden)]
pub use storage::{Proof, delete_with_references};
pub use storage::{Storage, StorageId, StorageNonBlocking};
pub use verify::Problem;
pub use watch::{Position, Watch};

use bonsaidb_store::varint;
