//! Writing what has changed, and removing what has expired.

use std::ops::{Bound, ControlFlow};
use std::sync::{Arc, MutexGuard};
use std::time::{Duration, Instant};

use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_store::{Direction, Plan, Read, Snapshot};

use super::entry::{Entry, decode_time, encode_time};
use super::memory::{Batch, Changes, STEP};
use super::store::{KeyValueStore, damaged, now};
use crate::Error;
use crate::changeset::{Changeset, KEYS, key_of};
use crate::database::Engine;
use crate::keyvalue::journal::COMMITTED_KEY;
use crate::sync::lock;
use crate::transactions::{KeyRecord, history};

/// How many expired entries are removed at once.
const EXPIRED_ROWS: usize = 1_024;
/// How soon a write that failed is tried again.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// After how long the clock is looked at again, in case that it was set.
const CLOCK_INTERVAL: Duration = Duration::from_secs(600);

/// When an entry expires as it is stored, and its key.
type ExpirationRow = (Timestamp, Vec<u8>);

/// What is to be stored under a key.
pub(super) struct Row<'r> {
    pub key: &'r [u8],
    pub entry: Option<&'r Entry>,
    /// When the entry expires that is stored until then.
    pub stored_expiration: Option<Timestamp>,
}

/// Entries that are part of a plan. Operations go on meanwhile, but no other write begins.
pub struct PlannedBatch<'a> {
    store: &'a KeyValueStore,
    /// Until the plan has its place, or is dropped without one.
    taken: Option<SubmittedBatch>,
    _planning: MutexGuard<'a, ()>,
}

/// Entries that are being written.
pub struct SubmittedBatch {
    batch: Batch,
    changes: Changes,
}

impl PlannedBatch<'_> {
    /// Takes note that the plan has its place.
    pub fn submitted(mut self) -> Option<SubmittedBatch> {
        let mut taken = self.taken.take()?;
        self.store.memory.lock().submitted(&mut taken.batch);
        Some(taken)
    }
}

impl Drop for PlannedBatch<'_> {
    fn drop(&mut self) {
        if let Some(taken) = &self.taken {
            self.store.memory.lock().withdrawn(&taken.batch);
        }
    }
}

impl KeyValueStore {
    /// Writes all that has changed until now, and waits until it is durable.
    pub fn write_all(&self, data: &Arc<Engine>) -> Result<(), Error> {
        data.store.check_process()?;
        let _writing = lock(&self.writing);
        // One batch has all of it. What comes meanwhile is not waited for: there may be no end of it.
        if self.memory.lock().is_stored() {
            return Ok(());
        }
        self.write_batch(data)
    }

    /// Refuses changes from now on, and writes those that there were.
    pub fn close(&self, data: &Arc<Engine>) -> Result<(), Error> {
        self.end();
        if data.is_read_only {
            return Ok(()); // What was replayed stays in the journal.
        }
        self.write_all(data)?;
        self.remove_journal()
    }

    /// Refuses changes from now on: the database is deleted.
    pub fn end(&self) {
        self.memory.lock().is_closed = true;
        self.changes.notify();
    }

    fn write_batch(&self, data: &Arc<Engine>) -> Result<(), Error> {
        let mut submitted = None;
        let pending = data
            .store
            .submit(|plan| self.plan_batch(plan, data, Changes::new()))?;
        let pending = pending.map(|planned| {
            submitted = planned?.0.submitted();
            Ok::<_, Error>(())
        });
        let written = pending.wait();
        if let Some(batch) = submitted {
            self.finish_batch(data, batch, written.is_ok());
        }
        written
    }

    /// Plans to write all that has changed, and `changes` of claimed keys.
    pub fn plan_batch<'a>(
        &'a self,
        plan: &mut Plan<'_>,
        data: &Engine,
        changes: Changes,
    ) -> Result<PlannedBatch<'a>, Error> {
        let planning = lock(&self.planning);
        let undos = data.store.undos();
        let mut memory = self.memory.lock();
        while !memory.admit_batch(undos) {
            memory = memory.wait(&self.released);
        }
        let batch = memory.take_batch(&changes, now());
        drop(memory);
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
            self.plan_entries(plan, data, rows)?;
            if let Some(number) = taken.batch.journaled {
                plan.put(
                    data.meta,
                    COMMITTED_KEY.to_vec(),
                    number.to_le_bytes().to_vec(),
                );
            }
        }
        Ok(planned)
    }

    pub(super) fn plan_entries<'r>(
        &self,
        plan: &mut Plan<'_>,
        data: &Engine,
        rows: impl Iterator<Item = Row<'r>>,
    ) -> Result<(), Error> {
        let mut record = KeyRecord::default();
        let mut former = Changeset::default();
        let mut is_any = false;
        for written in rows {
            is_any = true;
            if data.history.is_some() {
                self.note_former(plan, written.key, &mut former)?;
            }
            let row = |time| expiration_row(time, written.key);
            let expiration = written.entry.and_then(|entry| entry.expiration);
            if written.stored_expiration != expiration {
                if let Some(before) = written.stored_expiration {
                    plan.delete(self.expirations, row(before));
                }
                if let Some(after) = expiration {
                    plan.put(self.expirations, row(after), Vec::new());
                }
            }
            match written.entry {
                Some(entry) => {
                    plan.put(
                        self.keys,
                        written.key.to_vec(),
                        entry.encode(data.compression),
                    );
                }
                None => plan.delete(self.keys, written.key.to_vec()),
            }
            record.push(written.key, written.entry.is_none());
        }
        if is_any {
            record.append_to(plan, data.transactions);
            if let Some(history) = data.history {
                history::append(plan, history, &former.bytes);
            }
        }
        Ok(())
    }

    /// Keeps what is stored of an entry, or that there is none.
    fn note_former(
        &self,
        plan: &mut Plan<'_>,
        key: &[u8],
        former: &mut Changeset,
    ) -> Result<(), Error> {
        // Guarded: a transaction that waited for another one to write the key began with an older state.
        let stored = plan.get_guarded(self.keys, key).map_err(Error::from);
        let entry = stored.and_then(|stored| {
            let entry = stored.map(|stored| Entry::decode(key, &stored));
            entry.transpose()
        });
        let entry = entry.map(|entry| entry.map(|entry| entry.encode(None)));
        history::note(former, &key_of(KEYS, key), entry)
    }

    /// Takes note of what became of a batch that was submitted.
    pub fn finish_batch(
        &self,
        data: &Arc<Engine>,
        SubmittedBatch { batch, changes }: SubmittedBatch,
        is_written: bool,
    ) {
        if !is_written {
            let retry_at = Instant::now() + RETRY_AFTER;
            self.memory.lock().refused(&batch, retry_at);
            self.released.notify_all();
            return self.attend(data, retry_at);
        }
        let entries = batch.entries.iter().filter_map(|one| one.entry.as_ref());
        let expiration = entries.filter_map(|entry| entry.expiration).min();
        self.memory.lock().applied(&batch, changes);
        for entries in batch.entries.chunks(STEP) {
            self.memory.lock().written(batch.number, entries);
        }
        self.released.notify_all();
        // Keys that were claimed have changed now, and of others some have expired.
        self.changes.notify();
        let bytes_max = self.memory.lock().clean_bytes_max();
        self.make_room(bytes_max);
        data.changed(batch.entries.len() as u64);
        if let Some(due) = expiration.and_then(due_at) {
            self.attend(data, due);
        }
    }

    /// Does what is due: writes what is to be written by now, and removes what has expired.
    pub fn tend(&self, data: &Arc<Engine>) {
        let now = Instant::now();
        let due = self.next_write(&self.memory.lock());
        let written = match due {
            Some(due) if due <= now => self.write_all(data),
            _ => Ok(()),
        };
        // One does not keep the other from being done.
        let expired = self.expire(data);
        for done in [written.map(|()| None), expired] {
            match done {
                Ok(next) => next.into_iter().for_each(|next| self.attend(data, next)),
                Err(error) if data.jobs.check_open().is_err() || error.is_final() => return,
                Err(error) => {
                    tracing::warn!(db.namespace = %data.name, %error, "looking after keys failed");
                    self.attend(data, now + RETRY_AFTER);
                }
            }
        }
        let next = self.next_write(&self.memory.lock());
        if let Some(next) = next {
            self.attend(data, next);
        }
    }

    /// Removes entries that have expired. Returns when the next one does.
    fn expire(&self, data: &Arc<Engine>) -> Result<Option<Instant>, Error> {
        if !self.is_writable(data) || data.store.is_replicated() {
            return Ok(None);
        }
        loop {
            let now = now();
            let (rows, next) = self.expired(&data.store.snapshot()?, now)?;
            let is_last = rows.len() < EXPIRED_ROWS;
            let mut orphans = Vec::new();
            for (time, key) in rows {
                let (mut memory, slot) = self.with_entry(data, &key)?;
                if memory.get(slot).is_some_and(|entry| entry.has_expired(now)) {
                    memory.change(slot, None);
                } else if memory.stored_expiration(slot) != Some(time) {
                    orphans.push((time, key));
                }
            }
            if !orphans.is_empty() {
                self.remove_orphans(data, &orphans)?;
            }
            self.changes.notify();
            if is_last {
                return Ok(next.and_then(due_at));
            }
            self.write_all(data)?;
        }
    }

    /// The first rows of the expirations that are over, and the time of the row after them.
    pub(super) fn expired(
        &self,
        snapshot: &Snapshot,
        now: Timestamp,
    ) -> Result<(Vec<ExpirationRow>, Option<Timestamp>), Error> {
        let all = (Bound::Unbounded, Bound::Unbounded);
        let mut rows = snapshot.range(self.expirations, all, Direction::Ascending)?;
        let (mut expired, mut next) = (Vec::new(), None);
        rows.visit(|row, _| {
            let (time, key) = row.split_first_chunk().ok_or_else(damaged)?;
            let time = decode_time(time);
            if time > now || expired.len() == EXPIRED_ROWS {
                next = Some(time);
                return Ok::<_, Error>(ControlFlow::Break(()));
            }
            expired.push((time, key.to_vec()));
            Ok(ControlFlow::Continue(()))
        })?;
        Ok((expired, next))
    }

    /// Removes rows of expirations that their entries do not have. There are some when writes have failed.
    fn remove_orphans(&self, data: &Engine, rows: &[ExpirationRow]) -> Result<(), Error> {
        let removed = data.store.submit(|plan| {
            for (time, key) in rows {
                let entry = plan.get(self.keys, key)?;
                let expires =
                    entry.map(|value| Entry::expires_at(&value, *time).ok_or_else(damaged));
                if !expires.transpose()?.unwrap_or(false) {
                    plan.delete(self.expirations, expiration_row(*time, key));
                }
            }
            Ok::<_, Error>(())
        })?;
        removed.wait()?;
        Ok(())
    }
}

/// When to look at an entry that expires at `time`.
fn due_at(time: Timestamp) -> Option<Instant> {
    let wait = (time - now()).unwrap_or_default().min(CLOCK_INTERVAL);
    Instant::now().checked_add(wait)
}

/// The row that an entry expires by.
pub(super) fn expiration_row(time: Timestamp, key: &[u8]) -> Vec<u8> {
    [&encode_time(time)[..], key].concat()
}
