//! Tests of the placement planner and the balancer.

use std::collections::BTreeMap;

use super::{
    AdminGroup, DatabaseRecord, Health, Layout, Nodes, Placement, PlacementPolicy, Planner,
    Replicas,
};
use crate::{Mode, NodeId};

/// A model cluster, with three replicas of each database.
#[derive(Clone)]
pub(super) struct Fleet {
    pub layout: Layout,
    pub health: BTreeMap<NodeId, Health>,
    pub bytes: BTreeMap<u64, u64>,
}

impl Fleet {
    pub fn new(nodes: u64, zones: u64, bytes: impl IntoIterator<Item = u64>) -> Self {
        let mut fleet = Self {
            layout: Layout::default(),
            health: BTreeMap::new(),
            bytes: (0..).zip(bytes).collect(),
        };
        fleet.layout.settings.replicas = Replicas::Count(3);
        (0..nodes).for_each(|node| fleet.add(node, node % zones));
        for id in fleet.bytes.keys() {
            let placement = Placement {
                nodes: Some(Nodes::new()),
                ..Placement::default()
            };
            fleet.layout.databases.insert_mut(
                *id,
                DatabaseRecord {
                    name: id.to_string(),
                    placement,
                },
            );
        }
        fleet.apply(Planner::repair);
        fleet
    }

    pub fn add(&mut self, node: NodeId, zone: u64) {
        self.layout
            .nodes
            .entry(node)
            .or_default()
            .labels
            .insert("zone".to_owned(), zone.to_string());
        self.health.insert(node, Health::Up);
    }

    pub fn apply<T>(&mut self, plan: impl FnOnce(&mut Planner) -> T) -> T {
        let admin = AdminGroup {
            nodes: self.health.keys().copied().collect(),
            voters: [0, 1, 2].into(),
            leader: Some(0),
        };
        let mut planner = Planner::new(
            std::mem::take(&mut self.layout),
            admin,
            |node| self.health[&node],
            self.bytes.clone(),
        );
        let result = plan(&mut planner);
        self.layout = planner.layout;
        result
    }

    pub fn groups(&self) -> impl Iterator<Item = &Nodes> {
        self.layout
            .databases
            .values()
            .filter_map(|one| one.placement.nodes.as_ref())
    }

    fn replicas_on(&self, node: NodeId) -> usize {
        self.groups().filter(|nodes| nodes.contains(&node)).count()
    }

    fn is_spread(&self) -> bool {
        let zone = |node: &NodeId| self.layout.labels(*node)["zone"].parse().unwrap();
        self.groups()
            .all(|nodes| nodes.iter().map(zone).collect::<Nodes>().len() == 3)
    }

    fn repair(&mut self) -> usize {
        self.apply(|planner| {
            planner.repair();
            planner.changes().count()
        })
    }
}

fn sizes() -> impl Iterator<Item = u64> {
    (0..200).map(|id| (1 + id * 7 % 40) << 24)
}

#[test]
fn a_new_node_fills_up_with_few_moves_and_a_second_plan_is_empty() {
    let mut fleet = Fleet::new(7, 4, sizes());
    fleet.add(7, 3);
    let plan = fleet.apply(Planner::balance);
    let mean = sizes().sum::<u64>() * 3 / 8;
    for load in plan.after.values() {
        assert!(
            load.bytes.abs_diff(mean) < mean / 10 && load.leaders.abs_diff(25) <= 2,
            "{:?}",
            plan.after
        );
    }
    let copied = plan
        .moves
        .iter()
        .map(|one| one.bytes * (&one.to.nodes - &one.from.nodes).len() as u64);
    assert!(copied.sum::<u64>() < mean * 5 / 4);
    assert!(fleet.is_spread());
    assert_eq!(fleet.apply(Planner::balance).moves, []);
}

#[test]
fn balancing_separates_replicas_of_one_zone() {
    let mut fleet = Fleet::new(6, 6, sizes());
    (0..6).for_each(|node| fleet.add(node, node / 2));
    assert!(!fleet.is_spread());
    fleet.apply(Planner::balance);
    assert!(fleet.is_spread());
}

#[test]
fn a_dead_node_is_replaced_and_a_missing_one_is_not() {
    let mut fleet = Fleet::new(6, 3, sizes());
    let replicas = fleet.replicas_on(4);
    fleet.health.insert(4, Health::Missing);
    assert_eq!(fleet.repair(), 0);
    fleet.health.insert(4, Health::Dead);
    assert_eq!(fleet.repair(), replicas);
    assert!(fleet.replicas_on(4) == 0 && fleet.is_spread());
}

#[test]
fn a_dead_node_keeps_replicas_that_cannot_be_reassigned() {
    let mut fleet = Fleet::new(3, 3, sizes());
    fleet.health.insert(1, Health::Dead);
    assert_eq!(fleet.repair(), 0);
}

#[test]
fn balancing_respects_labels_and_pinned_nodes() {
    let mut fleet = Fleet::new(6, 2, sizes());
    for id in fleet.layout.databases.clone().keys() {
        let one = fleet.layout.databases.get_mut(id).unwrap();
        one.placement.policy = if id % 2 == 0 {
            PlacementPolicy::default().with_label("zone", "0")
        } else {
            PlacementPolicy::default().with_nodes([0, 1])
        };
    }
    fleet.apply(Planner::balance);
    assert_eq!(
        [0, 1, 2, 3, 4, 5].map(|node| fleet.replicas_on(node)),
        [200, 100, 100, 0, 100, 0]
    );
}

#[test]
fn unsatisfiable_policies_report_the_reason() {
    let (mut fleet, policy) = (Fleet::new(4, 2, []), PlacementPolicy::default);
    for (policy, reason) in [
        (policy().with_label("zone", "9"), "no node with zone=9"),
        (
            policy().with_label("zone", "1").with_replicas(3),
            "nodes with zone=1 is 2",
        ),
        (policy().with_replicas(0), "one replica at least"),
        (policy().with_nodes([1, 1]), "twice"),
        (policy().with_nodes([9]), "no node 0000000000000009"),
        (
            policy().with_replicas(2).with_mode(Mode::Quorum),
            "three replicas",
        ),
    ] {
        let error = fleet
            .apply(|planner| planner.check("a", &policy))
            .unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn a_dead_node_gives_its_vote_to_a_read_replica() {
    let mut fleet = Fleet::new(7, 1, [1]);
    fleet.layout.settings.replicas = Replicas::All;
    fleet
        .apply(|planner| planner.set_policy(0, PlacementPolicy::default().with_label("zone", "0")))
        .unwrap();
    fleet.health.extend([(0, Health::Dead), (1, Health::Dead)]);
    fleet.repair();
    let goal = fleet.apply(|planner| planner.layout.goal(planner.placement(0), &planner.admin));
    assert_eq!(goal.voters, (2..7).collect());
}

#[test]
fn a_mistyped_label_deletes_no_third_replica() {
    let mut fleet = Fleet::new(3, 1, [1]);
    fleet.layout.settings.replicas = Replicas::All;
    fleet
        .apply(|planner| planner.set_policy(0, PlacementPolicy::default().with_label("zone", "0")))
        .unwrap();
    fleet
        .apply(|planner| planner.set_labels(1, BTreeMap::new()))
        .unwrap_err();
}

#[test]
fn votes_are_spread_over_zones_and_then_stay() {
    // The zone of a node is its number modulo three.
    let layout = Fleet::new(9, 3, []).layout;
    let spread = |voters: &[NodeId], ready: &[NodeId]| {
        let nodes = |nodes: &[NodeId]| nodes.iter().copied().collect();
        Vec::from_iter(layout.spread_votes(nodes(voters), voters[0], &nodes(ready)))
    };
    let all = &(0..9).collect::<Vec<_>>();
    assert_eq!(spread(&[3, 0, 6], all), [1, 2, 3]);
    assert_eq!(spread(&[3, 1, 2], all), [1, 2, 3]);
    assert_eq!(spread(&[0, 3, 6, 1, 4], all), [0, 1, 2, 4, 6]);
    assert_eq!(spread(&[0, 1, 2, 4, 6], all), [0, 1, 2, 4, 6]);
    assert_eq!(spread(&[0, 1, 3], &[0, 1, 3, 4]), [0, 1, 3]);
    assert_eq!(spread(&[0], all), [0]);
}
