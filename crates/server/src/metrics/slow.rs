//! Requests that took long: each is a warning, and the last ones are kept for those who look after the server.
//!
//! They say what was done, and to which database and collection: never ids, keys or contents.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::{Duration, SystemTime};

use super::Protocol;
use crate::sync::lock;

/// From when on a request is slow.
pub(crate) const SLOW_THRESHOLD: Duration = Duration::from_millis(250);
/// How many are kept.
const CAPACITY: usize = 50;

/// A request that took long.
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

/// The last ones, the newest last.
#[derive(Debug, Default)]
pub(super) struct SlowRequests(Mutex<VecDeque<SlowRequest>>);

impl SlowRequests {
    /// Warns of a request, and keeps it.
    pub fn add(&self, request: SlowRequest) {
        tracing::warn!(
            db.system.name = "bonsaidb",
            db.operation.name = request.operation,
            db.namespace = request.database,
            db.collection.name = request.collection,
            network.protocol.name = request.protocol.label(),
            milliseconds = u64::try_from(request.time.as_millis()).unwrap_or(u64::MAX),
            "a request took long"
        );
        let mut recent = lock(&self.0);
        if recent.len() == CAPACITY {
            recent.pop_front();
        }
        recent.push_back(request);
    }

    /// Returns those that are kept, the slowest first.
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
