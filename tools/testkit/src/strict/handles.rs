//! The strict file system's open handles, and the sharing rules of Windows between them. All paths are resolved.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use bonsaidb_store::OpenMode;

use crate::disk::Random;

/// The share of calls, in percent, that find the scanner at their file.
const SCAN_PERCENT: usize = 25;
/// The greatest number of calls for which the scanner keeps a file open.
const SCAN_CALLS_MAX: usize = 3;

/// The operations that a handle permits to others: its share mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sharing {
    /// Only reading.
    Read,
    /// Reading and writing, but no rename or removal.
    ReadWrite,
    /// Everything. The handle still delays a delete, and prevents a rename over its file.
    All,
}

#[derive(Debug)]
struct Handle {
    path: String,
    mode: OpenMode,
    sharing: Sharing,
    /// The last call that a handle of the scanner affects.
    last_call: usize,
}

#[derive(Debug, Default)]
pub(super) struct Handles {
    open: BTreeMap<u64, Handle>,
    last_id: u64,
    /// The files that are removed, but still open.
    delete_pending: BTreeSet<String>,
    calls: usize,
    pub scanner: Option<Random>,
}

fn refuse_if(is_refused: bool, path: &str, reason: &str) -> io::Result<()> {
    if is_refused {
        let text = format!("sharing violation: {path} {reason} (simulated)");
        return Err(io::Error::new(io::ErrorKind::ResourceBusy, text));
    }
    Ok(())
}

impl Handles {
    fn any(&self, path: &str, test: impl Fn(&Handle) -> bool) -> bool {
        self.open
            .values()
            .any(|handle| handle.path == path && test(handle))
    }

    pub fn insert(&mut self, path: &str, mode: OpenMode, sharing: Sharing) -> u64 {
        self.last_id += 1;
        let handle = Handle {
            path: path.to_owned(),
            mode,
            sharing,
            last_call: usize::MAX,
        };
        self.open.insert(self.last_id, handle);
        self.last_id
    }

    pub fn close(&mut self, id: u64) {
        self.open.remove(&id);
    }

    /// Lets the scanner open a file, by chance.
    pub fn scan(&mut self, path: &str) {
        let has_writer = self.any(path, |handle| handle.mode.writes());
        if let Some(random) = &mut self.scanner
            && random.chance(SCAN_PERCENT)
            && !self.delete_pending.contains(path)
        {
            let sharing = match random.below(3) {
                0 => Sharing::All,
                1 if !has_writer => Sharing::Read,
                _ => Sharing::ReadWrite,
            };
            let last_call = self.calls + 1 + random.below(SCAN_CALLS_MAX);
            let id = self.insert(path, OpenMode::Read, sharing);
            self.open
                .entry(id)
                .and_modify(|handle| handle.last_call = last_call);
        }
    }

    /// Counts a call, and closes the scanner's expired handles.
    pub fn count_call(&mut self) {
        self.calls += 1;
        self.open.retain(|_, handle| handle.last_call >= self.calls);
    }

    /// Returns the removed files whose last handle has closed.
    pub fn take_deleted(&mut self) -> BTreeSet<String> {
        let pending = std::mem::take(&mut self.delete_pending).into_iter();
        let (open, closed) = pending.partition(|path| self.any(path, |_| true));
        self.delete_pending = open;
        closed
    }

    fn check_not_deleted(&self, path: &str) -> io::Result<()> {
        refuse_if(self.delete_pending.contains(path), path, "is being deleted")
    }

    pub fn check_open(&self, path: &str, mode: OpenMode) -> io::Result<()> {
        self.check_not_deleted(path)?;
        if mode.replaces() {
            return self.check_replace(path);
        }
        let is_refused = mode.writes() && self.any(path, |handle| handle.sharing == Sharing::Read);
        refuse_if(is_refused, path, "is open without write sharing")
    }

    pub fn check_replace(&self, path: &str) -> io::Result<()> {
        refuse_if(self.any(path, |_| true), path, "is open")
    }

    /// Checks a rename or a removal.
    pub fn check_move(&self, path: &str) -> io::Result<()> {
        self.check_not_deleted(path)?;
        let prefix = format!("{path}/");
        let has_open_files = self
            .open
            .values()
            .any(|handle| handle.path.starts_with(&prefix));
        refuse_if(has_open_files, path, "has open files")?;
        let is_refused = self.any(path, |handle| handle.sharing != Sharing::All);
        refuse_if(is_refused, path, "is open without delete sharing")
    }

    /// Checks a read or a write against the mandatory locks of other handles.
    pub fn check_access(&self, id: u64, writes: bool) -> io::Result<()> {
        let Handle { path, mode, .. } = &self.open[&id];
        let excludes = |other: &Handle| other.mode.locks() && (writes || other.mode.writes());
        refuse_if(!mode.locks() && self.any(path, excludes), path, "is locked")
    }

    /// Delays the delete of a file if it is open, and returns whether it is.
    pub fn delay_delete(&mut self, path: &str) -> bool {
        self.any(path, |_| true) && self.delete_pending.insert(path.to_owned())
    }

    pub fn rename(&mut self, from: &str, to: &str) {
        for handle in self.open.values_mut().filter(|handle| handle.path == from) {
            to.clone_into(&mut handle.path);
        }
    }
}
