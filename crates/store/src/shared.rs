//! The registry of a store's open databases, with the resources that they share.
//!
//! Invariants:
//! 1. There is at most one open [`Inner`] for each name.
//! 2. The lock is released after every file is closed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};

use crate::database::Inner;
use crate::engine::Engine;
use crate::error::Error;
use crate::files::{DATA_FILE, Files, io_error};
use crate::folder::Folder;
use crate::histogram::Histogram;
use crate::journal;
use crate::load::{Opened, leave_log, load};
use crate::lock::Lock;
use crate::log::{Client, LOG_FOLDER, Log};
use crate::maintenance::suspend::OpenDatabases;
use crate::options::Options;
use crate::pipeline::{Limits, Pipeline, Stop};
use crate::process::Process;
use crate::replica::{Entries, Group};
use crate::statistics::Counters;
use crate::sync::lock;
use crate::transaction::lease::Leases;
use crate::transaction::wal_writer::WalWriter;
use crate::worker::Worker;

pub(crate) struct Shared {
    pub(crate) folder: Arc<dyn Folder>,
    pub(crate) options: Options,
    /// `None` for a store in memory.
    pub(crate) log: Option<Arc<Log>>,
    databases: Mutex<BTreeMap<String, Arc<Slot>>>,
    pub(crate) open: Arc<OpenDatabases>,
    /// Commit latencies.
    pub(crate) commits: Arc<Histogram>,
    wal_writer: Arc<WalWriter>,
    is_closed: AtomicBool,
    pub(crate) process: Process,
    /// The databases that have files of a [journal](crate::journal).
    pub(crate) journaled: Mutex<BTreeSet<String>>,
    /// The folder lock. Its mutex is held during closing.
    lock: Mutex<Option<Lock>>,
}

/// The registry slot of one database, locked while it is opened or deleted.
pub(crate) type Slot = Mutex<Option<Arc<Inner>>>;

impl std::fmt::Debug for Shared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shared")
            .field("folder", &self.folder)
            .field("options", &self.options)
            .finish_non_exhaustive()
    }
}

impl Shared {
    /// Creates the folder if necessary, and opens its WAL.
    pub(crate) fn open(folder: Arc<dyn Folder>, mut options: Options) -> Result<Self, Error> {
        if !options.read_only {
            folder
                .create_folder("")
                .map_err(|source| io_error(&*folder, "create", "", source))?;
        }
        let log = if folder.is_durable() {
            let log = Log::open(&folder, options.log_segment_bytes, options.group_bytes_max)?;
            Some(Arc::new(log))
        } else {
            None
        };
        let lock = Mutex::new(options.lock.take());
        let open = Arc::new(OpenDatabases::new(
            options.open_databases_max,
            options.memory_bytes,
        ));
        Ok(Self {
            journaled: Mutex::new(journal::find(&*folder)?),
            process: Process::current(),
            folder,
            options,
            log,
            databases: Mutex::new(BTreeMap::new()),
            open,
            commits: Arc::default(),
            wal_writer: Arc::default(),
            is_closed: AtomicBool::new(false),
            lock,
        })
    }

    pub(crate) fn check_open(&self) -> Result<(), Error> {
        self.process.check()?;
        if self.is_closed.load(Ordering::Acquire) {
            Err(Error::Closed)
        } else {
            Ok(())
        }
    }

    pub(crate) fn exists(&self, path: &str) -> Result<bool, Error> {
        self.folder
            .exists(path)
            .map_err(|source| io_error(&*self.folder, "look for", path, source))
    }

    pub(crate) fn locate(&self, path: &str) -> PathBuf {
        self.folder.locate(path)
    }

    /// Returns the folder's entries that are valid database names.
    pub(crate) fn folder_names(&self) -> Result<Vec<String>, Error> {
        let names = self.folder.list("");
        let mut names = names.map_err(|source| io_error(&*self.folder, "list", "", source))?;
        names.retain(|name| check_name(name).is_ok());
        Ok(names)
    }

    /// The names of all databases.
    pub(crate) fn database_names(&self) -> Result<Vec<String>, Error> {
        let mut databases = Vec::new();
        for name in self.folder_names()? {
            if self.exists(&format!("{name}/{DATA_FILE}"))? {
                databases.push(name);
            }
        }
        Ok(databases)
    }

    pub(crate) fn log(&self) -> Option<&Log> {
        self.log.as_deref()
    }

    pub(crate) fn is_read_only(&self) -> bool {
        self.options.read_only
    }

    /// How much more the disk takes, if that is known.
    pub(crate) fn free_bytes(&self) -> Option<u64> {
        self.folder.free_bytes().ok().flatten()
    }

    /// The database of this name, if it is open and no thread opens or deletes it.
    pub(crate) fn opened(&self, name: &str) -> Option<Arc<Inner>> {
        let slot = lock(&self.databases).get(name).cloned()?;
        slot.try_lock().ok()?.clone()
    }

    /// The databases that are open.
    pub(crate) fn open_databases(&self) -> Vec<Arc<Inner>> {
        let slots = lock(&self.databases).values().cloned().collect::<Vec<_>>();
        slots.iter().filter_map(|slot| lock(slot).clone()).collect()
    }

    pub(crate) fn files(&self, name: &str) -> Files {
        let (folder, open) = (Arc::clone(&self.folder), Arc::clone(&self.open));
        Files::new(folder, name, open, self.options.master_keys.clone())
    }

    pub(crate) fn slot(&self, name: &str) -> Result<Arc<Slot>, Error> {
        self.check_open()?;
        check_name(name)?;
        let mut databases = lock(&self.databases);
        Ok(Arc::clone(databases.entry(name.to_owned()).or_default()))
    }

    pub(crate) fn open_database(&self, name: &str) -> Result<Arc<Inner>, Error> {
        let files = self.files(name);
        let log = self.log.as_ref();
        let engine = files.open(self.options.read_only)?;
        if !self.options.read_only {
            files.remove_leftovers()?;
        }
        let limits = Limits {
            transaction: self.options.transaction_bytes_max,
            memtable: self.options.memtable_bytes_max,
        };
        let Opened {
            published,
            stream,
            entries,
        } = match self.load(&engine, &files, limits) {
            Err(Error::MissingLog { .. }) if self.options.accept_missing_log => {
                if !self.options.read_only {
                    leave_log(&engine)?;
                }
                load(&engine, &files, None, limits, self.options.read_only)?
            }
            loaded => loaded?,
        };
        let published = Arc::new(published);
        let was_replayed = !published.is_all_stored();
        let applied = published.stored.progress.records;
        let group = entries
            .as_ref()
            .map(|_| Group::new(published.progress.index));
        let entries = log.zip(entries).map(|(log, (stream, kept))| {
            let entries = Entries::new(name, log, stream, kept);
            Arc::new(entries)
        });
        let inner = Arc::new_cyclic(|weak| Inner {
            this: Weak::clone(weak),
            process: self.process.clone(),
            name: name.to_owned(),
            read_only: self.options.read_only,
            manual_checkpoints: self.options.manual_checkpoints,
            pipeline: Pipeline::new(
                published,
                limits,
                log.map(|log| (Arc::clone(log), stream)),
                group,
            ),
            entries: entries.map(OnceLock::from).unwrap_or_default(),
            files,
            stream,
            leases: Leases::default(),
            counters: Counters::new(&self.commits),
            maintenance: Mutex::new(()),
            importing: Mutex::new(()),
            wal_writer: Arc::clone(&self.wal_writer),
            sweeper: Worker::new("bonsaidb-sweep"),
            checkpointer: Worker::new("bonsaidb-checkpoint"),
            open_databases: Arc::clone(&self.open),
            on_idle: OnceLock::new(),
            on_checkpoint: OnceLock::new(),
            is_packed: self.options.is_packed,
        });
        inner.find_interrupted_copy()?;
        if inner.files.is_encrypted() {
            inner.pipeline.encrypt(inner.files.keys()?);
            if let Some(entries) = inner.entries.get() {
                entries.encrypt(inner.files.keys()?);
            }
        }
        if let Some(log) = log {
            let database = Arc::downgrade(&inner);
            log.register(stream, name, applied, database);
        }
        if let Some(entries) = inner.entries.get()
            && !self.options.read_only
        {
            entries.register()?;
        }
        if !inner.read_only && was_replayed {
            inner.request_checkpoint();
        }
        inner.start_sweep();
        self.open.add(&inner.this);
        Ok(inner)
    }

    /// Recovers a database, and fails if the WAL has lost any of its records.
    fn load(&self, engine: &Arc<Engine>, files: &Files, limits: Limits) -> Result<Opened, Error> {
        let log = self.log.as_deref();
        let opened = load(engine, files, log, limits, self.options.read_only)?;
        let records = opened.published.progress.records;
        if log.is_some_and(|log| log.lacks_records(opened.stream, records)) {
            return Err(engine.identity.missing_log());
        }
        Ok(opened)
    }

    pub(crate) fn close(&self) -> Result<(), Error> {
        if self.process.is_forked() {
            // The child closes its copy of the lock, so that it can open the store after the parent exits.
            drop(self.lock.try_lock().map(|mut held| held.take()));
            return Err(Error::Forked);
        }
        self.is_closed.store(true, Ordering::Release);
        // Another thread that closes waits here, and finds nothing to do.
        let mut held = lock(&self.lock);
        let databases = std::mem::take(&mut *lock(&self.databases));
        let mut result = Ok(());
        for slot in databases.into_values() {
            let inner = lock(&slot).take();
            if let Some(inner) = inner {
                result = result.and(inner.close(Stop::Closed));
            }
        }
        if let Some(log) = self.log.as_ref().filter(|_| !self.options.read_only) {
            log.close();
        }
        self.wal_writer.stop();
        held.take();
        result
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        if let (Err(Error::Forked), Ok(databases)) = (self.close(), self.databases.get_mut()) {
            // Dropping them would write to the files of the parent.
            std::mem::forget((std::mem::take(databases), Arc::clone(&self.wal_writer)));
        }
    }
}

/// Fails unless `name` is a portable folder name. Windows drops a trailing dot, and some file systems ignore case; the
/// name stored in the file detects such aliases.
pub(crate) fn check_name(name: &str) -> Result<(), Error> {
    let is_plain = |c: char| !c.is_control() && !r#"/\:*?"<>|"#.contains(c);
    let is_name = !name.is_empty()
        && name.len() <= 255
        && !name.starts_with('.')
        && !name.ends_with(' ')
        && name != LOG_FOLDER
        && name.chars().all(is_plain);
    if is_name {
        Ok(())
    } else {
        Err(Error::InvalidName(name.to_owned()))
    }
}
