//! Gossip: nodes exchange heartbeats twice a second. They spread liveness, replica status, members and epochs without a
//! leader.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::Instant;

use crate::catalog::ADMIN_GROUP;
use crate::epoch::Lineage;
use crate::local_node::LocalNode;
use crate::member::MemberList;
use crate::mesh::{Call, Lane, StreamKind, encode};
use crate::node_file::Members;
use crate::peers::{Heartbeat, PeerTable};
use crate::placement::Placement;
use crate::registry::{GroupRegistry, RunningGroup};
use crate::replica_files::ReplicaFiles;
use crate::roster::{Roster, RosterDelta};
use crate::tasks::Offload;
use crate::timing::ELECTION_TIMEOUT;
use crate::{NodeId, NodeStatus, ReplicaStatus, lock};

/// The first heartbeat after a start takes four round trips, of which none is measured yet.
const FIRST_TIMEOUT: Duration = Duration::from_millis(3_500);

/// Sends and serves heartbeats.
#[derive(bonsaidb_core::internal::Inject)]
pub(crate) struct Gossip {
    node: Arc<LocalNode>,
    peers: Arc<PeerTable>,
    files: Arc<ReplicaFiles>,
    groups: Arc<GroupRegistry>,
    roster: Mutex<Roster>,
    /// Whether each peer was last logged as up.
    logged: Mutex<BTreeMap<NodeId, bool>>,
}

impl Gossip {
    fn heartbeat(&self, to: NodeId, changes: impl FnOnce() -> RosterDelta) -> Heartbeat {
        let (roster_version, members_version) = self.peers.versions(to).unzip();
        let (lineage, members) = {
            let state = &self.node.file().state;
            // The forks of an epoch are unknown until its transition is complete.
            let lineage = if state.transition.is_some() {
                Lineage::default()
            } else {
                state.lineage.clone()
            };
            let version = state.members.version;
            let list = if members_version < Some(version) {
                state.members.list.clone()
            } else {
                MemberList::new()
            };
            (lineage, Members { version, list })
        };
        Heartbeat {
            node: self.node.id,
            incarnation: self.node.incarnation,
            lineage,
            members,
            status: self.local_status(),
            heard: self.peers.heard(),
            roster_version: roster_version.unwrap_or_default(),
            changes: changes(), // Read after the status: an eligible node has started all its groups.
        }
    }

    pub async fn send_heartbeat(&self, node: NodeId) {
        let (begun, LocalNode { mesh, timing, .. }) = (Instant::now(), &*self.node);
        let response = async {
            let opened = mesh.open(node, StreamKind::Rpc(Lane::Gossip)).await; // It may wait for a handshake.
            let stream = opened.inspect_err(|error| {
                if error.kind() == ErrorKind::ConnectionRefused {
                    timing.record_refusal(node);
                }
            })?;
            let (heartbeat, sent) = (self.heartbeat(node, RosterDelta::default), Instant::now());
            let response = Call::start(stream, encode(&heartbeat)?)
                .await?
                .receive()
                .await;
            response.inspect(|_| timing.record(node, sent.elapsed()))
        };
        let is_first =
            begun < self.node.started + FIRST_TIMEOUT && self.peers.versions(node).is_none();
        let time = if is_first {
            FIRST_TIMEOUT
        } else {
            ELECTION_TIMEOUT
        };
        match timing.timeout(time, response).await {
            Ok(Ok(heartbeat)) => {
                self.record(heartbeat, true);
                self.log_change(node, None);
            }
            Ok(Err(error)) | Err(error) => {
                if self.peers.mark_down(node, begun) {
                    self.log_change(node, Some(&error));
                }
            }
        }
    }

    /// Only a response is logged as a recovery, since a peer that can only send would flap.
    fn log_change(&self, id: NodeId, failure: Option<&io::Error>) {
        let is_up = failure.is_none();
        if lock(&self.logged).insert(id, is_up) == Some(is_up) || self.node.is_stopping() {
            return;
        }
        let node = format!("{id:016x}");
        let address = self.node.members().remove(&id).map(|member| member.address);
        if let Some(error) = failure {
            tracing::warn!(node, address, %error, "a peer is down");
        } else {
            tracing::info!(node, address, "a peer is up");
        }
    }

    /// Records a heartbeat, and wakes the control loops if it has news.
    fn record(&self, heartbeat: Heartbeat, is_response: bool) {
        let (epoch, eligible) = (self.node.epoch(), self.peers.eligible());
        let is_ahead = heartbeat.lineage.id() > epoch
            || heartbeat.members.version > self.node.file().state.members.version;
        self.peers.record(heartbeat, is_response);
        if is_ahead || self.peers.eligible() != eligible {
            self.node.changes.notify();
        }
    }

    pub async fn broadcast_heartbeat(&self) {
        join_all(self.node.others().map(|node| self.send_heartbeat(node))).await;
    }

    pub fn serve_heartbeat(&self, heartbeat: Heartbeat) -> Heartbeat {
        let (node, (incarnation, version)) = (heartbeat.node, heartbeat.roster_version);
        let known = self.peers.versions(node).map(|((known, _), _)| known);
        if known != Some(heartbeat.incarnation) {
            self.node.timing.record_start(node);
        }
        self.record(heartbeat, false);
        let since = if incarnation == self.node.incarnation {
            version
        } else {
            0
        };
        self.heartbeat(node, || self.roster().since(since))
    }

    /// Persists the newest member list that `_admin` or a peer has.
    pub async fn update_members(&self) {
        let mut newest = self.peers.newest_members();
        if let Ok(admin) = self.groups.admin() {
            let (entry, list) = admin.group.committed_members();
            let version = (admin.epoch, entry.index.as_u64());
            if entry.term >= admin.epoch.first_term() && version > newest.version {
                newest = Members { version, list };
            }
        }
        if newest.version > self.node.file().state.members.version {
            let persisted = self
                .node
                .offload(|node| node.update_file(|state| state.update_members(newest)));
            if let Err(error) = persisted.await {
                tracing::debug!(%error, "the members of the cluster cannot be persisted");
            }
        }
    }

    /// The status of this node, without its replicas.
    pub fn local_status(&self) -> NodeStatus {
        let (peers, position) = match self.groups.catalog().layout.settings.failover_after {
            Some(_) => (self.peers.liveness(), self.position()),
            None => (BTreeMap::new(), None),
        };
        NodeStatus {
            peers,
            position,
            is_up: true,
            is_eligible: self.groups.is_eligible(),
            has_stuck_log: self.groups.watchdog().is_stuck(),
            heartbeat_age: Some(Duration::ZERO),
            leader_changes: self.groups.leader_changes(),
            election_timeout: self.node.timing.election_timeout(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            quarantined: self.files.quarantine_folders(),
            ..NodeStatus::default()
        }
    }

    /// The rank of this node as a successor. It has none unless it has all data that a new epoch would take over.
    fn position(&self) -> Option<(u64, u64)> {
        let catalog = self.groups.catalog();
        let has_failed = !self.groups.failed().is_empty();
        if has_failed
            || self.groups.watchdog().is_stuck()
            || catalog.layout.is_leaving(self.node.id)
        {
            return None;
        }
        let length = |id| {
            let running = self.groups.group(id).ok()?;
            let is_complete = running.is_initialized()
                && !running.is_catching_up()
                && !running.group.is_terminated();
            is_complete.then(|| running.group.progress().1.index.as_u64())
        };
        let databases = catalog.layout.databases.iter();
        let following =
            databases.filter(|(_, database)| database.placement == Placement::default());
        length(ADMIN_GROUP).zip(following.map(|(id, _)| length(*id)).sum())
    }

    /// Refreshes and returns the status of this node's replicas.
    pub fn roster(&self) -> MutexGuard<'_, Roster> {
        let mut roster = lock(&self.roster);
        let (groups, failed) = (self.groups.running(), self.groups.failed().clone());
        for running in groups
            .iter()
            .filter(|running| !failed.contains(&running.database))
        {
            let group = &running.group;
            let is_unchanged = |last: &ReplicaStatus| {
                last.is_quiesced
                    && last.is_initialized
                    && !last.has_failed
                    && last.is_refused == running.is_refused()
                    && last.snapshot_progress.is_none()
                    && last.lag.values().all(|lag| *lag == 0)
                    && last.applied == group.progress().0.index.as_u64()
                    && last.is_leading == group.is_leading()
                    && group.snapshot_progress().is_none()
            };
            if !(group.is_quiesced() && roster.get(&running.database).is_some_and(is_unchanged)) {
                roster.set(&running.database, Self::replica_status(running));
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

    fn replica_status(running: &RunningGroup) -> ReplicaStatus {
        let group = &running.group;
        let (is_quiesced, (applied, last)) = (group.is_quiesced(), group.progress());
        let (applied, replicated) = (applied.index.as_u64(), group.match_indexes().into_iter());
        ReplicaStatus {
            voters: group.voters(),
            voter_sets: group.voter_sets(),
            is_changing: group.is_changing(),
            is_leading: group.is_leading(),
            is_quiesced,
            is_initialized: running.is_initialized() && !running.is_catching_up(),
            has_failed: group.is_terminated() || lock(&running.snapshot_error).is_some(),
            is_refused: running.is_refused(),
            bytes: group.replica().bytes(),
            snapshot_progress: group.snapshot_progress(),
            term: last.term,
            last: last.index.as_u64(),
            applied,
            lag: replicated
                .map(|(node, matched)| (node, applied.saturating_sub(matched)))
                .collect(),
        }
    }
}
