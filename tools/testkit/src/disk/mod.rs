//! A simulated disk with fault injection: power loss, a full disk, I/O errors, lost writes and ignored syncs.
//!
//! [`FaultyFolder`] is an in-memory folder that tracks durability. Writes since a file's last sync are *pending*: a
//! power loss keeps an arbitrary subset of their 512-byte sectors, in any order. Name changes since a folder's last
//! sync are pending too, but keep their order, as in a journaling file system.
//!
//! Reads come from a page cache, which [outlives the process](FaultyFolder::kill). A failed sync marks the pending
//! writes as clean, as Linux does: they stay readable, but no later sync makes them durable.
//!
//! All randomness is seeded, so every failure is reproducible.

mod device;
mod file;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bonsaidb_store::{Backing, EntryKind, Folder, OpenMode};

use self::device::{Disk, Target, error};
pub use self::file::{BLOCK_BYTES, SECTOR_BYTES};
use self::file::{Change, File};

/// A seeded pseudo-random generator (`SplitMix64`).
#[derive(Clone, Debug)]
pub struct Random(u64);

impl Random {
    /// Starts the sequence of a seed.
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Returns the next number.
    pub fn number(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Returns a number below `end`, which must not be 0.
    pub fn below(&mut self, end: usize) -> usize {
        let end = u64::try_from(end).unwrap_or(u64::MAX);
        usize::try_from(self.number() % end).unwrap_or(0)
    }

    /// Returns true `percent` times of a hundred.
    pub fn chance(&mut self, percent: usize) -> bool {
        self.below(100) < percent
    }
}

/// The faults to inject. Counting starts when they are set.
#[derive(Clone, Debug, Default)]
pub struct Faults {
    /// The power fails when the n-th sync, counted from 1, is called: before it has done anything.
    pub power_off_at_sync: Option<u64>,
    /// The power fails at the n-th call of any kind, counted from 1.
    pub power_off_at_call: Option<u64>,
    /// The n-th call of any kind fails with an error, those after it do not.
    pub error_at_call: Option<u64>,
    /// Only this many more bytes can be written.
    pub room_bytes: Option<usize>,
    /// Writes to files with this suffix find the disk full.
    pub full_files: Option<&'static str>,
    /// Syncs of files with this suffix succeed without effect, like a disk with a broken cache. An empty suffix matches
    /// all files and folders.
    pub swallow_syncs: Option<&'static str>,
    /// The n-th call of one kind, such as `"sync"` or `"read"`, fails with an error.
    pub error_at: Option<(&'static str, u64)>,
    /// The n-th write finds the disk full, as even an overwrite can on a copy-on-write file system.
    pub full_at_write: Option<u64>,
    /// The n-th write succeeds without effect.
    pub lost_write: Option<u64>,
    /// Each read of this offset fails, in the files with this suffix that exist when the faults are set.
    pub bad_sector: Option<(&'static str, usize)>,
    /// From the n-th call that needs a file descriptor on, there is none left.
    pub no_descriptors_from: Option<u64>,
    /// The size of the disk. Unlike with `room_bytes`, overwrites are free, and removals return their space.
    pub capacity_bytes: Option<usize>,
}

/// I/O counters since the faults were set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Calls of any kind.
    pub calls: u64,
    /// Syncs of files and folders.
    pub syncs: u64,
    /// Bytes written.
    pub bytes: usize,
}

/// A call that failed by injection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedCall {
    /// The attempted operation.
    pub action: &'static str,
    /// The path, or `None` for an unlinked file.
    pub path: Option<String>,
    /// The name of the calling thread.
    pub thread: String,
}

/// A folder on a disk that fails on demand. Clones are the same folder.
#[derive(Clone, Debug)]
pub struct FaultyFolder {
    disk: Arc<Mutex<Disk>>,
    sync_gate: Arc<Mutex<()>>,
}

impl FaultyFolder {
    /// Makes an empty folder. The seed decides what a failed sync leaves behind.
    pub fn new(seed: u64) -> Self {
        Self::on(Disk::new(seed))
    }

    fn on(disk: Disk) -> Self {
        Self {
            disk: Arc::new(Mutex::new(disk)),
            sync_gate: Arc::default(),
        }
    }

    /// Blocks the syncs of files until the guard is dropped.
    pub fn hold_syncs(&self) -> MutexGuard<'_, ()> {
        self.sync_gate
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn disk(&self) -> MutexGuard<'_, Disk> {
        self.disk.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of open files whose names end with `end`.
    pub fn open_files(&self, end: &str) -> usize {
        let disk = self.disk();
        let named = disk.names.iter().filter(|(name, _)| name.ends_with(end));
        named
            .filter(|(_, file)| !disk.files[**file].handles.is_empty())
            .count()
    }

    /// Replaces the fault schedule, and resets the counters.
    pub fn set_faults(&self, faults: Faults) {
        let mut disk = self.disk();
        disk.old_files = disk.files.len();
        disk.faults = faults;
        disk.counts = Counts::default();
        disk.failed_call = None;
    }

    /// The call that failed or was lost by injection, since the faults were set.
    pub fn failed_call(&self) -> Option<FailedCall> {
        self.disk().failed_call.clone()
    }

    /// Returns the I/O counters since the faults were set.
    pub fn counts(&self) -> Counts {
        self.disk().counts
    }

    pub(crate) fn seed(&self) -> u64 {
        self.disk().seed
    }

    /// Whether the power has failed.
    pub fn is_off(&self) -> bool {
        self.disk().is_off
    }

    /// Switches the power off. From here on every call fails.
    pub fn power_off(&self) {
        self.disk().is_off = true;
    }

    /// Cuts the power, and returns the folder's state after a restart. The seed decides which pending changes survive.
    #[must_use]
    pub fn restart(&self, seed: u64) -> Self {
        self.power_off();
        self.crash_image(seed)
    }

    /// Ends the process, and returns the folder for the next one. The page cache stays, and what was pending still is.
    #[must_use]
    pub fn kill(&self) -> Self {
        let mut disk = self.disk();
        disk.is_off = true;
        Self::on(disk.after_kill())
    }

    /// Returns the space that all files take, without their unwritten ends.
    pub fn used_bytes(&self) -> usize {
        self.disk().used_bytes()
    }

    /// Returns the state that a power loss would leave now.
    #[must_use]
    pub fn crash_image(&self, seed: u64) -> Self {
        Self::on(self.disk().after_power_loss(seed))
    }

    /// Returns a copy of the folder without any pending changes lost.
    #[must_use]
    pub fn fork(&self) -> Self {
        let disk = self.disk();
        let mut copy = Disk::new(0);
        copy.folders.clone_from(&disk.folders);
        for (name, file) in &disk.names {
            let content = disk.files[*file].current.clone();
            copy.names.insert(name.clone(), copy.files.len());
            copy.files.push(File::holding(content));
        }
        copy.durable_names.clone_from(&copy.names);
        Self::on(copy)
    }

    /// The content of a file, without counting or failing.
    pub fn content(&self, path: &str) -> Option<Vec<u8>> {
        let disk = self.disk();
        let file = *disk.names.get(path)?;
        Some(disk.files[file].current.to_vec())
    }

    /// Replaces the content of a file, durably, without counting or failing.
    pub fn set_content(&self, path: &str, content: Vec<u8>) {
        let mut disk = self.disk();
        let file = disk.files.len();
        disk.files.push(File::holding(content));
        disk.names.insert(path.to_owned(), file);
        disk.durable_names.insert(path.to_owned(), file);
    }

    /// The names of all files.
    pub fn files(&self) -> Vec<String> {
        self.disk().names.keys().cloned().collect()
    }
}

fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

impl Folder for FaultyFolder {
    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn Backing>> {
        let mut disk = self.disk();
        disk.plain_call("open", Target::Path(path))?;
        let is_new_lock = mode == OpenMode::LockExclusive && !disk.names.contains_key(path);
        let file = if mode.replaces() || is_new_lock {
            let file = disk.files.len();
            disk.files.push(File::holding(Vec::new()));
            disk.change_names(parent(path), vec![(path.to_owned(), Some(file))]);
            file
        } else {
            disk.find(path)?
        };
        let handles = &mut disk.files[file].handles;
        if handles.iter().any(|held| held.conflicts_with(mode)) {
            return Err(error(io::ErrorKind::WouldBlock, "the file is locked"));
        }
        handles.push(mode);
        Ok(Arc::new(FaultyFile {
            folder: self.clone(),
            file,
            mode,
        }))
    }

    fn kind(&self, path: &str) -> io::Result<Option<EntryKind>> {
        let mut disk = self.disk();
        disk.plain_call("look for", Target::Path(path))?;
        if disk.names.contains_key(path) {
            return Ok(Some(EntryKind::File));
        }
        Ok((path.is_empty() || disk.folders.contains(path)).then_some(EntryKind::Folder))
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        let mut disk = self.disk();
        disk.plain_call("list", Target::Path(path))?;
        let all = disk.names.keys().chain(&disk.folders);
        Ok(all
            .filter(|name| !name.is_empty() && parent(name) == path)
            .map(|name| name.rsplit('/').next().unwrap_or(name).to_owned())
            .collect())
    }

    fn create_folder(&self, path: &str) -> io::Result<()> {
        let mut disk = self.disk();
        disk.plain_call("create folder", Target::Path(path))?;
        let parents = path.match_indices('/').map(|(end, _)| &path[..end]);
        disk.folders
            .extend(parents.chain([path]).map(str::to_owned));
        Ok(())
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        let mut disk = self.disk();
        disk.plain_call("remove", Target::Path(path))?;
        disk.find(path)?;
        disk.change_names(parent(path), vec![(path.to_owned(), None)]);
        Ok(())
    }

    fn remove_folder(&self, path: &str) -> io::Result<()> {
        let mut disk = self.disk();
        disk.plain_call("remove folder", Target::Path(path))?;
        if disk.names.keys().any(|name| parent(name) == path) {
            return Err(error(io::ErrorKind::DirectoryNotEmpty, "there are files"));
        }
        disk.folders.remove(path);
        Ok(())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut disk = self.disk();
        disk.plain_call("rename", Target::Path(from))?;
        let file = disk.find(from)?;
        disk.change_names(
            parent(to),
            vec![(from.to_owned(), None), (to.to_owned(), Some(file))],
        );
        Ok(())
    }

    fn sync(&self, path: &str) -> io::Result<()> {
        self.disk().sync_names(path)
    }

    fn free_bytes(&self) -> io::Result<Option<u64>> {
        let disk = self.disk();
        let free = disk.faults.room_bytes.or_else(|| disk.free_bytes());
        Ok(free.map(|bytes| bytes as u64))
    }

    fn locate(&self, path: &str) -> PathBuf {
        PathBuf::from("(simulated)").join(path)
    }
}

#[derive(Debug)]
struct FaultyFile {
    folder: FaultyFolder,
    file: usize,
    mode: OpenMode,
}

impl Drop for FaultyFile {
    fn drop(&mut self) {
        let handles = &mut self.folder.disk().files[self.file].handles;
        let at = handles.iter().position(|mode| *mode == self.mode);
        handles.swap_remove(at.expect("an open handle"));
    }
}

impl FaultyFile {
    fn writable(&self) -> io::Result<()> {
        if self.mode.writes() {
            return Ok(());
        }
        Err(error(
            io::ErrorKind::PermissionDenied,
            "the file was opened for reading",
        ))
    }
}

fn position(offset: u64) -> io::Result<usize> {
    usize::try_from(offset).map_err(io::Error::other)
}

impl Backing for FaultyFile {
    fn length(&self) -> io::Result<u64> {
        let mut disk = self.folder.disk();
        disk.plain_call("measure", Target::File(self.file))?;
        Ok(disk.files[self.file].current.length as u64)
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let mut disk = self.folder.disk();
        disk.plain_call("read", Target::File(self.file))?;
        let start = position(offset)?;
        disk.check_readable(self.file, start..start + buffer.len())?;
        let content = &disk.files[self.file].current;
        content
            .read(start, buffer)
            .ok_or_else(|| error(io::ErrorKind::UnexpectedEof, "the file is shorter"))
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.writable()?;
        let offset = position(offset)?;
        self.folder.disk().write(self.file, offset, bytes)
    }

    fn resize(&self, length: u64) -> io::Result<()> {
        self.writable()?;
        let mut disk = self.folder.disk();
        disk.plain_call("resize", Target::File(self.file))?;
        disk.files[self.file].change(Change::Resize(position(length)?));
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        drop(self.folder.hold_syncs());
        self.folder.disk().sync(self.file)
    }
}

/// Copies a real folder, as a crash of the process would leave it.
///
/// # Errors
///
/// If a file cannot be read or written.
pub fn copy_folder(from: &Path, to: &Path) -> io::Result<()> {
    std::fs::create_dir_all(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let to = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_folder(&entry.path(), &to)?;
        } else {
            std::fs::copy(entry.path(), &to)?;
        }
    }
    Ok(())
}
