//! Adaptive yielding before a follower of a group commit parks, an idea of `RocksDB`'s write threads.
//!
//! With more writers than processors and a fast disk, the group is often durable once the others have run. That saves a sleep and a
//! wake-up. Beside unrelated busy threads, a yield costs a whole time slice, so a slow one turns yielding off for a while.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

use super::queue::Waiter;

const YIELDS_MAX: usize = 3;
/// About one time slice of a scheduler.
const SLOW: Duration = Duration::from_millis(2);
/// The number of waits that park at once after a slow yield.
const PENALTY: u32 = 2_048;

/// The rest of the penalty.
#[derive(Default)]
pub(super) struct Yielding(AtomicU32);

impl Yielding {
    /// Blocks until the waiter is notified.
    pub(super) fn wait(&self, waiter: &Waiter) {
        if self
            .0
            .fetch_update(Relaxed, Relaxed, |left| left.checked_sub(1))
            .is_err()
        {
            let started = Instant::now();
            for _ in (0..YIELDS_MAX).take_while(|_| waiter.get().is_none()) {
                thread::yield_now();
                if started.elapsed() > SLOW {
                    self.0.store(PENALTY, Relaxed);
                    break;
                }
            }
        }
        waiter.wait();
    }
}
