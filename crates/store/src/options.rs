//! The configuration of the storage engine.

use crate::encryption::MasterKeys;
use crate::lock::Lock;

/// The options of [`Store::open`](crate::Store::open).
#[derive(Debug)]
#[non_exhaustive]
#[allow(clippy::struct_excessive_bools)] // independent settings
pub struct Options {
    /// Whether to open without writing a byte. Writes are refused with
    /// [`Error::ReadOnly`](crate::Error::ReadOnly). Defaults to false.
    pub read_only: bool,
    /// The [memory budget](crate::MemoryBudget) of all databases. Defaults to 512 MiB, allocated on demand.
    pub memory_bytes: usize,
    /// The maximum number of open database files, unless more are in use at once. Others reopen on demand. Defaults to
    /// 256.
    pub open_databases_max: usize,
    /// The maximum size of a group commit, across all databases. Defaults to 1 MiB.
    ///
    /// Larger groups raise the throughput of large concurrent writes; smaller ones lower latency. A larger transaction
    /// forms its own group.
    pub group_bytes_max: usize,
    /// The largest transaction accepted, in bytes of its keys and values. Defaults to 1 GiB.
    pub transaction_bytes_max: usize,
    /// The part of the budget for the memtables of all databases. Defaults to 128 MiB. A background checkpoint starts
    /// at half of it, and writers wait only if the other half fills meanwhile.
    ///
    /// Time to open after a crash depends on it, and on [`log_segment_bytes`](Self::log_segment_bytes).
    pub memtable_bytes_max: usize,
    /// The size of a WAL segment. Defaults to 64 MiB.
    ///
    /// A segment is removed once all its records are checkpointed.
    pub log_segment_bytes: usize,
    /// Whether to open uncleanly closed databases whose WAL is missing or damaged, and outdated files.
    /// Defaults to false, which fails with
    /// [`Error::MissingLog`](crate::Error::MissingLog).
    ///
    /// Each keeps its writes up to the first that is lost. Later imports into its tables remain.
    pub accept_missing_log: bool,
    /// Whether the caller has a list of the databases, and calls [`Store::release_log`](crate::Store::release_log)
    /// after opening. Defaults to false: a database without a file counts as deleted, and its WAL records are dropped.
    pub has_list: bool,
    /// A lock to keep until everything else is released.
    pub lock: Option<Lock>,
    /// The keys for databases that are encrypted.
    pub(crate) master_keys: Option<MasterKeys>,
    pub(crate) manual_checkpoints: bool,
    pub(crate) is_packed: fn(&str) -> bool,
    /// Whether all new databases are encrypted.
    pub(crate) encrypts_all: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            read_only: false,
            memory_bytes: 512 << 20,
            open_databases_max: crate::platform::OPEN_DATABASES_MAX,
            group_bytes_max: 1 << 20,
            transaction_bytes_max: 1 << 30,
            memtable_bytes_max: 128 << 20,
            log_segment_bytes: 64 << 20,
            accept_missing_log: false,
            has_list: false,
            lock: None,
            master_keys: None,
            manual_checkpoints: false,
            is_packed: |_| false,
            encrypts_all: false,
        }
    }
}

/// Defines a builder method for each public field.
macro_rules! setters {
    ($($field:ident: $type:ty,)*) => {$(
        #[doc = concat!("Sets the field `", stringify!($field), "`.")]
        #[must_use]
        pub fn $field(self, $field: $type) -> Self {
            Self { $field, ..self }
        }
    )*};
}

impl Options {
    setters! {
        read_only: bool,
        memory_bytes: usize,
        open_databases_max: usize,
        group_bytes_max: usize,
        transaction_bytes_max: usize,
        memtable_bytes_max: usize,
        log_segment_bytes: usize,
        accept_missing_log: bool,
        has_list: bool,
    }

    /// Returns options for salvaging in the same folder, while the caller holds the lock.
    pub(crate) fn for_salvage(&self) -> Self {
        Self {
            accept_missing_log: true,
            lock: None,
            master_keys: self.master_keys.clone(),
            ..*self
        }
    }

    /// Starts no threads for checkpoints, so that a simulation decides when they happen. They are written by
    /// [`Database::checkpoint_if_due`](crate::Database::checkpoint_if_due), and by writers under back-pressure.
    #[must_use]
    pub fn manual_checkpoints(mut self) -> Self {
        self.manual_checkpoints = true;
        self
    }

    /// Chooses by their names the tables whose short rows are prefix-compressed. They take a fraction of the space, but cannot be
    /// salvaged one by one, so they must be [derived](crate::DamagedPage) from other tables. The choice may change at any opening.
    #[must_use]
    pub fn packed_tables(mut self, is_packed: fn(&str) -> bool) -> Self {
        self.is_packed = is_packed;
        self
    }

    /// Sets [`lock`](Self::lock).
    #[must_use]
    pub fn lock(mut self, lock: Lock) -> Self {
        self.lock = Some(lock);
        self
    }

    /// Sets the master keys for encrypted databases. With `encrypts_all`, every new database is encrypted.
    #[cfg(feature = "encryption")]
    #[must_use]
    pub fn master_keys(mut self, keys: MasterKeys, encrypts_all: bool) -> Self {
        self.master_keys = Some(keys);
        self.encrypts_all = encrypts_all;
        self
    }
}
