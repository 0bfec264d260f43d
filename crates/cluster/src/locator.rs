//! Leader discovery: finds the node that leads a database's Raft group, and sends it requests. Without a known leader
//! it tries the replicas in rotation, which also wakes an idle group.

use std::sync::Arc;

use serde::de::DeserializeOwned;

use crate::catalog::ADMIN_GROUP;
use crate::local_node::LocalNode;
use crate::peers::PeerTable;
use crate::protocol::PeerRequest;
use crate::registry::{GroupRegistry, RunningGroup};
use crate::{Error, NodeId, Result, lock};

/// Sends requests to the leader of a group, or to any of its replicas.
#[derive(bonsaidb_core::internal::Inject)]
pub(crate) struct Locator {
    node: Arc<LocalNode>,
    peers: Arc<PeerTable>,
    groups: Arc<GroupRegistry>,
}

impl Locator {
    /// The known leader of a group, unless it is unreachable.
    fn live_leader(&self, running: &RunningGroup) -> Option<NodeId> {
        running
            .group
            .leader()
            .filter(|leader| !self.is_unreachable(*leader))
    }

    /// Whether a group has no known leader, or one whose node has not responded for the election timeout.
    fn needs_election(&self, running: &RunningGroup) -> bool {
        running
            .group
            .leader()
            .is_none_or(|leader| self.node.timing.is_silent(leader))
    }

    /// Whether a call would get no response. A peer that can only send is up, but silent.
    fn is_unreachable(&self, node: NodeId) -> bool {
        self.peers.is_down(node) || self.node.timing.is_silent(node)
    }

    /// Keeps a group awake, and campaigns at once if it lost its leader during quiescence.
    pub fn wake(&self, running: &RunningGroup) {
        if running.group.touch() && self.needs_election(running) {
            running.group.campaign();
        }
    }

    /// Returns the group that a peer addresses, if this node leads it.
    pub fn require_leader(&self, channel: u64) -> Result<Arc<RunningGroup>> {
        let running = self.groups.on_channel(channel)?;
        self.wake(&running);
        Some(running)
            .filter(|running| running.group.is_elected())
            .ok_or(Error::NoLeader)
    }

    /// Calls the remote leader of a group. The call is aborted if the leader changes or goes down.
    pub async fn call_leader<A: DeserializeOwned>(
        &self,
        id: u64,
        request: &PeerRequest<'_>,
    ) -> Result<A> {
        let call = |node| self.node.call(node, request);
        let Ok(running) = self.groups.group(id) else {
            return self.try_next(id, call).await;
        };
        let leader = self.live_leader(&running);
        let is_preferred = || {
            self.groups
                .goal(id)
                .and_then(|goal| goal.leader)
                .is_none_or(|node| node == self.node.id || self.is_unreachable(node))
        };
        if running.group.touch() && self.needs_election(&running) && is_preferred() {
            running.group.campaign();
            return Err(Error::NoLeader);
        }
        let response = async {
            match leader {
                Some(leader) if leader == self.node.id => Err(Error::NoLeader),
                // A node that is being removed may never learn of the next leader.
                Some(leader) if self.groups.catalog().is_assigned(id, self.node.id) => {
                    call(leader).await
                }
                _ if id == ADMIN_GROUP => Err(Error::NoLeader),
                _ => self.try_next(id, call).await,
            }
        };
        let has_changed = || {
            running.group.touch();
            // The first leader that becomes known is usually the node being called.
            let is_called =
                |node| leader.is_none() && node == *lock(&self.groups.routes.get(id).next);
            let current = self.live_leader(&running);
            current != leader && !is_called(current)
        };
        self.node.ticker.abort_if(has_changed, response).await
    }

    /// Calls one peer that may have a database. After a failure, the next call goes to the next candidate.
    pub async fn try_next<T, F>(&self, id: u64, call: impl FnOnce(NodeId) -> F) -> Result<T>
    where
        F: Future<Output = Result<T>>,
    {
        let route = self.groups.routes.get(id);
        let next = *lock(&route.next);
        let node = next
            .or_else(|| self.candidates(id).first().copied())
            .ok_or(Error::NoLeader)?;
        lock(&route.next).get_or_insert(node);
        let is_down = || self.is_unreachable(node);
        let response = if is_down() {
            Err(Error::NoLeader)
        } else {
            self.node.ticker.abort_if(is_down, call(node)).await
        };
        if response.is_err() {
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
        response
    }

    /// The other nodes that may lead a group, the most likely first.
    fn candidates(&self, id: u64) -> Vec<NodeId> {
        let catalog = self.groups.catalog();
        let goal = self.groups.goal(id).unwrap_or_default();
        let mut nodes = goal.nodes;
        nodes.extend(catalog.origins.get(&id).and_then(|origin| origin.source));
        if let Some(listing) = catalog.layout.databases.get(&id) {
            nodes.extend(self.peers.with_replica(&listing.name, |_| true));
        }
        nodes.retain(|node| *node != self.node.id && !self.is_unreachable(*node));
        let mut nodes = Vec::from_iter(nodes);
        nodes.sort_by_key(|node| (Some(*node) != goal.leader, !goal.voters.contains(node)));
        nodes
    }
}
