//! [`Run`]: the loop that takes one step to its end. It sizes the batches, retries conflicts and reports the progress.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::steps::{Step, StepAction};
use bonsaidb_core::{StepFailure, StorageErrorKind};

use super::attempt::{Attempt, Setback};
use crate::database::Engine;
use crate::progress::{ProgressReporter, StepProgress};
use crate::{Error, Result};

/// The number of documents in the first batch, and in the largest. The collection's `batch_bytes` limits both.
const BATCH_FIRST: usize = 64;
const BATCH_MAX: usize = 4_096;
/// The most conflicts in a row of a transaction that cannot be split.
const CONFLICTS_MAX: u32 = 64;
/// The most characters of a cause. Each batch writes the record.
const CAUSE_MAX: usize = 2_000;
const LOG_INTERVAL: Duration = Duration::from_secs(10);

pub(super) struct Run<'a> {
    engine: &'a Arc<Engine>,
    step: &'a Step,
    /// The most documents in the next batch.
    limit: usize,
    /// Whether a batch has failed, so that the next ones grow slowly.
    has_shrunk: bool,
    conflicts: u32,
}

impl<'a> Run<'a> {
    pub const fn new(engine: &'a Arc<Engine>, step: &'a Step) -> Self {
        Self {
            engine,
            step,
            limit: BATCH_FIRST,
            has_shrunk: false,
            conflicts: 0,
        }
    }

    /// Commits transactions until the step is recorded as done, by this run or another.
    pub fn finish(mut self, reporter: &mut ProgressReporter<StepProgress>) -> Result<()> {
        let (database, step) = (&self.engine.name, &self.step.name);
        let (mut logged_at, mut last_count) = (None::<Instant>, 0);
        loop {
            let mut attempt = Attempt::new(self.engine, self.step)?;
            let (documents, is_complete) = (attempt.record.documents, attempt.record.is_done);
            if is_complete || documents > last_count {
                last_count = documents;
                reporter.report(StepProgress {
                    database: database.clone(),
                    step: step.clone(),
                    documents,
                    is_complete,
                });
            }
            if is_complete {
                tracing::info!(db.namespace = database, step, documents, "the step is done");
                return Ok(());
            }
            if logged_at.is_none_or(|time| time.elapsed() >= LOG_INTERVAL) {
                tracing::info!(db.namespace = database, step, documents, "running a step");
                logged_at = Some(Instant::now());
            }
            self.engine.check_open()?;
            reporter.check()?;
            match attempt.commit(self.limit) {
                Ok(()) => self.grow(attempt.size),
                // Another run has committed this batch, and its writes may be the cause.
                Err(_) if attempt.is_overtaken()? => {}
                Err(setback) => self.recover(&attempt, setback)?,
            }
        }
    }

    fn grow(&mut self, size: usize) {
        let more = if self.has_shrunk { size / 8 } else { size };
        (self.limit, self.conflicts) = (BATCH_MAX.min(size + more + 1), 0);
    }

    /// Prepares the next attempt, or fails the step. Halving a batch also finds the document that a commit has refused.
    fn recover(&mut self, attempt: &Attempt<'_>, setback: Setback) -> Result<()> {
        let cause = match setback {
            Setback::Final(cause) => cause,
            Setback::Database(error) if is_transient(&error) => return Err(error.into()),
            Setback::Database(_) if attempt.size > 1 => {
                (self.limit, self.has_shrunk) = (attempt.size / 2, true);
                return Ok(());
            }
            Setback::Database(error) if is_conflict(&error) && self.conflicts < CONFLICTS_MAX => {
                self.conflicts += 1;
                std::thread::sleep(Duration::from_millis(self.conflicts.into()));
                return Ok(());
            }
            Setback::Database(error) => error.to_string(),
        };
        Err(self.failure(attempt.document.clone(), &cause))
    }

    fn failure(&self, id: Option<DocumentId>, cause: &str) -> Error {
        let document = match &self.step.action {
            StepAction::Each(collection, _) => id.map(|id| (collection.clone(), id)),
            _ => None,
        };
        Error::Core(core::Error::StepFailed(Box::new(StepFailure {
            database: self.engine.name.clone(),
            step: self.step.name.clone(),
            document,
            cause: cause.chars().take(CAUSE_MAX).collect(),
        })))
    }
}

/// Whether the storage or the cluster is at fault, and not the step or its data.
pub(super) fn is_transient(error: &core::Error) -> bool {
    match error {
        core::Error::Storage { kind, .. } => *kind != StorageErrorKind::Damaged,
        core::Error::DatabaseNotFound(_) | core::Error::DiskFull(_) => true,
        error => error.is_unavailable(),
    }
}

/// Whether another writer has changed what the transaction has read.
pub(super) const fn is_conflict(error: &core::Error) -> bool {
    use core::Error::{DocumentConflict, DocumentNotFound, TransactionConflict};
    matches!(
        error,
        TransactionConflict { .. } | DocumentConflict(..) | DocumentNotFound(..)
    )
}
