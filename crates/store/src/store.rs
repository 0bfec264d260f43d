//! `Store`: the entry point of the storage engine. It opens, creates, deletes and closes the databases in one
//! directory, which share a WAL.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bonsaidb_collections::{IteratorExt, sort};

use crate::database::Database;
use crate::disk_space::DiskSpace;
use crate::error::{Error, Result};
use crate::files::DatabaseFiles;
use crate::fs::{DATA_FILE, Folder, MemoryFolder, OpenMode, check_name};
use crate::histogram::Durations;
use crate::ids::{Progress, StreamId};
use crate::maintenance::rekey;
use crate::manifest::ManifestEntry;
use crate::memory::MemoryBudget;
use crate::metadata::initial_rows;
use crate::options::Options;
use crate::registry::Registry;
use crate::statistics::{DatabaseStatistics, Health, Statistics, Writing};
use crate::sync::lock;
use crate::txn::StopReason;
use crate::wal::Wal;
use crate::wal_loss::check_wal;

/// Databases in one folder. Cloning a store is cheap, and clones are the same store.
///
/// It is closed when the last of the store, its databases and their snapshots is dropped; then
/// errors cannot be reported, so prefer [`close`](Self::close).
#[derive(Clone, Debug)]
pub struct Store {
    pub(crate) registry: Arc<Registry>,
}

impl Store {
    /// Opens the store in `folder`. Databases open on demand, except after a crash: those with WAL records are
    /// recovered now.
    ///
    /// This does not lock the folder: put a [`Lock`](crate::Lock) into the options.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] when the folder cannot be created or the WAL cannot be read,
    /// [`Error::MissingLog`], [`Error::CorruptedLog`] or [`Error::OtherFormat`].
    pub fn open(folder: Arc<dyn Folder>, options: Options) -> Result<Self> {
        let registry = Arc::new(Registry::open(folder, options)?);
        let store = Self { registry };
        for name in check_wal(&store.registry)? {
            // One that fails to open stays marked, and reports that on its first use.
            let _ = store.database(&name);
        }
        store.recover()?;
        Ok(store)
    }

    /// Opens the databases that have WAL records, so that an unused one cannot retain segments for ever. A database
    /// that fails to open reports that on its first use.
    fn recover(&self) -> Result<()> {
        if let Some(wal) = self.open_recovered()?
            && !self.registry.options.has_list
        {
            wal.finish_recovery(&[]);
        }
        Ok(())
    }

    /// Discards the WAL records of deleted databases. Keeps those of databases without a file for which `is_lost` is
    /// true, and returns their names. The WAL retains their segments until they are restored or
    /// [discarded](Self::discard_lost).
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::Io`], and those of `is_lost`.
    pub fn release_log<E: From<Error>>(
        &self,
        mut is_lost: impl FnMut(&str) -> Result<bool, E>,
    ) -> Result<Vec<String>, E> {
        let mut lost = Vec::new();
        if let Some(wal) = self.open_recovered()? {
            for name in wal.recovered_names() {
                if check_name(&name).is_ok() && !self.database_exists(&name)? && is_lost(&name)? {
                    lost.push(name);
                }
            }
            sort(&mut lost);
            lost.dedup();
            wal.finish_recovery(&lost);
        }
        Ok(lost)
    }

    /// Discards the WAL records of a database that has no file and is no longer on the caller's list.
    pub fn discard_lost(&self, name: &str) {
        if let Some(wal) = self.registry.wal() {
            let mut manifest = lock(&wal.manifest);
            // The next database of this name removes a mark, and does so durably.
            if manifest.get(name).is_some_and(|entry| !entry.lacks_wal) {
                manifest.set(name, None);
                let _ = manifest.sync();
            }
            drop(manifest);
            wal.forget_recovered(|found| found == Some(name));
        }
        // A leftover journal is harmless: the next database of this name has another salt.
        let _ = self.registry.journals.remove(name);
    }

    /// Opens the databases that have WAL records. Returns the WAL if all are open and it still has orphaned records.
    fn open_recovered(&self) -> Result<Option<&Wal>> {
        let Some(wal) = self.registry.wal() else {
            return Ok(None);
        };
        if self.registry.options.read_only || !wal.has_recovered() {
            return Ok(None);
        }
        for name in wal.recovered_names() {
            if check_name(&name).is_ok() && self.database_exists(&name)? {
                let _ = self.database(&name);
            }
        }
        if !wal.has_recovered() {
            return Ok(None);
        }
        // The remaining records belong to deleted, lost or renamed databases.
        let mut all_are_open = true;
        for name in self.registry.folder.database_names()? {
            all_are_open &= match self.database_exists(&name) {
                Ok(true) => self.database(&name).is_ok(),
                // An unfinished deletion or salvage may still need the WAL.
                Ok(false) => {
                    let files = self.registry.files(&name);
                    matches!(files.is_being_deleted(), Ok(false))
                        && matches!(files.is_being_salvaged(), Ok(false))
                }
                Err(_) => false,
            };
        }
        Ok(all_are_open.then_some(wal))
    }

    /// Opens or creates a database. This is cheap if it is already open. After a crash it replays the WAL.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::InvalidName`], [`Error::DatabaseNotFound`] in a read-only
    /// store, [`Error::OtherFormat`], [`Error::Corrupted`] or [`Error::Io`].
    pub fn database(&self, name: &str) -> Result<Database> {
        self.database_or_create(name, false, |_| Ok(()))
    }

    /// Opens a database, or creates it atomically with the content that `fill` writes. A new one is encrypted if
    /// `is_encrypted` or the options say so.
    ///
    /// # Errors
    ///
    /// Those of [`database`](Self::database), and of `fill`.
    pub fn database_or_create<E: From<Error>>(
        &self,
        name: &str,
        is_encrypted: bool,
        fill: impl FnOnce(&Database) -> Result<(), E>,
    ) -> Result<Database, E> {
        let slot = self.registry.slot(name)?;
        let mut slot = lock(&slot);
        // Closing waits for this slot, so it cannot miss a database that is opened concurrently.
        self.registry.check_open()?;
        let inner = if let Some(inner) = &*slot {
            inner
        } else {
            if !self.registry.options.read_only && !self.database_exists(name)? {
                let is_encrypted = is_encrypted || self.registry.options.encrypts_all;
                create(&self.registry, name, is_encrypted, fill)?;
            }
            slot.insert(self.registry.open_database(name)?)
        };
        Ok(Database {
            inner: Arc::clone(inner),
            store: Arc::clone(&self.registry),
        })
    }

    /// Returns whether there is a database of this name.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::InvalidName`] or [`Error::Io`].
    pub fn database_exists(&self, name: &str) -> Result<bool> {
        self.registry.check_open()?;
        check_name(name)?;
        self.registry.files(name).has_data_file()
    }

    /// Returns whether a database has a file that is not encrypted. Reads its first bytes, without opening the database.
    ///
    /// # Errors
    ///
    /// Those of [`database_exists`](Self::database_exists).
    #[cfg(feature = "encryption")]
    pub fn is_plain_database(&self, name: &str) -> Result<bool> {
        Ok(self.database_exists(name)? && self.registry.files(name).has_plain_file()?)
    }

    /// Returns the names of all databases, sorted. Scans every folder.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::Io`].
    pub fn databases(&self) -> Result<Vec<String>> {
        self.registry.check_open()?;
        let mut databases = Vec::new();
        for name in self.registry.folder.database_names()? {
            if self.database_exists(&name)? {
                databases.push(name);
            }
        }
        sort(&mut databases);
        Ok(databases)
    }

    /// Rotates all encrypted databases to the newest master key, so that the others can be removed. Rewraps the data
    /// keys and checkpoints the WAL; it rewrites no data file.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::ReadOnly`], [`Error::Encrypted`] or [`Error::Io`]. The call is idempotent: retry it.
    pub fn renew_keys(&self) -> Result<()> {
        self.registry.check_writable()?;
        if let Some(wal) = &self.registry.wal {
            for name in wal.recovered_names() {
                // Its WAL records need the old key until they are replayed.
                if self.database_exists(&name)? {
                    self.database(&name)?;
                }
            }
        }
        rekey::renew_keys(&self.registry)
    }

    /// Returns the database whose name differs from `name` only in case. On a case-insensitive file system they would
    /// share a folder.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::Io`].
    pub fn find_case_variant(&self, name: &str) -> Result<Option<String>> {
        self.registry.check_open()?;
        let lower = name.to_lowercase();
        for other in self.registry.folder.database_names()? {
            let is_case_variant = other != name && other.to_lowercase() == lower;
            if is_case_variant && self.database_exists(&other)? {
                return Ok(Some(other));
            }
        }
        Ok(None)
    }

    /// Deletes a database. Handles that are open fail with [`Error::DatabaseDeleted`] from now on. Files in its folder
    /// that this crate did not create remain.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::ReadOnly`], [`Error::InvalidName`], [`Error::DatabaseNotFound`]
    /// or [`Error::Io`].
    pub fn delete_database(&self, name: &str) -> Result<()> {
        self.delete_listed_database(name, || Ok(()))
    }

    /// Deletes a database that the caller lists elsewhere. `unregister` removes it from that list durably, and is the
    /// commit point: if it fails, the database is unchanged. After a crash, call
    /// [`finish_deletions`](Self::finish_deletions).
    ///
    /// `unregister` must not write to the database.
    ///
    /// # Errors
    ///
    /// Those of [`delete_database`](Self::delete_database), and of `unregister`.
    pub fn delete_listed_database<E: From<Error>>(
        &self,
        name: &str,
        unregister: impl FnOnce() -> Result<(), E>,
    ) -> Result<(), E> {
        let slot = self.registry.slot(name)?;
        let mut slot = lock(&slot);
        self.registry.check_writable()?;
        if !self.database_exists(name)? {
            return Err(Error::DatabaseNotFound(name.to_owned()).into());
        }
        let wal = self.registry.wal.as_ref();
        let is_undecided = || wal.is_some_and(|wal| wal.has_failed());
        let closed = self.registry.files(name);
        let files = slot.as_ref().map_or(&closed, |inner| &inner.files);
        let space = wal.map(|wal| &wal.space);
        space.inspect(|space| _ = space.deleting_databases.fetch_add(1, Ordering::Relaxed));
        let deleted = files.delete(space, unregister, is_undecided);
        space.inspect(|space| _ = space.deleting_databases.fetch_sub(1, Ordering::Relaxed));
        deleted?;
        if let Some(inner) = slot.take() {
            // Errors of a deleted database do not matter.
            let _ = inner.close(StopReason::Deleted);
            inner.forget_streams();
        }
        // A database that failed to open has left its recovered records.
        self.discard_lost(name);
        // If this fails, the next opening does it.
        let _ = closed.remove(space.is_some_and(DiskSpace::is_full));
        space.inspect(|space| space.record_deletion());
        Ok(())
    }

    /// Resolves deletions that a crash interrupted: restores each database that `is_listed`, and removes the others.
    /// It also removes replaced files, such as the plaintext of a database that was just encrypted.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::ReadOnly`] or [`Error::Io`], and those of `is_listed`.
    pub fn finish_deletions<E: From<Error>>(
        &self,
        mut is_listed: impl FnMut(&str) -> Result<bool, E>,
    ) -> Result<(), E> {
        self.registry.check_writable()?;
        let mut was_any = false;
        for name in self.registry.folder.database_names()? {
            let files = self.registry.files(&name);
            // The name may be that of a file, or of a foreign folder. Opening a database tries again.
            let _ = self.registry.folder.empty_trash(&files.subfolder);
            if !files.is_being_deleted()? {
                continue;
            }
            was_any = true;
            if !self.database_exists(&name)? && is_listed(&name)? {
                files.restore()?;
            } else if self
                .registry
                .wal()
                .is_none_or(|wal| wal.sync_recovered().is_ok())
            {
                files.remove(false)?;
            }
        }
        if was_any {
            self.recover()?;
        }
        Ok(())
    }

    /// Returns whether the caller is a child of `fork`, in which everything fails with [`Error::Forked`].
    pub fn is_forked(&self) -> bool {
        self.registry.process.is_forked()
    }

    /// Returns the names of the databases that have a [`Journal`](crate::Journal) on the disk.
    pub fn journaled(&self) -> Vec<String> {
        lock(&self.registry.journals.databases)
            .iter()
            .cloned()
            .collect_vec()
    }

    /// Returns the folder that the store is in.
    pub fn folder(&self) -> &dyn Folder {
        &*self.registry.folder
    }

    /// Commits the pending writes and closes all files. Afterwards the store, its databases and their snapshots fail
    /// with [`Error::Closed`]. Closing is idempotent.
    ///
    /// # Errors
    ///
    /// The first error. All files are closed regardless.
    pub fn close(&self) -> Result<()> {
        self.registry.close()
    }

    /// Returns the store's health, without reading any file.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`].
    pub fn health(&self) -> Result<Health> {
        let registry = &self.registry;
        registry.check_open()?;
        let writing = registry.wal().map_or(Writing::Possible, Wal::writing);
        Ok(Health {
            writing: if registry.options.read_only {
                Writing::ReadOnly
            } else {
                writing
            },
            disk_free_bytes: registry.folder.free_bytes().ok().flatten(),
        })
    }

    /// Returns the counters since opening, and the current sizes. Reads the length of each file.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], or [`Error::Io`] if the folder cannot be listed.
    pub fn statistics(&self) -> Result<Statistics> {
        let registry = &self.registry;
        let databases = self.databases()?.into_iter();
        let databases = databases.map(|name| self.database_statistics(name));
        let wal = registry.wal();
        Ok(Statistics {
            health: self.health()?,
            commits: registry.commits.read(),
            log_syncs: wal.map_or_else(Durations::default, |wal| wal.syncs.read()),
            log_bytes: wal.map_or(0, Wal::bytes),
            databases: databases.collect_vec(),
        })
    }

    fn database_statistics(&self, name: String) -> DatabaseStatistics {
        let mut statistics = DatabaseStatistics {
            // A concurrently deleted database has no file.
            file_bytes: self.registry.files(&name).bytes().unwrap_or_default(),
            name,
            ..DatabaseStatistics::default()
        };
        if let Some(inner) = self.registry.opened(&statistics.name) {
            statistics.commits = inner.counters.commits.load(Ordering::Relaxed);
            statistics.conflicts = inner.counters.conflicts.load(Ordering::Relaxed);
            statistics.memtable_bytes = inner.pipeline.memtable_bytes();
            statistics.has_failed = inner.pipeline.check_poison().is_err();
        }
        statistics
    }
}

/// Creates a database file with the content that `fill` writes. Builds it in memory first, so that creation is atomic
/// and syncs the file once.
fn create<E: From<Error>>(
    registry: &Registry,
    name: &str,
    is_encrypted: bool,
    fill: impl FnOnce(&Database) -> Result<(), E>,
) -> Result<(), E> {
    let folder: Arc<dyn Folder> = Arc::new(MemoryFolder::new());
    let options = Options::default();
    let memory = MemoryBudget::new(options.memory_bytes);
    let (stream, created) = (
        StreamId::random(),
        registry.wal().map(Wal::now).unwrap_or_default(),
    );
    let rows = initial_rows(name, stream, Progress::default(), created);
    let files = DatabaseFiles::new(Arc::clone(&folder), name, memory, None);
    files.create_file(DATA_FILE, false)?.write(&rows)?;
    files.close(false, true)?;
    let store = Store::open(Arc::clone(&folder), options)?;
    fill(&store.database(name)?)?;
    store.close()?;
    let made = files.open_file(DATA_FILE, OpenMode::Read)?;
    let manifest = registry.wal().map(|wal| &wal.manifest);
    if let Some(mut manifest) = manifest.map(lock)
        && manifest.get(name).is_some()
    {
        // The entry of a lost database would refuse this one.
        manifest.set(name, None);
        manifest.sync()?;
    }
    // This one must not survive a loss of power without the caller's catalog, whose creation may have been interrupted.
    for other in registry.open.all() {
        if other.pipeline.check_usable().is_ok() {
            other.checkpointer.files.sync_names()?;
        }
    }
    registry.files(name).create(&*made, is_encrypted)?;
    if let Some(manifest) = manifest {
        lock(manifest).set(
            name,
            Some(ManifestEntry {
                created,
                stream,
                ..ManifestEntry::default()
            }),
        );
    }
    Ok(())
}
