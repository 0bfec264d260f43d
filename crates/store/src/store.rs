//! A folder of databases: opening, creating, deleting and closing them.
//!
//! Invariants:
//! 1. There is at most one open [`Inner`] for each name.
//! 2. The lock is released after every file is closed.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};

use crate::create::create;
use crate::database::{Database, Inner};
use crate::engine::Engine;
use crate::error::Error;
use crate::files::{DATA_FILE, Files, io_error};
use crate::folder::Folder;
use crate::histogram::Histogram;
use crate::lease::Leases;
use crate::load::{Opened, leave_log, load};
use crate::lock::Lock;
use crate::log::{Client, LOG_FOLDER, Log};
use crate::options::Options;
use crate::pipeline::{Limits, Pipeline, Stop};
use crate::rekey;
use crate::replica::{Entries, Group};
use crate::statistics::Counters;
use crate::suspend::OpenDatabases;
use crate::sync::lock;
use crate::worker::Worker;

/// Databases in one folder. Cloning a store is cheap, and clones are the same store.
///
/// It is closed when the last of the store, its databases and their snapshots is dropped; then
/// errors cannot be reported, so prefer [`close`](Self::close).
#[derive(Clone, Debug)]
pub struct Store {
    pub(crate) shared: Arc<Shared>,
}

pub(crate) struct Shared {
    folder: Arc<dyn Folder>,
    options: Options,
    /// None where nothing is durable anyway.
    pub(crate) log: Option<Arc<Log>>,
    databases: Mutex<BTreeMap<String, Arc<Slot>>>,
    open: Arc<OpenDatabases>,
    /// How long transactions took.
    pub(crate) commits: Arc<Histogram>,
    is_closed: AtomicBool,
    /// Locked while the store is closed.
    lock: Mutex<Option<Lock>>,
}

/// The place of one database, locked while it is opened or deleted.
pub(crate) type Slot = Mutex<Option<Arc<Inner>>>;

impl std::fmt::Debug for Shared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shared")
            .field("folder", &self.folder)
            .field("options", &self.options)
            .finish_non_exhaustive()
    }
}

impl Store {
    /// Opens the store in `folder`. Databases are opened when they are asked for, except after a
    /// crash: then those that are in the log are, which takes time for what is in it.
    ///
    /// Nothing here keeps others from opening the same folder: put a [`Lock`] into the options.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] when the folder cannot be created or the log cannot be read,
    /// [`Error::MissingLog`], [`Error::NewerFormat`] or [`Error::Corrupted`].
    pub fn open(folder: Arc<dyn Folder>, mut options: Options) -> Result<Self, Error> {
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
            options.cache_bytes,
        ));
        let store = Self {
            shared: Arc::new(Shared {
                folder,
                options,
                log,
                databases: Mutex::new(BTreeMap::new()),
                open,
                commits: Arc::default(),
                is_closed: AtomicBool::new(false),
                lock,
            }),
        };
        store.check_log_is_there()?;
        store.recover()?;
        Ok(store)
    }

    /// Refuses a folder that has lost its log or the end of it, if that had something that no file has;
    /// or goes on without.
    fn check_log_is_there(&self) -> Result<(), Error> {
        let Some(log) = &self.shared.log else {
            return Ok(());
        };
        if self.has_log() {
            return Ok(());
        }
        let mut databases = Vec::new();
        for name in self.databases()? {
            match self.shared.files(&name).needs_log() {
                Ok(true) => databases.push(name),
                // Another program may know what it lacks.
                Err(error @ (Error::Io { .. } | Error::Encrypted { .. })) => return Err(error),
                // What is wrong with the file is reported when it is asked for.
                Ok(false) | Err(_) => {}
            }
        }
        if databases.is_empty() {
            return Ok(());
        }
        if self.shared.options.accept_missing_log {
            if log.is_begun() {
                let is_writing = !self.shared.options.read_only;
                let accepted = is_writing.then(|| log.begin_anew()).transpose();
                return accepted.map(drop).map_err(|cause| Error::CommitFailed {
                    database: databases.join(", "),
                    cause,
                });
            }
            for name in databases.iter().filter(|_| !self.shared.options.read_only) {
                let engine = self.shared.files(name).open(false)?;
                leave_log(&engine)?;
                engine.close(false, true)?;
            }
            return Ok(());
        }
        Err(Error::MissingLog {
            path: self.shared.folder.locate(LOG_FOLDER),
            databases,
        })
    }

    /// Whether there is a log, with its end.
    pub(crate) fn has_log(&self) -> bool {
        let log = self.shared.log.as_ref();
        log.is_some_and(|log| log.is_begun() && !log.lacks_end())
    }

    /// After a crash, opens the databases that are in the log, so that it does not wait for ever
    /// for one that is not asked for. What goes wrong with one is reported when it is asked for.
    fn recover(&self) -> Result<(), Error> {
        let Some(log) = &self.shared.log else {
            return Ok(());
        };
        if self.shared.options.read_only || !log.has_found() {
            return Ok(());
        }
        for name in log.found_names() {
            if check_name(&name).is_ok() && self.database_exists(&name)? {
                let _ = self.database(&name);
            }
        }
        if !log.has_found() {
            return Ok(());
        }
        // What is left is of databases that were deleted, or whose folders have other names now.
        let mut all_are_open = true;
        for name in self.shared.folder_names()? {
            all_are_open &= match self.database_exists(&name) {
                Ok(true) => self.database(&name).is_ok(),
                // Its deletion may be taken back, and what is saved of it may need the log.
                Ok(false) => {
                    let files = self.shared.files(&name);
                    matches!(files.is_being_deleted(), Ok(false))
                        && matches!(files.is_being_salvaged(), Ok(false))
                }
                Err(_) => false,
            };
        }
        if all_are_open {
            log.all_are_open();
        }
        Ok(())
    }

    /// Opens the database of this name, or creates it. Opening one that is open already costs
    /// nothing; opening one after a crash takes time for reading what is alive in it.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::InvalidName`], [`Error::DatabaseNotFound`] in a read-only
    /// store, [`Error::NewerFormat`], [`Error::Corrupted`] or [`Error::Io`].
    pub fn database(&self, name: &str) -> Result<Database, Error> {
        self.database_or_create(name, false, |_| Ok(()))
    }

    /// Opens the database of this name, or creates it with what `fill` writes to it: a crash, or an error,
    /// leaves all of that or no database. A new one is encrypted if `is_encrypted` says so, or the options.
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
        let slot = self.shared.slot(name)?;
        let mut slot = lock(&slot);
        // Close waits for this slot, so either it sees what is opened here or this sees it.
        self.shared.check_open()?;
        if slot.is_none() {
            if !self.shared.options.read_only && !self.database_exists(name)? {
                let is_encrypted = is_encrypted || self.shared.options.encrypts_all;
                create(&self.shared.files(name), name, is_encrypted, fill)?;
            }
            *slot = Some(self.shared.open_database(name)?);
        }
        match &*slot {
            Some(inner) => Ok(Database::new(Arc::clone(inner), Arc::clone(&self.shared))),
            None => unreachable!("it was just filled"),
        }
    }

    /// Returns whether there is a database of this name.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::InvalidName`] or [`Error::Io`].
    pub fn database_exists(&self, name: &str) -> Result<bool, Error> {
        self.shared.check_open()?;
        check_name(name)?;
        self.shared.exists(&format!("{name}/{DATA_FILE}"))
    }

    /// Returns the names of all databases, sorted. Takes a look at every folder.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::Io`].
    pub fn databases(&self) -> Result<Vec<String>, Error> {
        self.shared.check_open()?;
        let mut databases = self.shared.database_names()?;
        databases.sort_unstable();
        Ok(databases)
    }

    /// Has everything that is encrypted need the last of the master keys alone: the others can be given up then. Data is
    /// not written again for it, but for what the log has.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::ReadOnly`], [`Error::Encrypted`] or [`Error::Io`]. What was done so far stays so; try again.
    pub fn renew_keys(&self) -> Result<(), Error> {
        self.shared.check_open()?;
        if self.shared.options.read_only {
            return Err(Error::ReadOnly);
        }
        if let Some(log) = &self.shared.log {
            for name in log.found_names() {
                // What the log has of it needs its key until it is opened.
                if self.database_exists(&name)? {
                    self.database(&name)?;
                }
            }
        }
        rekey::renew_keys(&self.shared)
    }

    /// Returns the name of the database that differs from `name` in upper and lower case alone, if there
    /// is one. Where the file system ignores case, both would be in one folder.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::Io`].
    pub fn namesake(&self, name: &str) -> Result<Option<String>, Error> {
        self.shared.check_open()?;
        let lower = name.to_lowercase();
        for other in self.shared.folder_names()? {
            let is_alike = other != name && other.to_lowercase() == lower;
            if is_alike && self.database_exists(&other)? {
                return Ok(Some(other));
            }
        }
        Ok(None)
    }

    /// Deletes a database. Handles that are open answer with [`Error::DatabaseDeleted`] from here on.
    /// Files in its folder that this crate has not made stay there.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::ReadOnly`], [`Error::InvalidName`], [`Error::DatabaseNotFound`]
    /// or [`Error::Io`].
    pub fn delete_database(&self, name: &str) -> Result<(), Error> {
        self.delete_listed_database(name, || Ok(()))
    }

    /// Deletes a database that is on a list of the caller's. `forget` takes it off that list, durably,
    /// and decides: when it fails, the database is as it was. After a crash
    /// [`finish_deletions`](Self::finish_deletions) asks the list.
    ///
    /// `forget` must not write to the database.
    ///
    /// # Errors
    ///
    /// Those of [`delete_database`](Self::delete_database), and of `forget`.
    pub fn delete_listed_database<E: From<Error>>(
        &self,
        name: &str,
        forget: impl FnOnce() -> Result<(), E>,
    ) -> Result<(), E> {
        let slot = self.shared.slot(name)?;
        let mut slot = lock(&slot);
        self.shared.check_open()?;
        if self.shared.options.read_only {
            return Err(Error::ReadOnly.into());
        }
        if !self.database_exists(name)? {
            return Err(Error::DatabaseNotFound(name.to_owned()).into());
        }
        let log = self.shared.log.as_ref();
        let is_undecided = || log.is_some_and(|log| log.has_failed());
        let closed = self.shared.files(name);
        let files = slot.as_ref().map_or(&closed, |inner| &inner.files);
        files.delete(forget, is_undecided)?;
        if let Some(inner) = slot.take() {
            // Whatever goes wrong in a database that is deleted is of no interest.
            let _ = inner.close(Stop::Deleted);
            if let Some(log) = log {
                log.forget(inner.stream);
                if let Some(entries) = inner.entries.get() {
                    entries.forget();
                }
            }
        }
        // If this fails, the next opening does it.
        let _ = closed.remove();
        Ok(())
    }

    /// Finishes the deletions that a crash cut short: a database that `is_listed` still is there
    /// again, and of others the files are removed.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::ReadOnly`] or [`Error::Io`], and those of `is_listed`.
    pub fn finish_deletions<E: From<Error>>(
        &self,
        mut is_listed: impl FnMut(&str) -> Result<bool, E>,
    ) -> Result<(), E> {
        self.shared.check_open()?;
        if self.shared.options.read_only {
            return Err(Error::ReadOnly.into());
        }
        let mut was_any = false;
        for name in self.shared.folder_names()? {
            let files = self.shared.files(&name);
            if !files.is_being_deleted()? {
                continue;
            }
            was_any = true;
            if !self.database_exists(&name)? && is_listed(&name)? {
                files.restore()?;
            } else {
                files.remove()?;
            }
        }
        if was_any {
            self.recover()?;
        }
        Ok(())
    }

    pub(crate) fn shared(&self) -> &Shared {
        &self.shared
    }

    /// Waits for the writes on their way, makes them durable and closes all files. Everything
    /// asked of the store or its databases and snapshots afterwards fails with [`Error::Closed`].
    /// Closing twice is no error.
    ///
    /// # Errors
    ///
    /// The first error met. Everything is closed all the same.
    pub fn close(&self) -> Result<(), Error> {
        self.shared.close()
    }
}

impl Shared {
    pub(crate) fn check_open(&self) -> Result<(), Error> {
        if self.is_closed.load(Ordering::Acquire) {
            Err(Error::Closed)
        } else {
            Ok(())
        }
    }

    fn exists(&self, path: &str) -> Result<bool, Error> {
        self.folder
            .exists(path)
            .map_err(|source| io_error(&*self.folder, "look for", path, source))
    }

    pub(crate) fn locate(&self, path: &str) -> PathBuf {
        self.folder.locate(path)
    }

    /// The names in the folder that can be those of databases.
    pub(crate) fn folder_names(&self) -> Result<Vec<String>, Error> {
        let names = self.folder.list("");
        let mut names = names.map_err(|source| io_error(&*self.folder, "list", "", source))?;
        names.retain(|name| check_name(name).is_ok());
        Ok(names)
    }

    /// The names of all databases.
    fn database_names(&self) -> Result<Vec<String>, Error> {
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

    fn open_database(&self, name: &str) -> Result<Arc<Inner>, Error> {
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
            sweeper: Worker::new("bonsaidb-sweep"),
            checkpointer: Worker::new("bonsaidb-checkpoint"),
            open_databases: Arc::clone(&self.open),
            on_idle: OnceLock::new(),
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

    /// Reads a database from its file and the log, if that has all that it had once.
    fn load(&self, engine: &Arc<Engine>, files: &Files, limits: Limits) -> Result<Opened, Error> {
        let log = self.log.as_deref();
        let opened = load(engine, files, log, limits, self.options.read_only)?;
        let records = opened.published.progress.records;
        if log.is_some_and(|log| log.lacks_records(opened.stream, records)) {
            return Err(engine.identity.missing_log());
        }
        Ok(opened)
    }

    fn close(&self) -> Result<(), Error> {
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
        held.take();
        result
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        let _ = self.close();
    }
}

/// Refuses what is not one plain name of a folder. A dot at the end is kept by all file systems
/// but those of Windows. There, and where case is ignored, a second name for the folder of a database is
/// found out by the name in its file.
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
