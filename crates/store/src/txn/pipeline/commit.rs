//! The commit stage of the pipeline: waits for durability, then publishes or rolls back.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{Pipeline, State};
use crate::error::Error;
use crate::sync::lock;
use crate::txn::{Node, commit_queue};
use crate::wal::Failure;

impl Pipeline {
    /// Returns whether [`wait_for`](Self::wait_for) would return without waiting or I/O. Once true, it stays true.
    pub(crate) fn is_ready(&self, node: &Node) -> bool {
        self.commits() >= node.position
            || match (self.group(), &self.log) {
                (Some(group), _) => group.is_ready(node),
                (None, Some((log, _))) => node.undone.get().is_some() || log.has_failed(),
                (None, None) => true,
            }
    }

    /// Waits until everything up to `node` is durable and published.
    pub(crate) fn wait_for(&self, node: &Node) -> Result<(), Error> {
        if let Some(group) = self.group() {
            // Entries from before replication began hold WAL LSNs, and are all published.
            if self.committed.load(Ordering::Acquire) < node.position && !group.wait(node) {
                let database = self.database.clone();
                return Err(Error::Undecided { database });
            }
        } else if let Some((log, _)) = &self.log {
            let waited = log.wait(node.awaited, &node.undone, &|| self.publish());
            waited.map_err(|failure| self.failed(&failure))?;
        }
        // The leader has most likely published it.
        if self.committed.load(Ordering::Acquire) < node.position {
            self.publish();
        }
        match node.undone.get() {
            Some(cause) => Err(match &**cause {
                Error::Displaced { database } => Error::Displaced {
                    database: database.clone(),
                },
                Error::Undecided { database } => Error::Undecided {
                    database: database.clone(),
                },
                _ => self.commit_failed(cause),
            }),
            None => Ok(()),
        }
    }

    /// Makes everything that is committed durable.
    pub(crate) fn sync(&self) -> Result<(), Error> {
        let Some((log, _)) = &self.log else {
            return Ok(());
        };
        log.sync(&|| self.publish())
            .map_err(|failure| self.failed(&failure))
    }

    /// Publishes all durable write sets to readers.
    pub(crate) fn publish(&self) {
        loop {
            let (uninserted, before) = {
                let mut state = lock(&self.state);
                // Read this under the lock, which excludes a concurrent rollback.
                let durable = match (self.group(), &self.log) {
                    (Some(group), _) => group.committed(),
                    (None, Some((log, _))) => log.durable(),
                    (None, None) => u64::MAX,
                };
                let (last, uninserted) = state.due(durable);
                if let (Some(_), Some(last)) = (self.group(), &last) {
                    self.hand_in_own(&mut state, last);
                }
                let before = last.map(|last| state.advance_to(last));
                self.freeze_if_large(&mut state);
                state.check();
                // Store this last: a thread that sees it goes on to check for a due checkpoint.
                let committed = state.committed.position;
                self.committed.store(committed, Ordering::Release);
                (uninserted, before)
            };
            if before.is_some()
                && let Some(tell) = self.on_commit.get()
            {
                tell();
            }
            // Free the old version outside the lock.
            drop(before);
            // Help the next entry's thread, if it has not inserted its writes yet.
            let Some(next) = uninserted else { return };
            next.enter();
        }
    }

    /// Enqueues the node-local parts of committed Raft entries for the next WAL write.
    fn hand_in_own(&self, state: &mut State, last: &Arc<Node>) {
        let Some((log, stream)) = &self.log else {
            return;
        };
        let mut index = state.committed.progress.index;
        for node in commit_queue::between(&state.committed, last) {
            if node.writes.is_empty() {
                continue;
            }
            let is_entry = std::mem::replace(&mut index, node.progress.index) < index;
            let mut record = if is_entry {
                crate::wal::encode_own(*stream, node.progress, &node.writes)
            } else {
                crate::wal::encode(*stream, node.progress, &node.writes, true)
            };
            if let Some(keys) = self.keys.get() {
                record.encrypt(keys);
            }
            if let Err(failure) = log.hand_in_later(*stream, node.progress.records, record) {
                state.poison.get_or_insert(failure.cause);
                return;
            }
        }
    }

    /// Rolls back all queued write sets whose commit point is above `durable`.
    pub(crate) fn undo(&self, durable: u64, cause: &Arc<Error>) {
        loop {
            self.publish();
            let mut state = lock(&self.state);
            if let (Some(_), _) | (_, Some(_)) = state.due(durable) {
                continue;
            }
            let memtables = [&*state.published.active, &*state.filling];
            for node in commit_queue::between(&state.committed, &state.tail) {
                node.withdraw(memtables);
            }
            self.undos.fetch_add(1, Ordering::AcqRel);
            let origin = commit_queue::undo(&state.committed, &state.tail, cause);
            state.tail = Arc::clone(&origin);
            state.committed = Arc::clone(&origin);
            if state.cut.is_some() {
                state.cut = Some(origin);
                state.rotate();
            }
            self.send_checkpoint(&mut state);
            if let Some(group) = self.group() {
                group.note_undone();
            } else if let Some((log, stream)) = &self.log {
                log.resume(*stream);
            }
            self.changed.notify_all();
            state.check();
            drop(state);
            self.group().inspect(|group| group.tell());
            return;
        }
    }

    /// Converts a WAL failure into an error, and poisons the pipeline if it is fatal.
    pub(super) fn failed(&self, failure: &Failure) -> Error {
        if failure.is_final {
            let mut state = lock(&self.state);
            let cause = &failure.cause;
            state.poison.get_or_insert_with(|| Arc::clone(cause));
            self.changed.notify_all();
        }
        if failure.is_tried {
            self.commit_failed(&failure.cause)
        } else {
            self.poisoned(&failure.cause)
        }
    }
}
