//! The files in a database's folder: their creation, atomic replacement and deletion.
//!
//! Invariants:
//! 1. A file is written under a temporary name, and renamed only when complete and durable.
//! 2. Every open B+ tree file is listed here.
//! 3. Only this crate's temporary names are removed. `data.btree` is renamed before its deletion.
//! 4. The replacement of an encrypted file is encrypted.
//! 5. No file is renamed over one that this crate has open.

mod damaged;
mod encrypted;
mod snapshot;
mod spill;
mod swap;

use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, RwLock, Weak};

pub use self::spill::SpillFile;
use self::swap::Replaced;
pub(crate) use self::swap::SwapError;
use crate::btree::{BTreeFile, FileInfo, OnDamage, wal_time};
use crate::disk_space::{DiskSpace, LoanKind};
use crate::encryption::MasterKeys;
use crate::error::{Error, Result, SYNC, WRITE};
use crate::fs::{Backing, DATA_FILE, Folder, OpenMode, database_folder, parent};
use crate::ids::WalTime;
use crate::memory::MemoryBudget;
use crate::sync::{lock, write};

/// A database that is being created.
pub(crate) const NEW_FILE: &str = "data.btree.new";
/// A database that is being compacted.
pub(crate) const COMPACT_FILE: &str = "data.btree.compact";
/// An incomplete Raft snapshot.
pub(crate) const SNAPSHOT_FILE: &str = "data.btree.copy";
/// A database that is being deleted.
const DELETED_FILE: &str = "data.btree.deleted";

/// The buffer size for copying.
const CHUNK_BYTES: usize = 16 << 10;

/// The files of one database.
pub(crate) struct DatabaseFiles {
    folder: Arc<dyn Folder>,
    pub(crate) database: String,
    /// The path of its folder.
    pub(crate) subfolder: String,
    pub(crate) memory: Arc<MemoryBudget>,
    keys: Option<MasterKeys>,
    /// Whether the file is encrypted, as it was found or made.
    is_encrypted: AtomicBool,
    /// Every file opened and, perhaps, still in use by a snapshot.
    btrees: Mutex<Vec<Weak<BTreeFile>>>,
    /// Whether the database is deleted, or replaced by a Raft snapshot. Held exclusively while its file is replaced or deleted.
    is_deleted: RwLock<bool>,
    /// Held during step 3 of a [swap], so that a search cannot miss both names. The store shares it.
    pub(crate) swap_lock: Arc<Mutex<()>>,
    /// Whether a loss of power may still take the name of the file or its folder.
    pub(crate) has_unsynced_names: AtomicBool,
    pub(crate) on_damage: Arc<OnDamage>,
}

impl DatabaseFiles {
    pub(crate) fn new(
        folder: Arc<dyn Folder>,
        database: &str,
        memory: Arc<MemoryBudget>,
        keys: Option<MasterKeys>,
    ) -> Self {
        Self {
            subfolder: database_folder(database),
            folder,
            database: database.to_owned(),
            memory,
            keys,
            is_encrypted: AtomicBool::new(false),
            btrees: Mutex::new(Vec::new()),
            is_deleted: RwLock::new(false),
            swap_lock: Arc::default(),
            has_unsynced_names: AtomicBool::new(false),
            on_damage: Arc::default(),
        }
    }

    fn path(&self, file: &str) -> String {
        format!("{}/{file}", self.subfolder)
    }

    fn io<T>(&self, action: &'static str, path: &str, result: io::Result<T>) -> Result<T> {
        result.map_err(|source| self.folder.error(action, path, source))
    }

    /// Opens the file `name` in the database's folder, without decrypting it.
    pub(crate) fn open_file(&self, name: &str, mode: OpenMode) -> Result<Arc<dyn Backing>> {
        let path = self.path(name);
        self.io("open", &path, self.folder.open(&path, mode))
    }

    fn btree(&self, file: Arc<dyn Backing>, read_only: bool) -> Result<Arc<BTreeFile>> {
        let path = self.data_path();
        let mut info = FileInfo::new(self.database.clone(), path);
        if !read_only {
            info.on_damage = Arc::clone(&self.on_damage);
        }
        self.list_btree(info, file, read_only)
    }

    fn list_btree(
        &self,
        info: FileInfo,
        file: Arc<dyn Backing>,
        read_only: bool,
    ) -> Result<Arc<BTreeFile>> {
        let btree = Arc::new(BTreeFile::open(info, file, &self.memory, read_only)?);
        let mut btrees = lock(&self.btrees);
        btrees.retain(|btree| btree.strong_count() > 0);
        btrees.push(Arc::downgrade(&btree));
        Ok(btree)
    }

    fn open_existing(&self, mode: OpenMode) -> Result<Option<Arc<dyn Backing>>> {
        let path = self.path(DATA_FILE);
        let Some(file) = self.open_data_file(mode)? else {
            return Ok(None);
        };
        let file = self.decrypted(&path, file)?;
        // The B+ tree would treat an empty file as a new database, and hide the loss.
        if self.io("read", &path, file.length())? == 0 {
            return Err(Error::Corrupted {
                path: self.folder.locate(&path),
                detail: "the file is empty".to_owned(),
            });
        }
        Ok(Some(file))
    }

    /// Returns the time that the WAL must have reached, or `None` if the file is missing or needs no WAL.
    pub(crate) fn wal_time(&self) -> Result<Option<WalTime>> {
        let info = FileInfo::new(self.database.clone(), self.data_path());
        self.open_existing(OpenMode::Read)?
            .map_or(Ok(None), |file| wal_time(&*file, &info))
    }

    /// Opens the file, which must exist.
    pub(crate) fn open(&self, read_only: bool) -> Result<Arc<BTreeFile>> {
        let mode = if read_only {
            OpenMode::Read
        } else {
            OpenMode::Write
        };
        let Some(file) = self.open_existing(mode)? else {
            return Err(Error::DatabaseNotFound(self.database.clone()));
        };
        self.btree(file, read_only)
    }

    /// Creates the database file as a copy of `content`, which must be cleanly closed.
    pub(crate) fn create(&self, content: &dyn Backing, is_encrypted: bool) -> Result<()> {
        self.remove_if_exists(SNAPSHOT_FILE)?;
        self.remove_temp_files()?;
        let folder = self.folder.create_folder(&self.subfolder);
        self.io("create", &self.subfolder, folder)?;
        let created = self.create_new(content, is_encrypted);
        // Free the space, in case the disk is full.
        created.inspect_err(|_| self.discard(NEW_FILE))
    }

    fn create_new(&self, content: &dyn Backing, is_encrypted: bool) -> Result<()> {
        let path = self.path(NEW_FILE);
        let file = self.io("create", &path, self.folder.open(&path, OpenMode::Create))?;
        let file = self.init_encryption(&path, file, is_encrypted)?;
        self.io(WRITE, &path, copy(content, &*file))?;
        self.io(SYNC, &path, file.sync())?;
        self.rename(NEW_FILE, DATA_FILE)
    }

    pub(crate) fn create_file(&self, name: &str, is_encrypted: bool) -> Result<Arc<BTreeFile>> {
        let path = self.path(name);
        let file = self.io("create", &path, self.folder.open(&path, OpenMode::Create))?;
        let file = self.init_encryption(&path, file, is_encrypted)?;
        self.btree(file, false)
    }

    pub(crate) fn data_path(&self) -> PathBuf {
        self.folder.locate(&self.path(DATA_FILE))
    }

    /// Makes the names of the file and its folder durable, unless they are known to be.
    pub(crate) fn sync_names(&self) -> Result<()> {
        if self.has_unsynced_names.load(Ordering::Acquire) {
            self.folder.sync_folder(&self.subfolder)?;
            self.folder.sync_folder(parent(&self.subfolder))?;
            self.has_unsynced_names.store(false, Ordering::Release);
        }
        Ok(())
    }

    /// Renames a file durably.
    fn rename(&self, from: &str, to: &str) -> Result<()> {
        let (from, to) = (self.path(from), self.path(to));
        self.io("rename", &from, self.folder.rename(&from, &to))?;
        self.folder.sync_folder(&self.subfolder)
    }

    /// Returns the length of the database file.
    pub(crate) fn bytes(&self) -> Result<u64> {
        let Some(file) = self.open_data_file(OpenMode::Read)? else {
            return Ok(0); // The file is not created yet, or was deleted.
        };
        self.io("read", &self.path(DATA_FILE), file.length())
    }

    /// Fails if another process has unlinked the file. Writes to it would succeed, and be lost on close.
    pub(crate) fn check_present(&self) -> Result<()> {
        // A running deletion has renamed the file. It may be waiting for the WAL, and so for the caller.
        let Ok(is_deleted) = self.is_deleted.try_read() else {
            return Ok(());
        };
        if *is_deleted || self.exists(DATA_FILE)? || self.bytes()? > 0 || self.is_being_deleted()? {
            return Ok(());
        }
        let text = "it was removed while in use: back the storage up before closing it";
        let source = io::Error::new(io::ErrorKind::NotFound, text);
        self.io(WRITE, &self.path(DATA_FILE), Err(source))
    }

    fn exists(&self, name: &str) -> Result<bool> {
        self.folder.has(&self.path(name))
    }

    fn remove_if_exists(&self, name: &str) -> Result<()> {
        self.folder.remove_if_exists(&self.path(name))
    }

    /// Settles an interrupted swap, and removes temporary files that cannot be resumed.
    pub(crate) fn remove_temp_files(&self) -> Result<()> {
        self.settle_swap()?;
        for leftover in [NEW_FILE, COMPACT_FILE, DELETED_FILE] {
            self.remove_if_exists(leftover)?;
        }
        self.folder.empty_idle_trash(&self.subfolder)
    }

    /// Renames the file durably for deletion, then runs `unregister`. [`remove`](Self::remove) unlinks it later. A failure
    /// restores the name, unless `is_undecided` says that the outcome of `unregister` is unknown until reopening.
    pub(crate) fn delete<E: From<Error>>(
        &self,
        space: Option<&DiskSpace>,
        unregister: impl FnOnce() -> Result<(), E>,
        is_undecided: impl FnOnce() -> bool,
    ) -> Result<(), E> {
        let mut is_deleted = write(&self.is_deleted);
        // A leftover replacement would take the place of the file.
        self.settle_swap()?;
        let rename = || self.rename(DATA_FILE, DELETED_FILE);
        let renamed = space.map_or_else(rename, |space| {
            space.with_reserve(LoanKind::Release, rename)
        });
        if let Err(error) = renamed.map_err(E::from).and_then(|()| unregister()) {
            if !is_undecided() && matches!(self.exists(DATA_FILE), Ok(false)) {
                // If this fails as well, the next opening does it.
                let _ = self.restore();
            }
            return Err(error);
        }
        *is_deleted = true;
        Ok(())
    }

    /// Returns whether a deletion was begun and not finished.
    pub(crate) fn is_being_deleted(&self) -> Result<bool> {
        self.exists(DELETED_FILE)
    }

    /// Rolls back an unfinished deletion.
    pub(crate) fn restore(&self) -> Result<()> {
        self.rename(DELETED_FILE, DATA_FILE)
    }

    /// Removes the remaining files of a deleted database, and its folder if that is then empty.
    /// Unless it `is_urgent`, the space of a large file returns gradually.
    pub(crate) fn remove(&self, is_urgent: bool) -> Result<()> {
        self.remove_if_exists(SNAPSHOT_FILE)?;
        let deleted = self.folder.open(&self.path(DELETED_FILE), OpenMode::Write);
        self.remove_if_exists(DELETED_FILE)?;
        // Where deletes are delayed, this handle would keep the folder from being empty.
        let deleted = deleted.ok().filter(|file| file.is_unlinked());
        self.remove_temp_files()?;
        match self.folder.remove_folder(&self.subfolder) {
            Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => return Ok(()),
            removed => self.io("remove", &self.subfolder, removed)?,
        }
        let parent = parent(&self.subfolder);
        self.folder.sync_folder(parent)?;
        if let Some(deleted) = deleted.filter(|_| !is_urgent) {
            crate::fs::reclaim(deleted);
        }
        Ok(())
    }

    /// Replaces the database file by the compacted one. [`finish_swap`](Self::finish_swap) must follow.
    pub(crate) fn install_compacted(&self, is_encrypted: bool) -> Result<Replaced, SwapError> {
        let is_deleted = write(&self.is_deleted);
        let old = self.swap(COMPACT_FILE, *is_deleted)?;
        self.is_encrypted.store(is_encrypted, Ordering::Release);
        Ok(old)
    }

    /// Removes the temporary file `name`. A failure is ignored: the next open removes the file.
    pub(crate) fn discard(&self, name: &str) {
        let _ = self.remove_if_exists(name);
    }

    /// Returns the number of open B+ tree files. A snapshot from before a compaction holds the old one.
    pub(crate) fn open_count(&self) -> usize {
        lock(&self.btrees)
            .iter()
            .filter(|btree| btree.strong_count() > 0)
            .count()
    }

    /// Closes all files, which fails the remaining snapshots. `is_complete` says whether all commits are checkpointed.
    pub(crate) fn close(&self, deleted: bool, is_complete: bool) -> Result<()> {
        let btrees = std::mem::take(&mut *lock(&self.btrees));
        let mut result = Ok(());
        for btree in btrees.iter().filter_map(Weak::upgrade) {
            result = result.and(btree.close(deleted, is_complete));
        }
        result
    }
}

/// Copies a file into an empty one, leaving holes for zeros.
fn copy(from: &dyn Backing, to: &dyn Backing) -> io::Result<()> {
    const ZEROS: [u8; CHUNK_BYTES] = [0; CHUNK_BYTES];
    let length = from.length()?;
    to.resize(length)?;
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut at = 0;
    while at < length {
        let left = usize::try_from(length - at).unwrap_or(CHUNK_BYTES);
        chunk.truncate(left);
        from.read(at, &mut chunk)?;
        if chunk != ZEROS[..chunk.len()] {
            to.write(at, &chunk)?;
        }
        at += chunk.len() as u64;
    }
    Ok(())
}
