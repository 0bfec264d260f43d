//! The state of the simulated disk: its namespace and its fault schedule.

use std::collections::{BTreeMap, BTreeSet};
use std::{io, thread};

use super::file::{BLOCK_BYTES, Change, File, SECTOR_BYTES};
use super::{Counts, FailedCall, Faults, Random, parent};

/// The action that counts as a sync.
const SYNC: &str = "sync";
/// The system's error for too many open files.
const NO_DESCRIPTORS: i32 = if cfg!(windows) { 4 } else { 24 };

/// The target of a call.
#[derive(Clone, Copy)]
pub(super) enum Target<'a> {
    Path(&'a str),
    File(usize),
}

#[derive(Debug)]
pub(super) struct Disk {
    pub files: Vec<File>,
    pub names: BTreeMap<String, usize>,
    pub durable_names: BTreeMap<String, usize>,
    /// Changes of names that are not durable yet, in order.
    pending_names: Vec<NameChange>,
    /// Creating a folder is durable at once.
    pub folders: BTreeSet<String>,
    pub faults: Faults,
    /// The number of files when the faults were set.
    pub old_files: usize,
    pub counts: Counts,
    pub failed_call: Option<FailedCall>,
    pub is_off: bool,
    pub seed: u64,
    random: Random,
}

#[derive(Clone, Debug)]
struct NameChange {
    /// The folder whose sync makes this durable.
    folder: String,
    /// The file that each name refers to afterwards.
    names: Vec<(String, Option<usize>)>,
}

pub(super) fn error(kind: io::ErrorKind, text: &str) -> io::Error {
    io::Error::new(kind, format!("{text} (simulated)"))
}

impl Disk {
    pub fn new(seed: u64) -> Self {
        Self {
            files: Vec::new(),
            names: BTreeMap::new(),
            durable_names: BTreeMap::new(),
            pending_names: Vec::new(),
            folders: BTreeSet::new(),
            faults: Faults::default(),
            old_files: 0,
            counts: Counts::default(),
            failed_call: None,
            is_off: false,
            seed,
            random: Random::new(seed),
        }
    }

    /// Counts one call. Returns whether it must fail with an injected I/O error.
    fn call(&mut self, action: &'static str, target: Target<'_>) -> io::Result<bool> {
        let is_sync = action == SYNC;
        let off = || error(io::ErrorKind::Other, "the power is off");
        if self.is_off {
            return Err(off());
        }
        self.counts.calls += 1;
        self.counts.syncs += u64::from(is_sync);
        let at_call = self.faults.power_off_at_call == Some(self.counts.calls);
        let at_sync = is_sync && self.faults.power_off_at_sync == Some(self.counts.syncs);
        if at_call || at_sync {
            self.is_off = true;
            return Err(off());
        }
        let needs_descriptor =
            matches!((action, target), ("open" | "list" | SYNC, Target::Path(_)));
        if let Some(left) = self
            .faults
            .no_descriptors_from
            .as_mut()
            .filter(|_| needs_descriptor)
        {
            *left = left.saturating_sub(1);
            if *left == 0 {
                return Err(io::Error::from_raw_os_error(NO_DESCRIPTORS));
            }
        }
        let of_action = self
            .faults
            .error_at
            .as_mut()
            .filter(|(failing, _)| *failing == action);
        let fails = count_down(of_action.map(|(_, left)| left))
            || self.faults.error_at_call == Some(self.counts.calls);
        if fails {
            self.record_failure(action, target);
        }
        Ok(fails)
    }

    pub fn used_bytes(&self) -> usize {
        let open = (0..self.files.len()).filter(|file| !self.files[*file].handles.is_empty());
        let live = open
            .chain(self.names.values().copied())
            .collect::<BTreeSet<_>>();
        live.iter()
            .map(|file| self.files[*file].current.allocated_bytes())
            .sum()
    }

    pub fn free_bytes(&self) -> Option<usize> {
        Some(
            self.faults
                .capacity_bytes?
                .saturating_sub(self.used_bytes())
                / BLOCK_BYTES
                * BLOCK_BYTES,
        )
    }

    fn record_failure(&mut self, action: &'static str, target: Target<'_>) {
        self.failed_call = Some(FailedCall {
            action,
            path: self.name_of(target),
            thread: thread::current().name().unwrap_or_default().to_owned(),
        });
    }

    fn name_of(&self, target: Target<'_>) -> Option<String> {
        match target {
            Target::Path(path) => Some(path.to_owned()),
            Target::File(file) => {
                let mut names = self.names.iter();
                let found = names.find(|(_, named)| **named == file);
                found.map(|(name, _)| name.clone())
            }
        }
    }

    /// Returns whether a file's name has the given suffix.
    fn is_named(&self, file: usize, end: Option<&str>) -> bool {
        end.is_some_and(|end| {
            let name = self.name_of(Target::File(file));
            name.unwrap_or_default().ends_with(end)
        })
    }

    /// Counts one call whose injected failure has no effect.
    pub fn plain_call(&mut self, action: &'static str, target: Target<'_>) -> io::Result<()> {
        if self.call(action, target)? {
            return Err(error(io::ErrorKind::Other, "the call failed"));
        }
        Ok(())
    }

    pub fn check_readable(&self, file: usize, span: std::ops::Range<usize>) -> io::Result<()> {
        match self.faults.bad_sector {
            Some((end, at))
                if file < self.old_files
                    && span.contains(&at)
                    && self.is_named(file, Some(end)) =>
            {
                Err(error(io::ErrorKind::Other, "the sector is unreadable"))
            }
            _ => Ok(()),
        }
    }

    pub fn write(&mut self, file: usize, offset: usize, bytes: &[u8]) -> io::Result<()> {
        let fails = self.call("write", Target::File(file))?;
        if count_down(self.faults.lost_write.as_mut()) {
            self.record_failure("write", Target::File(file));
            return Ok(());
        }
        let is_full = count_down(self.faults.full_at_write.as_mut())
            || self.is_named(file, self.faults.full_files);
        let mut room = if is_full { 0 } else { bytes.len() };
        if let Some(free) = self.free_bytes() {
            room = room
                .min((self.files[file].current.allocated_bytes() + free).saturating_sub(offset));
        }
        if let Some(left) = &mut self.faults.room_bytes {
            room = room.min(*left);
            *left -= room;
        }
        let mut written = if fails { room / 2 } else { room };
        let end = offset + written;
        if written < bytes.len() && end < self.files[file].current.length {
            // Existing data changes only in whole sectors.
            written = written.saturating_sub(end % SECTOR_BYTES);
        }
        if written > 0 {
            self.counts.bytes += written;
            self.files[file].change(Change::Write {
                offset,
                bytes: bytes[..written].to_vec(),
            });
        }
        if fails {
            Err(error(io::ErrorKind::Other, "the write failed"))
        } else if written < bytes.len() {
            Err(error(io::ErrorKind::StorageFull, "the disk is full"))
        } else {
            Ok(())
        }
    }

    /// A failed sync persists some pending writes and drops the rest, as operating systems do. A later sync does not
    /// retry them.
    pub fn sync(&mut self, file: usize) -> io::Result<()> {
        let fails = self.call(SYNC, Target::File(file))?;
        let is_swallowed = self.is_named(file, self.faults.swallow_syncs);
        let file = &mut self.files[file];
        if fails {
            file.durable = file.after_loss(&mut self.random);
            file.pending.clear();
            return Err(error(io::ErrorKind::Other, "the sync failed"));
        }
        if !is_swallowed {
            file.sync();
        }
        Ok(())
    }

    pub fn change_names(&mut self, folder: &str, names: Vec<(String, Option<usize>)>) {
        let change = NameChange {
            folder: folder.to_owned(),
            names,
        };
        apply_names(&change, &mut self.names);
        self.pending_names.push(change);
    }

    pub fn sync_names(&mut self, folder: &str) -> io::Result<()> {
        if self.call(SYNC, Target::Path(folder))? {
            return Err(error(io::ErrorKind::Other, "the sync failed"));
        }
        if self.faults.swallow_syncs == Some("") {
            return Ok(());
        }
        let pending = std::mem::take(&mut self.pending_names);
        for change in pending {
            if change.folder == folder {
                apply_names(&change, &mut self.durable_names);
            } else {
                self.pending_names.push(change);
            }
        }
        Ok(())
    }

    pub fn after_kill(&self) -> Self {
        let closed = |file: &File| File {
            handles: Vec::new(),
            ..file.clone()
        };
        Self {
            files: self.files.iter().map(closed).collect(),
            names: self.names.clone(),
            durable_names: self.durable_names.clone(),
            pending_names: self.pending_names.clone(),
            folders: self.folders.clone(),
            random: self.random.clone(),
            ..Self::new(self.seed)
        }
    }

    pub fn after_power_loss(&self, seed: u64) -> Self {
        let mut random = Random::new(seed);
        let mut found = Self::new(seed);
        found.folders.clone_from(&self.folders);
        found.files = self
            .files
            .iter()
            .map(|file| File::holding(file.after_loss(&mut random)))
            .collect();
        let mut names = self.durable_names.clone();
        let kept = random.below(self.pending_names.len() + 1);
        for change in &self.pending_names[..kept] {
            apply_names(change, &mut names);
        }
        // A folder exists as long as it has files.
        let folders = names.keys().map(|name| parent(name).to_owned());
        found
            .folders
            .extend(folders.filter(|name| !name.is_empty()));
        found.durable_names.clone_from(&names);
        found.names = names;
        found
    }

    pub fn find(&self, path: &str) -> io::Result<usize> {
        self.names
            .get(path)
            .copied()
            .ok_or_else(|| error(io::ErrorKind::NotFound, "there is no such file"))
    }
}

fn apply_names(change: &NameChange, names: &mut BTreeMap<String, usize>) {
    for (name, file) in &change.names {
        match file {
            Some(file) => names.insert(name.clone(), *file),
            None => names.remove(name),
        };
    }
}

/// Counts a call towards a fault, and returns whether it is the one.
fn count_down(left: Option<&mut u64>) -> bool {
    left.is_some_and(|left| std::mem::replace(left, left.saturating_sub(1)) == 1)
}
