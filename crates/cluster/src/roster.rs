//! The roster: a node's versioned table of the status of each of its replicas, which heartbeats gossip to the other
//! nodes. They carry only deltas, so idle databases cause no traffic.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::ReplicaStatus;

/// The roster of this node, or a copy of a peer's.
#[derive(Debug, Default)]
pub(crate) struct Roster {
    version: u64,
    /// The last version whose tombstones were dropped. An older copy is replaced as a whole.
    compacted_at: u64,
    /// The removed databases, each with the version that removed it.
    tombstones: Vec<(u64, String)>,
    replicas: BTreeMap<String, (u64, ReplicaStatus)>,
}

/// The difference between two versions.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct RosterDelta {
    from: u64,
    to: u64,
    removed: Vec<String>,
    replicas: BTreeMap<String, ReplicaStatus>,
}

impl Roster {
    pub fn version(&self) -> u64 {
        self.version
    }

    pub fn get(&self, database: &str) -> Option<&ReplicaStatus> {
        Some(&self.replicas.get(database)?.1)
    }

    pub fn leads_any(&self) -> bool {
        self.replicas.values().any(|(_, status)| status.is_leading)
    }

    pub fn all(&self) -> BTreeMap<String, ReplicaStatus> {
        self.since(0).replicas
    }

    pub fn set(&mut self, database: &str, status: ReplicaStatus) {
        if self.get(database) != Some(&status) {
            self.version += 1;
            self.replicas
                .insert(database.to_owned(), (self.version, status));
        }
    }

    pub fn retain(&mut self, keep: impl Fn(&str) -> bool) {
        self.replicas.retain(|name, _| {
            let stays = keep(name);
            if !stays {
                self.version += 1;
                self.tombstones.push((self.version, name.clone()));
            }
            stays
        });
        if self.tombstones.len() > self.replicas.len() {
            self.tombstones.clear();
            self.compacted_at = self.version;
        }
    }

    pub fn since(&self, version: u64) -> RosterDelta {
        let from = if version < self.compacted_at {
            0
        } else {
            version
        };
        let changed = self.replicas.iter().filter(|(_, (at, _))| *at > from);
        let removed = self.tombstones.iter().filter(|(at, _)| *at > from);
        RosterDelta {
            from,
            to: self.version,
            removed: removed.map(|(_, name)| name.clone()).collect(),
            replicas: changed
                .map(|(name, (_, status))| (name.clone(), status.clone()))
                .collect(),
        }
    }

    /// Changes that are late, or leave a gap, are ignored.
    pub fn apply(&mut self, changes: RosterDelta) {
        if (changes.from..changes.to).contains(&self.version) {
            if changes.from == 0 {
                self.replicas.clear();
            }
            self.version = changes.to;
            for name in &changes.removed {
                self.replicas.remove(name);
            }
            for (name, status) in changes.replicas {
                self.replicas.insert(name, (changes.to, status));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_gets_only_deltas_and_its_version_never_decreases() {
        let at = |applied| ReplicaStatus {
            applied,
            ..ReplicaStatus::default()
        };
        let (mut own, mut copy) = (Roster::default(), Roster::default());
        own.set("a", at(1));
        own.set("b", at(1));
        let late = own.since(0);
        copy.apply(own.since(0));
        own.set("a", at(1));
        own.set("b", at(2));
        assert!(own.since(copy.version()).replicas.keys().eq(["b"]));
        own.retain(|name| name != "a");
        copy.apply(own.since(copy.version()));
        copy.apply(late);
        assert_eq!(copy.all(), [("b".to_owned(), at(2))].into());
    }

    #[test]
    fn removing_all_databases_one_by_one_sends_a_linear_amount() {
        let (mut own, mut copy, mut sent) = (Roster::default(), Roster::default(), 0);
        for number in 0..100 {
            own.set(&number.to_string(), ReplicaStatus::default());
        }
        for number in 0..100 {
            own.retain(|name| name != number.to_string());
            let delta = own.since(copy.version());
            sent += delta.replicas.len() + delta.removed.len();
            copy.apply(delta);
            assert_eq!(copy.all(), own.all());
        }
        assert!(sent <= 300, "{sent}");
    }
}
