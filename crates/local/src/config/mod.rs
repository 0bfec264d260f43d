//! The configuration of the embedded database: its data directory, schemas, memory budget, encryption and log
//! retention.

#[cfg(feature = "password-hashing")]
mod argon;
mod builder;

use std::collections::HashMap;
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
use bonsaidb_engine::EngineOptions;
use bonsaidb_engine::changes::retention::Retention;
use bonsaidb_engine::jobs::Jobs;
pub use bonsaidb_engine::progress::{
    BackupProgress, CompactionProgress, IndexingProgress, StepProgress, VerificationProgress,
};
pub(crate) use bonsaidb_engine::progress::{ProgressListener, ProgressReporter};
pub use bonsaidb_engine::{KeyValuePersistence, PersistenceThreshold};
use bonsaidb_store::Folder;
pub use builder::Builder;

use crate::Result;
#[cfg(feature = "encryption")]
use crate::vault::AnyVaultKeyStorage;

/// The options for opening a storage, set with the methods of [`Builder`].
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
#[allow(clippy::struct_excessive_bools)] // The options are independent.
pub struct StorageConfiguration {
    /// The folder of the storage, created if needed. Default: `db.bonsaidb` in the working directory.
    pub path: Option<PathBuf>,
    /// Keeps all data in memory until the last handle is dropped. No file is touched, so such storages may share a
    /// path. Default: off.
    pub memory_only: bool,
    /// Opens without writing a byte, and refuses all writes. Default: off.
    pub read_only: bool,
    /// Lets several processes use the folder at once, if all of them set this. Default: off.
    ///
    /// The first one *owns* the folder, and executes the calls of the others, which reach it by a local socket. When it exits or is
    /// killed, another takes over. All must run on one machine, as one user. A storage in memory has no folder, and shares nothing.
    ///
    /// - The owner's code and settings apply: its views, validators, memory budget and progress listeners. A process that needs a
    ///   collection, version, view, constraint or step that the owner lacks gets [`Incompatible`](bonsaidb_core::StorageErrorKind).
    /// - A takeover repeats no transaction and loses none. Closures run again, and live queries go on. `transact_read_only` fails with
    ///   [`Expired`](bonsaidb_core::Error::Expired), and so does a stream whose returned rows have changed. Subscribers count one
    ///   [lost](bonsaidb_core::pubsub::Receiver::lost) message, since there may have been some.
    /// - If the owner is killed during a change of a key, a `publish`, a `delete_docs` of a view, or the creation or deletion of a
    ///   database, that call fails with [`Unavailable`](bonsaidb_core::Error::Unavailable): its outcome is unknown.
    /// - If the owner does not answer within [`lock_wait`](Self::lock_wait), or a second if that is longer, an opening fails with
    ///   [`OwnerTimeout`](crate::Error::OwnerTimeout), and a call with `Unavailable`. Such a write may be committed later.
    /// - Only the owner can restore, change keys, inspect files, back up to other places than a folder, and read `statistics`, `health`
    ///   and `unreadable_documents`. The others get [`Unsupported`](bonsaidb_core::Error::Unsupported).
    /// - A [read-only](Self::read_only) process serves nobody, and leaves the folder to a writer that arrives. A server must be the owner.
    #[cfg(feature = "shared")]
    pub shared: bool,
    /// The parts that this process can have in a shared folder.
    #[doc(hidden)] // for servers and commands
    pub role: Role,
    /// Opens databases without running their [steps](bonsaidb_core::transaction::Steps), so that a program can repair the data
    /// of one that fails. Collections are still renamed. No expired document is deleted while a step is pending. Default: off.
    pub defer_steps: bool,
    /// The id of the storage. Default: the stored one, or a random one for a new storage.
    pub unique_id: Option<u64>,
    /// The timeout for acquiring the folder's lock from another process or handle. Default: 5 seconds.
    pub lock_wait: Duration,
    /// The memory budget in bytes, shared by the page cache, memtables, index builds and key-value caches of all
    /// databases. It is allocated on demand. Default: 136 MiB; 32 MiB also work well.
    ///
    /// It excludes results that the caller holds, transactions in flight, password hashing, and the data of an
    /// in-memory storage.
    pub memory_bytes: usize,
    /// The most database files that stay open, unless more are in use at once. Others reopen on demand, and their
    /// handles stay valid. Default: 256, and 64 on macOS and iOS.
    pub open_databases_max: usize,
    /// The part of the budget for memtables: writes that are in the WAL and not yet checkpointed. Writers get
    /// back-pressure when it is full, and crash recovery takes longer the larger it is. Default: about a fifth, and nearly half
    /// of a small budget.
    pub memtable_bytes: Option<usize>,
    /// The size limit of a WAL segment, in bytes. Default: about a tenth of the budget, from 1 to 64 MiB.
    pub log_segment_bytes: Option<usize>,
    /// Opens a storage even if its WAL (`_log`) is damaged or missing after a crash, or a database file is outdated.
    /// Default: off.
    ///
    /// Each database keeps its transactions up to the first that is lost. The ids of lost documents may be reused, and a
    /// view that was being built may list some of them until its version changes.
    pub accept_missing_log: bool,
    /// The storage for the [vault](crate::vault) key. Default: `vault-keys` in the folder of the storage.
    #[cfg(feature = "encryption")]
    pub vault_key_storage: Option<Arc<dyn AnyVaultKeyStorage>>,
    /// The key that encrypts all databases. Without it, a database is encrypted only if one of its collections requires
    /// that.
    ///
    /// An existing database is encrypted when it is opened, and stays so. That needs space for a copy, and fails on
    /// damage: repair the database without this option first.
    #[cfg(feature = "encryption")]
    pub default_encryption_key: Option<KeyId>,
    /// Whether sessions need an [`EncryptionKeyAction`](bonsaidb_core::permissions::bonsai::EncryptionKeyAction)
    /// to use a collection that names an encryption key. The default is true; BonsaiDb 0.5 never checked.
    pub check_key_permissions: bool,
    /// The numbers of background threads.
    pub workers: Tasks,
    /// The options of views.
    pub views: Views,
    /// The retention of the transaction log, in transactions. Older records are trimmed in batches. Default: 1,000,000.
    pub transactions_kept: u64,
    /// The retention of the transaction log, in bytes. Default: 64 MiB, enough for about six million changed documents.
    pub transactions_kept_bytes: u64,
    /// The age up to which records are exempt from [`transactions_kept_bytes`](Self::transactions_kept_bytes), so that
    /// readers of the change feed can catch up. Default: ten minutes.
    pub transactions_recent: Duration,
    /// The size limit of the transaction log including [recent](Self::transactions_recent) records, in bytes. Default:
    /// 1 GiB.
    pub transactions_recent_bytes: u64,
    /// Retains the before-images of transactions until `IncrementalBackups::add` has copied them, for point-in-time restore.
    /// Each database stores the choice. Default: `None`, which leaves it as it is, and off for a new database.
    ///
    /// Before-images take disk space until the next backup, and memory in each transaction, so back up regularly
    /// (feature `maintenance`). They are never dropped earlier: a warning is logged at 1 GiB for a database, and at
    /// each doubling. Opening a database with `Some(false)` deletes them.
    pub keep_history: Option<bool>,
    /// The flush policy of the key-value store. Default: immediate.
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// use bonsaidb_local::config::{
    ///     Builder, KeyValuePersistence, PersistenceThreshold, StorageConfiguration,
    /// };
    ///
    /// // After a minute, or after a thousand changes.
    /// let persistence = KeyValuePersistence::lazy([
    ///     PersistenceThreshold::after_changes(1).and_duration(Duration::from_secs(60)),
    ///     PersistenceThreshold::after_changes(1_000),
    /// ]);
    /// let configuration = StorageConfiguration::new("db.bonsaidb").key_value_persistence(persistence);
    /// # drop(configuration);
    /// ```
    pub key_value_persistence: KeyValuePersistence,
    /// The compression of newly written documents, view values and key-value entries. Reads do not depend on it.
    /// Default: none.
    #[cfg(feature = "compression")]
    pub default_compression: Option<Compression>,
    /// The parameters of password hashing. Default: tuned to this machine.
    #[cfg(feature = "password-hashing")]
    pub argon: ArgonConfiguration,
    /// The queue size of each pub/sub subscriber, in bytes. On overflow the oldest messages are dropped, and
    /// [`lost`](bonsaidb_core::pubsub::Receiver::lost) counts them. Default: 16 MiB.
    pub subscriber_bytes: usize,
    /// The most documents, and the most index entries, that one query by filter of a session may read on each shard. Every client has a
    /// session. Default: 1,000,000.
    pub scan_budget: u64,
    /// The permissions that every authenticated session has in addition to its identity's.
    pub authenticated_permissions: Permissions,
    /// Adds collections to the schema of the admin database.
    #[doc(hidden)] // for end users
    pub extend_admin: fn(&mut Schematic) -> bonsaidb_core::Result<()>,
    pub(crate) schemas: HashMap<SchemaName, Arc<Schematic>>,
    pub(crate) progress: ProgressListener<IndexingProgress>,
    pub(crate) step_progress: ProgressListener<StepProgress>,
    pub(crate) verification: ProgressListener<VerificationProgress>,
    pub(crate) backups: ProgressListener<BackupProgress>,
    pub(crate) compaction: ProgressListener<CompactionProgress>,
    /// A replacement for the file system, for fault injection.
    pub(crate) folder: Option<Arc<dyn Folder>>,
}

impl StorageConfiguration {
    bonsaidb_core::internal::setters! {
        /// Stores all data in `folder`, for fault injection.
        #[doc(hidden)]
        pub fn on_folder(folder: Arc<dyn Folder>) { folder = Some(folder) }
        /// Sets [`open_databases_max`](Self::open_databases_max).
        pub fn open_databases_max(count: usize) { open_databases_max = count }
        /// Sets [`memtable_bytes`](Self::memtable_bytes).
        pub fn memtable_bytes(bytes: usize) { memtable_bytes = Some(bytes) }
        /// Sets [`log_segment_bytes`](Self::log_segment_bytes).
        pub fn log_segment_bytes(bytes: usize) { log_segment_bytes = Some(bytes) }
        /// Sets [`accept_missing_log`](Self::accept_missing_log).
        pub fn accept_missing_log(accept: bool) { accept_missing_log = accept }
        /// Sets [`transactions_kept_bytes`](Self::transactions_kept_bytes).
        pub fn transactions_kept_bytes(bytes: u64) { transactions_kept_bytes = bytes }
    }

    /// Sets [`transactions_recent`](Self::transactions_recent) and
    /// [`transactions_recent_bytes`](Self::transactions_recent_bytes).
    #[must_use]
    pub fn transactions_recent(mut self, time: Duration, bytes: u64) -> Self {
        self.transactions_recent = time;
        self.transactions_recent_bytes = bytes;
        self
    }

    /// Returns the path of the folder.
    pub(crate) fn folder_path(&self) -> PathBuf {
        match &self.path {
            None => PathBuf::from("db.bonsaidb"),
            // An empty path cannot be opened.
            Some(path) if path.as_os_str().is_empty() => PathBuf::from("."),
            Some(path) => path.clone(),
        }
    }

    /// Whether other processes may use the folder meanwhile.
    #[cfg_attr(not(feature = "shared"), allow(clippy::unused_self))]
    pub(crate) const fn is_shared(&self) -> bool {
        #[cfg(feature = "shared")]
        if self.shared {
            return !self.memory_only && self.folder.is_none();
        }
        false
    }

    /// Whether this process serves nobody, and closes a shared folder for an arriving writer.
    #[cfg(feature = "shared")]
    pub(crate) fn yields(&self) -> bool {
        self.read_only || self.role == Role::Tool
    }

    /// Returns the schema of the admin database.
    pub(crate) fn admin_schema(&self) -> Result<Arc<Schematic>> {
        let mut admin = bonsaidb_core::admin::Admin::schematic()?;
        (self.extend_admin)(&mut admin)?;
        Ok(Arc::new(admin))
    }

    /// Returns the options of the storage's engines, with new thread pools.
    pub(crate) fn engine_options(&self) -> EngineOptions {
        EngineOptions {
            id_filter: None,
            cluster_hooks: Arc::default(),
            jobs: Arc::new(Jobs::new(self.workers.worker_count)),
            live_jobs: Arc::new(Jobs::new(2)),
            kv_flusher: Arc::new(Jobs::new(1)),
            timers: Arc::new(Jobs::new(1)),
            key_value_persistence: self.key_value_persistence.clone(),
            parallelization: self.workers.parallelization.max(1),
            scan_budget: self.scan_budget,
            transactions_kept: Retention {
                count: self.transactions_kept,
                bytes: self.transactions_kept_bytes,
                recent: self.transactions_recent,
                recent_bytes: self.transactions_recent_bytes,
            },
            keeps_history: self.keep_history,
            progress: self.progress.clone(),
            step_progress: self.step_progress.clone(),
            defers_steps: self.defer_steps,
            verification: self.verification.clone(),
            compaction: self.compaction.clone(),
            read_only: self.read_only,
            #[cfg(feature = "compression")]
            compression: self.default_compression,
            #[cfg(not(feature = "compression"))]
            compression: None,
        }
    }

    /// Registers the schema `S`; one of the same name is replaced.
    ///
    /// # Errors
    ///
    /// [`Error::Core`](crate::Error::Core) if the schema defines a collection or view twice.
    pub fn register_schema<S: Schema>(&mut self) -> Result<()> {
        self.register(S::schematic)
    }

    /// Returns the registered schemas.
    #[cfg(feature = "cli")]
    #[doc(hidden)] // for `schema check`
    pub fn schemas(&self) -> impl Iterator<Item = &Schematic> {
        self.schemas.values().map(|schematic| &**schematic)
    }

    fn register(
        &mut self,
        schematic: fn() -> Result<Schematic, bonsaidb_core::Error>,
    ) -> Result<()> {
        let schematic = schematic()?;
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
            #[cfg(feature = "shared")]
            shared: false,
            role: Role::Any,
            defer_steps: false,
            unique_id: None,
            lock_wait: Duration::from_secs(5),
            memory_bytes: 136 << 20,
            open_databases_max: bonsaidb_store::platform::OPEN_DATABASES_MAX,
            memtable_bytes: None,
            log_segment_bytes: None,
            accept_missing_log: false,
            #[cfg(feature = "encryption")]
            vault_key_storage: None,
            #[cfg(feature = "encryption")]
            default_encryption_key: None,
            check_key_permissions: true,
            workers: Tasks::for_this_machine(),
            views: Views::default(),
            transactions_kept: 1_000_000,
            transactions_kept_bytes: 64 << 20,
            keep_history: None,
            transactions_recent: Duration::from_secs(600),
            transactions_recent_bytes: 1 << 30,
            key_value_persistence: KeyValuePersistence::default(),
            #[cfg(feature = "compression")]
            default_compression: None,
            #[cfg(feature = "password-hashing")]
            argon: ArgonConfiguration::for_this_machine(),
            subscriber_bytes: 16 << 20,
            scan_budget: 1_000_000,
            authenticated_permissions: Permissions::default(),
            extend_admin: |_| Ok(()),
            schemas: HashMap::new(),
            progress: ProgressListener::default(),
            step_progress: ProgressListener::default(),
            verification: ProgressListener::default(),
            backups: ProgressListener::default(),
            compaction: ProgressListener::default(),
            folder: None,
        }
    }
}

bonsaidb_core::internal::debug_fields!(self => StorageConfiguration {
    path: self.path,
    memory_only: self.memory_only,
    read_only: self.read_only,
    schemas: self.schemas.keys(),
});

/// The parts that a process can have in a shared folder.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It is the owner or a guest.
    Any,
    /// It needs the files, and waits for them.
    Owner,
    /// The same, to rebuild the catalog.
    Recovery,
    /// It lacks the program's types, so it serves nobody.
    Tool,
}

/// The numbers of background threads.
#[derive(Clone, Debug)]
pub struct Tasks {
    /// The number of background threads.
    pub worker_count: usize,
    /// The number of threads that map documents for one index.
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

/// The options of views.
#[derive(Clone, Debug, Default)]
pub struct Views {
    /// Catches all views of a database up in the background when it is opened. Default: off.
    pub check_integrity_on_open: bool,
}
