//! A file system wrapper (`Folder`) with hooks, through which a test intercepts single operations.

use std::fmt::Debug;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bonsaidb_store::{Backing, EntryKind, Folder, OpenMode};

/// Delegates calls to `inner`, after running `hooks`.
///
/// It always reports itself as durable, with unknown free space. So a store uses its WAL even if `inner` is in memory.
#[derive(Debug)]
pub struct HookedFolder<F, H> {
    /// The folder that has the files.
    pub inner: F,
    /// The test's overrides.
    pub hooks: H,
}

/// The overrides of a [`HookedFolder`]. The defaults change nothing.
pub trait FolderHooks: Debug + Send + Sync + 'static {
    /// Runs before a folder is removed, and may block.
    fn before_remove_folder(&self) {}
}

impl<F: Folder, H: FolderHooks> Folder for HookedFolder<F, H> {
    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn Backing>> {
        self.inner.open(path, mode)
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
        self.inner.remove(path)
    }

    fn remove_folder(&self, path: &str) -> io::Result<()> {
        self.hooks.before_remove_folder();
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
