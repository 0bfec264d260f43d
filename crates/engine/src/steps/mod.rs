//! The running of a schema's steps: by the thread that opens a database, or by a background job of its leader.
//!
//! 1. Each transaction of a step changes the [record](crate::catalog::step_records) by compare-and-set, so it commits once.
//! 2. Nothing expires for the reads and writes of a step, and the sweeper deletes nothing while a step is pending.
//! 3. A leader runs a step only if all nodes declare it.

mod attempt;
mod inserts;
mod run;

use std::sync::atomic::Ordering::{AcqRel, Acquire, Release};
use std::sync::{Arc, TryLockError, Weak};
use std::time::{Duration, Instant};

use bonsaidb_core as core;
use bonsaidb_core::StepFailure;

use self::run::Run;
use crate::catalog::renames;
use crate::catalog::step_records::StepRecords;
use crate::database::Engine;
use crate::progress::{ProgressReporter, StepProgress};
use crate::sync::lock;
use crate::{Error, Result};

/// The time for which a failure stands, before a leader or the request of a session tries again.
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// The interval at which a leader asks whether the other nodes declare a step.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

impl Engine {
    /// Whether steps have to [run](Self::run_steps) before a caller gets the database.
    #[inline]
    pub fn has_due_steps(&self) -> bool {
        self.step_lock.are_pending.load(Acquire)
            && !(self.options.defers_steps || self.options.read_only || self.store.is_replicated())
    }

    /// Whether a thread is running the steps.
    pub fn is_running_steps(&self) -> bool {
        let locked = self.step_lock.last_failure.try_lock();
        matches!(locked, Err(TryLockError::WouldBlock))
    }

    /// Notes that a restore has replaced the record of the steps.
    pub fn reconsider_steps(&self) {
        self.step_lock.are_pending.store(true, Release);
    }

    /// Runs the pending steps on this thread, or waits for the thread that does. With `reuses_failure`, a recent failure is returned.
    pub fn run_steps(self: &Arc<Self>, reuses_failure: bool) -> Result<()> {
        let this_thread = Some(std::thread::current().id());
        if *lock(&self.step_lock.thread) == this_thread && self.is_running_steps() {
            let text = "a step cannot open its own database: use its transaction";
            return Err(core::Error::user_code(text).into());
        }
        // Dropped after the lock, for which the listener may wait.
        let mut reporter = self.options.step_progress.reporter();
        let mut last_failure = lock(&self.step_lock.last_failure);
        if let Some((time, error)) = &*last_failure
            && reuses_failure
            && time.elapsed() < RETRY_AFTER
        {
            return Err(error.clone().into());
        }
        *last_failure = None;
        *lock(&self.step_lock.thread) = this_thread;
        let outcome = self.run_pending(&mut reporter);
        *lock(&self.step_lock.thread) = None;
        match &outcome {
            Ok(()) => {
                self.step_lock.are_pending.store(false, Release);
                self.writer.expiry_alarm.request(Duration::ZERO);
            }
            Err(Error::Core(error @ core::Error::StepFailed(failure))) => {
                tracing::error!(db.namespace = %self.name, "{error}");
                self.warn_if_failed("recording a failed step", self.record_failure(failure));
                *last_failure = Some((Instant::now(), error.clone()));
            }
            Err(_) => {}
        }
        outcome
    }

    /// Queues the job that runs the pending steps of a replicated database. Its leader calls this periodically.
    pub fn start_steps(self: &Arc<Self>) {
        if self.options.defers_steps
            || !self.step_lock.are_pending.load(Acquire)
            || self.step_lock.has_job.swap(true, AcqRel)
        {
            return;
        }
        let engine = Arc::clone(self);
        let job = move || {
            let engine = engine.newest();
            if let Err(error) = engine.run_steps(true) {
                tracing::debug!(db.namespace = %engine.name, %error, "the steps wait");
            }
            engine.step_lock.has_job.store(false, Release);
        };
        let due = Instant::now() + POLL_INTERVAL;
        if !self.options.jobs.spawn_long(due, job) {
            self.step_lock.has_job.store(false, Release);
        }
    }

    fn run_pending(self: &Arc<Self>, reporter: &mut ProgressReporter<StepProgress>) -> Result<()> {
        let schematic = &self.schematic;
        let records = StepRecords::read_for(&self.store.snapshot()?, schematic)?;
        if records.pending_renames(schematic).next().is_some() {
            self.rename(&records)?;
        }
        let records = StepRecords::read_for(&self.store.snapshot()?, schematic)?;
        for step in records.pending(schematic) {
            self.confirm_declared(&step.name)?;
            Run::new(self, step).finish(reporter)?;
        }
        Ok(())
    }

    /// Only a replicated database opens its tables again. Any other is renamed while it opens.
    fn rename(&self, records: &StepRecords) -> Result<()> {
        if !self.store.is_replicated() {
            renames::check(&self.name, &self.store.snapshot()?, &self.schematic)?;
            let text = "a collection is renamed while its storage opens: open that again";
            return Err(core::Error::invalid_request(text).into());
        }
        for rename in records.pending_renames(&self.schematic) {
            self.confirm_declared(&rename.step)?;
        }
        renames::run(&self.name, &self.store, &self.schematic)
    }

    /// Fails as unavailable unless this node may run a step now.
    fn confirm_declared(&self, step: &str) -> Result<()> {
        if !self.store.is_replicated() {
            return Ok(());
        }
        let cluster = lock(&self.options.cluster_hooks)
            .as_ref()
            .and_then(Weak::upgrade);
        let is_ready = !self.is_follower() && self.is_migrated() && !self.is_outdated();
        match cluster.filter(|_| is_ready) {
            Some(cluster) => Ok(cluster.confirm_step(&self.schematic.name, step)?),
            None => Err(core::Error::unavailable("this node does not lead yet").into()),
        }
    }

    fn record_failure(&self, failure: &StepFailure) -> Result<()> {
        let count = |records: &mut StepRecords, _: &mut bonsaidb_store::Plan<'_>| {
            let record = records.steps.entry(failure.step.clone()).or_default();
            let document = failure.document.as_ref();
            record.failures += 1;
            record.failed_at = document.map(|(collection, id)| (collection.clone(), id.to_vec()));
            record.cause.clone_from(&failure.cause);
            Ok(())
        };
        let recorded = self
            .store
            .transact(|plan| StepRecords::update(plan, self.meta, count));
        recorded.map(drop)
    }
}
