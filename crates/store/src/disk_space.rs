//! The free space of a store's disk, and the *reserve*: a file that is truncated when a deletion finds the disk full.
//!
//! A deletion needs space before it frees any: for its WAL record, and for the pages of its checkpoint. This module
//! lends that space, and decides when a writer has to [make room](crate::make_room).
//!
//! Invariants:
//! 1. No transaction but a deletion is admitted while the reserve cannot be refilled.
//! 2. While space is scarce, the WAL stays so short that its checkpoint fits.

use std::io;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex};

use crate::error::{Error, Result, WRITE};
use crate::fs::{Backing, Folder};
use crate::sync::lock;

const PATH: &str = "_log/reserve";
/// The reserve has an eighth of the largest file, within these limits.
const RESERVE_BYTES_MIN: u64 = 160 << 10;
const RESERVE_BYTES_MAX: u64 = 1 << 20;
const SCARCE_RESERVE_BYTES_MAX: u64 = 8 << 20;
/// The last part of the reserve is lent only to the deletion of a database, which is sure to free space.
const LAST_RESORT_BYTES: u64 = 32 << 10;
/// The unit in which the reserve grows and shrinks.
const STEP_BYTES: usize = 16 << 10;
/// With less free space than this, a checkpoint of full memtables might not fit.
const SCARCE_BYTES: u64 = 256 << 20;
const SCARCE_WAL_BYTES_MAX: u64 = 4 << 20;
/// With less than this, the disk counts as full.
const FULL_BYTES: u64 = 16 << 20;
/// The WAL bytes between two measurements. A larger transaction is measured before it is written.
const MEASURE_BYTES: u64 = 128 << 10;

/// The purpose of a loan, which decides how much of the reserve it must leave to the others.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LoanKind {
    /// The checkpoint of new rows, which frees the WAL only once it is complete.
    Checkpoint,
    /// The commit of a deletion.
    Deletion,
    /// A step that frees space by itself.
    Release,
}

pub(crate) struct DiskSpace {
    folder: Arc<dyn Folder>,
    /// The full size of the reserve, or 0 before its first use. Held while its file changes.
    reserve_bytes: Mutex<u64>,
    /// The bytes that the WAL has written since room was last made.
    logged_bytes: AtomicU64,
    is_full: AtomicBool,
    /// Whether the reserve could not have been refilled at the opening. Its full size is then unknown.
    was_opened_exhausted: bool,
    /// Whether a write has not fitted, and no deletions have freed ample space since.
    is_exhausted: AtomicBool,
    /// Whether the next writer has to make room.
    is_due: AtomicBool,
    /// The number of deletions, and of those whose space was freed.
    deletions: AtomicU64,
    freed_deletions: AtomicU64,
    /// The number of databases that are being deleted. Their catalog entries may use up the reserve.
    pub deleting_databases: AtomicU64,
    /// Held while a thread makes room.
    pub making_room: Mutex<()>,
}

impl DiskSpace {
    pub fn new(folder: &Arc<dyn Folder>) -> Self {
        let is_full = free_bytes(&**folder) < FULL_BYTES;
        Self {
            folder: Arc::clone(folder),
            reserve_bytes: Mutex::new(0),
            logged_bytes: AtomicU64::new(0),
            is_full: is_full.into(),
            was_opened_exhausted: free_bytes(&**folder) < RESERVE_BYTES_MIN,
            is_exhausted: is_full.into(),
            is_due: is_full.into(),
            deletions: AtomicU64::new(0),
            freed_deletions: AtomicU64::new(0),
            deleting_databases: AtomicU64::new(0),
            making_room: Mutex::default(),
        }
    }

    /// Returns whether the disk is full, or nearly so.
    pub fn is_full(&self) -> bool {
        self.is_full.load(Relaxed)
    }

    /// Returns whether so many more bytes would not make the space scarce.
    pub fn can_spare(&self, bytes: u64) -> bool {
        !self.is_full() && free_bytes(&*self.folder) >= SCARCE_BYTES.saturating_add(bytes)
    }

    /// Returns whether room has to be made before a write. Consecutive deletions share one round.
    pub fn is_due(&self, is_deletion: bool) -> bool {
        self.is_due.load(Relaxed) || !is_deletion && self.has_deletions()
    }

    pub fn has_deletions(&self) -> bool {
        self.is_exhausted.load(Relaxed) && self.deletions() > self.freed_deletions.load(Relaxed)
    }

    pub fn deletions(&self) -> u64 {
        self.deletions.load(Relaxed)
    }

    /// Counts a deletion, once a checkpoint would include it.
    pub fn record_deletion(&self) {
        self.deletions.fetch_add(1, Relaxed);
    }

    /// Records that no more space is to be had from this number of [deletions](Self::deletions).
    pub fn record_freed(&self, deletions: u64) {
        self.freed_deletions.fetch_max(deletions, Relaxed);
        self.is_due.store(false, Relaxed);
    }

    /// Records a failed write, and returns whether the disk was full.
    pub fn record_error(&self, error: &Error) -> bool {
        let is_full = error.is_disk_full();
        self.is_full.fetch_or(is_full, Relaxed);
        self.is_exhausted.fetch_or(is_full, Relaxed);
        self.is_due.fetch_or(is_full, Relaxed);
        is_full
    }

    /// Announces a transaction. If it is large for the free space, room is made first.
    pub fn announce(&self, bytes: u64) {
        if bytes >= MEASURE_BYTES && bytes > free_bytes(&*self.folder) / 3 {
            self.is_due.store(true, Relaxed);
        }
    }

    /// Fails unless a transaction fits twice: into the WAL, and into a file whose free pages have `unused_bytes`.
    pub fn check_fit(&self, bytes: u64, unused_bytes: impl FnOnce() -> u64) -> Result<()> {
        if bytes < MEASURE_BYTES {
            return Ok(());
        }
        let free = free_bytes(&*self.folder);
        if 2 * bytes <= free || 2 * bytes - unused_bytes().min(bytes) <= free {
            return Ok(());
        }
        let message =
            format!("a transaction of {bytes} bytes needs twice that, and {free} are free");
        let cause = io::Error::new(io::ErrorKind::StorageFull, message);
        Err(self.folder.error(WRITE, "", cause))
    }

    /// Records a write to the WAL.
    pub fn record_logged(&self, bytes: u64) {
        let logged = self.logged_bytes.fetch_add(bytes, Relaxed) + bytes;
        if logged % MEASURE_BYTES < bytes {
            self.grow_reserve(logged);
            let free = free_bytes(&*self.folder);
            if free < SCARCE_BYTES && logged > SCARCE_WAL_BYTES_MAX.min(free / 3) {
                self.is_due.store(true, Relaxed);
            }
        }
    }

    /// Records the end of a round of making room. The next one is due until the deletions are [freed](Self::record_freed).
    pub fn record_room(&self) {
        let free = self
            .refill_reserve()
            .map_or(0, |()| free_bytes(&*self.folder));
        let is_full = free < FULL_BYTES;
        if !is_full || self.has_deletions() && free >= SCARCE_WAL_BYTES_MAX {
            self.is_exhausted.store(false, Relaxed);
        }
        self.is_full.store(is_full, Relaxed);
        self.logged_bytes.store(0, Relaxed);
        self.is_due.store(self.has_deletions(), Relaxed);
    }

    /// Opens the reserve, and returns its present size.
    fn open_reserve(&self, full_bytes: &mut u64) -> Result<(Arc<dyn Backing>, u64)> {
        let file = self.folder.open_or_create(PATH)?;
        let bytes = file
            .length()
            .map_err(|cause| self.folder.error("read", PATH, cause))?;
        *full_bytes = bytes
            .clamp(RESERVE_BYTES_MIN, SCARCE_RESERVE_BYTES_MAX)
            .max(*full_bytes);
        Ok((file, bytes))
    }

    /// Returns the full size of the reserve.
    pub fn reserve_bytes(&self) -> u64 {
        RESERVE_BYTES_MIN.max(*lock(&self.reserve_bytes))
    }

    /// Makes the reserve large enough for a file of this size, if there is ample space for that.
    pub fn grow_reserve(&self, file_bytes: u64) {
        let free = free_bytes(&*self.folder);
        let max = if free < SCARCE_BYTES {
            SCARCE_RESERVE_BYTES_MAX
        } else {
            RESERVE_BYTES_MAX
        };
        let wanted = (file_bytes / 8).clamp(RESERVE_BYTES_MIN, max);
        let mut full_bytes = lock(&self.reserve_bytes);
        if (1..free / 2).contains(&wanted.saturating_sub(*full_bytes))
            && self.fill(&mut full_bytes, wanted).is_ok()
        {
            *full_bytes = wanted.max(*full_bytes);
        }
    }

    /// Takes back what was lent. Fails only if the disk is too full for that.
    pub fn refill_reserve(&self) -> Result<()> {
        match self.fill(&mut lock(&self.reserve_bytes), 0) {
            Err(error) if error.is_disk_full() => Err(error),
            _ => Ok(()),
        }
    }

    fn fill(&self, full_bytes: &mut u64, wanted: u64) -> Result<()> {
        let (file, bytes) = self.open_reserve(full_bytes)?;
        let end = wanted.max(*full_bytes);
        for offset in (bytes..end).step_by(STEP_BYTES) {
            // A file system that compresses would store no zeros.
            let numbers = (offset..).take(STEP_BYTES / 16);
            let noise = numbers
                .map(|number| twox_hash::XxHash3_128::oneshot(&number.to_le_bytes()).to_le_bytes());
            let mut noise = noise.collect::<Vec<_>>().into_flattened();
            noise.truncate(usize::try_from(end - offset).unwrap_or(STEP_BYTES));
            file.write(offset, &noise)
                .map_err(|cause| self.folder.error(WRITE, PATH, cause))?;
        }
        Ok(())
    }

    /// Runs `write`, and repeats it with more of the reserve for as long as it finds the disk full.
    pub fn with_reserve<T, E: std::borrow::Borrow<Error>>(
        &self,
        purpose: LoanKind,
        mut write: impl FnMut() -> Result<T, E>,
    ) -> Result<T, E> {
        let mut bytes = STEP_BYTES as u64;
        loop {
            match write() {
                Err(error)
                    if self.record_error(error.borrow())
                        && bytes <= SCARCE_RESERVE_BYTES_MAX
                        && self.lend(purpose, bytes) =>
                {
                    bytes *= 2;
                }
                written => return written,
            }
        }
    }

    /// Frees up to `wanted` bytes of the reserve, and returns whether there were any.
    fn lend(&self, purpose: LoanKind, wanted: u64) -> bool {
        let mut full_bytes = lock(&self.reserve_bytes);
        let Ok((file, bytes)) = self.open_reserve(&mut full_bytes) else {
            return false;
        };
        let shared = *full_bytes - LAST_RESORT_BYTES;
        let kept = match purpose {
            // A reopened reserve may have lent its half already, so it waits for a deletion.
            LoanKind::Checkpoint if self.was_opened_exhausted && self.deletions() == 0 => bytes,
            LoanKind::Checkpoint => LAST_RESORT_BYTES + shared / 2,
            _ if self.deleting_databases.load(Relaxed) > 0 => 0,
            LoanKind::Deletion => LAST_RESORT_BYTES + RESERVE_BYTES_MAX.min(shared) / 4,
            LoanKind::Release => LAST_RESORT_BYTES,
        };
        bytes > kept && file.resize(bytes.saturating_sub(wanted).max(kept)).is_ok()
    }
}

fn free_bytes(folder: &dyn Folder) -> u64 {
    folder.free_bytes().ok().flatten().unwrap_or(u64::MAX)
}
