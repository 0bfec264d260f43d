//! The commit stage of the pipeline: waits for durability, then publishes or rolls back.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{Pipeline, State};
use crate::error::{Error, Result};
use crate::sync::lock;
use crate::txn::{CommitQueueEntry, commit_queue};
use crate::wal::WalError;

impl Pipeline {
    /// Returns whether [`wait_for`](Self::wait_for) would return without waiting or I/O. Once true, it stays true.
    pub(crate) fn is_ready(&self, entry: &CommitQueueEntry) -> bool {
        self.commits() >= entry.position
            || match (self.quorum(), &self.wal) {
                (Some(quorum), _) => quorum.is_ready(entry),
                (None, Some((wal, _))) => entry.rollback_cause.get().is_some() || wal.has_failed(),
                (None, None) => true,
            }
    }

    /// Waits until everything up to `entry` is durable and published.
    pub(crate) fn wait_for(&self, entry: &CommitQueueEntry) -> Result<()> {
        if let Some(quorum) = self.quorum() {
            // Entries from before replication began hold WAL LSNs, and are all published.
            if self.commits() < entry.position && !quorum.wait(entry) {
                let database = self.database.clone();
                return Err(Error::Undecided { database });
            }
        } else if let Some((wal, _)) = &self.wal {
            let waited = wal.wait(entry.commit_point, &entry.rollback_cause, &|| {
                self.publish();
            });
            waited.map_err(|failure| self.failed(&failure))?;
        }
        // The leader has most likely published it.
        if self.commits() < entry.position {
            self.publish();
        }
        match entry.rollback_cause.get() {
            Some(cause) => Err(match &**cause {
                Error::Displaced { database } => Error::Displaced {
                    database: database.clone(),
                },
                Error::Undecided { database } => Error::Undecided {
                    database: database.clone(),
                },
                _ => Error::commit_failed(&self.database, cause),
            }),
            None => Ok(()),
        }
    }

    /// Makes everything that is committed durable.
    pub(crate) fn sync(&self) -> Result<()> {
        let Some((wal, _)) = &self.wal else {
            return Ok(());
        };
        wal.sync(&|| self.publish())
            .map_err(|failure| self.failed(&failure))
    }

    /// Publishes all durable write sets to readers.
    pub(crate) fn publish(&self) {
        loop {
            let (uninserted, before) = {
                let mut state = lock(&self.state);
                // Read this under the lock, which excludes a concurrent rollback.
                let durable = match (self.quorum(), &self.wal) {
                    (Some(quorum), _) => quorum.committed(),
                    (None, Some((wal, _))) => wal.durable(),
                    (None, None) => u64::MAX,
                };
                let (last, uninserted) = state.publishable(durable);
                if let (Some(_), Some(last)) = (self.quorum(), &last) {
                    self.enqueue_local_writes(&mut state, last);
                }
                let before = last.map(|last| state.advance_to(last));
                self.freeze_if_large(&mut state);
                state.check();
                // Store this last: a thread that sees it then checks for a due checkpoint.
                let committed = state.committed.position;
                self.committed.store(committed, Ordering::Release);
                (uninserted, before)
            };
            if before.is_some()
                && let Some(notify) = self.on_commit.get()
            {
                notify();
            }
            // Free the old version outside the lock.
            drop(before);
            // Help the next entry's thread, if it has not inserted its writes yet.
            let Some(next) = uninserted else { return };
            next.insert_into_memtable();
        }
    }

    /// Enqueues the node-local parts of committed Raft entries for the next WAL write.
    fn enqueue_local_writes(&self, state: &mut State, last: &Arc<CommitQueueEntry>) {
        let Some((wal, stream)) = &self.wal else {
            return;
        };
        let mut index = state.committed.progress.index;
        for entry in commit_queue::between(&state.committed, last) {
            if entry.writes.is_empty() {
                continue;
            }
            let is_entry = std::mem::replace(&mut index, entry.progress.index) < index;
            let mut record = if is_entry {
                crate::wal::encode_local(*stream, entry.progress, &entry.writes)
            } else {
                crate::wal::encode(*stream, entry.progress, &entry.writes, true)
            };
            record.encrypt(self.keys.get());
            if let Err(failure) = wal.enqueue_unsynced(*stream, entry.progress.records, record) {
                state.poison.get_or_insert(failure.cause);
                return;
            }
        }
    }

    /// Rolls back all queued write sets whose commit point is above `durable`.
    pub(crate) fn roll_back(&self, durable: u64, cause: &Arc<Error>) {
        loop {
            self.publish();
            let mut state = lock(&self.state);
            if let (Some(_), _) | (_, Some(_)) = state.publishable(durable) {
                continue;
            }
            let memtables = [&*state.published.active, &*state.writable];
            for entry in commit_queue::between(&state.committed, &state.tail) {
                entry.undo(memtables);
            }
            self.rollbacks.fetch_add(1, Ordering::AcqRel);
            let origin = commit_queue::roll_back(&state.committed, &state.tail, cause);
            state.tail = Arc::clone(&origin);
            state.committed = Arc::clone(&origin);
            if state.freeze_point.is_some() {
                state.freeze_point = Some(origin);
                state.rotate();
            }
            self.signal_checkpoint(&mut state);
            if let Some(quorum) = self.quorum() {
                quorum.record_rollback();
            } else if let Some((wal, stream)) = &self.wal {
                wal.resume(*stream);
            }
            self.changed.notify_all();
            state.check();
            drop(state);
            self.quorum().inspect(|quorum| quorum.notify());
            return;
        }
    }

    /// Converts a WAL failure into an error, and poisons the pipeline if it is fatal.
    pub(super) fn failed(&self, failure: &WalError) -> Error {
        if failure.is_fatal {
            let mut state = lock(&self.state);
            let cause = &failure.cause;
            state.poison.get_or_insert_with(|| Arc::clone(cause));
            self.changed.notify_all();
        }
        if failure.was_attempted {
            Error::commit_failed(&self.database, &failure.cause)
        } else {
            self.poisoned(&failure.cause)
        }
    }
}
