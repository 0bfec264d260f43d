//! A file system wrapper with the hardest rules of Linux, macOS and Windows together.
//!
//! 1. Locks are mandatory: no other handle writes a locked file, or reads an exclusively locked one.
//! 2. Names that differ in case or Unicode normalization are equal. Names that Windows forbids or alters are refused.
//! 3. An open file cannot be replaced, and a folder with open files cannot be renamed.
//! 4. Deletes are delayed: an open file keeps its name, which cannot be opened or reused, until its last handle closes.
//! 5. Other programs hold files open: a seeded virus scanner for a few calls, and [`StrictFolder::hold`] at will.
//! 6. A file needs its folder, only a writable handle can sync, and there are no hard links.
//!
//! A refusal is `ResourceBusy`. It is retried like a sharing violation of the real file system.

mod handles;
mod names;

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};

use bonsaidb_store::sync::lock;
use bonsaidb_store::{Backing, EntryKind, Folder, OpenMode, retry_while_busy};

use self::handles::Handles;
pub use self::handles::Sharing;
use self::names::Names;
use crate::disk::{FaultyFolder, Random};
use crate::files::entries;

/// A folder that enforces the rules on top of another one. Clones are the same folder.
///
/// It reports itself as durable, so that a store uses its WAL even in memory.
#[derive(Clone, Debug)]
pub struct StrictFolder {
    inner: Arc<dyn Folder>,
    state: Arc<Mutex<State>>,
    retries: bool,
}

#[derive(Debug, Default)]
struct State {
    names: Names,
    handles: Handles,
}

impl StrictFolder {
    /// Wraps a folder. This lists its entries, so set the faults of a simulated disk afterwards.
    pub fn new(inner: impl Folder) -> Self {
        Self::with_entries(entries(&inner), inner)
    }

    /// Wraps a simulated disk without a call to it, and starts the scanner with the disk's seed.
    pub fn on_disk(disk: &FaultyFolder) -> Self {
        Self::with_entries(entries(&disk.fork()), disk.clone()).with_scanner(disk.seed())
    }

    fn with_entries(entries: Vec<(String, EntryKind)>, inner: impl Folder) -> Self {
        let mut state = State::default();
        for (path, _) in entries {
            state.names.insert(&path);
        }
        Self {
            inner: Arc::new(inner),
            state: Arc::new(Mutex::new(state)),
            retries: true,
        }
    }

    /// Starts the virus scanner. Retries always outlast its handles.
    #[must_use]
    pub fn with_scanner(self, seed: u64) -> Self {
        self.state().handles.scanner = Some(Random::new(seed));
        self
    }

    /// Reports each refusal at once, instead of after a second.
    #[must_use]
    pub fn without_retries(mut self) -> Self {
        self.retries = false;
        self
    }

    /// Opens a file as another program that prevents its rename and removal. For a missing file, this takes effect when
    /// it appears.
    pub fn hold(&self, path: &str) -> Hold {
        self.hold_sharing(path, Sharing::ReadWrite)
    }

    /// Like [`hold`](Self::hold), with any share mode.
    pub fn hold_sharing(&self, path: &str, sharing: Sharing) -> Hold {
        let mut state = self.state();
        let path = state.names.resolve(path).expect("a valid path");
        let id = state.handles.insert(&path, OpenMode::Read, sharing);
        Hold {
            folder: self.clone(),
            id,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Lets the scanner open a file just before a call.
    fn scan(&self, path: &str) {
        let mut state = self.state();
        if let Ok(path) = state.names.resolve(path)
            && state.names.contains(&path)
        {
            state.handles.scan(&path);
        }
    }

    /// Runs an operation on the resolved path, with retries.
    fn call<T>(
        &self,
        path: &str,
        operation: impl Fn(&mut State, &str) -> io::Result<T>,
    ) -> io::Result<T> {
        let attempt = || {
            let mut state = self.state();
            state.handles.count_call();
            self.finish_deletes(&mut state);
            let path = state.names.resolve(path)?;
            operation(&mut state, &path)
        };
        if self.retries {
            retry_while_busy(attempt)
        } else {
            attempt()
        }
    }

    fn finish_deletes(&self, state: &mut State) {
        for path in state.handles.take_deleted() {
            // Closing a handle reports no error.
            if self.inner.remove(&path).is_ok() {
                state.names.remove(&path);
            }
        }
    }
}

impl Folder for StrictFolder {
    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn Backing>> {
        self.scan(path);
        let (inner, id) = self.call(path, |state, path| {
            if state.names.contains(path) {
                state.handles.check_open(path, mode)?;
            } else if let Some((folder, _)) = path.rsplit_once('/')
                && !state.names.contains(folder)
                && !self.inner.exists(folder)?
            {
                return Err(io::ErrorKind::NotFound.into());
            }
            let inner = self.inner.open(path, mode)?;
            state.names.insert(path);
            let sharing = if mode.locks() {
                Sharing::ReadWrite
            } else {
                Sharing::All
            };
            Ok((inner, state.handles.insert(path, mode, sharing)))
        })?;
        let hold = Hold {
            folder: self.clone(),
            id,
        };
        Ok(Arc::new(StrictFile { inner, mode, hold }))
    }

    fn kind(&self, path: &str) -> io::Result<Option<EntryKind>> {
        match self.call(path, |_, path| self.inner.kind(path)) {
            Err(error) if error.kind() == io::ErrorKind::InvalidFilename => Ok(None),
            kind => kind,
        }
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        self.call(path, |_, path| self.inner.list(path))
    }

    fn create_folder(&self, path: &str) -> io::Result<()> {
        self.call(path, |state, path| {
            self.inner.create_folder(path)?;
            state.names.insert(path);
            Ok(())
        })
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        self.scan(path);
        self.call(path, |state, path| {
            if state.names.contains(path) {
                state.handles.check_move(path)?;
                if state.handles.delay_delete(path) {
                    return Ok(());
                }
            }
            self.inner.remove(path)?;
            state.names.remove(path);
            Ok(())
        })
    }

    fn remove_folder(&self, path: &str) -> io::Result<()> {
        self.call(path, |state, path| {
            self.inner.remove_folder(path)?;
            state.names.remove(path);
            Ok(())
        })
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.scan(from);
        self.scan(to);
        self.call(from, |state, from| {
            let to = state.names.resolve(to)?;
            if state.names.contains(from) {
                state.handles.check_move(from)?;
            }
            if state.names.contains(&to) {
                state.handles.check_replace(&to)?;
            }
            self.inner.rename(from, &to)?;
            state.handles.rename(from, &to);
            state.names.remove(from);
            state.names.insert(&to);
            Ok(())
        })
    }

    fn sync(&self, path: &str) -> io::Result<()> {
        // A slow sync must not block other calls.
        self.inner
            .sync(&self.call(path, |_, path| Ok(path.to_owned()))?)
    }

    fn free_bytes(&self) -> io::Result<Option<u64>> {
        self.inner.free_bytes()
    }

    fn locate(&self, path: &str) -> PathBuf {
        self.inner.locate(path)
    }
}

/// An open handle of a [`StrictFolder`], which closes when it is dropped.
#[derive(Debug)]
#[must_use]
pub struct Hold {
    folder: StrictFolder,
    id: u64,
}

impl Drop for Hold {
    fn drop(&mut self) {
        let mut state = self.folder.state();
        state.handles.close(self.id);
        self.folder.finish_deletes(&mut state);
    }
}

#[derive(Debug)]
struct StrictFile {
    inner: Arc<dyn Backing>,
    mode: OpenMode,
    hold: Hold,
}

impl StrictFile {
    fn access(&self, writes: bool) -> io::Result<&dyn Backing> {
        if writes && !self.mode.writes() {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let Hold { folder, id } = &self.hold;
        folder.state().handles.check_access(*id, writes)?;
        Ok(&*self.inner)
    }
}

impl Backing for StrictFile {
    fn length(&self) -> io::Result<u64> {
        self.inner.length()
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.access(false)?.read(offset, buffer)
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.access(true)?.write(offset, bytes)
    }

    fn resize(&self, length: u64) -> io::Result<()> {
        self.access(true)?.resize(length)
    }

    fn sync(&self) -> io::Result<()> {
        self.access(true)?.sync()
    }
}
