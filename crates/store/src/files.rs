//! The files of one database: which there are, and how one takes the place of another.
//!
//! Invariants:
//! 1. A file is made under another name and gets that of the database only when it is whole and
//!    durable, so a crash never leaves half a database.
//! 2. No file is open whose engine is not listed here.
//! 3. Nothing is removed but files with names that only this crate gives, and never `data.redb`: what
//!    is to be deleted gets another name first.
//! 4. What is written in the place of an encrypted file is encrypted.

mod copy;
mod damaged;
mod keys;

use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};

use crate::encryption::MasterKeys;
use crate::engine::{Engine, Identity, was_closed};
use crate::error::Error;
use crate::folder::{Backing, Folder, OpenMode, parent};
use crate::load;
use crate::maintenance::suspend::OpenDatabases;
use crate::sync::lock;
use crate::transaction::writes::Writes;

/// The file of a database.
pub(crate) const DATA_FILE: &str = "data.redb";
/// A database that is being created.
const NEW_FILE: &str = "data.redb.new";
/// A database that is being compacted.
const COMPACT_FILE: &str = "data.redb.compact";
/// A copy from another node, of which parts are missing.
const COPY_FILE: &str = "data.redb.copy";
/// A database that is being deleted.
const DELETED_FILE: &str = "data.redb.deleted";

/// How much is copied at once.
const PIECE_BYTES: usize = 16 << 10;

/// The files of one database.
pub(crate) struct Files {
    folder: Arc<dyn Folder>,
    database: String,
    open_databases: Arc<OpenDatabases>,
    keys: Option<MasterKeys>,
    /// Whether the file is encrypted, as it was found or made.
    is_encrypted: AtomicBool,
    /// Every file opened and, perhaps, still in use by a snapshot.
    engines: Mutex<Vec<Weak<Engine>>>,
    /// Whether the database is deleted. Held while another file takes the place of its file, or none.
    is_deleted: Mutex<bool>,
}

impl Files {
    pub(crate) fn new(
        folder: Arc<dyn Folder>,
        database: &str,
        open_databases: Arc<OpenDatabases>,
        keys: Option<MasterKeys>,
    ) -> Self {
        Self {
            folder,
            database: database.to_owned(),
            open_databases,
            keys,
            is_encrypted: AtomicBool::new(false),
            engines: Mutex::new(Vec::new()),
            is_deleted: Mutex::new(false),
        }
    }

    fn path(&self, file: &str) -> String {
        format!("{}/{file}", self.database)
    }

    fn io<T>(&self, action: &'static str, path: &str, result: io::Result<T>) -> Result<T, Error> {
        result.map_err(|source| io_error(&*self.folder, action, path, source))
    }

    pub(crate) fn memory(&self) -> &Arc<crate::MemoryBudget> {
        &self.open_databases.memory
    }

    fn engine(&self, file: Arc<dyn Backing>, read_only: bool) -> Result<Arc<Engine>, Error> {
        let path = self.data_path();
        let identity = Identity::new(self.database.clone(), path);
        let engine = Arc::new(Engine::open(identity, file, self.memory(), read_only)?);
        let mut engines = lock(&self.engines);
        engines.retain(|engine| engine.strong_count() > 0);
        engines.push(Arc::downgrade(&engine));
        Ok(engine)
    }

    fn open_existing(&self, mode: OpenMode) -> Result<Option<Arc<dyn Backing>>, Error> {
        let path = self.path(DATA_FILE);
        let file = match self.folder.open(&path, mode) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => self.io("open", &path, opened)?,
        };
        let file = self.decrypted(&path, file)?;
        // The engine would take an empty file for a new database, and the loss would go unnoticed.
        if self.io("read", &path, file.length())? == 0 {
            return Err(Error::Corrupted {
                path: self.folder.locate(&path),
                detail: "the file is empty".to_owned(),
            });
        }
        Ok(Some(file))
    }

    /// Whether some of what was committed may be in the log alone, because the file was not closed.
    pub(crate) fn needs_log(&self) -> Result<bool, Error> {
        let Some(file) = self.open_existing(OpenMode::Read)? else {
            return Ok(false);
        };
        let path = self.path(DATA_FILE);
        if self.io("read", &path, was_closed(&*file))? {
            return Ok(false);
        }
        let engine = self.open(true)?;
        load::is_logged(&engine)
    }

    /// Opens the file, which must be there.
    pub(crate) fn open(&self, read_only: bool) -> Result<Arc<Engine>, Error> {
        let mode = if read_only {
            OpenMode::Read
        } else {
            OpenMode::Write
        };
        let Some(file) = self.open_existing(mode)? else {
            return Err(Error::DatabaseNotFound(self.database.clone()));
        };
        self.engine(file, read_only)
    }

    /// Makes the file with all of its content, and closed: nothing of it is in the log.
    pub(crate) fn create(&self, content: &dyn Backing, is_encrypted: bool) -> Result<(), Error> {
        self.remove_if_there(COPY_FILE)?;
        self.remove_leftovers()?;
        let folder = self.folder.create_folder(&self.database);
        self.io("create", &self.database, folder)?;
        let created = self.create_new(content, is_encrypted);
        if created.is_err() {
            // On a full disk it takes what others could use.
            let _ = self.remove_if_there(NEW_FILE);
        }
        created
    }

    fn create_new(&self, content: &dyn Backing, is_encrypted: bool) -> Result<(), Error> {
        let path = self.path(NEW_FILE);
        let file = self.io("create", &path, self.folder.open(&path, OpenMode::Create))?;
        let file = self.begin(&path, file, is_encrypted)?;
        self.io("write", &path, copy(content, &*file))?;
        self.io("sync", &path, file.sync())?;
        self.rename(NEW_FILE, DATA_FILE)
    }

    /// Makes an empty database in a folder in memory, where no crash can leave half of it.
    pub(crate) fn create_in_memory(&self, first_rows: &Writes) -> Result<(), Error> {
        let engine = self.create_file(DATA_FILE, false)?;
        engine.write(first_rows)?;
        self.close(false, true)
    }

    fn create_file(&self, name: &str, is_encrypted: bool) -> Result<Arc<Engine>, Error> {
        let path = self.path(name);
        let file = self.io("create", &path, self.folder.open(&path, OpenMode::Create))?;
        let file = self.begin(&path, file, is_encrypted)?;
        self.engine(file, false)
    }

    /// The name of the database.
    pub(crate) fn database(&self) -> &str {
        &self.database
    }

    fn data_path(&self) -> PathBuf {
        self.folder.locate(&self.path(DATA_FILE))
    }

    /// Nothing in the file says what its tables are.
    pub(crate) fn lost(&self) -> Error {
        Error::Lost {
            path: self.data_path(),
        }
    }

    /// The file was copied from the folder of another database, or its folder was renamed.
    pub(crate) fn of_other_database(&self, other: &str) -> Error {
        Error::OtherDatabase {
            path: self.data_path(),
            database: other.to_owned(),
        }
    }

    /// A later version of this crate has written the file.
    pub(crate) fn newer_format(&self, found: u32) -> Error {
        Error::NewerFormat {
            path: self.data_path(),
            found,
            supported: load::FORMAT,
        }
    }

    /// Gives a file another name, durably.
    fn rename(&self, from: &str, to: &str) -> Result<(), Error> {
        let (from, to) = (self.path(from), self.path(to));
        self.io("rename", &from, self.folder.rename(&from, &to))?;
        self.io("sync", &self.database, self.folder.sync(&self.database))
    }

    /// How long the file of the database is.
    pub(crate) fn bytes(&self) -> Result<u64, Error> {
        if !self.exists(DATA_FILE)? {
            return Ok(0); // It has nothing yet.
        }
        let path = self.path(DATA_FILE);
        let file = self.io("read", &path, self.folder.open(&path, OpenMode::Read))?;
        self.io("read", &path, file.length())
    }

    /// Fails if the file was removed from outside. It can be written still, but all of it is gone once it is closed.
    pub(crate) fn check_present(&self) -> Result<(), Error> {
        // A deletion has it under another name. It may wait for the log, and so for the caller.
        let Ok(is_deleted) = self.is_deleted.try_lock() else {
            return Ok(());
        };
        if *is_deleted || self.exists(DATA_FILE)? || self.is_being_deleted()? {
            return Ok(());
        }
        let source = io::Error::new(io::ErrorKind::NotFound, "it was removed while in use");
        self.io("write", &self.path(DATA_FILE), Err(source))
    }

    fn exists(&self, name: &str) -> Result<bool, Error> {
        let path = self.path(name);
        self.io("look for", &path, self.folder.exists(&path))
    }

    fn remove_if_there(&self, name: &str) -> Result<(), Error> {
        let path = self.path(name);
        match self.folder.remove(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => self.io("remove", &path, removed),
        }
    }

    /// Removes what was begun and cannot be resumed.
    pub(crate) fn remove_leftovers(&self) -> Result<(), Error> {
        for leftover in [NEW_FILE, COMPACT_FILE, DELETED_FILE] {
            self.remove_if_there(leftover)?;
        }
        Ok(())
    }

    /// Deletes the file by name, durably; the file itself is there until [`remove`](Self::remove).
    /// Between the two `forget` runs. If anything fails, the file gets its name back, unless
    /// `is_undecided` says that what `forget` did may be known only after reopening.
    pub(crate) fn delete<E: From<Error>>(
        &self,
        forget: impl FnOnce() -> Result<(), E>,
        is_undecided: impl FnOnce() -> bool,
    ) -> Result<(), E> {
        let mut is_deleted = lock(&self.is_deleted);
        let renamed = self.rename(DATA_FILE, DELETED_FILE);
        if let Err(error) = renamed.map_err(E::from).and_then(|()| forget()) {
            if !is_undecided() && matches!(self.exists(DATA_FILE), Ok(false)) {
                // If this fails as well, the next opening does it.
                let _ = self.restore();
            }
            return Err(error);
        }
        *is_deleted = true;
        Ok(())
    }

    /// Whether a deletion was begun and not finished.
    pub(crate) fn is_being_deleted(&self) -> Result<bool, Error> {
        self.exists(DELETED_FILE)
    }

    /// Takes back a deletion that was begun.
    pub(crate) fn restore(&self) -> Result<(), Error> {
        self.rename(DELETED_FILE, DATA_FILE)
    }

    /// Removes what is left of a deleted database, and the folder if there is nothing else in it.
    pub(crate) fn remove(&self) -> Result<(), Error> {
        self.remove_if_there(COPY_FILE)?;
        let deleted = self.folder.open(&self.path(DELETED_FILE), OpenMode::Write);
        self.remove_leftovers()?;
        match self.folder.remove_folder(&self.database) {
            Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => return Ok(()),
            removed => self.io("remove", &self.database, removed)?,
        }
        let parent = parent(&self.database);
        self.io("sync", parent, self.folder.sync(parent))?;
        if let Ok(deleted) = deleted {
            crate::folder::reclaim(deleted);
        }
        Ok(())
    }

    /// Makes the file to compact into.
    pub(crate) fn create_fresh(&self, is_encrypted: bool) -> Result<Arc<Engine>, Error> {
        self.create_file(COMPACT_FILE, is_encrypted)
    }

    /// Puts the file that was compacted into in the place of the old one.
    pub(crate) fn adopt_fresh(&self, is_encrypted: bool) -> Result<(), Error> {
        let is_deleted = lock(&self.is_deleted);
        if *is_deleted {
            return Err(Error::DatabaseDeleted(self.database.clone()));
        }
        self.rename(COMPACT_FILE, DATA_FILE)?;
        self.is_encrypted.store(is_encrypted, Ordering::Release);
        Ok(())
    }

    /// Removes a file that was not compacted into in the end. If that fails, opening does it.
    pub(crate) fn remove_fresh(&self) {
        let _ = self.remove_if_there(COMPACT_FILE);
    }

    /// Opens the file of the database without an engine.
    pub(crate) fn handle(&self) -> Option<Arc<dyn Backing>> {
        self.folder.open(&self.path(DATA_FILE), OpenMode::Read).ok()
    }

    /// How many engines are held. A snapshot from before a compaction has one of its own.
    pub(crate) fn open_count(&self) -> usize {
        lock(&self.engines)
            .iter()
            .filter(|engine| engine.strong_count() > 0)
            .count()
    }

    /// Closes every file; snapshots still held answer with an error from here on. `is_complete` says
    /// whether the file of the database has everything that was committed.
    pub(crate) fn close(&self, deleted: bool, is_complete: bool) -> Result<(), Error> {
        let engines = std::mem::take(&mut *lock(&self.engines));
        let mut result = Ok(());
        for engine in engines.iter().filter_map(Weak::upgrade) {
            result = result.and(engine.close(deleted, is_complete));
        }
        result
    }
}

/// Copies a file into an empty one. What is zeros becomes a hole, where files can have any.
fn copy(from: &dyn Backing, to: &dyn Backing) -> io::Result<()> {
    const ZEROS: [u8; PIECE_BYTES] = [0; PIECE_BYTES];
    let length = from.length()?;
    to.resize(length)?;
    let mut piece = vec![0; PIECE_BYTES];
    let mut at = 0;
    while at < length {
        let left = usize::try_from(length - at).unwrap_or(PIECE_BYTES);
        piece.truncate(left);
        from.read(at, &mut piece)?;
        if piece != ZEROS[..piece.len()] {
            to.write(at, &piece)?;
        }
        at += piece.len() as u64;
    }
    Ok(())
}

pub(crate) fn io_error(
    folder: &dyn Folder,
    action: &'static str,
    path: &str,
    source: io::Error,
) -> Error {
    Error::Io {
        action,
        path: folder.locate(path),
        source,
    }
}
