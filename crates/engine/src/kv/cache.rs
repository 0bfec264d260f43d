//! The write-back cache of the key-value store, with CLOCK eviction of clean entries.
//!
//! Each entry has a [`Slot`], so an operation hashes its key once, and a flush not at all.
//!
//! Invariants:
//! 1. A cached entry reflects the last operation on it.
//! 2. An uncached entry is current in the latest snapshot.
//! 3. `dirty` lists each `Dirty` entry once, in the order of first change.
//! 4. `clean` lists each `Clean` entry once, and may list others.
//! 5. Only the holder of a key's lock changes its entry.
//! 6. Only a `Clean` or `Loading` entry loses its slot.
//! 7. No batch starts until an earlier failed one is requeued, because it may depend on that one's entries.

mod batch;

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;

use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_store::{Reservation, Usage};
use foldhash::fast::RandomState;

pub(super) use self::batch::Batch;
use super::entry::Entry;
use super::journal::Journal;
use super::schedule::Schedule;

/// The divisor of the memory budget that gives the size of all key-value caches together.
const BUDGET_DIVISOR: usize = 4;
/// The guaranteed cache size of each database.
const BYTES_MIN: usize = 64 << 10;
/// The overhead of an entry, beyond its key and value.
const ENTRY_BYTES: usize = 200;
/// The most entries processed before the latch is released.
pub(super) const STEP: usize = 1_000;

pub type Key = Arc<[u8]>;

/// The position of an entry; valid while the latch is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Slot(usize);

#[derive(Debug)]
pub(super) struct Cache {
    slots: HashMap<Key, Slot, RandomState>,
    entries: Vec<Option<CacheEntry>>,
    /// Slots without an entry.
    free: Vec<Slot>,
    dirty: VecDeque<Slot>,
    dirty_bytes: usize,
    /// Whether a flush also writes the entries that it replaces, as before-images.
    pub keeps_history: bool,
    /// The size of the before-images of the dirty entries.
    before_image_bytes: usize,
    clean: VecDeque<Slot>,
    clean_bytes: usize,
    reservation: Reservation,
    /// The number of changes since the last flush.
    changes: usize,
    /// Whether a batch is being planned, and is not admitted yet.
    is_planning: bool,
    /// The number of admitted batches that are not known to be durable.
    in_flight: usize,
    /// The store's rollback count when those batches were planned.
    rollbacks: u64,
    /// The number of locked keys.
    locked: usize,
    pub schedule: Schedule,
    /// Whether the cache refuses operations.
    pub is_closed: bool,
    batches: u64,
    /// Set at opening. It is under the cache's latch, so that its order is that of the changes.
    pub journal: Option<Journal>,
}

impl Cache {
    pub fn new(reservation: Reservation) -> Self {
        Self {
            reservation,
            slots: HashMap::default(),
            entries: Vec::new(),
            free: Vec::new(),
            dirty: VecDeque::new(),
            dirty_bytes: 0,
            keeps_history: false,
            before_image_bytes: 0,
            clean: VecDeque::new(),
            clean_bytes: 0,
            changes: 0,
            is_planning: false,
            in_flight: 0,
            rollbacks: 0,
            locked: 0,
            schedule: Schedule::new(),
            is_closed: false,
            batches: 0,
            journal: None,
        }
    }

    /// Returns the size limit of dirty entries.
    fn dirty_bytes_max(&self) -> usize {
        self.bytes_max(BUDGET_DIVISOR)
    }

    /// Updates the reservation, and returns half of what other databases leave of `budget / divisor`.
    fn bytes_max(&self, divisor: usize) -> usize {
        let own = self.dirty_bytes + self.clean_bytes;
        let budget = self.reservation.budget();
        self.reservation.resize(own);
        let of_others = budget.reserved_bytes(Usage::Entries).saturating_sub(own);
        (budget.bytes() / divisor)
            .saturating_sub(of_others)
            .max(BYTES_MIN)
            / 2
    }

    /// Returns the size limit of clean entries. Idle databases keep theirs, so half of the share is left for dirty
    /// ones.
    pub fn clean_bytes_max(&self) -> usize {
        self.bytes_max(2 * BUDGET_DIVISOR)
    }
}

#[derive(Debug)]
struct CacheEntry {
    key: Key,
    entry: Option<Entry>,
    status: Status,
    /// The expiration of the stored entry, which has a row in the expiration index.
    stored_expiration: Option<Timestamp>,
    /// The reference bit of the CLOCK algorithm.
    is_referenced: bool,
    /// Whether `clean` has the entry.
    is_queued: bool,
    /// Whether a transaction has locked the key.
    is_locked: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Status {
    /// A thread is reading it.
    Loading,
    /// Equal to the stored entry.
    Clean,
    Dirty,
    /// Part of a batch that is being written.
    Flushing(u64),
}

/// The result of a cache lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lookup {
    Cached(Slot),
    /// Another thread is loading it.
    Loading,
    /// A transaction has locked it.
    Locked,
    Missing,
}

/// Row keys and their entries; `None` means absent.
pub type ChangedEntries = BTreeMap<Key, Option<Entry>>;

impl CacheEntry {
    fn bytes(&self) -> usize {
        ENTRY_BYTES + self.key.len() + self.entry.as_ref().map_or(0, Entry::bytes)
    }

    /// Whether it may differ from the stored entry.
    const fn is_dirty(&self) -> bool {
        matches!(self.status, Status::Dirty | Status::Flushing(_))
    }
}

impl Cache {
    /// Looks a key up.
    pub fn lookup(&self, key: &[u8]) -> Lookup {
        let Some(slot) = self.slots.get(key) else {
            return Lookup::Missing;
        };
        match self.cached(*slot) {
            Some(cached) if cached.is_locked => Lookup::Locked,
            Some(cached) if cached.status != Status::Loading => Lookup::Cached(*slot),
            _ => Lookup::Loading,
        }
    }

    fn cached(&self, slot: Slot) -> Option<&CacheEntry> {
        self.entries.get(slot.0)?.as_ref()
    }

    fn cached_mut(&mut self, slot: Slot) -> Option<&mut CacheEntry> {
        self.entries.get_mut(slot.0)?.as_mut()
    }

    /// Allocates a slot for a missing entry, which the caller then loads.
    pub fn begin_loading(&mut self, key: &Key) -> Slot {
        let cached = Some(CacheEntry {
            key: Arc::clone(key),
            entry: None,
            status: Status::Loading,
            stored_expiration: None,
            is_referenced: true,
            is_queued: false,
            is_locked: false,
        });
        let slot = self.free.pop().unwrap_or(Slot(self.entries.len()));
        match self.entries.get_mut(slot.0) {
            Some(free) => *free = cached,
            None => self.entries.push(cached),
        }
        self.slots.insert(Arc::clone(key), slot);
        slot
    }

    /// Stores a loaded entry.
    pub fn finish_loading(&mut self, slot: Slot, entry: Option<Entry>) {
        self.evict(self.clean_bytes_max()); // Evict first, so that the new entry stays.
        if let Some(cached) = self.cached_mut(slot) {
            cached.stored_expiration = entry.as_ref().and_then(|entry| entry.expiration);
            cached.entry = entry;
        }
        self.set_clean(slot);
    }

    /// Frees the tables that a burst has left mostly empty, unless a slot is in use.
    pub fn shrink(&mut self) {
        let is_cached = |one: &CacheEntry| one.status == Status::Clean && !one.is_locked;
        if self.free.len() > 2 * self.slots.len() + 64
            && self.dirty.is_empty()
            && self.in_flight == 0
            && !self.is_planning
            && self.entries.iter().flatten().all(is_cached)
        {
            (self.slots, self.entries, self.free) = Default::default();
            (self.dirty, self.clean, self.clean_bytes) = Default::default();
            self.reservation.resize(0);
        }
    }

    /// Removes an entry that is clean, or failed to load.
    pub fn remove(&mut self, slot: Slot) {
        if let Some(cached) = self.entries.get_mut(slot.0).and_then(Option::take) {
            self.slots.remove(&cached.key);
            self.free.push(slot);
        }
    }

    /// Returns an entry, and sets its reference bit.
    pub fn get(&mut self, slot: Slot) -> Option<&Entry> {
        let cached = self.cached_mut(slot)?;
        cached.is_referenced = true;
        cached.entry.as_ref()
    }

    /// Appends changes to the journal. The caller applies them only after success.
    #[inline]
    pub fn journal<'a>(
        &mut self,
        changes: impl IntoIterator<Item = (&'a [u8], Option<&'a Entry>)>,
    ) -> Result<(), crate::Error> {
        self.journal
            .as_mut()
            .map_or(Ok(()), |journal| journal.append(changes))
    }

    /// Replaces the entry of a key that is in memory.
    pub fn change_key(&mut self, key: &[u8], entry: Option<Entry>) {
        if let Some(slot) = self.slots.get(key) {
            self.change(*slot, entry);
        }
    }

    /// Replaces an entry.
    pub fn change(&mut self, slot: Slot, entry: Option<Entry>) {
        let Some(cached) = self.entries.get_mut(slot.0).and_then(Option::as_mut) else {
            return;
        };
        let (before, status) = (cached.bytes(), cached.status);
        cached.entry = entry;
        cached.status = Status::Dirty;
        match status {
            Status::Clean => self.clean_bytes -= before,
            Status::Dirty => self.dirty_bytes -= before,
            Status::Flushing(_) | Status::Loading => {}
        }
        self.dirty_bytes += cached.bytes();
        if status != Status::Dirty {
            self.dirty.push_back(slot);
            self.before_image_bytes += if self.keeps_history { before } else { 0 };
        }
        self.changes += 1;
    }

    /// The number of changes since the last flush.
    pub fn changes(&self) -> usize {
        self.changes
    }

    /// Whether further writes must wait for a flush: the dirty limit is exceeded, or the last flush failed.
    pub fn needs_flush(&self) -> bool {
        self.flush_bytes() > self.dirty_bytes_max()
            || self.schedule.is_failing && !self.is_flushed()
    }

    /// Whether the last flush failed, and the entry of `key` still awaits one.
    pub fn has_failed(&self, key: &[u8]) -> bool {
        let is_dirty = |slot: &Slot| self.cached(*slot).is_some_and(CacheEntry::is_dirty);
        self.schedule.is_failing && self.slots.get(key).is_some_and(is_dirty)
    }

    /// Whether the before-images alone exceed the dirty limit.
    pub fn is_full_of_before_images(&self) -> bool {
        self.before_image_bytes > self.dirty_bytes_max()
    }

    /// Returns the size of the next flush: the dirty entries and their before-images.
    const fn flush_bytes(&self) -> usize {
        self.dirty_bytes + self.before_image_bytes
    }

    /// Whether the next flush exceeds half of the dirty limit.
    pub fn is_half_full(&self) -> bool {
        self.flush_bytes() > self.dirty_bytes_max() / 2
    }

    /// Whether everything is known to be durable.
    pub fn is_flushed(&self) -> bool {
        self.dirty.is_empty() && !self.is_planning && self.in_flight == 0
    }

    /// Whether locked keys are being committed while the cache still has their old entries.
    pub fn is_flushing_locked(&self) -> bool {
        let mut entries = self.entries.iter().flatten();
        self.locked > 0
            && entries.any(|one| one.is_locked && matches!(one.status, Status::Flushing(_)))
    }

    /// Returns the expiration of the stored entry.
    pub fn stored_expiration(&self, slot: Slot) -> Option<Timestamp> {
        self.cached(slot)?.stored_expiration
    }

    /// Locks a key, and returns its entry.
    pub fn lock_key(&mut self, slot: Slot) -> Option<Entry> {
        let cached = self.cached_mut(slot)?;
        cached.is_locked = true;
        cached.is_referenced = true;
        let entry = cached.entry.clone();
        self.locked += 1;
        entry
    }

    /// Unlocks a key.
    pub fn unlock_key(&mut self, key: &[u8]) {
        if let Some(slot) = self.slots.get(key).copied()
            && let Some(cached) = self.cached_mut(slot)
        {
            cached.is_locked = false;
            self.locked = self.locked.saturating_sub(1);
        }
    }

    /// Returns the entries that may differ from the stored ones.
    pub fn dirty(&self) -> impl Iterator<Item = (&Key, Option<&Entry>)> {
        let dirty = self.entries.iter().flatten().filter(|one| one.is_dirty());
        dirty.map(|cached| (&cached.key, cached.entry.as_ref()))
    }

    fn set_clean(&mut self, slot: Slot) {
        let Some(cached) = self.entries.get_mut(slot.0).and_then(Option::as_mut) else {
            return;
        };
        cached.status = Status::Clean;
        self.clean_bytes += cached.bytes();
        if !std::mem::replace(&mut cached.is_queued, true) {
            self.clean.push_back(slot);
        }
    }

    /// Returns the length of the eviction queue.
    pub fn eviction_queue_len(&self) -> usize {
        self.clean.len()
    }

    /// Evicts clean entries toward `bytes_max`, and visits at most [`STEP`] of them. Returns whether more work remains.
    pub fn evict(&mut self, bytes_max: usize) -> bool {
        for _ in 0..STEP {
            if self.clean_bytes <= bytes_max {
                self.reservation.resize(self.dirty_bytes + self.clean_bytes);
                return false;
            }
            let Some(slot) = self.clean.pop_front() else {
                return false;
            };
            let Some(cached) = self.cached_mut(slot) else {
                continue;
            };
            cached.is_queued = false;
            if cached.status != Status::Clean {
                continue;
            }
            if cached.is_locked || bytes_max > 0 && std::mem::take(&mut cached.is_referenced) {
                cached.is_queued = true;
                self.clean.push_back(slot);
                continue;
            }
            self.clean_bytes -= cached.bytes();
            self.remove(slot);
        }
        true
    }
}

#[cfg(test)]
mod tests;
