//! The commit stage of the pipeline: waits for durability, then publishes or rolls back.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{Pipeline, State};
use crate::chain::{self, Node};
use crate::error::Error;
use crate::log::{Failure, encode, encode_own};
use crate::reading::published::{Frozen, Published};
use crate::sync::lock;

/// Up to this length, a write set may stay in memory until the next one.
const KEPT_BYTES_MAX: usize = 4_096;

impl Pipeline {
    /// Returns whether [`wait_for`](Self::wait_for) would return without waiting or I/O. Once true, it stays true.
    pub(crate) fn is_ready(&self, node: &Node) -> bool {
        self.commits() >= node.position
            || match (self.group(), &self.log) {
                (Some(group), _) => group.is_ready(node),
                (None, Some((log, _))) => node.undone().is_some() || log.has_failed(),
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
            let waited = log.wait(node, &|| self.publish());
            waited.map_err(|failure| self.failed(&failure))?;
        }
        // The leader has most likely published it.
        if self.committed.load(Ordering::Acquire) < node.position {
            self.publish();
        }
        match node.undone() {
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
        let synced = self
            .log
            .as_ref()
            .map(|(log, _)| log.sync(&|| self.publish()));
        match synced {
            Some(Err(failure)) => Err(self.failed(&failure)),
            Some(Ok(())) | None => Ok(()),
        }
    }

    /// Publishes all durable write sets to readers.
    pub(crate) fn publish(&self) {
        loop {
            let (reached, before) = {
                let mut state = lock(&self.state);
                // Read this under the lock, which excludes a concurrent rollback.
                let durable = match (self.group(), &self.log) {
                    (Some(group), _) => group.committed(),
                    (None, Some((log, _))) => log.durable(),
                    (None, None) => u64::MAX,
                };
                let (last, reached) = state.due(durable);
                if let (Some(_), Some(last)) = (self.group(), &last) {
                    self.hand_in_own(&mut state, last);
                }
                let before = last.map(|last| state.advance_to(last));
                self.freeze_if_large(&mut state);
                state.check();
                // Store this last: a thread that sees it goes on to check for a due checkpoint.
                let committed = state.committed.position;
                self.committed.store(committed, Ordering::Release);
                (reached, before)
            };
            if before.is_some()
                && let Some(tell) = self.on_commit.get()
            {
                tell();
            }
            // Free the old version outside the lock.
            drop(before);
            match reached {
                // Help the owning thread, which has not inserted the writes yet.
                Reached::Unentered(node) => node.enter(),
                Reached::End => return,
            }
        }
    }

    /// Enqueues the node-local parts of committed Raft entries for the next WAL write.
    fn hand_in_own(&self, state: &mut State, last: &Arc<Node>) {
        let Some((log, stream)) = &self.log else {
            return;
        };
        let mut index = state.committed.progress.index;
        for node in chain::between(&state.committed, last) {
            if node.writes.is_empty() {
                continue;
            }
            let is_entry = std::mem::replace(&mut index, node.progress.index) < index;
            let mut record = if is_entry {
                encode_own(*stream, node.progress, &node.writes)
            } else {
                encode(*stream, node.progress, &node.writes, true)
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
            if let (Some(_), _) | (_, Reached::Unentered(_)) = state.due(durable) {
                continue;
            }
            let memtables = [&*state.published.active, &*state.filling];
            for node in chain::between(&state.committed, &state.tail) {
                node.withdraw(memtables);
            }
            self.undos.fetch_add(1, Ordering::AcqRel);
            let origin = chain::undo(&state.committed, &state.tail, cause);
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

/// Where publishing has to stop.
enum Reached {
    /// At a node whose writes are not in the memtable yet.
    Unentered(Arc<Node>),
    /// Where nothing is durable, or nothing is queued.
    End,
}

impl State {
    /// Returns the last publishable entry, and the next one if it only lacks its memtable insert.
    fn due(&self, durable: u64) -> (Option<Arc<Node>>, Reached) {
        let mut last: Option<&Arc<Node>> = None;
        let mut at = &self.committed;
        while let Some(next) = at.next()
            && next.awaited <= durable
        {
            if !next.is_entered() {
                return (last.cloned(), Reached::Unentered(Arc::clone(next)));
            }
            last = Some(next);
            at = next;
        }
        (last.cloned(), Reached::End)
    }

    /// Publishes everything up to `last`. Returns the replaced entry and version.
    fn advance_to(&mut self, last: Arc<Node>) -> (Arc<Node>, Arc<Published>) {
        let mut after = Published::clone(&self.published);
        after.version = last.position;
        after.progress = last.progress;
        after.catalog = Arc::clone(&last.catalog);
        let before = std::mem::replace(&mut self.published, Arc::new(after));
        let node = std::mem::replace(&mut self.committed, last);
        self.rotate();
        if self.committed.writes.bytes() > KEPT_BYTES_MAX {
            self.release_last_writes();
        }
        (node, before)
    }

    /// Frees the last write set by committing an empty one, if the queue is empty. Otherwise it would stay in memory
    /// until the next transaction.
    pub(super) fn release_last_writes(&mut self) {
        if self.committed.next().is_none() && !self.committed.writes.is_empty() {
            let blank = self.tail.extend_blank();
            self.tail = Arc::clone(&blank);
            self.committed = blank;
        }
    }

    /// Starts to freeze the active memtable, unless it is empty or one is frozen. Later writes go to a new memtable.
    pub(super) fn freeze(&mut self) {
        if self.published.frozen.is_some() || self.cut.is_some() || self.filling.is_empty() {
            return;
        }
        self.filling = Arc::new(self.filling.successor());
        self.cut = Some(Arc::clone(&self.tail));
        self.rotate();
    }

    /// Freezes the active memtable when everything that goes into it is committed.
    fn rotate(&mut self) {
        let committed = self.committed.position;
        let Some(cut) = self.cut.take_if(|cut| cut.position <= committed) else {
            return;
        };
        let mut after = Published::clone(&self.published);
        after.frozen = Some(Frozen {
            memtable: std::mem::replace(&mut after.active, Arc::clone(&self.filling)),
            progress: cut.progress,
        });
        self.published = Arc::new(after);
        self.has_rotated = true;
    }
}
