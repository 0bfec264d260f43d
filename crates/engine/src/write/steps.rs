//! The steps that plan one write, and the loop that takes it to the commit queue.

use bonsaidb_core as core;
use bonsaidb_core::internal::request::write::{Applied, Write};
use bonsaidb_core::internal::support::one_or_many::OneOrMany;
use bonsaidb_core::keyvalue::Output;
use bonsaidb_core::transaction::OperationResult;
use bonsaidb_store::{Pending, Plan};

use super::hook::Hook;
use super::transaction::{Step, TransactionPlanner};
use super::{PendingWrite, Submission, Submitted, Writer, submitted};
use crate::callers::TypeCheck;
use crate::idempotency::IdempotentWrite;
use crate::kv::LockedWrite;
use crate::sync::WaitPolicy;
use crate::{Error, Result};

/// The most times that a modification takes a new snapshot, because the transaction log no longer reaches back to its last one.
const RESTARTS_MAX: u32 = 8;

/// The locks on the keys of a write, in an unreplicated database.
type KeyLocks<'a> = Option<Box<LockedWrite<'a>>>;

/// A write with the state that all its attempts share.
struct PreparedWrite<'a, 't> {
    submission: Submission<'a>,
    steps: Vec<Step<'a>>,
    idempotent: Option<&'a mut IdempotentWrite<'t>>,
    /// The number of writes by other leaders before the check of its types.
    foreign_writes: u64,
    outcome_rates: &'a super::charges::Rates,
}

/// The output of an attempt that commits.
enum Planned<'a> {
    Applied(Applied, KeyLocks<'a>),
    /// The reads do not hold, and only the record of that conflict commits.
    Conflict(Box<core::Error>),
}

impl Writer {
    /// Plans a write until an attempt is admitted, or fails.
    #[inline]
    pub(super) fn enqueue(
        &self,
        submission: Submission<'_>,
        mut hook: Option<&mut dyn Hook>,
        mut idempotent: Option<&mut IdempotentWrite<'_>>,
    ) -> Result<Submitted> {
        let Submission { write, wait, .. } = submission;
        if write.reads.is_some() && submission.is_read_only() {
            // A reader could otherwise scan under the planning lease.
            let text = "a write that has the reads of a closure must change something, or have \
                        no operations";
            return Err(core::Error::invalid_request(text).into());
        }
        let foreign_writes = self.context.store.foreign_writes();
        if submission.restored.is_none()
            && let Some(check) = TypeCheck::new(&self.context, submission.caller)
        {
            check.write(write, &|name, id, contents| {
                Ok(self.check_contents(name, id, contents)?)
            })?;
        }
        let mut restarts = 0;
        loop {
            let mut planner = TransactionPlanner::new(self, submission.restored);
            planner.caller = submission.caller;
            planner.step = submission.step;
            if submission.quota.is_some() {
                planner.quota = submission.quota;
                planner.only_deletes = write.operations.iter().all(super::charges::is_deletion);
            }
            planner.hook = hook.as_mut().map(|hook| &mut **hook as &mut dyn Hook);
            let mut prepared = PreparedWrite {
                submission,
                steps: planner.prepare(write, wait)?,
                idempotent: idempotent.as_deref_mut(),
                outcome_rates: &self.outcome_rates,
                foreign_writes,
            };
            let may_restart =
                planner.has_modifications && write.reads.is_none() && restarts < RESTARTS_MAX;
            let pending = planner.submit(wait, |planner, plan| {
                self.plan(&mut prepared, planner, plan)
            })?;
            match pending.error() {
                Some(Error::Core(core::Error::TransactionConflict { .. })) if may_restart => {
                    restarts += 1;
                }
                Some(Error::KeyLocked) => return Err(Error::KeyLocked),
                _ => return unlock_at_commit(pending, write, wait),
            }
        }
    }

    /// Plans one attempt.
    #[inline]
    fn plan(
        &self,
        prepared: &mut PreparedWrite<'_, '_>,
        planner: &mut TransactionPlanner<'_>,
        plan: &mut Plan<'_>,
    ) -> Result<Planned<'_>> {
        if let Some(applied) = prepared.find_outcome(plan)? {
            return Ok(Planned::Applied(applied, None));
        }
        #[cfg(feature = "replication")]
        self.check_fences(&prepared.submission, plan)?;
        // Another leader may have stored documents for which a filter means something else.
        if planner.has_modifications
            && prepared.foreign_writes != self.context.store.foreign_writes()
        {
            return Err(core::Error::unavailable("the leader has changed").into());
        }
        if let Some(conflict) = prepared.validate_reads(planner, plan)? {
            return Ok(Planned::Conflict(conflict));
        }
        let documents = prepared.plan_documents(planner, plan)?;
        // Last, because no user code may run while keys are locked.
        let (keys, locks) = self.plan_keys(&prepared.submission, planner, plan)?;
        prepared.record_outcome(plan, &documents, &keys)?;
        let keys = OneOrMany::Many(keys);
        Ok(Planned::Applied(Applied { documents, keys }, locks))
    }

    /// Fails if a restore is replacing the database, or a later leader has taken over the task that writes.
    #[cfg(feature = "replication")]
    #[inline]
    fn check_fences(&self, submission: &Submission<'_>, plan: &mut Plan<'_>) -> Result<()> {
        if self.context.store.is_replicated() {
            super::restore_fence::plan(plan, &self.context, submission)?;
            super::task_fence::plan(plan, &self.context, submission)?;
        }
        Ok(())
    }

    #[inline]
    fn plan_keys(
        &self,
        submission: &Submission<'_>,
        planner: &mut TransactionPlanner<'_>,
        plan: &mut Plan<'_>,
    ) -> Result<(Vec<Output>, KeyLocks<'_>)> {
        let Some(keys) = &submission.write.keys else {
            return Ok((Vec::new(), None));
        };
        let (outputs, locks) = self.key_value.plan(plan, keys, submission.wait)?;
        if locks.is_none() {
            planner.changed += outputs.len() as u64; // The cache counts its own writes.
        }
        Ok((outputs, locks))
    }
}

impl PreparedWrite<'_, '_> {
    /// Returns the recorded result or error of an earlier attempt with the same token.
    #[inline]
    fn find_outcome(&mut self, plan: &mut Plan<'_>) -> Result<Option<Applied>> {
        let idempotent = self.idempotent.as_mut();
        idempotent.map_or(Ok(None), |idempotent| idempotent.find(plan))
    }

    /// Fails unless the reads hold. Under a token, it records the conflict and returns it instead.
    #[inline]
    fn validate_reads(
        &self,
        planner: &mut TransactionPlanner<'_>,
        plan: &mut Plan<'_>,
    ) -> Result<Option<Box<core::Error>>> {
        let Some(validator) = &mut planner.validator else {
            return Ok(None);
        };
        let validated = validator.validate(plan, planner.hook.as_deref());
        match (validated, &self.idempotent) {
            // The closure runs again, so a delayed copy of this commit must fail even if its reads hold again by then.
            (
                Err(Error::Core(conflict @ core::Error::TransactionConflict { .. })),
                Some(idempotent),
            ) => {
                idempotent.record_refusal(plan, Some(&conflict))?;
                Ok(Some(Box::new(conflict)))
            }
            (validated, _) => validated.map(|()| None),
        }
    }

    /// Plans the operations, their constraints, their indexes and their record in the transaction log.
    #[inline]
    fn plan_documents(
        &mut self,
        planner: &mut TransactionPlanner<'_>,
        plan: &mut Plan<'_>,
    ) -> Result<Vec<OperationResult>> {
        let write = self.submission.write;
        let results = planner.plan(plan, &mut self.steps, write)?;
        if planner.has_modifications
            && let Some(check) =
                TypeCheck::for_results(&planner.writer.context, self.submission.caller, write)
        {
            check.results(write, &results, plan)?;
        }
        let has_matched_nothing =
            planner.has_modifications && planner.changed == 0 && write.id_counters.is_empty();
        if write.has_documents() && !has_matched_nothing || planner.step.is_some() {
            planner.finish(plan)?;
        }
        if write.dry_run {
            plan.discard();
            planner.changed = 0;
        }
        Ok(results)
    }

    /// Adds the result to the transaction, if it has a token.
    #[inline]
    fn record_outcome(
        &self,
        plan: &mut Plan<'_>,
        documents: &[OperationResult],
        keys: &[Output],
    ) -> Result<()> {
        let idempotent = self.idempotent.as_ref();
        idempotent.map_or(Ok(()), |idempotent| {
            let bytes = idempotent.record(plan, documents, keys)?;
            self.submission.quota.map_or(Ok(()), |quota| {
                self.outcome_rates.admit_outcome(quota, bytes)
            })
        })
    }
}

/// Arranges that the commit releases the locked keys. A blocking caller that has any leads the commit, unless it is [pipelined](Write::pending).
#[inline]
fn unlock_at_commit(
    pending: Pending<Planned<'_>, Error>,
    write: &Write,
    wait: WaitPolicy,
) -> Result<Submitted> {
    let mut locks = None;
    let mut pending = pending.map(|planned| match planned? {
        Planned::Applied(applied, held) => {
            locks = held;
            Ok(applied)
        }
        Planned::Conflict(conflict) => Err(Error::Core(*conflict)),
    });
    match locks.map(|locks| locks.admitted()) {
        None => {}
        Some(complete) if wait == WaitPolicy::Block => {
            if let Some(commits) = &write.pending {
                pending.on_completion(complete);
                let (applied, commit) = submitted(pending).split();
                commits.push(Box::new(|| Ok(commit.wait()?)));
                return Ok(PendingWrite::Done(Some(applied?)));
            }
            let applied = pending.wait();
            complete(applied.is_ok());
            return Ok(PendingWrite::Done(Some(Some(applied?))));
        }
        Some(complete) => pending.on_completion(complete),
    }
    Ok(submitted(pending))
}
