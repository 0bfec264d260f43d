//! The adaptive choice between running a short request directly in the async task, and offloading it to a blocking
//! thread while the disk is slow. It also limits the threads that one database's writes occupy, and queues requests for locked keys.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use bonsaidb_store::environment::simulator;
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};

/// Inline work that takes longer has waited for the disk, or was preempted.
const SLOW: Duration = Duration::from_millis(1);
/// The number of consecutive slow runs that indicates disk I/O.
const SLOW_IN_A_ROW: u32 = 3;
/// The time for which all work is then offloaded.
const OFFLOAD_FOR: Duration = Duration::from_secs(1);
/// The most blocking threads that plan writes of one database, so that back-pressure there cannot exhaust the pool.
const PLANNERS_MAX: usize = 32;

/// The number of queues for locked keys. Contended keys that share one delay each other.
const KEY_QUEUES: usize = 64;

const CLOSED: u64 = u64::MAX;

/// Returns the index of a key's queue in [`Scheduler::key_queues`].
pub(crate) fn key_queue_of(namespace: Option<&str>, key: &str) -> usize {
    let hasher = BuildHasherDefault::<DefaultHasher>::new();
    let hash = hasher.hash_one((namespace.unwrap_or_default(), key));
    usize::from(hash.to_le_bytes()[0]) % KEY_QUEUES
}

#[derive(Debug)]
pub(crate) struct Scheduler {
    origin: Instant,
    /// The end of offloading in milliseconds since `origin`, or [`CLOSED`] while the file is closed.
    offload_until_ms: AtomicU64,
    slow_in_a_row: AtomicU32,
    planners: Arc<Semaphore>,
    /// The FIFO queues of the key-value requests that have to wait. The head of a queue holds its mutex.
    pub key_queues: [Mutex<()>; KEY_QUEUES],
}

/// Measures inline work until it is dropped.
pub(crate) struct InlineTimer<'a>(&'a Scheduler, Instant);

impl Default for Scheduler {
    fn default() -> Self {
        Self {
            origin: Instant::now(),
            offload_until_ms: AtomicU64::new(0),
            slow_in_a_row: AtomicU32::new(0),
            planners: Arc::new(Semaphore::new(PLANNERS_MAX)),
            key_queues: std::array::from_fn(|_| Mutex::new(())),
        }
    }
}

impl Scheduler {
    /// Records that the file is about to be closed. The next request reopens it, which takes time.
    pub fn record_closed(&self) {
        self.offload_until_ms.store(CLOSED, Relaxed);
    }

    /// Returns a timer if short work may run in the calling task.
    pub fn try_inline(&self) -> Option<InlineTimer<'_>> {
        let (now, until) = (Instant::now(), self.offload_until_ms.load(Relaxed));
        if until == CLOSED {
            self.offload_from(now);
        }
        (self.ms_at(now) >= until).then(|| InlineTimer(self, now))
    }

    /// Whether short work has recently been slow.
    pub fn is_offloading(&self) -> bool {
        self.ms_at(Instant::now()) < self.offload_until_ms.load(Relaxed)
    }

    pub async fn planner_permit(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.planners).acquire_owned().await.ok() // The semaphore is never closed.
    }

    fn offload_from(&self, now: Instant) {
        // A simulation must not depend on the real clock.
        let until = match simulator() {
            Some(_) => 0,
            None => self.ms_at(now + OFFLOAD_FOR),
        };
        self.offload_until_ms.store(until, Relaxed);
    }

    fn ms_at(&self, time: Instant) -> u64 {
        let elapsed = time.saturating_duration_since(self.origin);
        u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
    }
}

impl Drop for InlineTimer<'_> {
    fn drop(&mut self) {
        let (Self(scheduler, start), now) = (&*self, Instant::now());
        if now - *start > SLOW {
            if scheduler.slow_in_a_row.fetch_add(1, Relaxed) + 1 >= SLOW_IN_A_ROW {
                scheduler.offload_from(now);
            }
        } else if scheduler.slow_in_a_row.load(Relaxed) > 0 {
            scheduler.slow_in_a_row.store(0, Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn several_slow_runs_in_a_row_start_offloading() {
        let scheduler = Scheduler::default();
        let slow = || {
            drop(InlineTimer(
                &scheduler,
                Instant::now().checked_sub(2 * SLOW).unwrap(),
            ));
        };
        for _ in 0..SLOW_IN_A_ROW {
            slow();
            drop(InlineTimer(&scheduler, Instant::now() + 60 * OFFLOAD_FOR));
            assert_eq!(scheduler.offload_until_ms.load(Relaxed), 0);
        }
        (0..SLOW_IN_A_ROW).for_each(|_| slow());
        assert!(scheduler.offload_until_ms.fetch_add(3_600_000, Relaxed) > 0);
        assert!(scheduler.try_inline().is_none());
    }

    /// Regression: the first read of an idle database opened its file, and flushed another one, in the calling task.
    #[test]
    fn the_request_that_opens_a_file_is_offloaded() {
        let scheduler = Scheduler::default();
        assert!(scheduler.try_inline().is_some());
        scheduler.record_closed();
        assert!(scheduler.try_inline().is_none());
        assert_ne!(scheduler.offload_until_ms.load(Relaxed), CLOSED);
    }
}
