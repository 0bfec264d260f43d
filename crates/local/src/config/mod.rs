//! The configuration of a storage.

#[cfg(feature = "password-hashing")]
mod argon;
mod builder;

use std::collections::HashMap;
use std::fmt::{self, Debug};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

#[cfg(feature = "password-hashing")]
pub use argon::{ArgonConfiguration, ArgonParams, TimedArgonParams};
#[cfg(feature = "encryption")]
use bonsaidb_core::document::KeyId;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Schema, SchemaName, Schematic};
pub use bonsaidb_engine::Compression;
pub use bonsaidb_engine::progress::{
    BackupProgress, CompactionProgress, IndexingProgress, VerificationProgress,
};
pub(crate) use bonsaidb_engine::progress::{ProgressListener, ProgressReporter};
pub use bonsaidb_engine::{KeyValuePersistence, PersistenceThreshold};
use bonsaidb_store::Folder;
pub use builder::Builder;

use crate::Error;
#[cfg(feature = "encryption")]
use crate::vault::AnyVaultKeyStorage;

/// How a storage is opened. Built with the methods of [`Builder`].
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// # let path = folder.path().join("notes.bonsaidb");
/// use bonsaidb_core::schema::{Collection, SerializedCollection};
/// use bonsaidb_local::Database;
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "notes")]
/// struct Note {
///     text: String,
/// }
///
/// // On disk, with a listener for views that are new or have changed.
/// let configuration = StorageConfiguration::new(&path)
///     .memory_bytes(64 << 20)
///     .on_indexing_progress(|progress| println!("{progress:?}"));
/// let db = Database::open::<Note>(configuration)?;
/// Note { text: "Water the tree".to_owned() }.push_into(&db)?;
/// drop(db);
///
/// // Read-only, as from a medium that cannot be written.
/// let db = Database::open::<Note>(StorageConfiguration::new(&path).read_only())?;
/// assert_eq!(Note::all(&db).count()?, 1);
/// let refused = Note { text: "Not this one".to_owned() }.push_into(&db);
/// assert!(refused.is_err());
/// drop(db);
///
/// // In memory: the data is gone with the last handle.
/// let db = Database::open::<Note>(StorageConfiguration::new(&path).memory_only())?;
/// assert_eq!(Note::all(&db).count()?, 0);
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
#[non_exhaustive]
#[allow(clippy::struct_excessive_bools)] // Each is an option of its own.
pub struct StorageConfiguration {
    /// The folder of the storage, created if needed. `db.bonsaidb` in the working directory
    /// without.
    pub path: Option<PathBuf>,
    /// Keeps all data in memory, gone with the last handle. No file is touched, so any number
    /// of such storages may have the same path. Off unless set.
    pub memory_only: bool,
    /// Opens without writing a byte, and refuses all writes. Off unless set.
    pub read_only: bool,
    /// The id of the storage; a random one without.
    pub unique_id: Option<u64>,
    /// How long to wait for another process, or another handle, to close the storage. 5 seconds
    /// unless set.
    pub lock_wait: Duration,
    /// The memory budget of the storage, in bytes: for the page cache, the memtables of all databases, index builds and entries of the
    /// key-value store together. 192 MiB unless set, of which only what is needed is taken. 32 MiB work well.
    ///
    /// Not part of it are what the caller holds, transactions in flight, password hashing, and the data of a storage in memory.
    pub memory_bytes: usize,
    /// How many databases have their files open at most, as long as no more are in use at once. 256 unless
    /// set. The others are opened again when they are asked something; handles to them stay valid.
    pub open_databases_max: usize,
    /// The part of the budget for what is in the WAL and not yet in the files of the databases. About a fifth unless set. Writers wait when
    /// it is full, and opening after a crash takes longer the larger it is.
    pub memtable_bytes: Option<usize>,
    /// The greatest length of a file of the WAL. About a tenth of the budget unless set, from 1 to 64 MiB.
    pub log_segment_bytes: Option<usize>,
    /// Whether to open a storage that was not closed, as after a crash, although its folder `_log`,
    /// or a file in it, is missing, which has what was written last. Off unless set.
    ///
    /// What is lost then is everything that was written to a database after its own file was brought up to date:
    /// the last transactions, up to `memtable_bytes` of them, as a whole and in order. Ids of lost documents may be
    /// assigned again, and a view that was being built may show some of them until its version changes.
    pub accept_missing_log: bool,
    /// Where the vault key is kept: in `vault-keys` in the folder of the storage unless set. See
    /// [`vault`](crate::vault).
    #[cfg(feature = "encryption")]
    pub vault_key_storage: Option<Arc<dyn AnyVaultKeyStorage>>,
    /// The key to encrypt all databases with. Without, those are encrypted that have a collection which asks for it.
    /// Databases that exist already are encrypted when they are opened, and stay so. That takes as much room as a copy of them, and ends
    /// with an error if something in them is damaged: mend that without this option first.
    #[cfg(feature = "encryption")]
    pub default_encryption_key: Option<KeyId>,
    /// How much works in the background.
    pub workers: Tasks,
    /// How views are kept.
    pub views: Views,
    /// How many executed transactions can be listed, unless they are too long: older ones are trimmed in the
    /// background, many at a time. 1,000,000 unless set.
    pub transactions_kept: u64,
    /// How many bytes the list of executed transactions may take; older ones are trimmed in the background, and by a
    /// compaction. 64 MiB unless set, which is enough for some six million changed documents.
    pub transactions_kept_bytes: u64,
    /// For how long executed transactions stay although the list takes more than
    /// [`transactions_kept_bytes`](Self::transactions_kept_bytes), for those who follow it. Ten minutes unless set.
    pub transactions_recent: Duration,
    /// How many bytes the list may take at most because of what is
    /// [recent](Self::transactions_recent). 1 GiB unless set.
    pub transactions_recent_bytes: u64,
    /// Whether what transactions replace or delete is kept until a [series of backups](crate::BackupSeries) has it, so that the state after
    /// any of them [can be restored](crate::BackupSeries::restore_until). Not kept unless set. What is kept takes as much room as it did before,
    /// and a transaction as much more memory, until the next backup: make them regularly, with the feature `backup-series`. Nothing is dropped before; from 1 GiB of a database on,
    /// and each time that it has doubled, a warning is logged. Opening a database without this option removes what was kept.
    pub keep_history: bool,
    /// When changes of the key-value store are written. At once unless set.
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// use bonsaidb_local::config::{
    ///     Builder, KeyValuePersistence, PersistenceThreshold, StorageConfiguration,
    /// };
    ///
    /// // After a minute, or when a thousand changes have come together.
    /// let persistence = KeyValuePersistence::lazy([
    ///     PersistenceThreshold::after_changes(1).and_duration(Duration::from_secs(60)),
    ///     PersistenceThreshold::after_changes(1_000),
    /// ]);
    /// let configuration = StorageConfiguration::new("db.bonsaidb").key_value_persistence(persistence);
    /// # drop(configuration);
    /// ```
    pub key_value_persistence: KeyValuePersistence,
    /// How documents, values of views and values of the key-value store are compressed that are written from now on. Not at
    /// all unless set. What is there already can be read whatever this says.
    #[cfg(feature = "compression")]
    pub default_compression: Option<Compression>,
    /// How passwords are hashed. As is fit for this machine unless set.
    #[cfg(feature = "password-hashing")]
    pub argon: ArgonConfiguration,
    /// How much memory the messages may take that wait for one subscriber. 16 MiB unless set. When they would take
    /// more, the oldest ones are dropped, and [`lost`](bonsaidb_core::pubsub::Receiver::lost) counts them.
    pub subscriber_bytes: usize,
    /// What every authenticated session may do besides what its identity may.
    pub authenticated_permissions: Permissions,
    pub(crate) schemas: HashMap<SchemaName, Arc<Schematic>>,
    pub(crate) progress: ProgressListener<IndexingProgress>,
    pub(crate) verification: ProgressListener<VerificationProgress>,
    pub(crate) backups: ProgressListener<BackupProgress>,
    pub(crate) compaction: ProgressListener<CompactionProgress>,
    /// Where the data lives instead of the folder; for tests of what a disk may do.
    pub(crate) folder: Option<Arc<dyn Folder>>,
}

impl StorageConfiguration {
    /// Keeps all data in `folder`, which may be a disk that fails.
    #[doc(hidden)]
    #[must_use]
    pub fn on_folder(mut self, folder: Arc<dyn Folder>) -> Self {
        self.folder = Some(folder);
        self
    }

    /// Sets [`open_databases_max`](Self::open_databases_max).
    #[must_use]
    pub fn open_databases_max(mut self, count: usize) -> Self {
        self.open_databases_max = count;
        self
    }

    /// Sets [`memtable_bytes`](Self::memtable_bytes).
    #[must_use]
    pub fn memtable_bytes(mut self, bytes: usize) -> Self {
        self.memtable_bytes = Some(bytes);
        self
    }

    /// Sets [`log_segment_bytes`](Self::log_segment_bytes).
    #[must_use]
    pub fn log_segment_bytes(mut self, bytes: usize) -> Self {
        self.log_segment_bytes = Some(bytes);
        self
    }

    /// Sets [`accept_missing_log`](Self::accept_missing_log).
    #[must_use]
    pub fn accept_missing_log(mut self, accept: bool) -> Self {
        self.accept_missing_log = accept;
        self
    }

    /// Sets [`transactions_kept_bytes`](Self::transactions_kept_bytes).
    #[must_use]
    pub fn transactions_kept_bytes(mut self, bytes: u64) -> Self {
        self.transactions_kept_bytes = bytes;
        self
    }

    /// Sets [`transactions_recent`](Self::transactions_recent) and
    /// [`transactions_recent_bytes`](Self::transactions_recent_bytes).
    #[must_use]
    pub fn transactions_recent(mut self, time: Duration, bytes: u64) -> Self {
        self.transactions_recent = time;
        self.transactions_recent_bytes = bytes;
        self
    }

    /// How new data is compressed.
    #[cfg(feature = "compression")]
    pub(crate) const fn compression(&self) -> Option<Compression> {
        self.default_compression
    }

    #[cfg(not(feature = "compression"))]
    #[allow(clippy::unused_self)]
    pub(crate) const fn compression(&self) -> Option<Compression> {
        None
    }

    /// Registers the schema `S`; one of the same name is replaced.
    ///
    /// # Errors
    ///
    /// [`Error::Core`] if the schema defines a collection or view twice.
    pub fn register_schema<S: Schema>(&mut self) -> Result<(), Error> {
        let schematic = S::schematic()?;
        self.schemas
            .insert(schematic.name.clone(), Arc::new(schematic));
        Ok(())
    }
}

impl Default for StorageConfiguration {
    fn default() -> Self {
        Self {
            path: None,
            memory_only: false,
            read_only: false,
            unique_id: None,
            lock_wait: Duration::from_secs(5),
            memory_bytes: 192 << 20,
            open_databases_max: 256,
            memtable_bytes: None,
            log_segment_bytes: None,
            accept_missing_log: false,
            #[cfg(feature = "encryption")]
            vault_key_storage: None,
            #[cfg(feature = "encryption")]
            default_encryption_key: None,
            workers: Tasks::for_this_machine(),
            views: Views::default(),
            transactions_kept: 1_000_000,
            transactions_kept_bytes: 64 << 20,
            keep_history: false,
            transactions_recent: Duration::from_secs(600),
            transactions_recent_bytes: 1 << 30,
            key_value_persistence: KeyValuePersistence::default(),
            #[cfg(feature = "compression")]
            default_compression: None,
            #[cfg(feature = "password-hashing")]
            argon: ArgonConfiguration::for_this_machine(),
            subscriber_bytes: 16 << 20,
            authenticated_permissions: Permissions::default(),
            schemas: HashMap::new(),
            progress: ProgressListener::default(),
            verification: ProgressListener::default(),
            backups: ProgressListener::default(),
            compaction: ProgressListener::default(),
            folder: None,
        }
    }
}

impl Debug for StorageConfiguration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StorageConfiguration")
            .field("path", &self.path)
            .field("memory_only", &self.memory_only)
            .field("read_only", &self.read_only)
            .field("schemas", &self.schemas.keys())
            .finish_non_exhaustive()
    }
}

/// How much works in the background.
#[derive(Clone, Debug)]
pub struct Tasks {
    /// The number of background threads.
    pub worker_count: usize,
    /// The number of threads one indexing run maps documents on.
    pub parallelization: usize,
}

impl Tasks {
    fn for_this_machine() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        Self {
            worker_count: cores * 2,
            parallelization: cores,
        }
    }
}

/// How views are kept.
#[derive(Clone, Debug, Default)]
pub struct Views {
    /// Checks all views of a database in the background when it is opened. Off unless set.
    pub check_integrity_on_open: bool,
}
