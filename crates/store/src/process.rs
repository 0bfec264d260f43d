//! Fork detection. A child of `fork` has the open files of a store but none of its threads, and shares the files with its parent. So it
//! must not read, write or close them.

use crate::error::{Error, Result};

/// The identity of the process that opened a store or a lock.
#[derive(Clone, Debug)]
pub(crate) struct Process(forkguard::Guard);

impl Process {
    pub(crate) fn current() -> Self {
        Self(forkguard::new())
    }

    /// Returns whether the caller is a child of that process. Costs one atomic load.
    #[inline]
    pub(crate) fn is_forked(&self) -> bool {
        self.0.clone().detected_fork()
    }

    #[inline]
    pub(crate) fn check(&self) -> Result<()> {
        if self.is_forked() {
            Err(Error::Forked)
        } else {
            Ok(())
        }
    }
}
