//! Admission control for writes: back-pressure for all callers, and load shedding for those of the network.
//!
//! Each database has a window on the node where its writes enter. A write stays in it until it is decided, so the windows
//! bound the forwarded requests and the leader's uncommitted entries. Further writes wait in order, and never fail here.
//!
//! A server [checks the load](Admission::check) before it begins a request, so a refused request has written nothing.
//! As in `CoDel` (Nichols and Jacobson, "Controlling Queue Delay", 2012), delay tells a standing queue from a burst.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_core::{Error, Result};
use bonsaidb_local::internal::base_name;
use tokio::task::unconstrained;
use tokio::time::Instant;

use crate::lock;
use crate::tasks::Limit;
use crate::timing::Timing;

/// The size of a window. A write takes one unit, and one more for each [`UNIT_BYTES`].
const WINDOW_UNITS: u32 = 1_024;
const UNIT_BYTES: usize = 8 << 10;
/// A backlog with fewer writes, and at most these units, is no overload, however slow the cluster is.
const BACKLOG_WRITES_MIN: u32 = 256;
const BACKLOG_UNITS_MIN: u32 = 2 * WINDOW_UNITS;
/// This backlog is always an overload.
const BACKLOG_UNITS_MAX: u32 = 8 * WINDOW_UNITS;
/// The expected delay beyond which writes are refused, on a fast network.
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
    backlog: Mutex<Backlog>,
}

/// The pending writes of a database: those in the window, and those that wait for it.
#[derive(Default)]
struct Backlog {
    writes: u32,
    units: u32,
    /// The units of further writes, which still wait for a worker of the server.
    queued_units: u32,
    /// The duration of the write that has left last, and the units of the backlog when it entered.
    sample: (Duration, u32),
    refuses_until: Option<Instant>,
}

impl Backlog {
    /// Adds a write, and returns the units of all.
    const fn add(&mut self, units: u32) -> u32 {
        self.writes += 1;
        self.units += units;
        self.units
    }

    const fn total_units(&self) -> u32 {
        self.units + self.queued_units
    }

    /// The delay of another write. Beyond one window, it is proportional to the backlog.
    fn expected_delay(&self) -> Duration {
        let (delay, units) = self.sample;
        delay.saturating_mul(self.total_units().max(WINDOW_UNITS)) / units.max(WINDOW_UNITS)
    }

    /// Returns the retry hint, if another write is refused.
    fn refuse(&mut self, timing: &Timing) -> Option<Duration> {
        let is_long = self.writes >= BACKLOG_WRITES_MIN || self.total_units() > BACKLOG_UNITS_MIN;
        if !is_long && self.refuses_until.is_none() {
            return None;
        }
        let (delay, now) = (self.expected_delay(), Instant::now());
        let retry_after = (delay / 2).clamp(RETRY_AFTER_MIN, RETRY_AFTER_MAX);
        if self.total_units() >= BACKLOG_UNITS_MAX || is_long && delay > timing.scale(DELAY_TARGET)
        {
            // Hysteresis: otherwise a writer would retake the place that it has just freed, and refused ones would starve.
            self.refuses_until = Some(now + retry_after / 2);
        }
        self.refuses_until.take_if(|until| *until <= now);
        self.refuses_until.map(|_| retry_after)
    }
}

/// A pending write.
pub(crate) struct Permit {
    queue: Arc<Queue>,
    units: u32,
    is_in_window: bool,
    since: Instant,
    /// The units of the backlog at that time.
    backlog_units: u32,
}

/// A write that waits for a worker of the server, with its units.
pub(crate) struct QueuedWrite(Arc<Queue>, u32);

impl Admission {
    /// Waits until a write of `bytes` fits into the window of its database.
    pub async fn enter(&self, database: &str, bytes: usize) -> Permit {
        let units = units_of(bytes);
        let queue = self.queue(base_name(database));
        let backlog_units = lock(&queue.backlog).add(units);
        let mut permit = Permit {
            queue,
            units,
            is_in_window: false,
            since: Instant::now(),
            backlog_units,
        };
        // A blocking caller may be inside a task, whose cooperative budget would never be refilled.
        if let Ok(taken) = unconstrained(permit.queue.window.0.acquire_many(units)).await {
            taken.forget();
            permit.is_in_window = true;
        }
        permit
    }

    /// Counts a write of `bytes` towards the load, until the result is dropped.
    pub fn track_queued(&self, database: &str, bytes: usize) -> QueuedWrite {
        let (queue, units) = (self.queue(database), units_of(bytes));
        lock(&queue.backlog).queued_units += units;
        QueuedWrite(queue, units)
    }

    fn queue(&self, database: &str) -> Arc<Queue> {
        let mut queues = lock(&self.queues);
        if let Some(queue) = queues.get(database) {
            return Arc::clone(queue);
        }
        if queues.len().is_multiple_of(256) {
            queues.retain(|_, queue| Arc::strong_count(queue) > 1);
        }
        Arc::clone(queues.entry(database.to_owned()).or_default())
    }

    /// Fails with [`Error::Overloaded`] if another write would wait too long.
    pub fn check(&self, database: &str, timing: &Timing) -> Result<()> {
        let queues = lock(&self.queues);
        let refusal = queues
            .get(database)
            .and_then(|queue| lock(&queue.backlog).refuse(timing));
        let Some(retry_after) = refusal else {
            return Ok(());
        };
        self.refused.fetch_add(1, Relaxed);
        Err(Error::Overloaded {
            database: database.to_owned(),
            retry_after,
        })
    }

    /// The number of refusals since the node's start.
    pub fn refused(&self) -> u64 {
        self.refused.load(Relaxed)
    }
}

/// The largest write leaves room for others.
fn units_of(bytes: usize) -> u32 {
    u32::try_from(1 + bytes / UNIT_BYTES)
        .unwrap_or(u32::MAX)
        .min(WINDOW_UNITS / 2)
}

impl Drop for QueuedWrite {
    fn drop(&mut self) {
        lock(&self.0.backlog).queued_units -= self.1;
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        if self.is_in_window {
            self.queue.window.0.add_permits(self.units as usize);
        }
        let mut backlog = lock(&self.queue.backlog);
        if backlog.writes == 1 {
            *backlog = Backlog {
                queued_units: backlog.queued_units,
                ..Backlog::default()
            };
        } else {
            backlog.writes -= 1;
            backlog.units -= self.units;
            backlog.sample = (self.since.elapsed(), self.backlog_units);
        }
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

    /// Runs writers of 1 MB for two minutes, which retry as hinted. Returns the number of refusals and of commits, the
    /// longest admitted attempt after the first burst, and the longest write with its retries.
    async fn write_large(writers: u32, commit_ms: u64) -> (u64, usize, Duration, Duration) {
        let (admission, log, timing) = (
            Admission::default(),
            Limit::<1>::default(),
            Timing::default(),
        );
        let (begun, times) = (Instant::now(), Mutex::new(Vec::new()));
        let write = async |mut jitter: u32| {
            while begun.elapsed().as_secs() < 120 {
                let since = Instant::now();
                while let Err(Error::Overloaded { retry_after, .. }) =
                    admission.check("notes", &timing)
                {
                    jitter = (jitter * 77 + 1) % 256;
                    sleep(retry_after + retry_after * jitter / 256).await;
                }
                let permit = admission.enter("notes", 1_000_000).await;
                let _log = log.0.acquire().await;
                sleep(Duration::from_millis(commit_ms)).await;
                lock(&times).push((permit.since.elapsed(), since.elapsed(), begun.elapsed()));
            }
        };
        futures_util::future::join_all((0..writers).map(&write)).await;
        let times = lock(&times);
        (
            admission.refused(),
            times.iter().filter(|time| time.2.as_secs() < 120).count(),
            times[100..].iter().map(|time| time.0).max().unwrap(),
            times.iter().map(|time| time.1).max().unwrap(),
        )
    }

    #[tokio::test(start_paused = true)]
    async fn large_writes_are_shed_at_full_throughput_and_bounded_delay() {
        let (_, commits, attempt, _) = write_large(170, 50).await;
        assert!(attempt < Duration::from_millis(1_200), "{attempt:?}");
        assert_eq!(commits, 2_399);
    }

    #[tokio::test(start_paused = true)]
    async fn refused_writers_do_not_starve() {
        let (refused, _, _, write) = write_large(24, 50).await;
        assert!(refused > 0 && write < Duration::from_secs(15), "{write:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn large_writes_that_are_few_or_fast_are_not_refused() {
        assert_eq!(write_large(16, 1_000).await.0, 0);
        assert_eq!(write_large(60, 15).await.0, 0);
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
