//! The peer table: the last heartbeat of each other node, and whether it is up.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use bonsaidb_core::serialization;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use tokio::time::Instant;

use crate::epoch::{EpochId, Lineage};
use crate::member::MemberList;
use crate::node_file::Members;
use crate::placement::Nodes;
use crate::roster::{Roster, RosterDelta};
use crate::{NodeId, NodeStatus, ReplicaStatus, lock};

#[derive(Serialize, Deserialize)]
pub(crate) struct Heartbeat {
    pub node: NodeId,
    pub incarnation: u64,
    pub lineage: Lineage,
    /// The list is empty if the receiver has this version.
    pub members: Members,
    #[serde(serialize_with = "by_names", deserialize_with = "from_names")]
    pub status: NodeStatus,
    /// The receiver's incarnation, and the version of its roster that the sender has.
    pub roster_version: (u64, u64),
    /// In a response: the changes since that version.
    #[serde(serialize_with = "by_names", deserialize_with = "from_names")]
    pub changes: RosterDelta,
    /// The time since the sender has heard each of its live peers.
    pub heard: BTreeMap<NodeId, Duration>,
}

/// Encodes with field names, so that versions with different fields interoperate in a rolling upgrade.
fn by_names<S: Serializer>(status: &impl Serialize, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_bytes(&serialization::to_vec(status).map_err(ser::Error::custom)?)
}

fn from_names<'a, D: Deserializer<'a>, T: DeserializeOwned>(from: D) -> Result<T, D::Error> {
    serialization::from_slice(<&[u8]>::deserialize(from)?).map_err(de::Error::custom)
}

struct PeerState {
    seen_at: Instant,
    heartbeat: Heartbeat,
    roster: Roster,
    is_up: bool,
}

/// The last known state of each peer.
#[derive(Default)]
pub(crate) struct PeerTable(Mutex<BTreeMap<NodeId, PeerState>>);

impl PeerTable {
    pub fn newest_lineage(&self) -> Lineage {
        self.newest(
            |heartbeat| &heartbeat.lineage,
            |lineage| (lineage.id(), lineage.provisional().is_none()),
        )
    }

    /// Whether any peer has reported this epoch.
    pub fn has_adopted(&self, epoch: EpochId) -> bool {
        lock(&self.0)
            .values()
            .any(|peer| peer.heartbeat.lineage.id() == epoch)
    }

    /// The peers that this node has heard since its start, and whether each is up.
    pub fn liveness(&self) -> BTreeMap<NodeId, bool> {
        lock(&self.0)
            .iter()
            .map(|(node, peer)| (*node, peer.is_up))
            .collect()
    }

    pub fn newest_members(&self) -> Members {
        self.newest(|heartbeat| &heartbeat.members, |members| members.version)
    }

    /// The maximum of a value over the peers' last heartbeats.
    fn newest<T: Clone + Default, K: Ord>(&self, of: fn(&Heartbeat) -> &T, key: fn(&&T) -> K) -> T {
        let peers = lock(&self.0);
        let all = peers.values().map(|peer| of(&peer.heartbeat));
        all.max_by_key(key).cloned().unwrap_or_default()
    }

    /// Whether the last heartbeat to a node failed.
    pub fn is_down(&self, node: NodeId) -> bool {
        lock(&self.0).get(&node).is_some_and(|peer| !peer.is_up)
    }

    /// The time that a node has been down, counted from `started` if it was never seen.
    pub fn downtime(&self, node: NodeId, started: Instant) -> Option<Duration> {
        let peers = lock(&self.0);
        peers
            .get(&node)
            .map_or(Some(started), |peer| (!peer.is_up).then_some(peer.seen_at))
            .map(|seen_at| seen_at.elapsed())
    }

    /// The time since the last heartbeat of each live peer.
    pub fn heard(&self) -> BTreeMap<NodeId, Duration> {
        let peers = lock(&self.0);
        let up = peers.iter().filter(|(_, peer)| peer.is_up);
        up.map(|(node, peer)| (*node, peer.seen_at.elapsed()))
            .collect()
    }

    /// Whether the leader of some database is down for this node, although a peer has heard it over `margin` later.
    pub fn lacks_link_to_leader(&self, margin: Duration) -> bool {
        let peers = lock(&self.0);
        peers
            .iter()
            .filter(|(_, peer)| !peer.is_up)
            .any(|(node, down)| {
                let is_witness = |peer: &PeerState| {
                    let later = peer.seen_at.saturating_duration_since(down.seen_at);
                    peer.is_up
                        && peer
                            .heartbeat
                            .heard
                            .get(node)
                            .is_some_and(|age| later.saturating_sub(*age) > margin)
                };
                peers.values().any(is_witness) && down.roster.leads_any()
            })
    }

    /// Whether any live peer lacks a lease of this epoch.
    pub fn is_any_starting(&self, epoch: EpochId) -> bool {
        !self
            .up(|peer| !peer.heartbeat.status.is_eligible || peer.heartbeat.lineage.id() != epoch)
            .is_empty()
    }

    pub fn eligible(&self) -> Nodes {
        self.up(|peer| peer.heartbeat.status.is_eligible && !peer.heartbeat.status.has_stuck_log)
    }

    /// The live peers with a matching replica.
    pub fn with_replica(
        &self,
        database: &str,
        predicate: impl Fn(&ReplicaStatus) -> bool,
    ) -> Nodes {
        self.up(|peer| peer.roster.get(database).is_some_and(&predicate))
    }

    /// The live peers that claim to lead a database.
    pub fn leaders_of(&self, database: &str) -> Nodes {
        self.with_replica(database, |replica| replica.is_leading)
    }

    fn up(&self, predicate: impl Fn(&PeerState) -> bool) -> Nodes {
        lock(&self.0)
            .iter()
            .filter(|(_, peer)| peer.is_up && predicate(peer))
            .map(|(node, _)| *node)
            .collect()
    }

    /// The incarnation and roster version of a peer, and the version of its member list.
    pub fn versions(&self, node: NodeId) -> Option<((u64, u64), (EpochId, u64))> {
        let peers = lock(&self.0);
        let peer = peers.get(&node)?;
        let roster = (peer.heartbeat.incarnation, peer.roster.version());
        Some((roster, peer.heartbeat.members.version))
    }

    /// Marks a peer as down, unless it was seen after `since`. Returns whether that is a change.
    pub fn mark_down(&self, node: NodeId, since: Instant) -> bool {
        lock(&self.0)
            .get_mut(&node)
            .is_some_and(|peer| peer.seen_at < since && std::mem::take(&mut peer.is_up))
    }

    pub fn retain(&self, members: &MemberList) {
        lock(&self.0).retain(|node, _| members.contains_key(node));
    }

    /// Only a response carries the roster, so only a response makes a node eligible: the roster of an eligible node is
    /// trusted.
    pub fn record(&self, mut heartbeat: Heartbeat, is_response: bool) {
        let mut peers = lock(&self.0);
        let same_incarnation = peers
            .get_mut(&heartbeat.node)
            .filter(|peer| peer.heartbeat.incarnation == heartbeat.incarnation);
        let was_eligible = |peer: &&mut PeerState| peer.is_up && peer.heartbeat.status.is_eligible;
        heartbeat.status.is_eligible &=
            is_response || same_incarnation.as_ref().is_some_and(was_eligible);
        let mut roster = same_incarnation
            .map(|peer| std::mem::take(&mut peer.roster))
            .unwrap_or_default();
        roster.apply(std::mem::take(&mut heartbeat.changes));
        let peer = PeerState {
            seen_at: Instant::now(),
            heartbeat,
            roster,
            is_up: true,
        };
        peers.insert(peer.heartbeat.node, peer);
    }

    pub fn status(&self, node: NodeId) -> NodeStatus {
        lock(&self.0)
            .get(&node)
            .map_or_else(NodeStatus::default, |peer| NodeStatus {
                is_up: peer.is_up,
                heartbeat_age: Some(peer.seen_at.elapsed()),
                replicas: peer.roster.all(),
                ..peer.heartbeat.status.clone()
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mesh::{decode, encode};

    #[tokio::test(start_paused = true)]
    async fn a_lost_link_to_a_leader_differs_from_a_dead_leader() {
        let second = Duration::from_secs(1);
        let heartbeat = |node, is_leading, heard| {
            let mut roster = Roster::default();
            roster.set(
                "notes",
                ReplicaStatus {
                    is_leading,
                    ..ReplicaStatus::default()
                },
            );
            Heartbeat {
                node,
                incarnation: 0,
                lineage: Lineage::default(),
                members: Members::default(),
                status: NodeStatus::default(),
                roster_version: (0, 0),
                changes: roster.since(0),
                heard,
            }
        };
        for (is_leading, is_alive) in [(true, true), (true, false), (false, true)] {
            let (own, witness) = (PeerTable::default(), PeerTable::default());
            let hear =
                |table: &PeerTable| table.record(heartbeat(1, is_leading, BTreeMap::new()), true);
            hear(&own);
            hear(&witness);
            tokio::time::advance(second * 2).await;
            own.mark_down(1, Instant::now());
            if is_alive {
                hear(&witness);
            }
            own.record(heartbeat(2, false, witness.heard()), true);
            assert_eq!(own.lacks_link_to_leader(second), is_leading && is_alive);
            hear(&own);
            assert!(!own.lacks_link_to_leader(second));
        }
    }

    /// Regression: a forced failover could overlook the newest replica of a node that had just started.
    #[test]
    fn a_node_is_eligible_only_once_its_roster_has_arrived() {
        let heartbeat = |incarnation| Heartbeat {
            node: 1,
            incarnation,
            lineage: Lineage::default(),
            members: Members::default(),
            status: NodeStatus {
                is_eligible: true,
                ..NodeStatus::default()
            },
            roster_version: (0, 0),
            changes: RosterDelta::default(),
            heard: BTreeMap::new(),
        };
        let peers = PeerTable::default();
        for (incarnation, is_response, is_eligible) in [
            (1, false, false),
            (1, true, true),
            (1, false, true),
            (2, false, false),
        ] {
            peers.record(heartbeat(incarnation), is_response);
            assert_eq!(peers.eligible().contains(&1), is_eligible);
        }
    }

    /// Regression: an added field made nodes of different versions report each other as down.
    #[test]
    fn a_heartbeat_with_unknown_fields_is_decoded() {
        #[derive(Serialize)]
        struct Later {
            region: Vec<&'static str>,
            version: &'static str,
        }
        let status = serialization::to_vec(&Later {
            region: vec!["north"],
            version: "9.0.0",
        })
        .unwrap();
        let sent = encode(&(
            1_u64,
            2_u64,
            Lineage::default(),
            Members::default(),
            status,
            (0, 0),
            serialization::to_vec(&RosterDelta::default()).unwrap(),
            PeerTable::default().heard(),
        ))
        .unwrap();
        assert_eq!(decode::<Heartbeat>(&sent).unwrap().status.version, "9.0.0");
    }
}
