//! The pacing of a node's control loops: a change of the cluster wakes them, and they poll quickly only while it takes effect.

use std::sync::Mutex;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use crate::lock;
use crate::tasks::POLL_INTERVAL;

/// The time after a change in which its next steps are expected.
const SETTLING_TIME: Duration = Duration::from_secs(2);
/// The longest pause. Some conditions have no notification, such as a follower that has caught up.
pub(crate) const IDLE_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(crate) struct ChangeSignal {
    changed_at: Mutex<Option<Instant>>,
    changed: Notify,
}

impl ChangeSignal {
    pub fn notify(&self) {
        *lock(&self.changed_at) = Some(Instant::now());
        self.changed.notify_waiters();
    }

    /// Waits for the next round of a control loop.
    pub async fn pause(&self) {
        let changed = self.changed.notified();
        if lock(&self.changed_at).is_some_and(|at| at.elapsed() < SETTLING_TIME) {
            sleep(POLL_INTERVAL).await;
        } else {
            let _ = timeout(IDLE_INTERVAL, changed).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_loop_wakes_at_a_change_and_slows_down_after_it() {
        let signal = ChangeSignal::default();
        let pause = async || {
            let begun = Instant::now();
            signal.pause().await;
            begun.elapsed()
        };
        let (woken, ()) = tokio::join!(pause(), async { signal.notify() });
        assert_eq!((woken, pause().await), (Duration::ZERO, POLL_INTERVAL));
        sleep(SETTLING_TIME).await;
        assert_eq!(pause().await, IDLE_INTERVAL);
    }
}
