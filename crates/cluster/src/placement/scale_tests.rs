//! Scale tests of replica placement. They run the real planner on a model of a large cluster, and estimate the time to
//! rebalance and to recover from a lost rack. `docs/operations/scale.md` has the results and the assumptions.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::tests::Fleet;
use super::{Health, Nodes, Placement, Planner};
use crate::NodeId;
use crate::placement::SNAPSHOTS_MAX;

/// The measured snapshot throughput under load, at the default limit.
const COPY_BYTES_PER_SECOND: u64 = 38_000_000;
/// The fixed cost of a move: membership changes, and the heartbeats between them.
const MOVE_SECONDS: u64 = 2;
/// The time to detect a dead node.
const NOTICE: Duration = Duration::from_millis(1_500);
const RESTART: Duration = Duration::from_secs(2);
/// For each replica of a node that starts.
const START: Duration = Duration::from_millis(4);
/// The time for each election or leadership transfer.
const LEAD: Duration = Duration::from_millis(30);

struct Transfer {
    from: NodeId,
    to: NodeId,
    bytes: u64,
    seconds: u64,
}

impl Fleet {
    /// Log-uniform from 1 MiB to 16 GiB.
    fn large(nodes: u64, racks: u64) -> Self {
        let size = |id: u64| {
            let random = id.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
            (1_024 + random % 1_024) << (10 + (random >> 10) % 14)
        };
        let mut fleet = Self::new(nodes, racks, (0..nodes * 100).map(size));
        fleet.apply(Planner::balance);
        fleet
    }

    /// The node that leads now: the preferred one, or else the first that runs.
    fn leader(&self, placement: &Placement) -> NodeId {
        let mut nodes = placement
            .leader
            .iter()
            .chain(placement.nodes.iter().flatten());
        *nodes.find(|node| self.health[node] == Health::Up).unwrap()
    }

    /// Plans and executes the moves, and prints their cost.
    fn carry_out(&mut self, what: &str, plan: impl FnOnce(&mut Planner)) {
        let (before, begun) = (self.layout.databases.clone(), Instant::now());
        self.apply(plan);
        let (planning, mut transfers) = (begun.elapsed(), Vec::new());
        for ((id, old), nodes) in before.iter().zip(self.groups()) {
            let (from, bytes) = (self.leader(&old.placement), self.bytes[id]);
            let added = nodes.iter().filter(|node| !old.placement.includes(**node));
            transfers.extend(added.map(|to| Transfer {
                from,
                to: *to,
                bytes,
                seconds: MOVE_SECONDS,
            }));
        }
        let (count, gigabytes) = (
            transfers.len(),
            transfers.iter().map(|one| one.bytes).sum::<u64>() / 1_000_000_000,
        );
        println!(
            "{what}: planned in {planning:.1?}; {count} copies, {gigabytes} GB, {} min",
            seconds(transfers).div_ceil(60)
        );
    }

    /// The time until every group that lost its leader has a new one.
    fn elections(&self) -> Duration {
        let mut counts = BTreeMap::<_, u32>::new();
        for one in self.layout.databases.values() {
            let leader = self.leader(&one.placement);
            *counts.entry(leader).or_default() += u32::from(Some(leader) != one.placement.leader);
        }
        NOTICE + LEAD * counts.into_values().max().unwrap()
    }
}

fn seconds(mut transfers: Vec<Transfer>) -> u64 {
    let (rate, mut seconds) = (COPY_BYTES_PER_SECOND, 0);
    while !transfers.is_empty() {
        let (mut sent, mut received) = (BTreeMap::<_, u64>::new(), BTreeMap::<_, u64>::new());
        let mut active = Vec::new();
        for one in &mut transfers {
            let count = sent.entry(one.from).or_default();
            if *count < SNAPSHOTS_MAX as u64 {
                *count += 1;
                *received.entry(one.to).or_default() += 1;
                active.push(one);
            }
        }
        for one in active {
            one.seconds -= u64::from(one.bytes == 0);
            one.bytes = one
                .bytes
                .saturating_sub(rate / sent[&one.from].max(received[&one.to]));
        }
        transfers.retain(|one| one.seconds > 0);
        seconds += 1;
    }
    seconds
}

/// `BONSAIDB_NODES` sets the number of nodes. There are 100 databases per node.
#[test]
fn a_large_cluster_grows_evenly_and_survives_the_loss_of_a_rack() {
    let nodes = std::env::var("BONSAIDB_NODES").map_or(20, |count| count.parse().unwrap());
    let racks = (nodes / 20).max(10);
    let mut fleet = Fleet::large(nodes, racks);
    println!(
        "{nodes} nodes in {racks} racks, {} GB on each",
        fleet.bytes.values().sum::<u64>() * 3 / nodes / 1_000_000_000
    );

    let loads = fleet.apply(|planner| planner.loads.clone());
    let times = |count| u32::try_from(count).unwrap();
    let restart =
        |node| RESTART + START * times(loads[&node].replicas) + LEAD * times(loads[&node].leaders);
    let rack = |rack| (0..nodes).filter(move |node| node % racks == rack);
    let by_nodes = (0..nodes).map(restart).sum::<Duration>();
    let by_racks = (0..racks)
        .filter_map(|number| rack(number).map(restart).max())
        .sum::<Duration>();
    println!(
        "rolling restart: {} min node by node, {} min rack by rack",
        by_nodes.as_secs() / 60,
        by_racks.as_secs() / 60
    );

    let (lost, whole) = (rack(7).collect::<Nodes>(), fleet.clone());
    assert!(
        fleet.groups().all(|group| (group & &lost).len() <= 1),
        "a group loses its quorum"
    );
    fleet
        .health
        .extend(lost.iter().map(|node| (*node, Health::Dead)));
    println!(
        "loss of a rack: all have a leader after {:.1?}",
        fleet.elections()
    );
    fleet.carry_out("replacing it", Planner::repair);
    assert!(
        fleet
            .groups()
            .all(|group| group.len() == 3 && group.is_disjoint(&lost))
    );

    fleet = whole;
    (nodes..nodes + nodes / 10).for_each(|node| fleet.add(node, node % racks));
    fleet.carry_out("a tenth more nodes", |planner| _ = planner.balance());
    let loads = fleet.apply(|planner| planner.loads.clone());
    let range = |of: fn(&super::Load) -> u64| {
        (
            loads.values().map(of).min().unwrap(),
            loads.values().map(of).max().unwrap(),
        )
    };
    let (least, most) = range(|load| load.bytes / 1_000_000_000);
    println!(
        "afterwards: {least} to {most} GB, leaders {:?}, replicas {:?}",
        range(|load| load.leaders),
        range(|load| load.replicas)
    );
    assert!(most < least + least / 8);
}
