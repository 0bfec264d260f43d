//! `Pending`: the future of a submitted transaction, which yields its result once the commit is durable.

use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Instant;

use super::Instance;
use crate::error::{Error, Result};
use crate::sync::lock;
use crate::txn::CommitQueueEntry;

/// The result of a [submitted](crate::Database::submit) transaction. [Wait](Self::wait) for it, or await it.
///
/// Later transactions already read its writes; snapshots do not. The result, even an error, is withheld until every
/// write that the plan could read is durable.
///
/// As a future it needs no particular runtime, and polling neither waits nor does I/O. The store's WAL writer thread
/// does the sync; in a replicated database, [`Replica::apply`](crate::Replica::apply) wakes the task. Dropping a
/// `Pending` does not cancel the transaction: it still becomes durable and visible.
#[must_use = "only waiting or awaiting shows whether the transaction committed"]
pub struct Pending<T, E> {
    /// `None` after the future has completed.
    pub(crate) result: Option<Result<T, E>>,
    pub(crate) commit: PendingCommit,
}

/// The part of a [`Pending`] that is independent of its result type.
pub(crate) struct PendingCommit {
    database: Arc<Instance>,
    /// The transaction's own write set or, if it has none, the last one that it could read.
    entry: Arc<CommitQueueEntry>,
    pub(crate) changes_tables: bool,
    /// The end of planning, for the commit latency. `None` unless it is a transaction with writes.
    pub(crate) since: Option<Instant>,
    /// The waker that was registered last.
    waker: Option<Waker>,
    completion: Option<Arc<Completion>>,
    is_finished: bool,
}

/// A callback that runs at the first wake. A concurrent wake returns only after it.
struct Completion(Mutex<Option<Box<dyn FnOnce() + Send>>>);

impl Wake for Completion {
    fn wake(self: Arc<Self>) {
        let mut callback = lock(&self.0);
        if let Some(callback) = callback.take() {
            callback();
        }
    }
}

impl<T, E: From<Error>> Pending<T, E> {
    /// Blocks until the transaction is durable and visible. Leads the group commit if no other thread does, which
    /// makes all transactions submitted so far durable together.
    ///
    /// # Errors
    ///
    /// Those of the plan, [`Error::CommitFailed`] and [`Error::Poisoned`]. In a replicated database also
    /// [`Error::Displaced`] and [`Error::Undecided`].
    pub fn wait(mut self) -> Result<T, E> {
        self.commit.wait()?;
        self.take_result()
    }

    /// Returns whether the outcome is known, so that [`wait`](Self::wait) returns at once. Starts no sync.
    pub fn is_ready(&self) -> bool {
        self.commit.database.pipeline.is_ready(&self.commit.entry)
    }

    /// Returns the error of the plan, ahead of the commits that it may depend on.
    pub fn error(&self) -> Option<&E> {
        self.result.as_ref()?.as_ref().err()
    }

    /// Transforms the plan's result. `change` runs now, before the commit is durable.
    pub fn map<U, F>(self, change: impl FnOnce(Result<T, E>) -> Result<U, F>) -> Pending<U, F> {
        Pending {
            result: self.result.map(change),
            commit: self.commit,
        }
    }

    /// Starts the sync, and calls `complete` with whether the transaction has committed. That happens before the result is
    /// returned, and also if this future is dropped or never polled.
    ///
    /// `complete` may run on the WAL writer thread, so it must not wait for a commit. In a replicated database, this call blocks
    /// until the outcome is known.
    pub fn on_completion(&mut self, complete: impl FnOnce(bool) + Send + 'static) {
        let commit = &mut self.commit;
        let (pipeline, entry) = (commit.database.pipeline.clone(), commit.entry.clone());
        let callback = move || complete(pipeline.wait_for(&entry).is_ok());
        if commit.database.pipeline.quorum().is_some() {
            return callback();
        }
        let completion = Arc::new(Completion(Mutex::new(Some(Box::new(callback)))));
        commit.finish_in_background(&Arc::clone(&completion).into());
        commit.completion = Some(completion);
    }

    pub(crate) fn take_result(&mut self) -> Result<T, E> {
        self.result
            .take()
            .expect("a completed future is not used again")
    }
}

// The result is never pinned.
impl<T, E> Unpin for Pending<T, E> {}

impl<T, E: From<Error>> Future for Pending<T, E> {
    type Output = Result<T, E>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.commit
            .poll(context.waker())?
            .map(|()| self.take_result())
    }
}

impl<T, E> std::fmt::Debug for Pending<T, E> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Pending({:?})", self.commit.database.name)
    }
}

impl PendingCommit {
    pub(crate) fn new(database: &Arc<Instance>, entry: Arc<CommitQueueEntry>) -> Self {
        Self {
            database: Arc::clone(database),
            entry,
            changes_tables: false,
            since: None,
            waker: None,
            completion: None,
            is_finished: false,
        }
    }

    pub(crate) fn wait(&mut self) -> Result<()> {
        self.is_finished = true;
        if let Some(completion) = self.completion.take() {
            completion.wake();
        }
        self.database.finish(&self.entry, self.changes_tables)?;
        if let Some(since) = self.since {
            self.database.counters.add_commit(since.elapsed());
        }
        Ok(())
    }

    fn poll(&mut self, waker: &Waker) -> Poll<Result<()>> {
        self.database.process.check()?;
        let pipeline = &self.database.pipeline;
        if pipeline.is_ready(&self.entry) {
            return Poll::Ready(self.wait());
        }
        // A registered waker is woken only when the commit is ready, so one registration is enough.
        if !self
            .waker
            .as_ref()
            .is_some_and(|known| known.will_wake(waker))
        {
            self.waker = Some(waker.clone());
            if let Some(quorum) = pipeline.quorum() {
                quorum.register(&self.entry, waker);
                if pipeline.is_ready(&self.entry) {
                    return Poll::Ready(self.wait());
                }
            } else {
                self.finish_in_background(waker);
            }
        }
        Poll::Pending
    }

    fn finish_in_background(&self, waker: &Waker) {
        self.database
            .wal_writer
            .send(super::wal_writer::SyncRequest {
                database: Arc::clone(&self.database),
                entry: Arc::clone(&self.entry),
                changes_tables: self.changes_tables,
                waker: waker.clone(),
            });
    }
}

impl Drop for PendingCommit {
    fn drop(&mut self) {
        if self.is_finished || self.database.process.is_forked() {
            return;
        }
        let pipeline = &self.database.pipeline;
        if pipeline.is_ready(&self.entry) {
            let _ = self.wait();
        } else if self.waker.is_none() && pipeline.quorum().is_none() {
            self.finish_in_background(Waker::noop());
        }
    }
}
