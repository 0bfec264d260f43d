//! The limit on the work of one attempt at a transaction, over all its queries, filters and field updates. A plan can hold the
//! planning lease, and so delay every other writer.

use bonsaidb_core as core;

use crate::Result;
use crate::context::Context;
use crate::query::{STEP_ROWS_MIN, STEPS_PER_ROW};

/// The scan budgets that one attempt may spend.
const BUDGETS_MAX: u64 = 4;

fn default_budget(context: &Context) -> u64 {
    context.options.scan_budget.max(STEP_ROWS_MIN)
}

/// Returns the rows that one attempt may read.
pub(super) fn rows_max(context: &Context) -> u64 {
    default_budget(context).saturating_mul(BUDGETS_MAX)
}

/// The work so far, in steps of the evaluator.
#[derive(Default)]
pub(super) struct Work(u64);

impl Work {
    /// Spends the rows of one query. A budget above the default counts as one.
    pub fn spend_query(&mut self, context: &Context, rows: u64) -> Result<()> {
        self.spend_rows(context, rows.min(default_budget(context)))
    }

    pub fn spend_rows(&mut self, context: &Context, rows: u64) -> Result<()> {
        self.spend_steps(context, rows.saturating_mul(STEPS_PER_ROW))
    }

    pub fn spend_steps(&mut self, context: &Context, steps: u64) -> Result<()> {
        self.0 = self.0.saturating_add(steps);
        if self.0 / STEPS_PER_ROW / BUDGETS_MAX <= default_budget(context) {
            return Ok(());
        }
        let text = format!(
            "the filters and updates of the transaction take more than {BUDGETS_MAX} scan \
             budgets: add indexes, or use several transactions or `non_atomic()`"
        );
        Err(core::Error::limit_exceeded(text).into())
    }
}
