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
    StorageConfiguration, VerificationProgress,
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

    /// Sets [`StorageConfiguration::memory_only`].
    #[must_use]
    fn memory_only(mut self) -> Self {
        self.storage_mut().memory_only = true;
        self
    }

    /// Sets [`StorageConfiguration::read_only`].
    #[must_use]
    fn read_only(mut self) -> Self {
        self.storage_mut().read_only = true;
        self
    }

    /// Sets [`StorageConfiguration::path`].
    #[must_use]
    fn path<P: AsRef<Path>>(mut self, path: P) -> Self {
        self.storage_mut().path = Some(path.as_ref().to_owned());
        self
    }

    /// Sets [`StorageConfiguration::unique_id`].
    #[must_use]
    fn unique_id(mut self, unique_id: u64) -> Self {
        self.storage_mut().unique_id = Some(unique_id);
        self
    }

    /// Sets [`StorageConfiguration::lock_wait`].
    #[must_use]
    fn lock_wait(mut self, wait: Duration) -> Self {
        self.storage_mut().lock_wait = wait;
        self
    }

    /// Sets [`StorageConfiguration::memory_bytes`].
    #[must_use]
    fn memory_bytes(mut self, bytes: usize) -> Self {
        self.storage_mut().memory_bytes = bytes;
        self
    }

    /// The earlier name of [`memory_bytes`](Self::memory_bytes).
    #[doc(hidden)]
    #[must_use]
    fn cache_bytes(self, bytes: usize) -> Self {
        self.memory_bytes(bytes)
    }

    /// Sets [`StorageConfiguration::vault_key_storage`].
    #[cfg(feature = "encryption")]
    #[must_use]
    fn vault_key_storage<V: AnyVaultKeyStorage>(mut self, storage: V) -> Self {
        self.storage_mut().vault_key_storage = Some(Arc::new(storage));
        self
    }

    /// Sets [`StorageConfiguration::default_encryption_key`].
    #[cfg(feature = "encryption")]
    #[must_use]
    fn default_encryption_key(mut self, key: KeyId) -> Self {
        self.storage_mut().default_encryption_key = Some(key);
        self
    }

    /// Sets [`Tasks::worker_count`](crate::config::Tasks::worker_count).
    #[must_use]
    fn tasks_worker_count(mut self, worker_count: usize) -> Self {
        self.storage_mut().workers.worker_count = worker_count;
        self
    }

    /// Sets [`Tasks::parallelization`](crate::config::Tasks::parallelization).
    #[must_use]
    fn tasks_parallelization(mut self, parallelization: usize) -> Self {
        self.storage_mut().workers.parallelization = parallelization;
        self
    }

    /// Sets [`Views::check_integrity_on_open`](crate::config::Views::check_integrity_on_open).
    #[must_use]
    fn check_view_integrity_on_open(mut self, verify: bool) -> Self {
        self.storage_mut().views.check_integrity_on_open = verify;
        self
    }

    /// Sets [`StorageConfiguration::transactions_kept`].
    #[must_use]
    fn transactions_kept(mut self, count: u64) -> Self {
        self.storage_mut().transactions_kept = count;
        self
    }

    /// Sets [`StorageConfiguration::keep_history`].
    #[must_use]
    fn keep_history(mut self, keep: bool) -> Self {
        self.storage_mut().keep_history = keep;
        self
    }

    /// Sets [`StorageConfiguration::key_value_persistence`].
    #[must_use]
    fn key_value_persistence(mut self, persistence: KeyValuePersistence) -> Self {
        self.storage_mut().key_value_persistence = persistence;
        self
    }

    /// Sets [`StorageConfiguration::argon`].
    #[cfg(feature = "password-hashing")]
    #[must_use]
    fn argon(mut self, configuration: ArgonConfiguration) -> Self {
        self.storage_mut().argon = configuration;
        self
    }

    /// Sets [`StorageConfiguration::default_compression`].
    #[cfg(feature = "compression")]
    #[must_use]
    fn default_compression(mut self, compression: Compression) -> Self {
        self.storage_mut().default_compression = Some(compression);
        self
    }

    /// Sets [`StorageConfiguration::subscriber_bytes`].
    #[must_use]
    fn subscriber_bytes(mut self, bytes: usize) -> Self {
        self.storage_mut().subscriber_bytes = bytes;
        self
    }

    /// Calls `listener` after each batch while a new or changed view is built. It runs on its own thread, and may use
    /// the database. The query or transaction that needs the view waits for it.
    #[must_use]
    fn on_indexing_progress<F>(mut self, listener: F) -> Self
    where
        F: Fn(&IndexingProgress) + Send + Sync + 'static,
    {
        self.storage_mut().progress = ProgressListener::new(listener);
        self
    }

    /// Calls `listener` periodically, on its own thread, while a database is verified.
    #[must_use]
    fn on_verification_progress<F>(mut self, listener: F) -> Self
    where
        F: Fn(&VerificationProgress) + Send + Sync + 'static,
    {
        self.storage_mut().verification = ProgressListener::new(listener);
        self
    }

    /// Calls `listener` on its own thread during a backup or restore: periodically, and after each database.
    #[must_use]
    fn on_backup_progress<F>(mut self, listener: F) -> Self
    where
        F: Fn(&BackupProgress) + Send + Sync + 'static,
    {
        self.storage_mut().backups = ProgressListener::new(listener);
        self
    }

    /// Calls `listener` periodically and at the end while a database is compacted or first encrypted. It runs on its
    /// own thread, and must not use the storage, whose opening may be waiting for it.
    #[must_use]
    fn on_compaction_progress<F>(mut self, listener: F) -> Self
    where
        F: Fn(&CompactionProgress) + Send + Sync + 'static,
    {
        self.storage_mut().compaction = ProgressListener::new(listener);
        self
    }

    /// Sets [`StorageConfiguration::authenticated_permissions`].
    #[must_use]
    fn authenticated_permissions<P: Into<Permissions>>(mut self, permissions: P) -> Self {
        self.storage_mut().authenticated_permissions = permissions.into();
        self
    }
}

impl Builder for StorageConfiguration {
    fn storage_mut(&mut self) -> &mut StorageConfiguration {
        self
    }
}
