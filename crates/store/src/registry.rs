//! The storage engine's table of open databases by name, with the resources that they share, such as the WAL and the
//! memory budget.
//!
//! Invariants:
//! 1. There is at most one open [`Instance`] for each name.
//! 2. The lock is released after every file is closed.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use crate::error::{Error, Result};
use crate::file_cache::FileCache;
use crate::files::DatabaseFiles;
use crate::fs::{Folder, WAL_FOLDER, check_name};
use crate::histogram::Histogram;
use crate::instance::{Instance, WalWriter};
use crate::journal_files::JournalFiles;
use crate::lock::Lock;
use crate::make_room::try_make_room;
use crate::options::Options;
use crate::process::Process;
use crate::statistics::Counters;
use crate::sync::lock;
use crate::txn::StopReason;
use crate::wal::Wal;

pub(crate) struct Registry {
    pub(crate) folder: Arc<dyn Folder>,
    pub(crate) options: Options,
    /// `None` for a store in memory.
    pub(crate) wal: Option<Arc<Wal>>,
    databases: Mutex<BTreeMap<String, Arc<Slot>>>,
    pub(crate) open: Arc<FileCache>,
    /// Commit latencies.
    pub(crate) commits: Arc<Histogram>,
    wal_writer: Arc<WalWriter>,
    is_closed: AtomicBool,
    /// Until it is set, closing leaves the WAL as it is, with the evidence of any loss.
    pub(crate) is_wal_checked: AtomicBool,
    pub(crate) process: Process,
    pub(crate) journals: JournalFiles,
    swap_lock: Arc<Mutex<()>>,
    /// The folder lock. Its mutex is held during closing.
    lock: Mutex<Option<Lock>>,
}

/// The registry slot of one database, locked while it is opened or deleted.
pub(crate) type Slot = Mutex<Option<Arc<Instance>>>;

impl std::fmt::Debug for Registry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Registry")
            .field("folder", &self.folder)
            .field("options", &self.options)
            .finish_non_exhaustive()
    }
}

impl Registry {
    /// Creates the folder if necessary, and opens its WAL.
    pub(crate) fn open(folder: Arc<dyn Folder>, mut options: Options) -> Result<Self> {
        if !options.read_only {
            if folder.names("")?.is_empty() {
                folder
                    .create_folder("")
                    .map_err(|source| folder.error("create", "", source))?;
            }
            folder.empty_idle_trash(WAL_FOLDER)?;
        }
        let wal = if folder.is_durable() {
            let wal = Wal::open(&folder, &options)?;
            if !options.read_only
                && let Err(error) = wal.sync_recovered()
                && !wal.space.record_error(&error)
            {
                return Err(error);
            }
            Some(Arc::new(wal))
        } else {
            None
        };
        let lock = Mutex::new(options.lock.take());
        let open = Arc::new(FileCache::new(
            options.open_databases_max,
            options.memory_bytes,
        ));
        Ok(Self {
            journals: JournalFiles::find(&folder, &options)?,
            process: Process::current(),
            folder,
            options,
            wal,
            databases: Mutex::new(BTreeMap::new()),
            open,
            commits: Arc::default(),
            swap_lock: Arc::default(),
            wal_writer: Arc::default(),
            is_closed: AtomicBool::new(false),
            is_wal_checked: AtomicBool::new(false),
            lock,
        })
    }

    pub(crate) fn check_open(&self) -> Result<()> {
        self.process.check()?;
        if self.is_closed.load(Ordering::Acquire) {
            Err(Error::Closed)
        } else {
            Ok(())
        }
    }

    pub(crate) fn check_writable(&self) -> Result<()> {
        self.check_open()?;
        if self.options.read_only {
            return Err(Error::ReadOnly);
        }
        Ok(())
    }

    pub(crate) fn wal(&self) -> Option<&Wal> {
        self.wal.as_deref()
    }

    /// Returns the database of this name, if it is open and no thread opens or deletes it.
    pub(crate) fn opened(&self, name: &str) -> Option<Arc<Instance>> {
        let slot = lock(&self.databases).get(name).cloned()?;
        slot.try_lock().ok()?.clone()
    }

    /// Returns the databases that are open.
    pub(crate) fn open_databases(&self) -> Vec<Arc<Instance>> {
        let slots = lock(&self.databases).values().cloned().collect::<Vec<_>>();
        slots.iter().filter_map(|slot| lock(slot).clone()).collect()
    }

    pub(crate) fn files(&self, name: &str) -> DatabaseFiles {
        let (folder, memory) = (Arc::clone(&self.folder), Arc::clone(&self.open.memory));
        let mut files = DatabaseFiles::new(folder, name, memory, self.options.master_keys.clone());
        files.swap_lock = Arc::clone(&self.swap_lock);
        files
    }

    pub(crate) fn slot(&self, name: &str) -> Result<Arc<Slot>> {
        self.check_open()?;
        check_name(name)?;
        let mut databases = lock(&self.databases);
        Ok(Arc::clone(databases.entry(name.to_owned()).or_default()))
    }

    pub(crate) fn open_database(&self, name: &str) -> Result<Arc<Instance>> {
        Instance::open(
            self.files(name),
            self.wal.as_ref(),
            &self.options,
            &self.open,
            &self.wal_writer,
            Counters::new(&self.commits),
        )
    }

    pub(crate) fn close(&self) -> Result<()> {
        if self.process.is_forked() {
            // The child closes its copy of the lock, so that it can open the store after the parent exits.
            drop(self.lock.try_lock().map(|mut held| held.take()));
            return Err(Error::Forked);
        }
        self.is_closed.store(true, Ordering::Release);
        // Another thread that closes waits here, and finds nothing to do.
        let mut held = lock(&self.lock);
        if let Some(wal) = self.wal().filter(|wal| wal.space.has_deletions()) {
            try_make_room(&self.open, wal);
        }
        let databases = std::mem::take(&mut *lock(&self.databases));
        let mut result = Ok(());
        for slot in databases.into_values() {
            let inner = lock(&slot).take();
            if let Some(inner) = inner {
                result = result.and(inner.close(StopReason::Closed));
            }
        }
        if let Some(wal) = self
            .wal
            .as_ref()
            .filter(|_| !self.options.read_only && self.is_wal_checked.load(Ordering::Acquire))
        {
            wal.close();
        }
        self.wal_writer.stop();
        held.take();
        result
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        if let (Err(Error::Forked), Ok(databases)) = (self.close(), self.databases.get_mut()) {
            // Dropping them would write to the files of the parent.
            std::mem::forget((std::mem::take(databases), Arc::clone(&self.wal_writer)));
        }
    }
}
