//! A bounded recording of published commits, each as the MVCC versions before and after it, for change data capture.
//!
//! Every state that a reader can have seen is one of these versions. They keep memtables and file pages alive, so the
//! recording stops if its consumer falls behind.

use std::sync::Arc;

use super::Pipeline;
use crate::mvcc::Version;
use crate::sync::lock;

/// The most commits that wait to be taken.
const COMMITS_MAX: usize = 1 << 16;
/// The most checkpoints or spills that they span. Each retains a memtable.
const CHECKPOINTS_MAX: usize = 1;

#[derive(Default)]
pub(super) struct Recording {
    commits: Vec<[Arc<Version>; 2]>,
    checkpoints: usize,
}

impl Recording {
    /// Adds a commit, and returns whether the recording is within its limits.
    pub fn push(&mut self, before: &Arc<Version>, after: &Arc<Version>) -> bool {
        if before.progress.sequence != after.progress.sequence {
            if let Some([_, last]) = self.commits.last() {
                let flushed = |version: &Version| {
                    (
                        version.stored.progress,
                        version.spilled.as_ref().map(|tree| tree.rows),
                    )
                };
                self.checkpoints += usize::from(flushed(last) != flushed(after));
            }
            self.commits.push([before, after].map(Arc::clone));
        }
        self.commits.len() <= COMMITS_MAX && self.checkpoints <= CHECKPOINTS_MAX
    }
}

impl Pipeline {
    /// Ends the recording and returns it, if there is one. With `restart`, the next begins without a gap.
    pub(crate) fn take_recording(&self, restart: bool) -> Option<Vec<[Arc<Version>; 2]>> {
        let next = restart.then(Recording::default);
        Some(std::mem::replace(&mut lock(&self.state).recording, next)?.commits)
    }
}
