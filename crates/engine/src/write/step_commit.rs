//! [`StepCommit`]: the record of a step's progress, which commits with the writes of that step.

use bonsaidb_store::{Plan, TableId};

use crate::catalog::step_records::{self, KEY, STEPS};
use crate::changeset::{key_of, push_whole};
use crate::{Error, Result};

/// A compare-and-set of the [record of the steps](crate::catalog::step_records).
#[derive(Debug)]
pub struct StepCommit {
    /// The row that the step has read.
    pub(crate) before: Option<Vec<u8>>,
    pub(crate) after: Vec<u8>,
    /// Other keys of the meta table, each with whether it exists afterwards.
    pub(crate) marks: Vec<(Vec<u8>, bool)>,
}

impl StepCommit {
    /// Fails the transaction as a condition does if another run has committed. Returns the before-image for the history.
    pub(super) fn plan(&self, plan: &mut Plan<'_>, meta: TableId) -> Result<Vec<u8>> {
        if plan.get_guarded(meta, KEY)? != self.before {
            return Err(Error::ConditionFailed);
        }
        step_records::store(plan, meta, self.after.clone());
        for (key, exists) in &self.marks {
            if *exists {
                plan.put(meta, key.clone(), Vec::new());
            } else {
                plan.delete(meta, key.clone());
            }
        }
        let mut before_image = Vec::new();
        push_whole(
            &mut before_image,
            &key_of(STEPS, &[]),
            self.before.as_deref(),
        );
        Ok(before_image)
    }
}
