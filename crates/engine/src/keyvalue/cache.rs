//! Entries in memory: those that are not written yet, and some that were used lately.
//!
//! Each has a [`Slot`], so that its key is looked up once for an operation, and not at all when it is written.
//!
//! Invariants:
//! 1. An entry that is in memory is as the last operation left it.
//! 2. An entry that is not in memory is in the last snapshot of the database.
//! 3. `changed` has each entry once that is `Changed`, in the order in which they changed first.
//! 4. `clean` has each entry once that is `Clean`, and maybe others.
//! 5. The entry of a claimed key stays as it is, for all but the thread that has claimed it.
//! 6. Only an entry that is `Clean` or `Loading` loses its slot.
//! 7. No batch is taken while an earlier one was refused and is not put back: it may rest on entries of that one.

use crate::keyvalue::journal::Journal;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_store::{Reservation, Usage};
use foldhash::fast::RandomState;

use super::entry::Entry;

/// The entries of all databases take one in so many bytes of the memory budget.
const SHARE: usize = 4;
/// One database may take this much whatever the others do.
const BYTES_MIN: usize = 64 << 10;
/// What an entry takes beside the bytes of its key and its value.
const ENTRY_BYTES: usize = 200;
/// How many entries are looked at under one latch, where others can go in between.
pub(super) const STEP: usize = 1_000;

pub type Key = Arc<[u8]>;

/// Where the entry of a key is, as long as the latch is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Slot(usize);

#[derive(Debug)]
pub(super) struct Cache {
    slots: HashMap<Key, Slot, RandomState>,
    entries: Vec<Option<CacheEntry>>,
    /// Slots without an entry.
    free: Vec<Slot>,
    changed: VecDeque<Slot>,
    changed_bytes: usize,
    clean: VecDeque<Slot>,
    clean_bytes: usize,
    reservation: Reservation,
    /// How many changes there were since the last write.
    changes: usize,
    /// Whether a batch was taken that has no place in the order of writes yet.
    is_planning: bool,
    /// When what had changed was last written.
    pub last_flush: Instant,
    /// When a thread will look after the store.
    scheduled_at: BTreeSet<Instant>,
    /// How many batches have their place and are not known to be durable.
    in_flight: usize,
    /// How often the database had taken transactions back when those were planned.
    undos: u64,
    /// How many keys are claimed.
    locked: usize,
    /// Whether the last write has failed.
    pub is_failing: bool,
    /// Whether nothing can be changed any more.
    pub is_closed: bool,
    batches: u64,
    /// Set when the store is opened. It is here so that changes reach it in the order in which they are made.
    pub journal: Option<Journal>,
}

impl Cache {
    pub fn new(reservation: Reservation) -> Self {
        Self {
            reservation,
            slots: HashMap::default(),
            entries: Vec::new(),
            free: Vec::new(),
            changed: VecDeque::new(),
            changed_bytes: 0,
            clean: VecDeque::new(),
            clean_bytes: 0,
            changes: 0,
            is_planning: false,
            last_flush: Instant::now(),
            scheduled_at: BTreeSet::new(),
            in_flight: 0,
            undos: 0,
            locked: 0,
            is_failing: false,
            is_closed: false,
            batches: 0,
            journal: None,
        }
    }

    /// How much the entries may take that are not written.
    fn changed_bytes_max(&self) -> usize {
        self.bytes_max(SHARE)
    }

    /// Reserves what the entries take, and returns half of what other databases leave of one in `share` bytes of the budget.
    fn bytes_max(&self, share: usize) -> usize {
        let (own, budget) = (
            self.changed_bytes + self.clean_bytes,
            self.reservation.budget(),
        );
        self.reservation.resize(own);
        let of_others = budget.reserved_bytes(Usage::Entries).saturating_sub(own);
        (budget.bytes() / share)
            .saturating_sub(of_others)
            .max(BYTES_MIN)
            / 2
    }

    /// How much those may take that are only cached. Idle databases keep them, so half of the share is left for changes.
    pub fn clean_bytes_max(&self) -> usize {
        self.bytes_max(2 * SHARE)
    }
}

#[derive(Debug)]
struct CacheEntry {
    key: Key,
    entry: Option<Entry>,
    status: Status,
    /// When the entry expires as it is stored: that has a row of its own.
    stored_expiration: Option<Timestamp>,
    /// Whether it was used since the clock passed it.
    was_used: bool,
    /// Whether `clean` has the entry.
    is_queued: bool,
    /// Whether a thread has it for itself, to change it together with others.
    is_locked: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Status {
    /// A thread is reading it.
    Loading,
    /// As it is stored.
    Clean,
    Changed,
    /// Part of a batch that is being written.
    Writing(u64),
}

/// Whether an entry can be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    Cached(Slot),
    /// Another thread reads it or has claimed it.
    Busy,
    Missing,
}

/// Changed entries that are to be written together.
#[derive(Debug)]
pub(super) struct Batch {
    pub number: u64,
    /// How many of the entries have changed in memory. They come first.
    changed: usize,
    /// How many changes had made them so.
    changes: usize,
    pub entries: Vec<BatchEntry>,
    /// The last record of the journal that is in it, unless that was committed before.
    pub journaled: Option<u64>,
}

/// An entry to be written.
#[derive(Debug)]
pub(super) struct BatchEntry {
    slot: Slot,
    pub key: Key,
    pub entry: Option<Entry>,
    /// When it expires as it is stored until then.
    pub stored_expiration: Option<Timestamp>,
    /// Whether the entry was stored as it was when a claimed key was changed.
    was_clean: bool,
}

/// Keys and the entries they are to have.
pub type Changes = BTreeMap<Key, Option<Entry>>;

impl CacheEntry {
    fn bytes(&self) -> usize {
        ENTRY_BYTES + self.key.len() + self.entry.as_ref().map_or(0, Entry::bytes)
    }

    /// What is to be written when the key is to have `entry`.
    fn to_write(&self, slot: Slot, entry: Option<&Entry>, now: Timestamp) -> BatchEntry {
        BatchEntry {
            slot,
            key: Arc::clone(&self.key),
            entry: entry.filter(|entry| !entry.has_expired(now)).cloned(),
            stored_expiration: self.stored_expiration,
            was_clean: false,
        }
    }

    /// Takes note that the entry is part of a batch.
    fn begin_writing(&mut self, batch: u64, written: &BatchEntry) {
        self.status = Status::Writing(batch);
        self.stored_expiration = written.entry.as_ref().and_then(|entry| entry.expiration);
    }
}

impl Cache {
    /// Whether the entry of a key is in memory, and where.
    pub fn presence(&self, key: &[u8]) -> Presence {
        let Some(slot) = self.slots.get(key) else {
            return Presence::Missing;
        };
        match self.cached(*slot) {
            Some(cached) if !cached.is_locked && cached.status != Status::Loading => {
                Presence::Cached(*slot)
            }
            _ => Presence::Busy,
        }
    }

    fn cached(&self, slot: Slot) -> Option<&CacheEntry> {
        self.entries.get(slot.0)?.as_ref()
    }

    fn cached_mut(&mut self, slot: Slot) -> Option<&mut CacheEntry> {
        self.entries.get_mut(slot.0)?.as_mut()
    }

    /// Takes note that this thread reads an entry, which is missing.
    pub fn begin_loading(&mut self, key: &Key) -> Slot {
        let cached = Some(CacheEntry {
            key: Arc::clone(key),
            entry: None,
            status: Status::Loading,
            stored_expiration: None,
            was_used: true,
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

    /// Keeps the entry that was read.
    pub fn loaded(&mut self, slot: Slot, entry: Option<Entry>) {
        self.evict(self.clean_bytes_max()); // Not after: it is needed now.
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
            && self.changed.is_empty()
            && self.in_flight == 0
            && !self.is_planning
            && self.entries.iter().flatten().all(is_cached)
        {
            (self.slots, self.entries, self.free) = Default::default();
            (self.changed, self.clean, self.clean_bytes) = Default::default();
            self.reservation.resize(0);
        }
    }

    /// Forgets an entry: one that could not be read, or is stored.
    pub fn remove(&mut self, slot: Slot) {
        if let Some(cached) = self.entries.get_mut(slot.0).and_then(Option::take) {
            self.slots.remove(&cached.key);
            self.free.push(slot);
        }
    }

    /// Forgets an entry unless it has changed, so that it is read again.
    pub fn remove_if_clean(&mut self, slot: Slot) {
        if let Some(cached) = self
            .cached(slot)
            .filter(|cached| cached.status == Status::Clean)
        {
            self.clean_bytes -= cached.bytes();
            self.clean.retain(|queued| *queued != slot);
            self.remove(slot);
        }
    }

    /// An entry, which is used.
    pub fn get(&mut self, slot: Slot) -> Option<&Entry> {
        let cached = self.cached_mut(slot)?;
        cached.was_used = true;
        cached.entry.as_ref()
    }

    /// Appends changes to the journal. They may be made when this succeeds.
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
        cached.status = Status::Changed;
        match status {
            Status::Clean => self.clean_bytes -= before,
            Status::Changed => self.changed_bytes -= before,
            Status::Writing(_) | Status::Loading => {}
        }
        self.changed_bytes += cached.bytes();
        if status != Status::Changed {
            self.changed.push_back(slot);
        }
        self.changes += 1;
    }

    /// How many changes there were since the last write.
    pub fn changes(&self) -> usize {
        self.changes
    }

    /// Whether a thread has yet to be told to look after the store at some time. Takes note that it is.
    pub fn schedule(&mut self, due: Instant) -> bool {
        let first = self.scheduled_at.first();
        first.is_none_or(|first| due < *first) && self.scheduled_at.insert(due)
    }

    /// Takes note that a thread that was told to come has come.
    pub fn unschedule(&mut self, due: Instant) {
        self.scheduled_at.remove(&due);
    }

    /// Whether changes take so much memory, or have been refused, that they are to be written before others come.
    pub fn needs_flush(&self) -> bool {
        self.changed_bytes > self.changed_bytes_max() || self.is_failing
    }

    /// Whether changes take half of the memory that they may.
    pub fn is_half_full(&self) -> bool {
        self.changed_bytes > self.changed_bytes_max() / 2
    }

    /// Whether everything is known to be durable.
    pub fn is_stored(&self) -> bool {
        self.changed.is_empty() && !self.is_planning && self.in_flight == 0
    }

    /// Whether claimed keys are being written, which are in memory as they were.
    pub fn is_writing_locked(&self) -> bool {
        let mut entries = self.entries.iter().flatten();
        self.locked > 0
            && entries.any(|one| one.is_locked && matches!(one.status, Status::Writing(_)))
    }

    /// Whether a key is claimed: an operation may have to wait for it.
    #[cfg(feature = "async")]
    pub fn has_locks(&self) -> bool {
        self.locked > 0
    }

    /// Whether a batch may be taken, given how often the database has taken transactions back. Takes note of that, if so.
    pub fn admit_batch(&mut self, undos: u64) -> bool {
        if self.in_flight == 0 {
            self.undos = undos;
        }
        self.undos == undos
    }

    /// Takes all that is to be written, with `changes` of claimed keys. No other batch is taken until this one is
    /// [submitted](Self::submitted) or [withdrawn](Self::withdrawn).
    ///
    /// It is all, because entries that have changed together have to be written together.
    pub fn take_batch(&mut self, changes: &Changes, now: Timestamp) -> Batch {
        self.batches += 1;
        let number = self.batches;
        let slots = std::mem::take(&mut self.changed);
        let mut entries = Vec::with_capacity(slots.len() + changes.len());
        for slot in slots {
            if let Some(cached) = self.cached_mut(slot) {
                // Few are claimed, and only they are looked up.
                let locked = cached.is_locked.then(|| changes.get(&cached.key));
                let entry = locked.flatten().unwrap_or(&cached.entry);
                let written = cached.to_write(slot, entry.as_ref(), now);
                cached.begin_writing(number, &written);
                if written.entry.is_none() && !cached.is_locked {
                    cached.entry = None; // It may have expired, and is not to come back.
                }
                entries.push(written);
            }
        }
        let from_memory = entries.len();
        for (key, entry) in changes {
            if let Some(slot) = self.slots.get(key)
                && let Some(cached) = self.cached(*slot)
                && cached.status != Status::Writing(number)
            {
                entries.push(cached.to_write(*slot, entry.as_ref(), now));
            }
        }
        self.changed_bytes = 0;
        self.is_planning = true;
        Batch {
            number,
            changed: from_memory,
            changes: self.changes,
            entries,
            journaled: self.journal.as_ref().and_then(Journal::uncommitted),
        }
    }

    /// Takes note that a batch has its place in the order of writes.
    pub fn submitted(&mut self, batch: &mut Batch) {
        self.is_planning = false;
        self.in_flight += 1;
        self.changes -= batch.changes.min(self.changes);
        self.last_flush = Instant::now();
        // Until now, others may have been writing them.
        for written in &mut batch.entries[batch.changed..] {
            if let Some(cached) = self
                .entries
                .get_mut(written.slot.0)
                .and_then(Option::as_mut)
            {
                if cached.status == Status::Clean {
                    self.clean_bytes -= cached.bytes();
                    written.was_clean = true;
                }
                cached.begin_writing(batch.number, written);
            }
        }
    }

    /// Takes note that a batch got no place: what had changed is still to be written.
    pub fn withdrawn(&mut self, batch: &Batch) {
        self.is_planning = false;
        let changes = self.changes;
        self.requeue(batch, batch.changed);
        self.changes = changes; // They were never taken off.
    }

    /// Takes note that a batch is durable, and with it `changes` of claimed keys.
    pub fn applied(&mut self, batch: &Batch, changes: Changes) {
        if let Some((journal, number)) = self.journal.as_mut().zip(batch.journaled) {
            journal.set_committed(number);
        }
        self.in_flight = self.in_flight.saturating_sub(1);
        self.is_failing = false;
        for (key, entry) in changes {
            if let Some(slot) = self.slots.get(&key).copied()
                && let Some(cached) = self.cached_mut(slot)
            {
                cached.entry = entry;
            }
        }
    }

    /// Takes note that entries of a batch are durable.
    pub fn written(&mut self, batch: u64, entries: &[BatchEntry]) {
        for written in entries {
            if self.is_writing(written.slot, batch) {
                self.set_clean(written.slot);
            }
        }
    }

    /// Takes note that a batch was not written: what had changed is still to be.
    pub fn failed(&mut self, batch: &Batch, retry_at: Instant) {
        self.in_flight = self.in_flight.saturating_sub(1);
        self.last_flush = retry_at; // The next one waits at least until then.
        self.is_failing = true;
        self.requeue(batch, batch.entries.len());
    }

    fn requeue(&mut self, batch: &Batch, entries: usize) {
        for failed in batch.entries[..entries].iter().rev() {
            let is_unchanged = self.is_writing(failed.slot, batch.number);
            let cached = self.entries.get_mut(failed.slot.0);
            let Some(cached) = cached.and_then(Option::as_mut) else {
                continue;
            };
            if !Arc::ptr_eq(&cached.key, &failed.key) {
                continue; // It was written by a later batch, and another key has the slot.
            }
            cached.stored_expiration = failed.stored_expiration;
            // What an earlier batch was writing may have been refused, too.
            if is_unchanged && !failed.was_clean {
                cached.status = Status::Changed;
                self.changed_bytes += cached.bytes();
                self.changed.push_front(failed.slot);
                self.changes += 1;
            } else if is_unchanged {
                self.set_clean(failed.slot);
            }
        }
    }

    /// When an entry expires as it is stored.
    pub fn stored_expiration(&self, slot: Slot) -> Option<Timestamp> {
        self.cached(slot)?.stored_expiration
    }

    /// Claims a key, and returns its entry.
    pub fn lock_key(&mut self, slot: Slot) -> Option<Entry> {
        let cached = self.cached_mut(slot)?;
        cached.is_locked = true;
        cached.was_used = true;
        let entry = cached.entry.clone();
        self.locked += 1;
        entry
    }

    /// Lets others have a key again.
    pub fn release(&mut self, key: &[u8]) {
        if let Some(slot) = self.slots.get(key).copied()
            && let Some(cached) = self.cached_mut(slot)
        {
            cached.is_locked = false;
            self.locked = self.locked.saturating_sub(1);
        }
    }

    /// The entries that may not be stored as they are, with their keys.
    pub fn dirty(&self) -> impl Iterator<Item = (&Key, Option<&Entry>)> {
        let entries = self.entries.iter().flatten();
        let dirty =
            entries.filter(|one| matches!(one.status, Status::Changed | Status::Writing(_)));
        dirty.map(|cached| (&cached.key, cached.entry.as_ref()))
    }

    fn is_writing(&self, slot: Slot, batch: u64) -> bool {
        let status = self.cached(slot).map(|cached| cached.status);
        status == Some(Status::Writing(batch))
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

    /// How many entries are there only because they may be used again.
    pub fn clean(&self) -> usize {
        self.clean.len()
    }

    /// Forgets entries that are stored and were not used lately, but not too many at once. Returns whether there is more
    /// to forget.
    pub fn evict(&mut self, bytes_max: usize) -> bool {
        for _ in 0..STEP {
            if self.clean_bytes <= bytes_max {
                self.reservation
                    .resize(self.changed_bytes + self.clean_bytes);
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
            if cached.is_locked || bytes_max > 0 && std::mem::take(&mut cached.was_used) {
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
