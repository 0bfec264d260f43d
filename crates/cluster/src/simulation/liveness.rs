//! Simulation tests of failure detection: a live leader stays through delay and stalls, and a lost one is replaced in
//! time.

use std::time::Duration;

use tokio::time::{Instant, advance};

use super::cluster::Cluster;
use super::runtime::{chance, simulate, up_to_ms, with_seeds};

impl Cluster {
    fn terms(&self) -> Vec<u64> {
        self.nodes
            .iter()
            .filter_map(|node| Some(node.group()?.term()))
            .collect()
    }

    /// Cuts one direction of a link.
    fn cut(&self, from: usize, to: usize) {
        self.network
            .links()
            .partitions
            .insert((self.nodes[from].id, self.nodes[to].id));
    }

    /// The time until a node other than `old` admits writes, if requests arrive only at the next node.
    async fn failover_time(&mut self, old: usize) -> Duration {
        let (begun, others) = (Instant::now(), [(old + 1) % 3, (old + 2) % 3]);
        while !others.iter().any(|node| self.nodes[*node].is_leading()) {
            assert!(
                begun.elapsed().as_secs() < 30,
                "no failover\n{}",
                self.describe()
            );
            self.nodes[others[0]].group().unwrap().touch();
            self.pass(Duration::from_millis(20)).await;
        }
        begun.elapsed()
    }
}

/// Runs a scenario on a settled cluster, whose leader it is given.
fn scenario(run: impl AsyncFn(&mut Cluster, usize) + Sync) {
    with_seeds(2, |seed| {
        simulate(seed, async {
            let mut cluster = Cluster::start(|_| ()).await;
            cluster.load(6, 1).await;
            cluster.pass(up_to_ms(100)).await;
            let leader = cluster.wait_for_leader().await;
            run(&mut cluster, leader).await;
        });
    });
}

/// Checks that a scenario causes no election, and that no write fails.
fn steady(run: impl AsyncFn(&mut Cluster, usize) + Sync) {
    scenario(async |cluster, leader| {
        let terms = cluster.terms();
        run(cluster, leader).await;
        cluster.finish().await;
        assert_eq!(cluster.terms(), terms);
        let history = &cluster.history;
        assert_eq!(
            history.acknowledged.len() as u64,
            history.last_mark,
            "{history:?}"
        );
    });
}

#[test]
fn a_leader_stays_when_a_long_round_trip_begins_abruptly() {
    for round_trip_ms in [400, 800] {
        steady(async |cluster, _| {
            cluster.network.links().latency = Duration::from_millis(round_trip_ms / 2);
            for _ in 0..2 {
                cluster.load(30, 1).await;
                cluster.pass(Duration::from_secs(8)).await;
                assert!(
                    cluster
                        .nodes
                        .iter()
                        .all(|node| node.group().unwrap().is_quiesced())
                );
            }
        });
    }
}

#[test]
fn a_distant_leader_is_replaced() {
    for (round_trip_ms, limit_ms) in [(400, 6_500), (800, 11_000)] {
        scenario(async |cluster, leader| {
            cluster.network.links().latency = Duration::from_millis(round_trip_ms / 2);
            cluster.load(40, 0).await;
            cluster.crash(leader).await;
            let time = cluster.failover_time(leader).await;
            eprintln!("{round_trip_ms} ms: {time:?}");
            assert!(time.as_millis() < limit_ms, "{time:?}");
        });
    }
}

#[test]
fn a_leader_stays_through_irregular_stalls_of_all_nodes() {
    steady(async |cluster, _| {
        for round in 0..250 {
            for id in cluster.ids() {
                let (mut links, now) = (cluster.network.links(), Instant::now());
                let until = links.stalled_until.entry(id).or_insert(now);
                if *until < now && chance(50) {
                    *until = now + up_to_ms(if round < 40 { 500 } else { 1_500 });
                }
            }
            cluster.load(1, round % 2).await;
        }
    });
}

#[test]
fn a_node_does_not_take_its_own_stall_for_a_failure() {
    steady(async |cluster, _| {
        cluster.write(2);
        advance(Duration::from_secs(20)).await;
        cluster.load(10, 1).await;
    });
}

#[test]
fn a_voter_that_misses_a_live_leader_does_not_depose_it() {
    steady(async |cluster, leader| {
        cluster.cut(leader, (leader + 1) % 3);
        cluster.load(50, 0).await;
    });
}

#[test]
fn a_follower_wakes_its_quiesced_leader() {
    steady(async |cluster, leader| {
        for _ in 0..80 {
            cluster.nodes[(leader + 1) % 3].group().unwrap().touch();
            cluster.pass(Duration::from_millis(100)).await;
        }
    });
}

#[test]
fn a_longer_election_timeout_outlasts_an_outage() {
    steady(async |cluster, leader| {
        for up in cluster.nodes.iter().filter_map(|node| node.up.as_ref()) {
            up.shared.timing.configure(Duration::from_secs(6));
        }
        cluster.isolate(leader);
        cluster.load(40, 1).await;
    });
}

#[test]
fn slow_syncs_neither_prevent_an_election_nor_cause_one() {
    with_seeds(1, |seed| {
        simulate(seed, async {
            let mut cluster =
                Cluster::start(|node| node.sync_time = Duration::from_millis(1_500)).await;
            let terms = cluster.terms();
            cluster.load(80, 1).await;
            assert_eq!(cluster.terms(), terms);
            assert!(cluster.history.undecided.is_empty() && cluster.history.refused.is_empty());
        });
    });
}

#[test]
fn a_leader_that_cannot_send_or_hear_is_replaced_within_two_seconds() {
    for (sends, hears) in [(false, false), (true, false), (false, true)] {
        for idle_seconds in [0, 5] {
            scenario(async |cluster, leader| {
                cluster.pass(Duration::from_secs(idle_seconds)).await;
                for other in 0..3 {
                    if !sends {
                        cluster.cut(leader, other);
                    }
                    if !hears {
                        cluster.cut(other, leader);
                    }
                }
                cluster.nodes[leader].write(&mut cluster.history);
                let time = cluster.failover_time(leader).await;
                assert!(
                    time.as_secs() < 2,
                    "{time:?} with {:?}",
                    (sends, hears, idle_seconds)
                );
            });
        }
    }
}

#[test]
fn the_pause_of_one_leader_does_not_slow_down_the_next_failover() {
    scenario(async |cluster, _| {
        for _ in 0..5 {
            let leader = cluster.wait_for_leader().await;
            let until = Instant::now() + Duration::from_secs(3);
            cluster
                .network
                .links()
                .stalled_until
                .insert(cluster.nodes[leader].id, until);
            let time = cluster.failover_time(leader).await;
            assert!(time.as_secs() < 2, "{time:?}");
            cluster.load(30, 0).await;
        }
    });
}
