//! The bandwidth limit for all Raft snapshot transfers of a node: one fair token bucket for each direction.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::{Mutex, Notify};
use tokio::time::{Instant, timeout_at};

const UNLIMITED: u64 = u64::MAX;
/// In bytes per second. At this rate, a hundred concurrent snapshots stay within their timeouts.
const RATE_MIN: u64 = 1_000_000;

/// The limit of a node. There is none by default.
pub(crate) struct Throttle {
    pub(super) sending: Bucket,
    pub(super) receiving: Bucket,
}

impl Default for Throttle {
    fn default() -> Self {
        Self {
            sending: Bucket::new(Duration::from_millis(10)),
            // A receiver reads nothing while it commits, and has to catch up.
            receiving: Bucket::new(Duration::from_millis(100)),
        }
    }
}

impl Throttle {
    /// Sets the limit for each direction, also for waiting transfers. It is at least 1 MB/s; 0 and `u64::MAX` remove
    /// it.
    pub fn set_rate(&self, bytes_per_second: u64) {
        let rate = match bytes_per_second {
            0 => UNLIMITED,
            rate => rate.max(RATE_MIN),
        };
        for bucket in [&self.sending, &self.receiving] {
            if bucket.rate.swap(rate, Ordering::AcqRel) != rate {
                bucket.changed.notify_waiters();
            }
        }
    }
}

pub(super) struct Bucket {
    rate: AtomicU64,
    changed: Notify,
    /// The capacity of the bucket, as a time.
    burst: Duration,
    /// The time up to which the budget is consumed. The lock is fair, and held while waiting.
    used_until: Mutex<Instant>,
}

impl Bucket {
    fn new(burst: Duration) -> Self {
        Self {
            rate: AtomicU64::new(UNLIMITED),
            changed: Notify::new(),
            burst,
            used_until: Mutex::new(Instant::now()),
        }
    }

    /// Waits until the rate allows this many bytes.
    pub async fn take(&self, bytes: usize) {
        let mut used_until = self.used_until.lock().await;
        let now = Instant::now();
        let begin = now.checked_sub(self.burst).unwrap_or(now).max(*used_until);
        loop {
            let changed = self.changed.notified();
            let nanos =
                (bytes as u64).saturating_mul(1_000_000_000) / self.rate.load(Ordering::Acquire);
            let end = begin + Duration::from_nanos(nanos);
            if end <= Instant::now() || timeout_at(end, changed).await.is_err() {
                *used_until = end;
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn transfers_share_the_rate_evenly_and_accrue_no_credit_while_idle() {
        let throttle = Throttle::default();
        throttle.set_rate(2_000_000);
        sleep(Duration::from_secs(100)).await;
        let begin = Instant::now();
        let snapshots = (0..24).map(|_| async {
            for _ in 0..20 {
                throttle.sending.take(50_000).await;
            }
            begin.elapsed().as_secs()
        });
        assert_eq!(join_all(snapshots).await, [11; 24]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_rate_applies_to_a_waiting_transfer() {
        let throttle = Throttle::default();
        throttle.set_rate(1_000_000);
        let begin = Instant::now();
        tokio::join!(throttle.receiving.take(50_000_000), async {
            sleep(Duration::from_secs(1)).await;
            throttle.set_rate(0);
        });
        assert_eq!(begin.elapsed().as_secs(), 1);
    }
}
