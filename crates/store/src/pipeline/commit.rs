//! From admitted to committed: into the memtable, to the log, to the readers.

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
            // What was published before there was a group has waited for the log.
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

    /// Shows readers what need not wait for the log any more.
    pub(crate) fn publish(&self) {
        loop {
            let (reached, before) = {
                let mut state = lock(&self.state);
                // Not before: what is durable then was not undone, because that takes the lock.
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
                // Last: a thread that sees this goes on, and looks whether a checkpoint is due.
                let committed = state.committed.position;
                self.committed.store(committed, Ordering::Release);
                (reached, before)
            };
            if before.is_some()
                && let Some(tell) = self.on_commit.get()
            {
                tell();
            }
            // What was replaced may be freed here, but no other thread should wait for that.
            drop(before);
            match reached {
                // Its own thread has not come to it yet.
                Reached::Unentered(node) => node.enter(),
                Reached::End => return,
            }
        }
    }

    /// Hands in what this node has of its own of entries that are agreed on. It goes with the next write.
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

    /// Takes back everything that rests on what the log has refused: all that waits for more than
    /// `durable`.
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

    /// What the log could not do, as an error, and final if it is.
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
    /// The last node that can be published, if any, and what comes behind it.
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

    /// Publishes everything up to a node. Returns what that replaces.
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

    /// Lets go of the last write set when nothing is queued behind it, by committing an empty one.
    /// Otherwise it would stay in memory until the next transaction, however large it is.
    pub(super) fn release_last_writes(&mut self) {
        if self.committed.next().is_none() && !self.committed.writes.is_empty() {
            let blank = self.tail.extend_blank();
            self.tail = Arc::clone(&blank);
            self.committed = blank;
        }
    }

    /// Begins to freeze the active memtable, unless one is frozen or it is empty: what is admitted
    /// from here on goes into another one.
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
