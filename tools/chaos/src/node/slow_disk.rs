//! Slow-disk fault injection: a file system wrapper that delays every fsync by the milliseconds in a control file.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use bonsaidb_store::{Backing, DiskFolder, EntryKind, Folder, OpenMode};

#[derive(Debug)]
pub struct SlowFolder {
    disk: DiskFolder,
    control: PathBuf,
}

#[derive(Debug)]
struct SlowFile {
    file: Arc<dyn Backing>,
    control: PathBuf,
}

impl SlowFolder {
    pub fn new(path: &Path) -> Self {
        Self {
            disk: DiskFolder::new(path),
            control: path.with_extension("delay"),
        }
    }
}

/// A change of the file also applies to a waiting sync.
fn delay(control: &Path) {
    let begun = Instant::now();
    while let Ok(text) = fs::read_to_string(control)
        && let Ok(delay_ms) = text.parse()
        && let Some(left) = Duration::from_millis(delay_ms).checked_sub(begun.elapsed())
    {
        thread::sleep(left.min(Duration::from_millis(100)));
    }
}

impl Folder for SlowFolder {
    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn Backing>> {
        Ok(Arc::new(SlowFile {
            file: self.disk.open(path, mode)?,
            control: self.control.clone(),
        }))
    }

    fn kind(&self, path: &str) -> io::Result<Option<EntryKind>> {
        self.disk.kind(path)
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        self.disk.list(path)
    }

    fn create_folder(&self, path: &str) -> io::Result<()> {
        self.disk.create_folder(path)
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        self.disk.remove(path)
    }

    fn remove_folder(&self, path: &str) -> io::Result<()> {
        self.disk.remove_folder(path)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn sync(&self, path: &str) -> io::Result<()> {
        delay(&self.control);
        self.disk.sync(path)
    }

    fn free_bytes(&self) -> io::Result<Option<u64>> {
        self.disk.free_bytes()
    }

    fn locate(&self, path: &str) -> PathBuf {
        self.disk.locate(path)
    }
}

impl Backing for SlowFile {
    fn length(&self) -> io::Result<u64> {
        self.file.length()
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.file.read(offset, buffer)
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.file.write(offset, bytes)
    }

    fn resize(&self, length: u64) -> io::Result<()> {
        self.file.resize(length)
    }

    fn sync(&self) -> io::Result<()> {
        delay(&self.control);
        self.file.sync()
    }
}
