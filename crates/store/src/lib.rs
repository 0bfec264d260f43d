//! Ordered, transactional, durable bytes: the storage engine of `BonsaiDb`.
//!
//! A [`Store`] is a folder of named [`Database`]s. A database holds numbered tables of byte keys
//! and byte values, kept in key order. Reads come from a [`Snapshot`]: one committed, durable
//! state that never changes. Writes are planned by [`Database::transact`] and become durable
//! together with the writes of every other thread that arrived during the last disk sync.
//!
//! A commit goes to the write-ahead log (WAL), which all databases of a store share, and to a memtable. Background
//! checkpoints move it to the database's B+ tree file. Snapshots are MVCC, and transactions use optimistic concurrency
//! control.
//!
//! This crate knows nothing of documents, schemas or users.
//!
//! ```
//! use std::sync::Arc;
//!
//! use bonsaidb_store::{Error, MemoryFolder, Options, Read, Store};
//!
//! # fn main() -> Result<(), Error> {
//! let store = Store::open(Arc::new(MemoryFolder::new()), Options::default())?;
//! let database = store.database("example")?;
//! let table = database.table("greetings")?;
//! let ((), index) = database.transact(|plan| {
//!     plan.put(table, b"hello".to_vec(), b"world".to_vec());
//!     Ok::<_, Error>(())
//! })?;
//! let snapshot = database.snapshot()?;
//! assert_eq!(snapshot.get(table, b"hello")?.as_deref(), Some(&b"world"[..]));
//! assert_eq!(Some(snapshot.index()), index);
//! # Ok(())
//! # }
//! ```
#![forbid(unsafe_code)]
// A feature gates its entry points. The compiler generates no code for what only they reach.
#![cfg_attr(
    not(all(feature = "replication", feature = "salvage")),
    allow(dead_code, unused_imports)
)]

mod catalog;
mod chain;
mod checkpoint;
mod create;
mod database;
mod encryption;
mod engine;
mod error;
mod files;

mod folder;
mod histogram;
mod ids;
mod import;
mod journal;
mod load;
mod lock;
mod log;
mod maintenance;
mod memory;
mod memtable;
mod options;
mod pipeline;
mod process;
mod reading;
mod replica;
mod shared;
mod statistics;
mod store;
mod sync;
mod transaction;
mod value;
pub mod varint;
mod worker;

pub use self::database::Database;
#[cfg(feature = "encryption")]
pub use self::encryption::{MasterKeys, Unreadable, find_encrypted};
pub use self::error::{Between, Error};
pub use self::folder::{Backing, DiskFolder, Folder, MemoryFolder, OpenMode, write_secret};
pub use self::histogram::{Durations, Histogram};
pub use self::ids::{LogIndex, Scope, Sequence, TableId};
pub use self::import::{DuplicateKey, Import};
pub use self::journal::Journal;
pub use self::lock::Lock;
#[cfg(feature = "salvage")]
pub use self::maintenance::salvage::{Gap, IsNewer, Mark, Place, Salvaged, salvage};
pub use self::maintenance::verify::{Problem, Verification};
pub use self::memory::{MemoryBudget, Reservation, Usage};
pub use self::options::{KEY_BYTES_MAX, Options, VALUE_BYTES_MAX};
pub use self::reading::read::{Direction, Entries, Read};
pub use self::reading::snapshot::Snapshot;
#[cfg(feature = "replication")]
pub use self::replica::{
    BlockHash, Content, CopiedState, Copy, Entries as ReplicaEntries, Entry, EntryId, Members, Own,
    Proposal, ReceivedCopy, Replica, Step, SyncPoint, WriteSet,
};
pub use self::statistics::{DatabaseStatistics, Health, Statistics, Writing};
pub use self::store::Store;
pub use self::transaction::pending::Pending;
pub use self::transaction::plan::Plan;
pub use self::value::Value;
