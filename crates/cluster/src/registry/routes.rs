//! The routing state of each database: the read-your-writes index, and the peer to try next.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex};

use crate::{NodeId, lock};

/// What a node remembers of a database, whether it has a replica or not.
#[derive(Default)]
pub(crate) struct RouteState {
    /// How far the leader was when it last answered a write that this node had forwarded.
    pub written: AtomicU64,
    /// Whether that covers the writes from before this node started.
    pub is_seeded: AtomicBool,
    /// Whether another node is asked to tell of the next commit.
    pub is_watched: AtomicBool,
    /// The node that is asked next.
    pub next: Mutex<Option<NodeId>>,
}

#[derive(Default)]
pub(crate) struct Routes(Mutex<BTreeMap<u64, Arc<RouteState>>>);

impl Routes {
    pub fn get(&self, id: u64) -> Arc<RouteState> {
        Arc::clone(lock(&self.0).entry(id).or_default())
    }

    pub fn forget(&self, id: u64) {
        lock(&self.0).remove(&id);
    }

    pub fn clear(&self) {
        lock(&self.0).clear();
    }
}
