//! [`Batch`]: the entries of one flush, and the state of the cache while they are planned, committed or requeued.

use std::sync::Arc;
use std::time::Instant;

use bonsaidb_core::keyvalue::Timestamp;

use super::{Cache, CacheEntry, ChangedEntries, Key, Slot, Status};
use crate::kv::entry::Entry;
use crate::kv::journal::Journal;

/// The entries of one flush.
#[derive(Debug)]
pub struct Batch {
    pub number: u64,
    /// The number of dirty entries, which come first.
    dirty: usize,
    /// The number of changes that they contain.
    changes: usize,
    before_image_bytes: usize,
    pub entries: Vec<BatchEntry>,
    /// The number of the last journal record in the batch, unless it is already committed.
    pub journaled: Option<u64>,
}

/// An entry to be written.
#[derive(Debug)]
pub struct BatchEntry {
    slot: Slot,
    pub key: Key,
    pub entry: Option<Entry>,
    /// The expiration of the entry that it replaces.
    pub stored_expiration: Option<Timestamp>,
    /// Whether the entry of a locked key was clean before this batch.
    was_clean: bool,
}

impl CacheEntry {
    /// Returns the write that stores `entry`.
    fn to_write(&self, slot: Slot, entry: Option<&Entry>, now: Timestamp) -> BatchEntry {
        BatchEntry {
            slot,
            key: Arc::clone(&self.key),
            entry: entry.filter(|entry| !entry.has_expired(now)).cloned(),
            stored_expiration: self.stored_expiration,
            was_clean: false,
        }
    }

    /// Marks the entry as part of a batch.
    fn begin_flush(&mut self, batch: u64, written: &BatchEntry) {
        self.status = Status::Flushing(batch);
        self.stored_expiration = written.entry.as_ref().and_then(|entry| entry.expiration);
    }
}

impl Cache {
    /// Whether a batch may start, given the store's rollback count (invariant 7).
    pub fn admit_batch(&mut self, rollbacks: u64) -> bool {
        if self.in_flight == 0 {
            self.rollbacks = rollbacks;
        }
        self.rollbacks == rollbacks
    }

    /// Takes all dirty entries, plus the `changes` of locked keys. No other batch starts until this one is
    /// [admitted](Self::on_admitted) or [rejected](Self::on_rejected).
    ///
    /// A partial flush could tear a transaction.
    pub fn take_batch(&mut self, changes: &ChangedEntries, now: Timestamp) -> Batch {
        self.batches += 1;
        let number = self.batches;
        let slots = std::mem::take(&mut self.dirty);
        let mut entries = Vec::with_capacity(slots.len() + changes.len());
        for slot in slots {
            if let Some(cached) = self.cached_mut(slot) {
                // Only the few locked keys need a lookup.
                let locked = cached.is_locked.then(|| changes.get(&cached.key));
                let entry = locked.flatten().unwrap_or(&cached.entry);
                let written = cached.to_write(slot, entry.as_ref(), now);
                cached.begin_flush(number, &written);
                if written.entry.is_none() && !cached.is_locked {
                    cached.entry = None; // An expired entry must not reappear.
                }
                entries.push(written);
            }
        }
        let dirty_count = entries.len();
        for (key, entry) in changes {
            if let Some(slot) = self.slots.get(key)
                && let Some(cached) = self.cached(*slot)
                && cached.status != Status::Flushing(number)
            {
                entries.push(cached.to_write(*slot, entry.as_ref(), now));
            }
        }
        self.dirty_bytes = 0;
        self.is_planning = true;
        Batch {
            number,
            dirty: dirty_count,
            changes: self.changes,
            before_image_bytes: std::mem::take(&mut self.before_image_bytes),
            entries,
            journaled: self.journal.as_ref().and_then(Journal::uncommitted),
        }
    }

    /// Records that a batch is admitted.
    pub fn on_admitted(&mut self, batch: &mut Batch) {
        self.is_planning = false;
        self.in_flight += 1;
        self.changes -= batch.changes.min(self.changes);
        self.schedule.last_flush = Instant::now();
        // An earlier batch may have been writing these until now.
        for written in &mut batch.entries[batch.dirty..] {
            if let Some(cached) = self
                .entries
                .get_mut(written.slot.0)
                .and_then(Option::as_mut)
            {
                if cached.status == Status::Clean {
                    self.clean_bytes -= cached.bytes();
                    written.was_clean = true;
                }
                cached.begin_flush(batch.number, written);
            }
        }
    }

    /// Requeues a batch that was not admitted.
    pub fn on_rejected(&mut self, batch: &Batch) {
        self.is_planning = false;
        let changes = self.changes;
        self.requeue(batch, batch.dirty);
        self.changes = changes; // The changes were never subtracted from this count.
    }

    /// Records that a batch is durable, and applies the `changes` of locked keys.
    pub fn on_committed(&mut self, batch: &Batch, changes: ChangedEntries) {
        if let Some((journal, number)) = self.journal.as_mut().zip(batch.journaled) {
            journal.set_committed(number);
        }
        self.in_flight = self.in_flight.saturating_sub(1);
        self.schedule.is_failing = false;
        for (key, entry) in changes {
            if let Some(slot) = self.slots.get(&key).copied()
                && let Some(cached) = self.cached_mut(slot)
            {
                cached.entry = entry;
            }
        }
    }

    /// Marks durable entries as clean, unless they have changed again.
    pub fn mark_clean(&mut self, batch: u64, entries: &[BatchEntry]) {
        for written in entries {
            if self.is_flushing(written.slot, batch) {
                self.set_clean(written.slot);
            }
        }
    }

    /// Requeues a batch whose commit failed.
    pub fn on_failed(&mut self, batch: &Batch, retry_at: Instant) {
        self.in_flight = self.in_flight.saturating_sub(1);
        self.schedule.back_off(retry_at);
        self.requeue(batch, batch.entries.len());
    }

    fn requeue(&mut self, batch: &Batch, entries: usize) {
        for failed in batch.entries[..entries].iter().rev() {
            let is_unchanged = self.is_flushing(failed.slot, batch.number);
            let cached = self.entries.get_mut(failed.slot.0);
            let Some(cached) = cached.and_then(Option::as_mut) else {
                continue;
            };
            if !Arc::ptr_eq(&cached.key, &failed.key) {
                continue; // A later batch wrote the entry, and its slot was reused.
            }
            cached.stored_expiration = failed.stored_expiration;
            // The earlier batch with this entry may have failed too.
            if is_unchanged && !failed.was_clean {
                cached.status = Status::Dirty;
                self.dirty_bytes += cached.bytes();
                self.dirty.push_front(failed.slot);
                self.changes += 1;
            } else if is_unchanged {
                self.set_clean(failed.slot);
            }
        }
        // Without a dirty entry there would be no flush that resets this.
        if !self.dirty.is_empty() {
            self.before_image_bytes += batch.before_image_bytes;
        }
    }

    fn is_flushing(&self, slot: Slot, batch: u64) -> bool {
        let status = self.cached(slot).map(|cached| cached.status);
        status == Some(Status::Flushing(batch))
    }
}
