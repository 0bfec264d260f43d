//! The requests in flight on one connection, and its timeouts.
//!
//! A client of HTTP/2 can stop one response by flow control, and keep the socket writable. So each response has its own write timeout.

use std::sync::atomic::{AtomicU8, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_server::internal::{ActivityFlag, ConnectionPermit, lock};
use tokio::sync::SemaphorePermit;
use tokio::time::sleep;

/// The timeout for request headers, idle connections and blocked writes.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The checks within that time.
const TICKS: u8 = 6;

#[derive(Debug)]
pub(super) struct Activity {
    flag: ActivityFlag,
    /// For each request: 0 while the client waits for the server, and otherwise the ticks since its last progress, from 1.
    requests: Mutex<Vec<Arc<AtomicU8>>>,
    idle_ticks: AtomicU8,
}

/// A request in flight.
#[derive(Debug)]
pub(super) struct RequestGuard {
    activity: Arc<Activity>,
    ticks: Arc<AtomicU8>,
    /// A stream of HTTP/2 counts as a connection of its address.
    pub stream: Option<ConnectionPermit>,
    pub compressor: Option<SemaphorePermit<'static>>,
}

impl Activity {
    pub fn new(flag: ActivityFlag) -> Arc<Self> {
        Arc::new(Self {
            flag,
            requests: Mutex::default(),
            idle_ticks: AtomicU8::new(0),
        })
    }

    pub fn begin(self: &Arc<Self>) -> RequestGuard {
        let (mut requests, ticks) = (lock(&self.requests), Arc::new(AtomicU8::new(0)));
        requests.push(Arc::clone(&ticks));
        self.flag.set_active(true);
        self.idle_ticks.store(0, Relaxed);
        RequestGuard {
            activity: Arc::clone(self),
            ticks,
            stream: None,
            compressor: None,
        }
    }

    /// Waits until the connection has been idle for the timeout, or a response has been blocked for that long.
    pub async fn timed_out(&self) {
        let is_stalled = |ticks: &Arc<AtomicU8>| {
            let before =
                ticks.fetch_update(Relaxed, Relaxed, |ticks| (ticks > 0).then_some(ticks + 1));
            before.is_ok_and(|ticks| ticks > TICKS)
        };
        loop {
            sleep(IDLE_TIMEOUT / u32::from(TICKS)).await;
            let requests = lock(&self.requests);
            if requests.iter().any(is_stalled)
                || (requests.is_empty() && self.idle_ticks.fetch_add(1, Relaxed) == TICKS)
            {
                return;
            }
        }
    }
}

impl RequestGuard {
    /// Records whether the response has bytes that the client must take next.
    pub fn set_writing(&self, is_writing: bool) {
        self.ticks.store(is_writing.into(), Relaxed);
    }
}

impl Drop for RequestGuard {
    fn drop(&mut self) {
        let mut requests = lock(&self.activity.requests);
        requests.retain(|other| !Arc::ptr_eq(other, &self.ticks));
        self.activity.flag.set_active(!requests.is_empty());
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_an_idle_connection_or_a_blocked_response_times_out() {
        let activity = Activity::new(ActivityFlag::default());
        let ends = async || {
            timeout(2 * IDLE_TIMEOUT, activity.timed_out())
                .await
                .is_ok()
        };
        let (waiting, blocked) = (activity.begin(), activity.begin());
        blocked.set_writing(true);
        assert!(ends().await);
        drop(blocked);
        assert!(!ends().await);
        drop(waiting);
        assert!(ends().await);
    }
}
