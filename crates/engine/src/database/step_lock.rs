//! [`StepLock`]: the state in memory of a database's steps, which lets one thread at a time run them.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::ThreadId;
use std::time::Instant;

use bonsaidb_core as core;

use crate::catalog::step_records::StepRecords;
use crate::context::Context;

/// An engine shares it with its successors.
#[derive(Default)]
pub(crate) struct StepLock {
    /// Whether the steps that were pending at the opening, or after a restore, have still to end.
    pub are_pending: AtomicBool,
    /// Whether a leader has queued or begun its job.
    pub has_job: AtomicBool,
    /// The thread that runs them.
    pub thread: Mutex<Option<ThreadId>>,
    /// Locked during a run. It holds the failure of the last one, with its time.
    pub last_failure: Mutex<Option<(Instant, core::Error)>>,
}

impl StepLock {
    /// Notes at an opening whether a step is pending, and logs if it will not run.
    pub fn note_pending(&self, context: &Context, records: &StepRecords) {
        let Some(step) = records.pending(&context.schematic).next() else {
            return;
        };
        self.are_pending.store(true, Ordering::Release);
        if context.options.read_only || context.options.defers_steps {
            tracing::warn!(
                db.namespace = %context.name,
                step = step.name,
                "a step is pending, and does not run with `read_only()` or `defer_steps()`"
            );
        }
    }
}
