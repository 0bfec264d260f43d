//! The storage engine of `BonsaiDb`: ordered, transactional key-value tables on a WAL, memtables and copy-on-write B+
//! trees.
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

mod btree;
mod catalog;
mod checkpoint;
mod database;
mod disk_space;
mod encryption;
#[doc(hidden)] // for the layers above
pub mod environment;
mod error;
mod file_cache;
mod files;
mod fs;
mod histogram;
mod ids;
mod instance;
mod journal;
mod journal_files;
mod key;
mod key_map;
mod lock;
mod maintenance;
mod make_room;
mod manifest;
mod memory;
mod memtable;
mod metadata;
mod mvcc;
mod options;
pub mod platform;
mod process;
mod raft_log;
mod recovery;
mod registry;
#[cfg(feature = "replication")]
mod replica;
mod rows;
#[cfg(feature = "salvage")]
mod salvage;
mod shrink;
mod spill;
mod statistics;
mod store;
mod sweep;
pub mod sync;
mod txn;
mod value;
pub mod varint;
mod wal;
mod wal_loss;
mod worker;
mod write_set;

pub use self::database::Database;
#[cfg(feature = "encryption")]
pub use self::encryption::{DecryptError, MasterKeys, find_encrypted};
pub use self::error::{Error, KeyGap};
pub use self::files::SpillFile;
pub use self::fs::{
    Backing, DATA_FILE, DiskFolder, EntryKind, FileCursor, Folder, MemoryFolder, OpenMode,
    database_folder, retry_while_busy,
};
pub use self::histogram::{Durations, Histogram};
pub use self::ids::{LogIndex, Scope, Sequence, TableId};
pub use self::instance::Pending;
pub use self::journal::Journal;
pub use self::lock::Lock;
pub use self::maintenance::import::Import;
pub use self::maintenance::repair::DamagedPage;
pub use self::maintenance::verify::{Problem, Verification};
pub use self::memory::{MemoryBudget, Reservation, Usage};
pub use self::metadata::{FORMAT, check_format};
pub use self::mvcc::{Entries, Probe, Read, Snapshot};
pub use self::options::Options;
pub use self::platform::is_portable_name;
#[cfg(feature = "replication")]
pub use self::raft_log::{
    Content, Entry, EntryId, Members, Proposal, RaftLog, Step, SyncPoint, WriteSet,
};
#[cfg(feature = "replication")]
pub use self::replica::{
    BlockHash, LocalEffects, RaftSnapshot, RaftSnapshotMeta, Replica, SnapshotReceiver,
};
pub use self::rows::{
    ALL_KEYS, Direction, DuplicateKey, KEY_BYTES_MAX, KeyRange, VALUE_BYTES_MAX, continue_if,
};
#[cfg(feature = "salvage")]
pub use self::salvage::{Gap, IsNewer, Mark, Salvaged, TableKey, salvage};
pub use self::statistics::{DatabaseStatistics, Health, Statistics, Writing};
pub use self::store::Store;
pub use self::txn::{Plan, Priority, counters};
pub use self::worker::Worker;
