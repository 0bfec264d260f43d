//! The steps of a database and its shards: running them before a caller gets a handle, and waiting for them.
//!
//! Backups, verification and the cluster open a database without its steps, so they work while one fails.

use std::time::Duration;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::connection::HasSession;
use bonsaidb_engine::catalog::step_records::StepRecords;

#[cfg(feature = "shared")]
use crate::DatabaseNonBlocking;
use crate::forward::on_owner;
use crate::registry::OpenDatabase;
use crate::shards::Part;
use crate::{Database, Error, Result, Storage};

/// The interval at which a caller looks whether the steps have ended.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(50);

impl Database {
    /// Waits until all [steps](bonsaidb_core::transaction::Steps) of the schema have run.
    ///
    /// In a cluster, that is after all nodes declare them. There is no timeout. Any other database has run them while it opened,
    /// unless it has [`defer_steps`](crate::config::Builder::defer_steps): then they run now.
    ///
    /// # Errors
    ///
    /// [`core::Error::StepFailed`](bonsaidb_core::Error) if a step fails meanwhile. [`core::Error::InvalidRequest`](bonsaidb_core::Error)
    /// if a step is pending and cannot run: the storage is read-only, or its node is stopped or defers steps.
    pub fn wait_for_steps(&self) -> Result<()> {
        on_owner!(
            self.storage,
            Ok(Task::WaitForSteps(self.name().to_owned())),
            |owner| owner.open_by_name(self.name())?.wait_for_steps()
        );
        let mut failures = None;
        while !self.poll_steps(&mut failures)? {
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Returns whether all steps have run. `failures` is the first count of failures: those may be of an earlier release.
    pub(crate) fn poll_steps(&self, failures: &mut Option<u64>) -> Result<bool> {
        if self.storage.state.registry.is_none() {
            return self.wait_for_steps().map(|()| true);
        }
        let (state, storage) = (&self.latest()?.state, &self.storage);
        let (name, options) = (&state.name, &state.options);
        state.check_open()?;
        if !state.store.is_replicated() && !options.read_only {
            return self.latest()?.run_steps().map(|()| true);
        }
        self.each_shard().for_each(drop); // A node creates their files.
        let parts = match storage.step_records(name) {
            Err(Error::Core(error)) if error.is_unavailable() => return Ok(false),
            parts => parts?,
        };
        let first_steps = parts
            .iter()
            .filter_map(|part| Some((part, &part.pending(&state.schematic).next()?.name)));
        let first_steps = first_steps.collect_vec();
        let Some((_, step)) = first_steps.first() else {
            return Ok(true);
        };
        if options.read_only || options.defers_steps || storage.cluster().is_none() {
            return Err(Error::Core(core::Error::invalid_request(format!(
                "step `{step}` of database `{name}` is pending, and cannot run: open the storage \
                 without `read_only()` and `defer_steps()`, and start its node if it has one"
            ))));
        }
        let failed = parts.iter().flat_map(|part| {
            let pending = part.pending(&state.schematic);
            pending.filter_map(|step| part.failure(name, &step.name))
        });
        let (failed, counts) = failed.unzip::<_, _, Vec<_>, Vec<_>>();
        let count = counts.iter().sum();
        match (failed.into_iter().next(), failures.replace(count)) {
            (Some(failure), Some(before)) if count > before => {
                Err(storage.redact_step(core::Error::StepFailed(Box::new(failure)).into()))
            }
            _ => Ok(false),
        }
    }

    /// Runs the steps that have to precede the use of this database.
    #[inline]
    pub(crate) fn run_due_steps(&self) -> Result<()> {
        if self.state.has_due_steps() {
            return self.run_steps();
        }
        Ok(())
    }

    /// Runs the pending steps: last those of the database itself, whose state stands for all. A shard that does not open runs its own later.
    fn run_steps(&self) -> Result<()> {
        for shard in self.each_shard() {
            match shard {
                Ok(shard) => self.storage.run_steps_of(&shard.state)?,
                Err(error @ Error::Core(core::Error::StepFailed(_))) => return Err(error),
                Err(_) => {}
            }
        }
        self.storage.run_steps_of(&self.state)
    }
}

impl Storage {
    /// Runs the pending steps of one database or shard. The requests of sessions cannot repeat a failing one at will.
    pub(crate) fn run_steps_of(&self, open: &OpenDatabase) -> Result<()> {
        let outcome = open.engine.run_steps(self.session().is_some());
        outcome.map_err(|error| self.redact_step(error))
    }

    /// A step reads all documents, and its error may quote one that a session must not see.
    fn redact_step(&self, mut error: Error) -> Error {
        if let (Error::Core(core::Error::StepFailed(failure)), Some(_)) =
            (&mut error, self.session())
        {
            failure.document = None;
            "the cause is in the log".clone_into(&mut failure.cause);
        }
        error
    }

    /// Reads the records of a database and of each of its shards, wherever they are. It opens no engine.
    pub(crate) fn step_records(&self, name: &str) -> Result<Vec<StepRecords>> {
        let read = |part: Part| match self.catalog().stored(&part.name(name)) {
            #[cfg(feature = "maintenance")]
            Err(Error::Elsewhere(part)) => match self.cluster() {
                Some(cluster) => Ok(cluster
                    .snapshot(&part, true, &[].into())?
                    .info()
                    .steps
                    .clone()),
                None => Err(Error::Elsewhere(part)),
            },
            stored => StepRecords::read(&stored?.snapshot()?),
        };
        Part::all(self.catalog().shard_count(name)?)
            .map(read)
            .try_collect_vec()
    }
}
