//! A coarse timer that all waiting requests of a node share. Any thread may await it, with or without a runtime.
//!
//! Registering a Tokio timer can cost a system call and the wake-up of a thread. Most requests end before the next tick.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::{Either, select};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::{Error, Result};

const PERIOD: Duration = Duration::from_millis(20);

/// It ticks only while it has waiters.
pub(crate) struct Ticker {
    signals: Arc<Signals>,
    _task: JoinSet<()>,
}

#[derive(Default)]
struct Signals {
    wanted: Notify,
    ticked: Notify,
    is_stopped: AtomicBool,
}

/// Releases the waiters when the runtime drops the task.
struct StopGuard(Arc<Signals>);

impl Drop for StopGuard {
    fn drop(&mut self) {
        self.0.is_stopped.store(true, Ordering::SeqCst);
        self.0.ticked.notify_waiters();
    }
}

impl Ticker {
    /// Starts the timer on the current runtime.
    pub fn start() -> Self {
        let (signals, mut task) = (Arc::<Signals>::default(), JoinSet::new());
        let guard = StopGuard(Arc::clone(&signals));
        task.spawn(async move {
            loop {
                guard.0.wanted.notified().await;
                sleep(PERIOD).await;
                guard.0.ticked.notify_waiters();
            }
        });
        Self {
            signals,
            _task: task,
        }
    }

    /// Waits for at most [`PERIOD`]. Fails once the runtime has shut down.
    pub async fn tick(&self) -> Result<()> {
        let ticked = self.signals.ticked.notified();
        if self.signals.is_stopped.load(Ordering::SeqCst) {
            return Err(Error::Stopped);
        }
        self.signals.wanted.notify_one();
        ticked.await;
        Ok(())
    }

    /// Waits for the first tick at which `condition` holds, or for the shutdown of the runtime.
    pub async fn until(&self, condition: impl Fn() -> bool) {
        while self.tick().await.is_ok() && !condition() {}
    }

    /// Awaits a response, unless `should_abort` holds at a tick. Both an abort and a failure yield the retryable
    /// [`Error::NoLeader`].
    pub async fn abort_if<T>(
        &self,
        should_abort: impl Fn() -> bool,
        response: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        // `tokio::select!` needs a cooperative budget, which a blocking caller inside a task may lack.
        match select(pin!(response), pin!(self.until(should_abort))).await {
            Either::Left((Ok(response), _)) => Ok(response),
            _ => Err(Error::NoLeader),
        }
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::internal::request::block_on;

    use super::*;

    #[test]
    fn a_thread_without_a_runtime_gets_ticks_until_the_shutdown() {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let ticker = runtime.block_on(async { Ticker::start() });
        block_on(ticker.tick()).unwrap();
        let shut_down = async {
            runtime.shutdown_background();
            std::future::pending::<Result<()>>().await
        };
        assert!(block_on(ticker.abort_if(|| false, shut_down)).is_err());
    }
}
