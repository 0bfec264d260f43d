//! How a node finds the leader of a group. One that is not in the group, or knows no leader, tries the nodes in turn, which wakes them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex};

use serde::de::DeserializeOwned;
use tokio::time::sleep;

use crate::mesh::Purpose;
use crate::node::running::Running;
use crate::node::{ADMIN_GROUP, RETRY, Shared};
use crate::{Error, NodeId, lock};

/// What a node remembers of a database, whether it has a replica or not.
#[derive(Default)]
pub(in crate::node) struct Route {
    /// How far the leader was when it last answered a write that this node had forwarded.
    pub written: AtomicU64,
    /// Whether that covers the writes from before this node started.
    pub is_seeded: AtomicBool,
    /// Whether another node is asked to tell of the next commit.
    pub is_watched: AtomicBool,
    /// The node that is asked next.
    next: Mutex<Option<NodeId>>,
}

#[derive(Default)]
pub(in crate::node) struct Routes(Mutex<BTreeMap<u64, Arc<Route>>>);

impl Routes {
    pub fn get(&self, id: u64) -> Arc<Route> {
        Arc::clone(lock(&self.0).entry(id).or_default())
    }

    pub fn forget(&self, id: u64) {
        lock(&self.0).remove(&id);
    }

    pub fn clear(&self) {
        lock(&self.0).clear();
    }
}

impl Shared {
    /// The leader that a group knows, unless it is missing.
    pub(in crate::node) fn live_leader(&self, running: &Running) -> Option<NodeId> {
        running
            .group
            .leader()
            .filter(|leader| !self.peers.is_down(*leader))
    }

    /// Keeps a group awake. One that has slept through the loss of its leader elects this node at once.
    pub(in crate::node) async fn wake(&self, running: &Running) {
        if running.group.note_use() && self.live_leader(running).is_none() {
            running.group.campaign().await;
        }
    }

    /// The group that another node takes this one for the leader of.
    pub(in crate::node) async fn led(&self, channel: u64) -> Result<Arc<Running>, Error> {
        let running = self.on_channel(channel)?;
        self.wake(&running).await;
        Some(running)
            .filter(|running| running.group.leader() == Some(self.id))
            .ok_or(Error::NoLeader)
    }

    /// Asks another node that leads a group, and waits for as long as that one leads and answers greetings.
    pub(in crate::node) async fn ask_leader<A: DeserializeOwned>(
        &self,
        id: u64,
        ask: &[u8],
    ) -> Result<A, Error> {
        let call = |node| async move { Ok(self.common.mesh.call(node, Purpose::Ask, ask).await?) };
        let Ok(running) = self.group(id) else {
            return self.try_next(id, call).await;
        };
        let leader = self.live_leader(&running);
        let is_preferred = || {
            self.goal(id)
                .and_then(|goal| goal.leader)
                .is_none_or(|node| node == self.id || self.peers.is_down(node))
        };
        if running.group.note_use() && leader.is_none() && is_preferred() {
            running.group.campaign().await;
            return Err(Error::NoLeader);
        }
        let asked = async {
            match leader {
                Some(leader) if leader == self.id => Err(Error::NoLeader),
                // A node that is being removed may not hear of the next one.
                Some(leader) if self.known().is_for(id, self.id) => call(leader).await,
                _ if id == ADMIN_GROUP => Err(Error::NoLeader),
                _ => self.try_next(id, call).await,
            }
        };
        let has_changed = || {
            running.group.note_use();
            // The first leader that it hears of is most often the node that is being asked.
            leader.is_some() && self.live_leader(&running) != leader
        };
        unless(has_changed, asked).await
    }

    /// Asks one of the other nodes that may have a database. If that fails, the next call asks the next one.
    pub(in crate::node) async fn try_next<T, F>(
        &self,
        id: u64,
        ask: impl FnOnce(NodeId) -> F,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let route = self.routes.get(id);
        let known = *lock(&route.next);
        let node = known
            .or_else(|| self.candidates(id).first().copied())
            .ok_or(Error::NoLeader)?;
        lock(&route.next).get_or_insert(node);
        let answer = unless(|| self.peers.is_down(node), ask(node)).await;
        if answer.is_err() {
            let following = self
                .candidates(id)
                .into_iter()
                .skip_while(|other| *other != node)
                .nth(1);
            let mut next = lock(&route.next);
            if *next == Some(node) {
                *next = following;
            }
        }
        answer
    }

    /// The other nodes that may lead a group, the most likely first.
    fn candidates(&self, id: u64) -> Vec<NodeId> {
        let (known, goal) = (self.known(), self.goal(id).unwrap_or_default());
        let mut nodes = goal.nodes;
        nodes.extend(known.origins.get(&id).and_then(|origin| origin.source));
        if let Some(listing) = known.layout.databases.get(&id) {
            nodes.extend(self.peers.with_replica(&listing.name, |_| true));
        }
        nodes.retain(|node| *node != self.id && !self.peers.is_down(*node));
        let mut nodes = Vec::from_iter(nodes);
        nodes.sort_by_key(|node| (Some(*node) != goal.leader, !goal.voters.contains(node)));
        nodes
    }
}

/// Waits for an answer, unless there is no point in it any more.
pub(in crate::node) async fn unless<T>(
    is_futile: impl Fn() -> bool,
    answer: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let futile = async {
        while !is_futile() {
            sleep(RETRY * 2).await;
        }
    };
    tokio::select! {
        biased;
        () = futile => Err(Error::NoLeader),
        answer = answer => answer.map_err(|_| Error::NoLeader),
    }
}
