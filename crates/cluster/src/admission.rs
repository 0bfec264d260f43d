//! Admission control for writes: back-pressure for all callers, and load shedding for those of the network.
//!
//! Each database has a window on the node where its writes enter. A write stays in it until it is decided, so the windows
//! bound the forwarded requests and the leader's uncommitted entries. Further writes wait in order, and never fail here.
//!
//! A server [checks the load](Admission::check) before it begins a request, so a refused request has written nothing.
//! As in `CoDel` (Nichols and Jacobson, "Controlling Queue Delay", 2012), delay tells a standing queue from a burst.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_core::{Error, Result};
use bonsaidb_local::node_support::base_name;
use tokio::task::unconstrained;
use tokio::time::Instant;

use crate::lock;
use crate::tasks::Limit;
use crate::timing::Timing;

/// The size of a window. A write takes one unit, and one more for each [`UNIT_BYTES`].
const WINDOW_UNITS: u32 = 1_024;
const UNIT_BYTES: usize = 8 << 10;
/// Fewer pending writes are never refused, however slow the cluster is.
const PENDING_MIN: usize = 256;
/// More pending writes are always refused.
const PENDING_MAX: usize = 8_192;
/// The duration of a write beyond which others are refused, on a fast network.
const DELAY_TARGET: Duration = Duration::from_secs(1);
const RETRY_AFTER_MIN: Duration = Duration::from_millis(100);
const RETRY_AFTER_MAX: Duration = Duration::from_secs(2);

/// The write queues of a node. The shards of a database share one.
#[derive(Default)]
pub(crate) struct Admission {
    /// Each other reference to a queue is a pending write.
    queues: Mutex<BTreeMap<String, Arc<Queue>>>,
    refused: AtomicU64,
}

#[derive(Default)]
struct Queue {
    window: Limit<{ WINDOW_UNITS as usize }>,
    /// The duration of the write that has ended last, with its wait for the window.
    delay_ms: AtomicU32,
}

/// A pending write.
pub(crate) struct Permit {
    queue: Arc<Queue>,
    units: u32,
    since: Instant,
}

impl Admission {
    /// Waits until a write of `bytes` fits into the window of its database.
    pub async fn enter(&self, database: &str, bytes: usize) -> Permit {
        let mut permit = Permit {
            queue: self.queue(base_name(database)),
            units: 0,
            since: Instant::now(),
        };
        // The largest write leaves room for others.
        let units = u32::try_from(1 + bytes / UNIT_BYTES)
            .unwrap_or(u32::MAX)
            .min(WINDOW_UNITS / 2);
        // A blocking caller may be inside a task, whose cooperative budget would never be refilled.
        if let Ok(taken) = unconstrained(permit.queue.window.0.acquire_many(units)).await {
            taken.forget();
            permit.units = units;
        }
        permit
    }

    fn queue(&self, database: &str) -> Arc<Queue> {
        let mut queues = lock(&self.queues);
        if let Some(queue) = queues.get(database) {
            if pending(queue) == 0 {
                queue.delay_ms.store(0, Relaxed);
            }
            return Arc::clone(queue);
        }
        if queues.len().is_multiple_of(256) {
            queues.retain(|_, queue| pending(queue) > 0);
        }
        Arc::clone(queues.entry(database.to_owned()).or_default())
    }

    /// Fails with [`Error::Overloaded`] if another write would wait too long.
    pub fn check(&self, database: &str, timing: &Timing) -> Result<()> {
        let queues = lock(&self.queues);
        let Some(queue) = queues
            .get(database)
            .filter(|queue| pending(queue) >= PENDING_MIN)
        else {
            return Ok(());
        };
        let delay = Duration::from_millis(queue.delay_ms.load(Relaxed).into());
        if pending(queue) < PENDING_MAX && delay <= timing.scale(DELAY_TARGET) {
            return Ok(());
        }
        self.refused.fetch_add(1, Relaxed);
        Err(Error::Overloaded {
            database: database.to_owned(),
            retry_after: (delay / 2).clamp(RETRY_AFTER_MIN, RETRY_AFTER_MAX),
        })
    }

    /// The number of refusals since the node's start.
    pub fn refused(&self) -> u64 {
        self.refused.load(Relaxed)
    }
}

fn pending(queue: &Arc<Queue>) -> usize {
    Arc::strong_count(queue) - 1
}

impl Drop for Permit {
    fn drop(&mut self) {
        let delay_ms = self
            .since
            .elapsed()
            .as_millis()
            .try_into()
            .unwrap_or(u32::MAX);
        self.queue.delay_ms.store(delay_ms, Relaxed);
        self.queue.window.0.add_permits(self.units as usize);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use tokio::task::JoinSet;
    use tokio::time::sleep;

    use super::*;

    /// Offers a write each `interval_ms` to a database that commits one each `commit_ms`. Returns the number of
    /// refusals, the longest duration of a write, and the time until the last commit.
    async fn offer(writes: u32, interval_ms: u64, commit_ms: u64) -> (u64, Duration, Duration) {
        let (shared, timing) = (
            Arc::new((Admission::default(), Limit::<1>::default())),
            Timing::default(),
        );
        let (mut tasks, begun) = (JoinSet::new(), Instant::now());
        for _ in 0..writes {
            shared.0.check("_admin", &timing).unwrap();
            if shared.0.check("notes", &timing).is_ok() {
                let shared = Arc::clone(&shared);
                tasks.spawn(async move {
                    let permit = shared.0.enter("notes_1of2", 200).await;
                    let _log = shared.1.0.acquire().await;
                    sleep(Duration::from_millis(commit_ms)).await;
                    permit.since.elapsed()
                });
            }
            sleep(Duration::from_millis(interval_ms)).await;
        }
        let longest = tasks.join_all().await.into_iter().max().unwrap();
        shared.0.check("notes", &timing).unwrap();
        (shared.0.refused(), longest, begun.elapsed())
    }

    #[tokio::test(start_paused = true)]
    async fn twice_the_capacity_is_shed_at_full_throughput_and_bounded_delay() {
        let (refused, longest, total) = offer(20_000, 1, 2).await;
        assert!(longest < Duration::from_millis(2_100), "{longest:?}");
        assert_eq!(total, Duration::from_millis((20_000 - refused) * 2));
    }

    #[tokio::test(start_paused = true)]
    async fn bursts_and_few_slow_writers_are_not_refused() {
        assert_eq!(offer(1_500, 1, 2).await.0, 0);
        assert_eq!(offer(200, 100, 5_000).await.0, 0);
    }

    #[tokio::test(start_paused = true)]
    async fn the_queue_of_a_stalled_database_is_bounded() {
        assert_eq!(offer(8_200, 1, 60_000).await.0, 8);
    }

    #[test]
    fn a_full_window_delays_only_its_own_database() {
        let admission = Admission::default();
        let enter = |name: &str, bytes| admission.enter(name, bytes).now_or_never();
        let large = [
            enter("notes", usize::MAX).unwrap(),
            enter("notes", 4 << 20).unwrap(),
        ];
        assert!((0..1_000).all(|other| enter(&other.to_string(), 0).is_some()));
        assert!(lock(&admission.queues).len() <= 256);
        assert!(enter("notes", 0).is_none());
        drop(large);
        let small = std::iter::from_fn(|| enter("notes", 0)).collect::<Vec<_>>();
        assert_eq!(small.len(), 1_024);
    }
}
