//! The release of a server's worker while its request waits for other nodes.
//!
//! A server runs a request [`with_worker`], and routing marks its waits [`without_worker`]. A request has several
//! concurrent *branches* if it asks shards in parallel.
//!
//! Invariants:
//! 1. The worker is released only between two polls, when a wait has just begun and no branch [keeps](keep_worker) it.
//!    So the results of fast shards, which wait for a slow one, stay within the limit of workers.
//! 2. A branch continues after its wait only with a worker.
//! 3. The request is polled while it queues for a worker, since its other waits may hold what the workers need.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::task::Poll;

use tokio::sync::Notify;

tokio::task_local! {
    static CURRENT: Arc<Branches>;
}

/// The state of one request. Only its task uses it.
#[derive(Default)]
struct Branches {
    /// The branches that wait for other nodes, and those that keep the worker.
    counts: [AtomicUsize; 2],
    is_released: AtomicBool,
    resumed: Notify,
}

const WAITING: usize = 0;
const WORKING: usize = 1;

/// Counts a branch until it is dropped.
pub(crate) struct Branch(Arc<Branches>, usize);

impl Branch {
    /// Returns `None` without a worker. So a blocking call within a poll never waits for the end of that poll.
    fn begin(state: usize) -> Option<Self> {
        let branches = CURRENT
            .try_with(Arc::clone)
            .ok()
            .filter(|branches| !branches.is_released.load(Relaxed))?;
        branches.counts[state].fetch_add(1, Relaxed);
        Some(Self(branches, state))
    }
}

impl Drop for Branch {
    fn drop(&mut self) {
        self.0.counts[self.1].fetch_sub(1, Relaxed);
    }
}

/// Runs a request that holds `worker`. While it waits for other nodes, it holds the result of `park` instead, if there
/// is one, and then calls `acquire`.
///
/// The request must not hold a lock across such a wait, if other requests await that lock with a worker.
pub async fn with_worker<W: Future, P, F: Future + ?Sized>(
    mut worker: W::Output,
    acquire: impl Fn() -> W,
    park: impl Fn() -> Option<P>,
    request: Pin<&mut F>,
) -> F::Output {
    let branches = Arc::<Branches>::default();
    let count = |state: usize| branches.counts[state].load(Relaxed);
    let mut request = pin!(CURRENT.scope(Arc::clone(&branches), request));
    // Its conditions change only in polls of the request, each of which it follows. So they need no waker.
    let mut exchange = pin!(async {
        loop {
            let mut waiting = count(WAITING);
            let _parked = poll_fn(|_| {
                let before = std::mem::replace(&mut waiting, count(WAITING));
                let is_idle = waiting > before && count(WORKING) == 0;
                is_idle
                    .then(&park)
                    .flatten()
                    .map_or(Poll::Pending, Poll::Ready)
            })
            .await;
            drop(worker);
            branches.is_released.store(true, Relaxed);
            poll_fn(|_| {
                if count(WAITING) < waiting {
                    Poll::Ready(())
                } else {
                    Poll::Pending
                }
            })
            .await;
            worker = acquire().await;
            branches.is_released.store(false, Relaxed);
            branches.resumed.notify_waiters();
        }
    });
    poll_fn(|context| {
        let _ = exchange.as_mut().poll(context);
        let polled = request.as_mut().poll(context);
        if polled.is_pending() {
            let _: Poll<()> = exchange.as_mut().poll(context);
        }
        polled
    })
    .await
}

/// Awaits other nodes. The current request, if there is one, may release its worker meanwhile.
pub(crate) async fn without_worker<F: Future + Unpin>(wait: F) -> F::Output {
    let branch = Branch::begin(WAITING);
    let output = wait.await;
    if let Some(branches) = branch.map(|branch| Arc::clone(&branch.0)) {
        while branches.is_released.load(Relaxed) {
            branches.resumed.notified().await;
        }
    }
    output
}

/// Keeps the worker of the current request until the result is dropped, even if another branch waits.
pub(crate) fn keep_worker() -> Option<Branch> {
    Branch::begin(WORKING)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::future::{join, join_all};
    use tokio::sync::Semaphore;
    use tokio::time::{Instant, sleep, timeout};

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    async fn wait(seconds: u32) {
        without_worker(pin!(sleep(SECOND * seconds))).await;
    }

    async fn work(seconds: u32) {
        let _kept = keep_worker();
        sleep(SECOND * seconds).await;
    }

    /// Returns the seconds that three requests take with one worker.
    async fn duration<T>(places: usize, request: impl AsyncFn() -> T) -> u64 {
        let (workers, places, start) = (Semaphore::new(1), Semaphore::new(places), Instant::now());
        let (acquire, park) = (|| workers.acquire(), || places.try_acquire().ok());
        let run = |_| async { with_worker(acquire().await, acquire, park, pin!(request())).await };
        timeout(SECOND * 1_000, join_all((0..3).map(run)))
            .await
            .unwrap();
        start.elapsed().as_secs()
    }

    async fn read(seconds: u32) {
        wait(seconds).await;
        work(1).await;
    }

    #[tokio::test(start_paused = true)]
    async fn waits_overlap_and_work_does_not() {
        assert_eq!(duration(3, async || read(10).await).await, 13);
        assert_eq!(
            duration(3, async || (read(10).await, read(10).await)).await,
            24
        );
        assert_eq!(duration(0, async || read(10).await).await, 33);
    }

    #[tokio::test(start_paused = true)]
    async fn a_branch_that_works_or_has_a_result_keeps_the_worker() {
        assert_eq!(
            duration(3, async || join(work(10), wait(10)).await).await,
            30
        );
        assert_eq!(
            duration(3, async || join(read(10), read(10)).await).await,
            13
        );
        assert_eq!(
            duration(3, async || join(read(10), wait(20)).await).await,
            22
        );
    }
}
