//! The request routing state that a node keeps for each database: the Raft log index of its last forwarded write (for
//! read-your-writes), and the peer to try next when it knows no leader.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use crate::{NodeId, lock};

/// The routing state of a database, with or without a local replica.
#[derive(Default)]
pub(crate) struct RouteState {
    /// The leader's applied index at the last write that this node forwarded.
    written: AtomicU64,
    /// Whether that covers the writes from before this node started.
    pub is_seeded: AtomicBool,
    /// Whether a long poll for the next commit is in flight.
    pub is_watched: AtomicBool,
    /// The peer to try next.
    pub next: Mutex<Option<NodeId>>,
    /// The node that has served the last read, and the number of times that it was another than before.
    reader: Mutex<(NodeId, u64)>,
}

impl RouteState {
    pub fn record_read(&self, node: NodeId) {
        let (last, switches) = &mut *lock(&self.reader);
        *switches += u64::from(std::mem::replace(last, node) != node);
    }

    pub fn replica_switches(&self) -> u64 {
        lock(&self.reader).1
    }

    pub fn written(&self) -> u64 {
        self.written.load(Ordering::Acquire)
    }

    pub fn advance(&self, index: u64) {
        self.written.fetch_max(index, Ordering::AcqRel);
    }
}

#[derive(Default)]
pub(crate) struct Routes(Mutex<BTreeMap<u64, Arc<RouteState>>>);

impl Routes {
    pub fn get(&self, id: u64) -> Arc<RouteState> {
        Arc::clone(lock(&self.0).entry(id).or_default())
    }

    pub fn remove(&self, id: u64) {
        lock(&self.0).remove(&id);
    }

    pub fn clear(&self) {
        lock(&self.0).clear();
    }
}
