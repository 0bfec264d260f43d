//! The `Builder` trait: chainable setters, such as the path and the memory budget, for both embedded and server
//! configurations.

use std::path::Path;
#[cfg(feature = "encryption")]
use std::sync::Arc;
use std::time::Duration;

#[cfg(feature = "encryption")]
use bonsaidb_core::document::KeyId;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::Schema;

use crate::Result;
#[cfg(feature = "password-hashing")]
use crate::config::ArgonConfiguration;
#[cfg(feature = "compression")]
use crate::config::Compression;
use crate::config::{
    BackupProgress, CompactionProgress, IndexingProgress, KeyValuePersistence, ProgressListener,
    StepProgress, StorageConfiguration, VerificationProgress,
};
#[cfg(feature = "encryption")]
use crate::vault::AnyVaultKeyStorage;

/// Methods that set one option each and return the configuration.
pub trait Builder: Sized {
    /// Returns the storage configuration that the methods modify.
    fn storage_mut(&mut self) -> &mut StorageConfiguration;

    /// Returns the default configuration for the folder `path`.
    #[must_use]
    fn new<P: AsRef<Path>>(path: P) -> Self
    where
        Self: Default,
    {
        Self::default().path(path)
    }

    /// Registers the schema `S`.
    ///
    /// # Errors
    ///
    /// [`Error::Core`](crate::Error::Core) if the schema defines a collection or view twice.
    fn with_schema<S: Schema>(mut self) -> Result<Self> {
        self.storage_mut().register_schema::<S>()?;
        Ok(self)
    }

    bonsaidb_core::internal::setters! {
        /// Sets [`StorageConfiguration::memory_only`].
        fn memory_only() { storage_mut().memory_only = true }
        /// Sets [`StorageConfiguration::read_only`].
        fn read_only() { storage_mut().read_only = true }
        /// Sets [`StorageConfiguration::shared`].
        #[cfg(feature = "shared")]
        fn shared(shared: bool) { storage_mut().shared = shared }
        /// Sets [`StorageConfiguration::defer_steps`].
        fn defer_steps() { storage_mut().defer_steps = true }
        /// Sets [`StorageConfiguration::path`].
        fn path<P: AsRef<Path>>(path: P) { storage_mut().path = Some(path.as_ref().to_owned()) }
        /// Sets [`StorageConfiguration::unique_id`].
        fn unique_id(unique_id: u64) { storage_mut().unique_id = Some(unique_id) }
        /// Sets [`StorageConfiguration::lock_wait`].
        fn lock_wait(wait: Duration) { storage_mut().lock_wait = wait }
        /// Sets [`StorageConfiguration::memory_bytes`].
        fn memory_bytes(bytes: usize) { storage_mut().memory_bytes = bytes }
        /// Sets [`StorageConfiguration::vault_key_storage`].
        #[cfg(feature = "encryption")]
        fn vault_key_storage<V: AnyVaultKeyStorage>(storage: V) {
            storage_mut().vault_key_storage = Some(Arc::new(storage))
        }
        /// Sets [`StorageConfiguration::default_encryption_key`].
        #[cfg(feature = "encryption")]
        fn default_encryption_key(key: KeyId) { storage_mut().default_encryption_key = Some(key) }
        /// Sets [`StorageConfiguration::check_key_permissions`].
        fn check_key_permissions(checks: bool) { storage_mut().check_key_permissions = checks }
        /// Sets [`Tasks::worker_count`](crate::config::Tasks::worker_count).
        fn tasks_worker_count(worker_count: usize) {
            storage_mut().workers.worker_count = worker_count
        }
        /// Sets [`Tasks::parallelization`](crate::config::Tasks::parallelization).
        fn tasks_parallelization(parallelization: usize) {
            storage_mut().workers.parallelization = parallelization
        }
        /// Sets [`Views::check_integrity_on_open`](crate::config::Views::check_integrity_on_open).
        fn check_view_integrity_on_open(verify: bool) {
            storage_mut().views.check_integrity_on_open = verify
        }
        /// Sets [`StorageConfiguration::transactions_kept`].
        fn transactions_kept(count: u64) { storage_mut().transactions_kept = count }
        /// Sets [`StorageConfiguration::keep_history`].
        fn keep_history(keep: bool) { storage_mut().keep_history = Some(keep) }
        /// Sets [`StorageConfiguration::key_value_persistence`].
        fn key_value_persistence(persistence: KeyValuePersistence) {
            storage_mut().key_value_persistence = persistence
        }
        /// Sets [`StorageConfiguration::argon`].
        #[cfg(feature = "password-hashing")]
        fn argon(configuration: ArgonConfiguration) { storage_mut().argon = configuration }
        /// Sets [`StorageConfiguration::default_compression`].
        #[cfg(feature = "compression")]
        fn default_compression(compression: Compression) {
            storage_mut().default_compression = Some(compression)
        }
        /// Sets [`StorageConfiguration::scan_budget`].
        fn scan_budget(rows: u64) { storage_mut().scan_budget = rows }
        /// Sets [`StorageConfiguration::subscriber_bytes`].
        fn subscriber_bytes(bytes: usize) { storage_mut().subscriber_bytes = bytes }
        /// Calls `listener` after each batch while a new or changed view is built. It runs on its own thread, and may use
        /// the database. The query or transaction that needs the view waits for it.
        ///
        /// A database that stores a new computed default reports that as the view `_fill`. It is still opening then, so the
        /// listener must not use it.
        fn on_indexing_progress(listener: impl Fn(&IndexingProgress) + Send + Sync + 'static) {
            storage_mut().progress = ProgressListener::new(listener)
        }
        /// Calls `listener` after each batch of a [step](bonsaidb_core::transaction::Steps), and at its end. It runs on its own thread.
        fn on_step_progress(listener: impl Fn(&StepProgress) + Send + Sync + 'static) {
            storage_mut().step_progress = ProgressListener::new(listener)
        }
        /// Calls `listener` periodically, on its own thread, while a database is verified.
        fn on_verification_progress(
            listener: impl Fn(&VerificationProgress) + Send + Sync + 'static
        ) {
            storage_mut().verification = ProgressListener::new(listener)
        }
        /// Calls `listener` on its own thread during a backup or restore: periodically, and after each database.
        fn on_backup_progress(listener: impl Fn(&BackupProgress) + Send + Sync + 'static) {
            storage_mut().backups = ProgressListener::new(listener)
        }
        /// Calls `listener` periodically and at the end while a database is compacted or first encrypted. It runs on its
        /// own thread, and must not use the storage, whose opening may be waiting for it.
        fn on_compaction_progress(listener: impl Fn(&CompactionProgress) + Send + Sync + 'static) {
            storage_mut().compaction = ProgressListener::new(listener)
        }
        /// Sets [`StorageConfiguration::authenticated_permissions`].
        fn authenticated_permissions<P: Into<Permissions>>(permissions: P) {
            storage_mut().authenticated_permissions = permissions.into()
        }
    }

    /// The earlier name of [`memory_bytes`](Self::memory_bytes).
    #[doc(hidden)]
    #[must_use]
    fn cache_bytes(self, bytes: usize) -> Self {
        self.memory_bytes(bytes)
    }
}

impl Builder for StorageConfiguration {
    fn storage_mut(&mut self) -> &mut StorageConfiguration {
        self
    }
}
