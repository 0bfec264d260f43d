//! Async helpers for a cluster node's background work: polling intervals, limits and blocking calls.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;

use crate::Result;
#[cfg(not(test))]
pub(crate) use bonsaidb_core::internal::request::block_on;
#[cfg(not(test))]
pub(crate) use tokio::task::spawn_blocking;

#[cfg(test)]
pub(crate) use crate::simulation::runtime::{block_on, spawn_blocking};

/// The interval at which background tasks poll for work.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The pause before the retry of a request that found no leader.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(10);

/// The name of the threads of a node's runtime.
pub(crate) const THREAD_NAME: &str = "bonsaidb-node";

/// Runs a blocking wait. A worker of the node first hands its other tasks to a new thread; the runtime of an application
/// may not permit that.
pub(crate) fn block_in_place<T>(wait: impl FnOnce() -> T) -> T {
    if std::thread::current().name() == Some(THREAD_NAME) {
        tokio::task::block_in_place(wait)
    } else {
        wait()
    }
}

/// A concurrency limit: a semaphore that starts with `N` permits.
pub(crate) struct Limit<const N: usize>(pub Semaphore);

impl<const N: usize> Default for Limit<N> {
    fn default() -> Self {
        Self(Semaphore::new(N))
    }
}

/// Runs blocking work of a service on Tokio's blocking pool.
pub(crate) trait Offload<S> {
    async fn offload<T: Send + 'static>(
        &self,
        work: impl FnOnce(&S) -> Result<T> + Send + 'static,
    ) -> Result<T>;
}

impl<S: Send + Sync + 'static> Offload<S> for Arc<S> {
    async fn offload<T: Send + 'static>(
        &self,
        work: impl FnOnce(&S) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let this = Self::clone(self);
        // Boxed, since Tokio compiles much code for each type of task.
        spawn_blocking(Box::new(move || work(&this)) as Box<dyn FnOnce() -> _ + Send>).await?
    }
}
