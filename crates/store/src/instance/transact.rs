//! The optimistic transaction loop: execute, validate, and retry on a conflict.
//!
//! Planning holds no lock. If admission finds the read set outdated, the transaction is planned again, from the fourth
//! attempt on with a [lease](crate::txn::Leases).
//!
//! Invariants:
//! 1. No result is returned that depends on a write which is not durable yet.
//! 2. A panic in the caller's closure propagates and leaves no state behind.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use super::pending::PendingCommit;
use super::{Instance, Pending};
use crate::error::{Error, Result};
use crate::ids::LogIndex;
use crate::make_room::{make_room, try_make_room};
use crate::txn::{
    Admission, Attempts, CommitQueueEntry, Draft, LeasePolicy, Plan, ReadView, WriteKind,
};

/// The time that a transaction waits for this node to become the leader. A new Raft group needs one election.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(3);

impl Instance {
    /// Refuses writes to a read-only store, and from within a plan.
    pub(crate) fn check_write(&self) -> Result<()> {
        self.process.check()?;
        if self.checkpointer.read_only {
            return Err(Error::ReadOnly);
        }
        if Planning::is_active(self) {
            return Err(Error::NestedWrite {
                database: self.name.clone(),
            });
        }
        Ok(())
    }

    /// Waits until an admitted write set is committed.
    pub(crate) fn finish(&self, entry: &CommitQueueEntry, changes_tables: bool) -> Result<()> {
        let finished = self.pipeline.wait_for(entry);
        self.checkpointer.start_due_checkpoint();
        if finished.is_ok() && (changes_tables || self.sweeper.needs_retry.load(Ordering::Relaxed))
        {
            self.sweeper.start();
        }
        finished
    }

    /// Runs a transaction to its commit. Retries if another leader's entry displaces it.
    pub(crate) fn run<T, E: From<Error>>(
        self: &Arc<Self>,
        kind: WriteKind,
        plan: &mut dyn FnMut(&mut Plan<'_>) -> Result<T, E>,
    ) -> Result<(T, Option<LogIndex>), E> {
        loop {
            let mut pending = self.submit(kind, LeasePolicy::Growing, plan)?;
            match pending.commit.wait() {
                Err(Error::Displaced { .. }) => {}
                Err(error) => return Err(error.into()),
                Ok(()) => return pending.take_result(),
            }
        }
    }

    /// Plans a transaction until it is admitted.
    pub(crate) fn submit<T, E: From<Error>>(
        self: &Arc<Self>,
        kind: WriteKind,
        policy: LeasePolicy,
        plan: &mut dyn FnMut(&mut Plan<'_>) -> Result<T, E>,
    ) -> Result<Pending<(T, Option<LogIndex>), E>> {
        let mut last = None;
        let submitted = self.plan_until_admitted(kind, policy, &mut |planned| {
            last = None; // The result of an outdated attempt may hold locks that this one needs.
            last.insert(plan(planned)).is_ok()
        })?;
        let last = last.expect("the plan runs at least once");
        Ok(submitted.map(|index| Ok((last?, index?))))
    }

    /// The non-generic part of `submit`. `plan` returns whether it succeeded.
    fn plan_until_admitted(
        self: &Arc<Self>,
        kind: WriteKind,
        policy: LeasePolicy,
        plan: &mut dyn FnMut(&mut Plan<'_>) -> bool,
    ) -> Result<Pending<Option<LogIndex>, Error>> {
        self.check_write()?;
        let may_block = policy != LeasePolicy::NonBlocking;
        // The caller's thread may be the one that commits what back-pressure waits for.
        let (mut stall, mut has_made_room) = (None, false);
        if may_block {
            stall = self.await_checkpoint()?;
        } else if self.pipeline.is_full()
            || self.pipeline.is_stalled()
            || self.file.is_over_budget()
        {
            return Err(Error::WouldBlock);
        }
        let pending = |result, entry| Pending {
            result: Some(result),
            commit: PendingCommit::new(self, entry),
        };
        let mut attempts = Attempts::new(&self.leases);
        let (mut deadline, mut resumed) = (None, None);
        loop {
            match policy {
                LeasePolicy::Growing => attempts.next(),
                LeasePolicy::Short => attempts.next_short(),
                LeasePolicy::NonBlocking if attempts.try_next() => {}
                LeasePolicy::NonBlocking => return Err(Error::WouldBlock),
            }
            let head = self.file.head()?;
            let draft = match self.draft(&head, kind, plan) {
                Ok(Some(draft)) => draft,
                // The error may depend on a write that is not durable yet.
                failed => return Ok(pending(failed.map(|_| None), head.tail)),
            };
            let is_deletion = draft.uses_reserve;
            has_made_room |= is_deletion && draft.has_snapshot && may_block;
            if !draft.is_empty() {
                let space = self.checkpointer.space();
                space.inspect(|space| space.announce(draft.added_bytes()));
                if !has_made_room && space.is_some_and(|space| space.is_due(is_deletion)) {
                    if !may_block {
                        return Err(Error::WouldBlock);
                    }
                    drop((draft, head)); // The plan pins pages.
                    self.make_room(kind == WriteKind::Transaction);
                    (stall, has_made_room) = (self.await_checkpoint()?, true);
                    continue;
                }
                self.check_room(&draft, stall.take())?;
                // The handle is cheaper to ask than the folder. But a compaction unlinks the old file too.
                if kind == WriteKind::Transaction && head.published.stored.btree.is_unlinked() {
                    self.checkpointer.files.check_present()?;
                }
            }
            let changes_tables = draft.catalog.is_some();
            let since = (kind == WriteKind::Transaction).then(Instant::now);
            let admission = match self.checkpointer.admit(draft, &head) {
                Err(Error::NotLeading { .. }) if !may_block => return Err(Error::WouldBlock),
                Err(Error::NotLeading { .. }) if self.await_election(&mut deadline) => continue,
                admission => admission?,
            };
            return Ok(match admission {
                Admission::Admitted(entry) => {
                    if let Some(space) = self.checkpointer.space().filter(|_| is_deletion) {
                        space.record_deletion();
                    }
                    let mut pending = pending(Ok(Some(entry.progress.index)), entry);
                    pending.commit.changes_tables = changes_tables;
                    pending.commit.since = since;
                    pending
                }
                Admission::Unchanged(entry) => pending(Ok(None), entry),
                Admission::Refused(entry, error) => pending(Err(error), entry),
                Admission::Delayed(_) if !may_block => return Err(Error::WouldBlock),
                Admission::Delayed(number) => {
                    // The holder's commit would wait for a lease of this transaction.
                    drop((head, resumed.take()));
                    attempts = Attempts::new(&self.leases);
                    resumed = self.pipeline.priorities.wait_for(number);
                    continue;
                }
                Admission::Conflict => {
                    self.counters.add_conflict();
                    continue;
                }
            });
        }
    }

    /// Frees space on a full disk. Indexers do not wait for readers: they hold a snapshot themselves.
    pub(crate) fn make_room(&self, awaits_readers: bool) {
        match self.pipeline.wal() {
            Some((wal, _)) if awaits_readers => make_room(&self.file.cache, wal),
            Some((wal, _)) => try_make_room(&self.file.cache, wal),
            None => {}
        }
    }

    /// Applies back-pressure. Returns the error of a checkpoint that some writes can help to succeed.
    fn await_checkpoint(&self) -> Result<Option<Error>> {
        match self.file.apply_back_pressure() {
            Err(error) if error.is_disk_full() || matches!(error, Error::Corrupted { .. }) => {
                Ok(Some(error))
            }
            waited => waited.map(|()| None),
        }
    }

    /// Refuses a write that would take the room which deletions and repairs need.
    fn check_room(&self, draft: &Draft, stall: Option<Error>) -> Result<()> {
        let (space, is_derived) = (self.checkpointer.space(), draft.kind == WriteKind::Derived);
        if let Some(error) = stall
            && !(draft.uses_reserve
                && (is_derived
                    || draft.catalog.is_some()
                    || error.is_disk_full() && space.is_some()))
        {
            return Err(error);
        }
        let Some(space) = space.filter(|_| !is_derived && !draft.uses_reserve) else {
            return Ok(());
        };
        let refuse = |error| {
            space.record_error(&error);
            Error::commit_failed(&self.name, &Arc::new(error))
        };
        if space.is_full() {
            space.refill_reserve().map_err(refuse)?;
        }
        let unused_bytes = || {
            let btree = Arc::clone(&self.pipeline.last_published().stored.btree);
            let used = btree.used_bytes();
            used.map_or(0, |used| btree.end_bytes().saturating_sub(used))
        };
        space
            .check_fit(draft.added_bytes(), unused_bytes)
            .map_err(refuse)
    }

    /// Waits for an expected election, and returns whether this node leads. `deadline` spans all attempts.
    fn await_election(&self, deadline: &mut Option<Instant>) -> bool {
        let until = *deadline.get_or_insert_with(|| Instant::now() + ELECTION_TIMEOUT);
        let quorum = self.pipeline.quorum();
        quorum.is_some_and(|quorum| quorum.wait_for_lead(until)) && Instant::now() < until
    }

    /// Runs the user's plan. There is no draft if it fails.
    fn draft(
        &self,
        head: &ReadView,
        kind: WriteKind,
        plan: &mut dyn FnMut(&mut Plan<'_>) -> bool,
    ) -> Result<Option<Draft>> {
        let mut planned = Plan::new(head, kind);
        let has_succeeded = {
            let _planning = Planning::begin(self);
            plan(&mut planned)
        };
        has_succeeded.then(|| planned.into_draft()).transpose()
    }
}

thread_local! {
    /// The databases this thread runs plans for, by address.
    static PLANNING: RefCell<Vec<usize>> = const { RefCell::new(Vec::new()) };
}

/// A guard that marks this thread as planning. Nested writes are refused, because they would wait for the outer plan's
/// lease and then conflict with it.
struct Planning;

impl Planning {
    fn begin(inner: &Instance) -> Self {
        // It is gone if the destructor of another thread-local writes.
        let _ = PLANNING.try_with(|all| all.borrow_mut().push(std::ptr::from_ref(inner).addr()));
        Self
    }

    fn is_active(inner: &Instance) -> bool {
        PLANNING.try_with(|all| all.borrow().contains(&std::ptr::from_ref(inner).addr()))
            == Ok(true)
    }
}

impl Drop for Planning {
    fn drop(&mut self) {
        let _ = PLANNING.try_with(|all| all.borrow_mut().pop());
    }
}
