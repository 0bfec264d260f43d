//! Nodes greet each other twice a second. So each knows who is there and how far, and hears of new members and epochs without a leader.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tokio::time::timeout;

use crate::epoch::Lineage;
use crate::local_node::LocalNode;
use crate::member::MemberList;
use crate::mesh::Lane;
use crate::node_file::Members;
use crate::peers::{Greeting, PeerTable};
use crate::registry::{GroupRegistry, Running};
use crate::replica_files::ReplicaFiles;
use crate::roster::{Changes, Roster};
use crate::tasks::Offload;
use crate::{NodeId, NodeStatus, ReplicaStatus, lock};

/// For how long a node may take to answer a greeting.
const ANSWERED: Duration = Duration::from_secs(1);

/// Sends and serves heartbeats.
pub(crate) struct Gossip {
    node: Arc<LocalNode>,
    peers: Arc<PeerTable>,
    files: Arc<ReplicaFiles>,
    groups: Arc<GroupRegistry>,
    roster: Mutex<Roster>,
}

impl Gossip {
    pub fn new(
        node: &Arc<LocalNode>,
        peers: &Arc<PeerTable>,
        files: &Arc<ReplicaFiles>,
        groups: &Arc<GroupRegistry>,
    ) -> Arc<Self> {
        Arc::new(Self {
            node: Arc::clone(node),
            peers: Arc::clone(peers),
            files: Arc::clone(files),
            groups: Arc::clone(groups),
            roster: Mutex::default(),
        })
    }

    fn greeting(&self, to: NodeId, changes: impl FnOnce() -> Changes) -> Greeting {
        let (has, its_members) = self.peers.versions(to).unzip();
        let (lineage, members) = {
            let state = &self.node.file().state;
            // An epoch that is being founded does not know its forks yet.
            let lineage = if state.transition.is_some() {
                Lineage::default()
            } else {
                state.lineage.clone()
            };
            let version = state.members.version;
            let list = if its_members < Some(version) {
                state.members.list.clone()
            } else {
                MemberList::new()
            };
            (lineage, Members { version, list })
        };
        Greeting {
            node: self.node.id,
            run: self.node.run,
            lineage,
            members,
            status: self.own_status(),
            has: has.unwrap_or_default(),
            changes: changes(), // After the status: a node that is fit has started all its groups.
        }
    }

    pub async fn greet(&self, node: NodeId) {
        let begun = Instant::now();
        let greeting = self.greeting(node, Changes::default);
        let greeted = self.node.mesh.call(node, Lane::Gossip, &greeting);
        if let Ok(Ok(greeting)) = timeout(ANSWERED, greeted).await {
            self.peers.record(greeting, true);
        } else if self.peers.mark_down(node, begun) {
            tracing::warn!(node = format!("{node:016x}"), "a node does not answer");
        }
    }

    pub async fn greet_all(&self) {
        join_all(self.node.others().map(|node| self.greet(node))).await;
    }

    pub fn answer_greeting(&self, greeting: Greeting) -> Greeting {
        let (node, (run, version)) = (greeting.node, greeting.has);
        if self.peers.record(greeting, false) {
            // The connection to its last process would take seconds to time out.
            self.node.mesh.disconnect(node);
        }
        let known = if run == self.node.run { version } else { 0 };
        self.greeting(node, || self.roster().since(known))
    }

    /// Takes note of the newest members that `_admin` or another node knows.
    pub async fn note_members(&self) {
        let mut newest = self.peers.newest_members();
        if let Ok(admin) = self.groups.admin() {
            let (entry, list) = admin.group.committed_members();
            let version = (admin.epoch, entry.index.as_u64());
            if entry.term >= admin.epoch.first_term() && version > newest.version {
                newest = Members { version, list };
            }
        }
        if newest.version > self.node.file().state.members.version {
            let noted = self
                .node
                .offload(|node| node.update_file(|state| state.note_members(newest)));
            if let Err(error) = noted.await {
                tracing::debug!(%error, "the members of the cluster are not noted");
            }
        }
    }

    /// Without its replicas.
    pub fn own_status(&self) -> NodeStatus {
        NodeStatus {
            is_up: true,
            is_fit: self.groups.is_fit(),
            silent_for: Some(Duration::ZERO),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            set_aside: self.files.aside_folders(),
            ..NodeStatus::default()
        }
    }

    /// The replicas of this node as they are now.
    pub fn roster(&self) -> MutexGuard<'_, Roster> {
        let mut roster = lock(&self.roster);
        let (groups, failed) = (self.groups.running(), self.groups.failed().clone());
        for running in groups
            .iter()
            .filter(|running| !failed.contains(&running.database))
        {
            let group = &running.group;
            let is_unchanged = |told: &ReplicaStatus| {
                told.is_asleep
                    && told.has_copy
                    && !told.has_failed
                    && told.copied.is_none()
                    && told.lag.values().all(|lag| *lag == 0)
                    && told.applied == group.progress().0.index.as_u64()
                    && told.is_leading == group.is_leading()
                    && group.received().is_none()
            };
            if !(group.is_asleep() && roster.get(&running.database).is_some_and(is_unchanged)) {
                roster.set(&running.database, self.replica_status(running));
            }
        }
        for database in &failed {
            roster.set(
                database,
                ReplicaStatus {
                    has_failed: true,
                    ..ReplicaStatus::default()
                },
            );
        }
        let names = groups
            .iter()
            .map(|running| &*running.database)
            .collect::<std::collections::HashSet<_>>();
        roster.retain(|name| names.contains(name) || failed.contains(name));
        roster
    }

    fn replica_status(&self, running: &Running) -> ReplicaStatus {
        let group = &running.group;
        let (is_asleep, (applied, last)) = (group.is_asleep(), group.progress());
        let (applied, replicated) = (applied.index.as_u64(), group.replicated().into_iter());
        ReplicaStatus {
            voters: group.voters(),
            voter_sets: group.voter_sets(),
            is_changing: group.is_changing(),
            is_leading: group.is_leading(),
            is_asleep,
            has_copy: running.has_copy(self.node.id) && !running.is_arriving(),
            has_failed: group.is_over() || lock(&running.copy_error).is_some(),
            bytes: group.replica().bytes(),
            copied: group.received(),
            term: last.term,
            last: last.index.as_u64(),
            applied,
            lag: replicated
                .map(|(node, has)| (node, applied.saturating_sub(has)))
                .collect(),
        }
    }
}
