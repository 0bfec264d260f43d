//! The slow-request log: a warning for each slow request, and a ring buffer of the most recent ones.
//!
//! Entries name the operation, database and collection, but never ids, keys or contents.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::{Duration, SystemTime};

use super::Protocol;
use bonsaidb_engine::sync::lock;

/// The duration above which a request is slow.
pub(crate) const SLOW_THRESHOLD: Duration = Duration::from_millis(250);
/// The size of the ring buffer.
const CAPACITY: usize = 50;

/// An entry of the slow-request log.
#[derive(Clone, Debug)]
pub struct SlowRequest {
    pub ended_at: SystemTime,
    pub protocol: Protocol,
    pub operation: &'static str,
    pub database: Option<String>,
    /// The collection, or the view with its collection.
    pub collection: Option<String>,
    pub time: Duration,
}

/// The most recent entries, oldest first.
#[derive(Debug, Default)]
pub struct SlowRequests(Mutex<VecDeque<SlowRequest>>);

impl SlowRequests {
    /// Logs and records a request.
    pub fn add(&self, request: SlowRequest) {
        tracing::warn!(
            db.system.name = "bonsaidb",
            db.operation.name = request.operation,
            db.namespace = request.database,
            db.collection.name = request.collection,
            network.protocol.name = request.protocol.label(),
            milliseconds = u64::try_from(request.time.as_millis()).unwrap_or(u64::MAX),
            "slow request"
        );
        let mut recent = lock(&self.0);
        if recent.len() == CAPACITY {
            recent.pop_front();
        }
        recent.push_back(request);
    }

    /// Returns the entries, slowest first.
    pub fn slowest(&self) -> Vec<SlowRequest> {
        let recent = lock(&self.0);
        let mut recent = recent.iter().cloned().collect::<Vec<_>>();
        recent.sort_by_key(|request| std::cmp::Reverse(request.time));
        recent
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_recent_requests_are_listed_slowest_first() {
        let slow = SlowRequests::default();
        for seconds in 0..60 {
            slow.add(SlowRequest {
                ended_at: SystemTime::now(),
                protocol: Protocol::Http,
                operation: "GET /db",
                database: None,
                collection: None,
                time: Duration::from_secs(seconds),
            });
        }
        let slowest = slow.slowest();
        let seconds = slowest.iter().map(|request| request.time.as_secs());
        assert!(seconds.eq((10..60).rev()));
    }
}
