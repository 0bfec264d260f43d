//! Nodes greet each other twice a second. So each knows who is there and how far, and hears of new members and epochs without a leader.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use futures_util::future::{join, join_all};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use tokio::time::timeout;

use super::Shared;
use super::databases::Running;
use super::file::Members;
use crate::epoch::Lineage;
use crate::member::voters;
use crate::mesh::{Purpose, Stream, encode};
use crate::{Error, Mode, NodeId, NodeStatus, ReplicaStatus, Status, lock};

/// For how long a node may take to answer a greeting.
const ANSWERED: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
struct Greeting {
    node: NodeId,
    run: u64,
    lineage: Lineage,
    members: Members,
    #[serde(serialize_with = "by_names", deserialize_with = "from_names")]
    status: NodeStatus,
}

/// A status travels with the names of its fields, so that a version with other fields can take part in a rolling upgrade.
fn by_names<S: Serializer>(status: &impl Serialize, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_bytes(&pot::to_vec(status).map_err(ser::Error::custom)?)
}

fn from_names<'a, D: Deserializer<'a>>(from: D) -> Result<NodeStatus, D::Error> {
    pot::from_slice(<&[u8]>::deserialize(from)?).map_err(de::Error::custom)
}

struct Heard {
    at: Instant,
    greeting: Greeting,
    is_up: bool,
}

/// What the other nodes have last said.
#[derive(Default)]
pub(super) struct Peers(Mutex<BTreeMap<NodeId, Heard>>);

impl Peers {
    pub fn newest_lineage(&self) -> Lineage {
        let peers = lock(&self.0);
        let lineages = peers.values().map(|heard| &heard.greeting.lineage);
        lineages
            .max_by_key(|lineage| lineage.id())
            .cloned()
            .unwrap_or_default()
    }

    pub fn newest_members(&self) -> Members {
        let peers = lock(&self.0);
        let members = peers.values().map(|heard| &heard.greeting.members);
        members
            .max_by_key(|members| members.version)
            .cloned()
            .unwrap_or_default()
    }

    /// Whether a node has failed to answer its last greeting.
    pub fn is_down(&self, node: NodeId) -> bool {
        lock(&self.0).get(&node).is_some_and(|heard| !heard.is_up)
    }

    fn note(&self, greeting: Greeting) -> Option<Heard> {
        lock(&self.0).insert(
            greeting.node,
            Heard {
                at: Instant::now(),
                greeting,
                is_up: true,
            },
        )
    }

    fn status(&self, node: NodeId) -> NodeStatus {
        lock(&self.0)
            .get(&node)
            .map_or_else(NodeStatus::default, |heard| NodeStatus {
                is_up: heard.is_up,
                silent_for: Some(heard.at.elapsed()),
                ..heard.greeting.status.clone()
            })
    }
}

impl Shared {
    fn greeting(&self) -> Result<Vec<u8>, Error> {
        let state = lock(&self.file).state.clone();
        // An epoch that is being founded does not know its forks yet.
        let lineage = if state.transition.is_some() {
            Lineage::default()
        } else {
            state.lineage
        };
        Ok(encode(&Greeting {
            node: self.id,
            run: self.run,
            lineage,
            members: state.members,
            status: self.own_status(),
        })?)
    }

    pub(super) async fn greet(&self, node: NodeId) {
        let begun = Instant::now();
        let greeted = async {
            Ok::<_, Error>(
                self.common
                    .mesh
                    .call(node, Purpose::Greet, &self.greeting()?)
                    .await?,
            )
        };
        if let Ok(Ok(greeting)) = timeout(ANSWERED, greeted).await {
            self.note_greeting(greeting);
        } else if let Some(heard) = lock(&self.peers.0).get_mut(&node)
            && heard.at < begun
            && std::mem::take(&mut heard.is_up)
        {
            tracing::warn!(node = format!("{node:016x}"), "a node does not answer");
        }
    }

    pub(super) async fn greet_all(&self) {
        join_all(self.others().map(|node| self.greet(node))).await;
    }

    /// Returns whether the node was started anew.
    fn note_greeting(&self, greeting: Greeting) -> bool {
        let (node, run) = (greeting.node, greeting.run);
        let before = self.peers.note(greeting);
        if !before.as_ref().is_some_and(|heard| heard.is_up) {
            tracing::info!(node = format!("{node:016x}"), "a node answers");
        }
        before.is_some_and(|heard| heard.greeting.run != run)
    }

    pub(super) async fn answer_greeting(&self, mut stream: Stream) -> Result<(), Error> {
        let greeting = stream.read_last::<Greeting>().await?;
        let node = greeting.node;
        if self.note_greeting(greeting) {
            // The connection to its last process would take seconds to time out.
            self.common.mesh.disconnect(node);
        }
        Ok(stream.write(&self.greeting()?).await?)
    }

    fn own_status(&self) -> NodeStatus {
        let running = self.running().into_iter();
        let mut replicas = running
            .map(|one| (one.database.clone(), self.replica_status(&one)))
            .collect::<BTreeMap<_, _>>();
        for database in &*lock(&self.failed) {
            replicas.entry(database.clone()).or_default().has_failed = true;
        }
        NodeStatus {
            address: String::new(),
            is_up: true,
            silent_for: Some(Duration::ZERO),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            replicas,
            set_aside: self.aside_folders(),
        }
    }

    fn replica_status(&self, running: &Running) -> ReplicaStatus {
        let group = &running.group;
        let (applied, last) = group.progress();
        let (applied, replicated) = (applied.index.as_u64(), group.replicated().into_iter());
        ReplicaStatus {
            voters: group.voters(),
            is_changing: group.is_changing(),
            is_leading: group.is_leading(),
            has_copy: running.has_copy(self.id),
            has_failed: group.is_over() || lock(&running.copy_error).is_some(),
            last: last.index.as_u64(),
            applied,
            lag: replicated
                .map(|(node, has)| (node, applied.saturating_sub(has)))
                .collect(),
        }
    }

    /// Asks all nodes how they are.
    pub(super) async fn survey(&self) -> Status {
        join(self.renew_lease(), self.greet_all()).await;
        self.note_members().await;
        self.status()
    }

    pub(super) fn status(&self) -> Status {
        let nodes = self.members().into_iter().map(|(id, member)| {
            let status = if id == self.id {
                self.own_status()
            } else {
                self.peers.status(id)
            };
            (
                id,
                NodeStatus {
                    address: member.address,
                    ..status
                },
            )
        });
        let nodes = nodes.collect::<BTreeMap<_, _>>();
        let admin = self.admin().ok();
        let present = admin
            .as_ref()
            .map(|admin| admin.group.voters())
            .unwrap_or_default();
        let leader = admin
            .filter(|_| !self.lease.is_cut_off())
            .and_then(|admin| admin.group.leader());
        let up = nodes
            .iter()
            .filter(|(_, node)| node.is_up)
            .map(|(id, _)| *id)
            .collect();
        let wish = self.wish().unwrap_or_default();
        Status {
            node: self.id,
            leader,
            mode: if present.len() > 1 {
                Mode::Quorum
            } else {
                Mode::Leader
            },
            epoch: self.epoch().number,
            is_changing: leader
                .is_some_and(|leader| voters(wish, leader, &present, &up) != present),
            voters: present,
            nodes,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mesh::decode;

    /// One more field made nodes of two builds take each other for missing.
    #[test]
    fn a_greeting_of_a_version_with_other_fields_is_understood() {
        #[derive(Serialize)]
        struct Later {
            region: Vec<&'static str>,
            version: &'static str,
        }
        let status = pot::to_vec(&Later {
            region: vec!["north"],
            version: "9.0.0",
        })
        .unwrap();
        let sent = encode(&(1_u64, 2_u64, Lineage::default(), Members::default(), status)).unwrap();
        assert_eq!(decode::<Greeting>(&sent).unwrap().status.version, "9.0.0");
    }
}
