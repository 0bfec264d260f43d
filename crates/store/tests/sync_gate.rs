//! A test fixture: an in-memory file system whose fsync calls can be counted, blocked, or made to fail or panic.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Condvar, Mutex};

use bonsaidb_store::{Backing, EntryKind, Folder, MemoryFolder, OpenMode};

#[derive(Debug, Default)]
pub struct GateFolder {
    inner: MemoryFolder,
    gate: Arc<Gate>,
}

#[derive(Debug, Default)]
struct Gate {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    is_closed: bool,
    /// Only syncs of paths with this suffix are blocked.
    only: String,
    fails: Option<io::ErrorKind>,
    /// Whether the next sync that is let through panics.
    panics: bool,
    breaks_checkpoints: bool,
    held: usize,
    syncs: u64,
}

impl GateFolder {
    /// Blocks all further syncs.
    pub fn close(&self) {
        self.gate.state.lock().unwrap().is_closed = true;
    }

    /// Blocks all further syncs of paths with this suffix.
    pub fn close_for(&self, end: &str) {
        let mut state = self.gate.state.lock().unwrap();
        state.is_closed = true;
        end.clone_into(&mut state.only);
    }

    /// Unblocks all syncs.
    pub fn open(&self) {
        let mut state = self.gate.state.lock().unwrap();
        state.is_closed = false;
        state.only.clear();
        drop(state);
        self.gate.changed.notify_all();
    }

    /// Unblocks syncs, and makes them fail.
    pub fn open_failing(&self) {
        self.open_failing_with(io::ErrorKind::Other);
    }

    /// Unblocks syncs, and makes them fail with this kind of error.
    pub fn open_failing_with(&self, kind: io::ErrorKind) {
        let mut state = self.gate.state.lock().unwrap();
        state.is_closed = false;
        state.fails = Some(kind);
        self.gate.changed.notify_all();
    }

    /// Unblocks syncs, and makes the first one panic.
    pub fn open_panicking(&self) {
        self.gate.state.lock().unwrap().panics = true;
        self.open();
    }

    /// Makes the checkpoint thread panic when it removes a file.
    pub fn break_checkpoints(&self) {
        self.gate.state.lock().unwrap().breaks_checkpoints = true;
    }

    /// Waits until a thread is blocked in a sync.
    pub fn wait_until_held(&self) {
        let mut state = self.gate.state.lock().unwrap();
        while state.held == 0 {
            state = self.gate.changed.wait(state).unwrap();
        }
    }

    /// Returns the number of syncs so far.
    pub fn syncs(&self) -> u64 {
        self.gate.state.lock().unwrap().syncs
    }
}

/// Unblocks syncs when a test ends or panics, so that no thread hangs.
pub struct OpenOnDrop<'a>(pub &'a GateFolder);

impl Drop for OpenOnDrop<'_> {
    fn drop(&mut self) {
        self.0.open();
    }
}

impl Folder for GateFolder {
    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn Backing>> {
        Ok(Arc::new(GateFile {
            inner: self.inner.open(path, mode)?,
            path: path.to_owned(),
            gate: Arc::clone(&self.gate),
        }))
    }

    fn kind(&self, path: &str) -> io::Result<Option<EntryKind>> {
        self.inner.kind(path)
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        self.inner.list(path)
    }

    fn create_folder(&self, path: &str) -> io::Result<()> {
        self.inner.create_folder(path)
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        let panics = self.gate.state.lock().unwrap().breaks_checkpoints
            && std::thread::current().name() == Some("bonsaidb-checkpoint");
        assert!(!panics, "the checkpoint panicked (simulated)");
        self.inner.remove(path)
    }

    fn remove_folder(&self, path: &str) -> io::Result<()> {
        self.inner.remove_folder(path)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.inner.rename(from, to)
    }

    fn sync(&self, path: &str) -> io::Result<()> {
        self.inner.sync(path)
    }

    fn locate(&self, path: &str) -> PathBuf {
        self.inner.locate(path)
    }
}

#[derive(Debug)]
struct GateFile {
    inner: Arc<dyn Backing>,
    path: String,
    gate: Arc<Gate>,
}

impl Backing for GateFile {
    fn length(&self) -> io::Result<u64> {
        self.inner.length()
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.inner.read(offset, buffer)
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.inner.write(offset, bytes)
    }

    fn resize(&self, length: u64) -> io::Result<()> {
        self.inner.resize(length)
    }

    fn sync(&self) -> io::Result<()> {
        let mut state = self.gate.state.lock().unwrap();
        state.syncs += 1;
        if !self.path.ends_with(&state.only) {
            drop(state);
            return self.inner.sync();
        }
        state.held += 1;
        self.gate.changed.notify_all();
        while state.is_closed {
            state = self.gate.changed.wait(state).unwrap();
        }
        state.held -= 1;
        if let Some(kind) = state.fails {
            return Err(io::Error::new(kind, "the sync failed (simulated)"));
        }
        let panics = std::mem::take(&mut state.panics);
        drop(state);
        assert!(!panics, "the sync panicked (simulated)");
        self.inner.sync()
    }
}
