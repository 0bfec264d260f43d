//! The background work of the key-value store: it flushes dirty entries of the write-back cache to disk, and deletes
//! expired entries. It also replays the redo journal at startup.

use std::sync::{Arc, MutexGuard};
use std::time::{Duration, Instant};

use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_store::{self as store, Plan};

use super::cache::{Batch, ChangedEntries, STEP};
use super::entry::Entry;
use super::store::{KeyValueStore, damaged, now};
use super::tables::Row;
use crate::Result;
use crate::changeset;
use crate::context::Context;
use crate::kv::journal::{COMMITTED_KEY, Journal};
use crate::sync::{WaitPolicy, lock};
use crate::tables::{ABSENT, read_counter};

/// The delay before a failed flush is retried.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// The longest sleep until an expiration, in case the wall clock jumps.
const CLOCK_INTERVAL: Duration = Duration::from_secs(600);

/// A batch that is being planned. Operations continue, but no other batch starts.
pub struct PlannedBatch<'a> {
    store: &'a KeyValueStore,
    /// `None` once the plan is admitted.
    taken: Option<SubmittedBatch>,
    _planning: MutexGuard<'a, ()>,
}

/// A batch whose commit is in flight.
pub struct SubmittedBatch {
    batch: Batch,
    changes: ChangedEntries,
}

impl PlannedBatch<'_> {
    /// Records that the store has admitted the batch, and lets the next one start.
    pub(super) fn admitted(mut self) -> Option<SubmittedBatch> {
        let mut taken = self.taken.take()?;
        self.store.cache.lock().on_admitted(&mut taken.batch);
        Some(taken)
    }
}

impl Drop for PlannedBatch<'_> {
    fn drop(&mut self) {
        if let Some(taken) = &self.taken {
            self.store.cache.lock().on_rejected(&taken.batch);
        }
    }
}

impl KeyValueStore {
    /// Flushes all dirty entries, and waits until they are durable.
    pub fn flush(self: &Arc<Self>) -> Result<()> {
        self.context.store.check_process()?;
        let _writing = lock(&self.flushing);
        // One batch suffices. Waiting for later changes too might never end.
        if self.cache.lock().is_flushed() {
            return Ok(());
        }
        let store = &self.context.store;
        let mut batch = None;
        let submitted = store.submit(|plan| {
            plan.waive_size_limit();
            self.plan_batch(plan, ChangedEntries::new())
        });
        let result = match submitted {
            Ok(pending) => pending
                .map(|planned| planned.map(|(one, _)| batch = one.admitted()))
                .wait(),
            Err(error) => Err(error.into()),
        };
        if result.is_err() && batch.is_none() {
            // The store has refused the batch, as it does on a full disk or after a failed sync.
            let retry_at = Instant::now() + RETRY_AFTER;
            self.cache.lock().schedule.back_off(retry_at);
        }
        self.finish_batch(batch, result.is_ok());
        result
    }

    /// Awaits a [`flush`](Self::flush) by the background thread.
    #[cfg(feature = "async")]
    pub async fn flush_async(self: &Arc<Self>) -> Result<()> {
        if self.cache.lock().is_flushed() {
            return Ok(());
        }
        let (sender, result) = bonsaidb_core::circulate::flume::bounded(1);
        let (this, flusher) = (Arc::clone(self), &self.context.options.kv_flusher);
        flusher.spawn(move || drop(sender.send(this.flush())));
        result.recv_async().await.or(Err(store::Error::Closed))?
    }

    /// Refuses further operations, and flushes.
    pub fn close(self: &Arc<Self>) -> Result<()> {
        self.abandon();
        if self.context.options.read_only {
            return Ok(()); // Replayed changes stay in the journal.
        }
        self.flush()?;
        self.remove_journal()
    }

    /// Refuses further operations, without flushing.
    pub fn abandon(&self) {
        self.cache.lock().is_closed = true;
        self.end_version();
    }

    /// Flushes and disables the cache, once the database is replicated.
    pub fn disable_cache(self: &Arc<Self>) -> Result<()> {
        self.close()?;
        self.release();
        Ok(())
    }

    /// Opens the journal, and replays its uncommitted records.
    pub(super) fn recover(self: &Arc<Self>) -> Result<()> {
        if self.tables.keys == ABSENT || self.context.meta == ABSENT {
            return Ok(());
        }
        let Context { store, meta, .. } = &*self.context;
        let committed = read_counter(&store.snapshot()?, *meta, COMMITTED_KEY)?;
        let salt = crc32fast::hash(&self.context.transaction_log.epoch.to_le_bytes());
        let (records, replayed) = store::Journal::open(store, salt, committed)?;
        let is_enabled = self.context.options.key_value_persistence.is_immediate();
        self.cache.lock().journal = Some(Journal::new(records, committed, is_enabled));
        for record in &replayed {
            self.replay(record)?;
        }
        if !replayed.is_empty() && !self.context.options.read_only {
            // Writes wait until these entries are flushed. Reads work even if the disk is full.
            self.cache.lock().schedule.is_failing = true;
            if let Err(error) = self.flush() {
                tracing::warn!(
                    db.namespace = %self.context.name,
                    %error,
                    "flushing the replayed key-value journal failed"
                );
            }
        }
        self.remove_journal()
    }

    fn replay(&self, mut record: &[u8]) -> Result<()> {
        let mut key = Vec::new();
        while !record.is_empty() {
            let value = changeset::decode_next(&mut record, &mut key).ok_or_else(damaged)?;
            let entry = value.map(|value| Entry::decode(&key, value)).transpose()?;
            let read = |key: &[u8]| match self.tables.read(key) {
                Err(error) if error.is_damaged_data() => Ok(None),
                entry => entry,
            };
            let (mut cache, slot) = self.load_entry_with(&key, WaitPolicy::Block, read)?;
            cache.change(slot, entry);
        }
        Ok(())
    }

    /// Removes the files of the journal if all its records are committed. The next change makes new ones.
    pub fn remove_journal(&self) -> Result<()> {
        match &mut self.cache.lock().journal {
            Some(journal) if journal.uncommitted().is_none() => journal.remove(),
            _ => Ok(()),
        }
    }

    /// Plans the write of all dirty entries, plus the `changes` of locked keys.
    pub fn plan_batch<'a>(
        &'a self,
        plan: &mut Plan<'_>,
        changes: ChangedEntries,
    ) -> Result<PlannedBatch<'a>> {
        let planning = lock(&self.planning);
        let rollbacks = self.context.store.rollbacks();
        let mut cache = self.cache.lock();
        while !cache.admit_batch(rollbacks) {
            cache = cache.wait(&self.released);
        }
        let batch = cache.take_batch(&changes, now());
        drop(cache);
        let planned = PlannedBatch {
            store: self,
            taken: Some(SubmittedBatch { batch, changes }),
            _planning: planning,
        };
        if let Some(taken) = &planned.taken {
            let rows = taken.batch.entries.iter().map(|one| Row {
                key: &one.key,
                entry: one.entry.as_ref(),
                stored_expiration: one.stored_expiration,
            });
            self.tables.plan_entries(plan, rows)?;
            if let Some(number) = taken.batch.journaled {
                plan.put(
                    self.context.meta,
                    COMMITTED_KEY.to_vec(),
                    number.to_le_bytes().to_vec(),
                );
            }
        }
        Ok(planned)
    }

    /// Updates the cache with the outcome of a batch.
    pub fn finish_batch(self: &Arc<Self>, batch: Option<SubmittedBatch>, is_written: bool) {
        let Some(SubmittedBatch { batch, changes }) = batch else {
            return;
        };
        if !is_written {
            let retry_at = Instant::now() + RETRY_AFTER;
            self.cache.lock().on_failed(&batch, retry_at);
            self.released.notify_all();
            return self.schedule(retry_at);
        }
        let entries = batch.entries.iter().filter_map(|one| one.entry.as_ref());
        let expiration = entries.filter_map(|entry| entry.expiration).min();
        self.cache.lock().on_committed(&batch, changes);
        for entries in batch.entries.chunks(STEP) {
            self.cache.lock().mark_clean(batch.number, entries);
        }
        self.released.notify_all();
        // Locked keys have changed, and others may have expired.
        self.end_version();
        let bytes_max = self.cache.lock().clean_bytes_max();
        self.evict(bytes_max);
        self.context.count_writes(batch.entries.len() as u64);
        if let Some(due) = expiration.and_then(due_at) {
            self.schedule(due);
        }
    }

    /// The background job: flushes if that is due, and deletes expired entries.
    pub fn run_due_work(self: &Arc<Self>) {
        let now = Instant::now();
        let due = self.next_flush(&self.cache.lock());
        let written = match due {
            Some(due) if due <= now => self.flush(),
            _ => Ok(()),
        };
        // Expiry runs even if the flush failed.
        let expired = self.expire();
        for done in [written.map(|()| None), expired] {
            match done {
                Ok(next) => next.into_iter().for_each(|next| self.schedule(next)),
                Err(error) if self.context.check_open().is_err() || error.is_closed() => return,
                Err(error) => {
                    tracing::warn!(
                        db.namespace = %self.context.name,
                        %error,
                        "key-value flush or expiry failed"
                    );
                    self.schedule(now + RETRY_AFTER);
                }
            }
        }
        let next = self.next_flush(&self.cache.lock());
        if let Some(next) = next {
            self.schedule(next);
        }
    }

    /// Deletes expired entries, and returns the time of the next check.
    fn expire(self: &Arc<Self>) -> Result<Option<Instant>> {
        if !self.is_writable() || self.context.store.is_replicated() {
            return Ok(None);
        }
        loop {
            let now = now();
            let (rows, next) = self.tables.expired(&self.context.store.snapshot()?, now)?;
            let mut orphans = Vec::new();
            for (time, key) in rows {
                let (mut cache, slot) = self.load_entry(&key, WaitPolicy::Block)?;
                if cache.get(slot).is_some_and(|entry| entry.has_expired(now)) {
                    cache.change(slot, None);
                } else if cache.stored_expiration(slot) != Some(time) {
                    orphans.push((time, key));
                }
            }
            if !orphans.is_empty() {
                self.tables.remove_orphans(&orphans)?;
            }
            self.end_version();
            if next.is_none_or(|next| next > now) {
                return Ok(next.and_then(due_at));
            }
            self.flush()?;
        }
    }
}

/// Returns the time of the next check for an entry that expires at `time`.
fn due_at(time: Timestamp) -> Option<Instant> {
    let wait = (time - now()).unwrap_or_default().min(CLOCK_INTERVAL);
    Instant::now().checked_add(wait)
}
