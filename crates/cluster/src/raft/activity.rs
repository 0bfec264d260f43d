//! The idle timer of a Raft group, which decides when the group quiesces: it then sends no heartbeats and starts no
//! elections.
//!
//! Quiescence only stops timers. The group still handles every message, so Raft's safety does not depend on it.

use std::sync::Mutex;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use crate::lock;

/// The retry interval of a quiesced group for an unreachable node.
const PROBE_INTERVAL: Duration = Duration::from_secs(60);

/// A group starts quiesced.
#[derive(Default)]
pub(crate) struct Activity {
    /// `None` while it is quiesced.
    used_at: Mutex<Option<Instant>>,
    woken: Notify,
}

impl Activity {
    /// Records a use. Returns whether that woke the group.
    pub fn touch(&self) -> bool {
        let was_quiesced = lock(&self.used_at).replace(Instant::now()).is_none();
        if was_quiesced {
            self.woken.notify_waiters();
        }
        was_quiesced
    }

    pub fn is_quiesced(&self) -> bool {
        lock(&self.used_at).is_none()
    }

    /// Quiesces the group if it was unused for `idle`. Returns whether it is quiesced.
    pub fn quiesce_after(&self, idle: Duration) -> bool {
        let mut used_at = lock(&self.used_at);
        used_at.take_if(|at| at.elapsed() >= idle);
        used_at.is_none()
    }

    pub async fn awake(&self) {
        let woken = self.woken.notified();
        if self.is_quiesced() {
            woken.await;
        }
    }

    /// Waits after a message has failed. Otherwise a thousand idle groups would keep calling a dead node.
    pub(super) async fn back_off(&self) {
        let _ = timeout(PROBE_INTERVAL, self.awake()).await;
    }
}
