//! What a node says of itself, and the [`Status`] that it makes of what all have said.

use std::collections::BTreeMap;
use std::sync::MutexGuard;
use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use futures_util::future::join;

use crate::node::Shared;
use crate::node::running::Running;
use crate::placement::{AdminGroup, Health, Layout, Placement, Planner};
use crate::roster::Roster;
use crate::{DatabaseStatus, Goal, Mode, NodeStatus, ReplicaStatus, Status, lock};

impl Shared {
    /// Without its replicas.
    pub(in crate::node) fn own_status(&self) -> NodeStatus {
        NodeStatus {
            is_up: true,
            is_fit: self.is_fit(),
            silent_for: Some(Duration::ZERO),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            set_aside: self.aside_folders(),
            ..NodeStatus::default()
        }
    }

    /// The replicas of this node as they are now.
    pub(in crate::node) fn roster(&self) -> MutexGuard<'_, Roster> {
        let mut roster = lock(&self.roster);
        let (groups, failed) = (self.running(), lock(&self.failed).clone());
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
            has_copy: running.has_copy(self.id) && !running.is_arriving(),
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

    /// Asks all nodes how they are.
    pub(in crate::node) async fn survey(&self) -> Status {
        join(self.renew_lease(), self.greet_all()).await;
        self.note_members().await;
        self.status()
    }

    pub(in crate::node) fn status(&self) -> Status {
        let (known, admin) = (self.known(), self.admin_group());
        let layout = &known.layout;
        let nodes = self.members().into_iter().map(|(id, member)| {
            let status = if id == self.id {
                let replicas = self.roster().all();
                NodeStatus {
                    replicas,
                    ..self.own_status()
                }
            } else {
                self.peers.status(id)
            };
            (
                id,
                NodeStatus {
                    address: member.address,
                    labels: layout.labels(id).clone(),
                    is_leaving: layout.is_leaving(id),
                    ..status
                },
            )
        });
        let nodes = nodes.collect::<BTreeMap<_, _>>();
        let leader = admin.leader.filter(|_| !self.lease.is_cut_off());
        let up = nodes
            .iter()
            .filter(|(_, node)| node.is_up)
            .map(|(id, _)| *id)
            .collect();
        Status {
            node: self.id,
            leader,
            mode: if admin.voters.len() > 1 {
                Mode::Quorum
            } else {
                Mode::Leader
            },
            epoch: self.epoch().number,
            is_changing: leader.is_some_and(|leader| {
                self.wanted_voters(leader, admin.voters.clone(), up) != admin.voters
            }),
            voters: admin.voters.clone(),
            nodes,
            settings: layout.settings.clone(),
            placements: placements(layout, admin),
        }
    }
}

fn placements(layout: &Layout, admin: AdminGroup) -> BTreeMap<String, DatabaseStatus> {
    let nodes = Layout {
        nodes: layout.nodes.clone(),
        settings: layout.settings.clone(),
        ..Layout::default()
    };
    let planner = Planner::new(nodes, admin.clone(), |_| Health::Up, BTreeMap::new());
    let databases = layout.databases.values().map(|one| {
        let (wish, goal) = (
            one.placement.wish.clone(),
            layout.goal(&one.placement, &admin),
        );
        (
            one.name.clone(),
            DatabaseStatus {
                unmet: planner.check(&one.name, &wish).err(),
                wish,
                goal,
                follows_cluster: one.placement == Placement::default(),
            },
        )
    });
    let mut databases = databases.collect::<BTreeMap<_, _>>();
    let goal = Goal {
        nodes: admin.nodes,
        voters: admin.voters,
        leader: admin.leader,
    };
    databases.insert(
        ADMIN_DATABASE_NAME.to_owned(),
        DatabaseStatus {
            goal,
            follows_cluster: true,
            ..DatabaseStatus::default()
        },
    );
    databases
}
