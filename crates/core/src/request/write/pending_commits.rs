//! [`PendingCommits`]: the writes that have returned before their commit, so that the next one is planned during the sync.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::Result;

type Wait = Box<dyn FnOnce() -> Result<()> + Send>;

/// A list that a writer shares with the engine. The results of its writes hold only if [`wait`](Self::wait) succeeds.
#[derive(Clone, Default)]
pub struct PendingCommits(Arc<Mutex<Vec<Wait>>>);

impl PendingCommits {
    /// Adds the function that waits for one commit.
    pub fn push(&self, wait: Wait) {
        self.lock().push(wait);
    }

    /// Blocks until all are durable and visible.
    ///
    /// # Errors
    ///
    /// That of the first commit that has failed.
    pub fn wait(&self) -> Result<()> {
        let all = std::mem::take(&mut *self.lock());
        all.into_iter().try_for_each(|wait| wait())
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Wait>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

crate::support::debug_fields!(self => PendingCommits { len: self.lock().len() });
