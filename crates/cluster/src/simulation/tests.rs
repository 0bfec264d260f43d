//! Simulation tests: random histories, and scenarios for single guarantees. All times are simulated.

use std::collections::BTreeSet;
use std::hash::Hasher;
use std::time::Duration;

use bonsaidb_testkit::disk::Faults;
use tokio::time::Instant;

use super::cluster::Cluster;
use super::faults;
use super::node::DATABASES;
use super::runtime::{simulate, up_to_ms, with_seeds};

#[test]
fn replicas_agree_and_keep_acknowledged_writes_through_all_faults() {
    let counts = with_seeds(30, |seed| {
        // Long histories have more checkpoints and snapshots.
        let faults = if seed % 10 == 0 { 15 } else { 2 };
        let Cluster {
            history, network, ..
        } = simulate(seed, faults::run(faults));
        let snapshots = network.links().snapshots;
        [
            history.acknowledged.len(),
            history.refused.len(),
            history.undecided.len(),
            snapshots,
        ]
    });
    let sums = [0, 1, 2, 3].map(|place| counts.iter().map(|counts| counts[place]).sum::<usize>());
    eprintln!("acknowledged, refused, undecided, copies: {sums:?}");
    assert!(counts.len() == 1 || !sums.contains(&0));
}

#[test]
fn one_seed_gives_one_history() {
    with_seeds(1, |seed| {
        let [first, second] = [(); 2].map(|()| {
            let cluster = simulate(seed, faults::run(10));
            let digest = cluster.network.links().digest.finish();
            (digest, cluster.history)
        });
        assert_eq!(first, second);
    });
}

#[test]
fn a_new_leader_admits_writes_within_two_seconds_of_a_crash() {
    let mut times = with_seeds(5, |seed| {
        simulate(seed, async {
            let mut cluster = Cluster::start(|_| ()).await;
            cluster.load(1, 1).await;
            cluster.write(1);
            cluster.pass(up_to_ms(5)).await;
            let leader = cluster.wait_for_leader().await;
            let begin = Instant::now();
            cluster.crash(leader).await;
            cluster.wait_for_leader().await;
            begin.elapsed()
        })
    });
    times.sort_unstable();
    let [least, median, p90, p99, most] =
        [0, 50, 90, 99, 100].map(|percent| times[(times.len() - 1) * percent / 100]);
    eprintln!("least {least:?}, median {median:?}, 90 % {p90:?}, 99 % {p99:?}, most {most:?}");
    // Votes can split any number of times, so there is no bound that holds for every seed.
    assert!(p99 < Duration::from_secs(2));
}

#[test]
fn all_writes_on_an_isolated_leader_become_undecided_together() {
    simulate(0, async {
        let mut cluster = Cluster::start(|_| ()).await;
        let leader = cluster.wait_for_leader().await;
        cluster.isolate(leader);
        cluster.load(4, 1).await;
        cluster.load(13, 0).await;
        assert!(cluster.history.undecided.is_empty());
        cluster.load(6, 0).await;
        assert_eq!(cluster.history.undecided.len(), 4);
        assert!(!cluster.nodes[leader].is_leading());
        cluster.finish().await;
    });
}

#[test]
fn a_slow_quorum_leaves_no_write_undecided() {
    simulate(0, async {
        let mut cluster = Cluster::start(|_| ()).await;
        let leader = cluster.wait_for_leader().await;
        for place in (0..3).filter(|place| *place != leader) {
            let node = &mut cluster.nodes[place];
            node.stop(&mut cluster.history).await;
            node.sync_time = Duration::from_millis(400);
            node.start(&cluster.network).await;
            cluster.load(10, 0).await;
        }
        cluster.load(60, 1).await;
        cluster.finish().await;
        assert!(cluster.history.undecided.is_empty());
        assert!(
            cluster.history.acknowledged.len() > 10,
            "{:?}",
            cluster.history
        );
    });
}

#[test]
fn a_wiped_voter_elects_no_leader_that_lacks_its_writes() {
    simulate(0, async {
        let mut cluster = Cluster::start(|_| ()).await;
        let leader = cluster.wait_for_leader().await;
        let (wiped, behind) = ((leader + 1) % 3, (leader + 2) % 3);
        cluster.crash(behind).await;
        cluster.load(3, 1).await;
        cluster.wipe(wiped).await;
        cluster.crash(leader).await;
        for node in [wiped, behind] {
            cluster.nodes[node].start(&cluster.network).await;
        }
        cluster.load(50, 1).await;
        cluster.finish().await;
    });
}

#[test]
fn a_node_neither_leads_nor_votes_below_its_floor() {
    simulate(0, async {
        let mut cluster =
            Cluster::start(|node| node.first_term = if node.id == 3 { 1 << 20 } else { 0 }).await;
        cluster.load(2, 1).await;
        let leader = cluster.wait_for_leader().await;
        let _ = cluster.nodes[leader]
            .group()
            .unwrap()
            .transfer_leadership(3)
            .await;
        cluster.crash(leader).await;
        cluster.load(50, 0).await;
        assert_eq!(cluster.leader(), None);
        // Not as the only voter either.
        cluster.heal().await;
        let leader = cluster.wait_for_leader().await;
        cluster.change_members(BTreeSet::from([cluster.nodes[leader].id]));
        cluster.load(5, 0).await;
        cluster.crash(leader).await;
        cluster.nodes[leader].first_term = 1 << 20;
        cluster.nodes[leader].start(&cluster.network).await;
        cluster.load(30, 0).await;
        assert_eq!(cluster.nodes[leader].group().unwrap().members().1.len(), 1);
        assert_eq!(cluster.leader(), None);
    });
}

#[test]
fn an_idle_group_sends_nothing_and_wakes_without_an_election_or_a_refusal() {
    with_seeds(2, |seed| {
        simulate(seed, async {
            let mut cluster = Cluster::start(|_| ()).await;
            cluster.load(2, 1).await;
            let leader = cluster.wait_for_leader().await;
            let term = cluster.nodes[leader].replica().entries().last().term;
            cluster.pass(Duration::from_secs(3)).await;
            let messages = cluster.network.links().digest.finish();
            cluster
                .pass(Duration::from_secs(10) + up_to_ms(4_000))
                .await;
            assert_eq!(cluster.network.links().digest.finish(), messages);
            cluster.nodes[leader].write(&mut cluster.history);
            cluster.pass(Duration::from_millis(100)).await;
            assert_eq!(cluster.history.acknowledged.len(), 3);
            cluster.finish().await;
            assert_eq!(cluster.nodes[leader].replica().entries().last().term, term);
        });
    });
}

#[test]
fn an_asymmetric_partition_does_not_prevent_elections() {
    simulate(0, async {
        let mut cluster = Cluster::start(|_| ()).await;
        cluster.load(3, 1).await;
        let cut_off = cluster.wait_for_leader().await;
        let partitions = cluster
            .ids()
            .into_iter()
            .map(|other| (other, cluster.nodes[cut_off].id));
        cluster.network.links().partitions.extend(partitions);
        cluster.load(30, 0).await;
        assert_ne!(cluster.wait_for_leader().await, cut_off);
    });
}

/// Regression: an idle group kept its last entries and its vote in the first segment, so no segment was ever removed.
#[test]
fn log_and_memory_stay_bounded_with_an_idle_group_and_a_dead_follower() {
    simulate(0, async {
        let mut cluster = Cluster::start(|node| node.databases = 2).await;
        cluster.load(10, 0).await;
        cluster
            .crash((cluster.wait_for_leader().await + 1) % 3)
            .await;
        for _ in 0..10 {
            cluster.load(20, 2).await;
            for node in cluster.nodes.iter().filter(|node| node.up.is_some()) {
                let files = node.folder.files();
                assert!(files.len() < 12, "{files:?}");
                let replica = node.replica();
                let entries = replica.entries();
                let kept = entries.last().index.as_u64() - entries.purged().index.as_u64();
                assert!(kept < 70, "{kept} entries");
            }
        }
        assert_eq!(cluster.history.acknowledged.len(), 400);
        // The vote of the idle group has moved along with the log.
        let leader = cluster.wait_for_leader().await;
        let vote = |cluster: &Cluster| {
            cluster.nodes[leader]
                .store()
                .replica(DATABASES[1])
                .unwrap()
                .entries()
                .saved()
        };
        let before = vote(&cluster);
        cluster.crash(leader).await;
        cluster.nodes[leader].start(&cluster.network).await;
        assert!(!before.is_empty() && vote(&cluster) == before);
        cluster.finish().await;
    });
}

/// Regression: the next run of the group expected those entries, so it sent a lagging follower neither them nor a snapshot.
#[test]
fn a_stopped_group_purges_nothing() {
    simulate(0, async {
        let mut cluster = Cluster::start(|_| ()).await;
        cluster.load(20, 1).await;
        let node = &cluster.nodes[0];
        let (group, replica) = (node.group().unwrap(), node.replica());
        group.stop().await;
        // Entries wait for this, even if openraft has purged them.
        let database = node.store().database(DATABASES[0]).unwrap();
        database.compact().unwrap();
        let before = replica.entries().purged();
        let _ = group.purge_log().await;
        assert_eq!(replica.entries().purged(), before);
    });
}

#[test]
fn a_leader_that_lacks_expected_entries_restarts_and_sends_a_snapshot() {
    simulate(0, async {
        let mut cluster = Cluster::start(|_| ()).await;
        let follower = (cluster.wait_for_leader().await + 1) % 3;
        cluster.crash(follower).await;
        cluster.load(2, 1).await;
        for node in cluster.nodes.iter_mut().filter(|node| node.up.is_some()) {
            node.set_faults(Faults::default()); // Its group may fail.
            let database = node.store().database(DATABASES[0]).unwrap();
            database.compact().unwrap();
            let replica = node.replica();
            replica.purge(replica.entries().last().index);
        }
        cluster.heal().await;
        cluster.load(100, 0).await;
        assert_eq!(cluster.network.links().snapshots, 1);
        cluster.finish().await;
    });
}

#[test]
fn one_slow_snapshot_is_enough_under_steady_load() {
    simulate(0, async {
        let mut cluster = Cluster::start(|_| ()).await;
        let follower = (cluster.wait_for_leader().await + 1) % 3;
        cluster.crash(follower).await;
        cluster.load(30, 2).await;
        cluster.network.links().snapshot_delay = Duration::from_secs(1);
        cluster.heal().await;
        cluster.load(70, 2).await;
        assert!(cluster.nodes[follower].group().unwrap().applied().unwrap() > 190);
        cluster.finish().await;
        assert_eq!(cluster.network.links().snapshots, 1);
    });
}

#[test]
fn a_snapshot_reports_progress_and_resumes_after_both_nodes_crash() {
    simulate(0, async {
        let mut cluster = Cluster::start(|_| ()).await;
        let leader = cluster.wait_for_leader().await;
        let follower = (leader + 1) % 3;
        cluster.crash(follower).await;
        cluster.load(30, 2).await;
        cluster.network.links().snapshot_delay = Duration::from_millis(200);
        cluster.heal().await;
        let received =
            |cluster: &Cluster| cluster.nodes[follower].group().unwrap().snapshot_progress();
        let has_begun = |cluster: &Cluster| received(cluster).is_some_and(|(done, _)| done > 0);
        while received(&cluster).is_none() {
            cluster.load(1, 1).await;
        }
        // The chunk arrives, but the end marker after it is lost.
        cluster.network.links().loses_snapshot_ends = true;
        while !has_begun(&cluster) {
            cluster.pass(Duration::from_millis(10)).await;
        }
        cluster.crash(follower).await;
        cluster.load(5, 2).await;
        cluster.crash(leader).await;
        cluster.network.links().loses_snapshot_ends = false;
        let snapshots = cluster.network.links().snapshots;
        cluster.heal().await;
        while !has_begun(&cluster) {
            cluster.load(1, 1).await;
        }
        assert_eq!(
            cluster.network.links().snapshots,
            snapshots,
            "it has started over"
        );
        cluster.finish().await;
        assert_eq!(received(&cluster), None);
    });
}

#[test]
fn a_full_disk_stops_one_group_until_space_is_freed() {
    let full_disk = Faults {
        room_bytes: Some(0),
        ..Faults::default()
    };
    simulate(0, async {
        let mut cluster = Cluster::start(|node| node.databases = 2).await;
        cluster.load(10, 1).await;
        let full = cluster.wait_for_leader().await;
        let database = cluster.nodes[full].store().database(DATABASES[0]).unwrap();
        cluster.nodes[full].set_faults(full_disk);
        cluster.load(30, 1).await;
        let groups = &cluster.nodes[full].up.as_ref().unwrap().groups;
        assert!(groups[0].is_terminated() && !groups[1].is_terminated());
        assert!(groups[0].failure().is_some() && groups[1].failure().is_none());
        assert!(!database.takes_writes() && cluster.leader().is_some());
        cluster
            .history
            .observe(&database, &cluster.nodes[full].replica())
            .unwrap();
        cluster.finish().await;
        // The log has no gap.
        cluster.crash(full).await;
        cluster.finish().await;
    });
}
