//! Replays of faults that were reported against openraft, named by their numbers in its tracker. Each new version of it
//! must pass them. Those that need reads or a forced failover are among the scenarios of [whole nodes](super::nodes).

use std::time::Duration;

use super::cluster::Cluster;
use super::node::Node;
use super::runtime::simulate;

const SLOW_SYNC: Duration = Duration::from_millis(80);

/// Starts a group whose first node leads, and has the slowest disk.
async fn start(voters: u64) -> Cluster {
    let set_disk = |node: &mut Node| {
        node.sync_time = if node.id == 1 {
            SLOW_SYNC
        } else {
            Duration::from_millis(1)
        }
    };
    let mut cluster = Cluster::start(set_disk).await;
    cluster.nodes.extend((4..=voters).map(Node::empty));
    cluster.nodes.iter_mut().for_each(set_disk);
    cluster.heal().await;
    cluster.change_members(cluster.ids());
    cluster.load(10, 0).await;
    cluster.finish().await;
    while let leader @ 1.. = cluster.wait_for_leader().await {
        cluster.nodes[leader]
            .group()
            .unwrap()
            .transfer_leadership(1)
            .await
            .unwrap();
        cluster.load(10, 0).await;
    }
    cluster.load(3, 0).await;
    assert_eq!(
        cluster.nodes[0].group().unwrap().voter_sets(),
        [cluster.ids()]
    );
    cluster
}

/// A restarted leader resumed its term, with a state machine from before its last acknowledged writes.
#[test]
fn openraft_1511_a_restarted_leader_needs_an_election() {
    simulate(0, async {
        let mut cluster = start(3).await;
        cluster.load(2, 1).await;
        let term = cluster.nodes[0].group().unwrap().term();
        cluster.crash(0).await;
        cluster.isolate(0);
        cluster.nodes[0].start(&cluster.network).await;
        let restarted = cluster.nodes[0].group().unwrap().highest_term();
        assert_eq!(restarted, Some(term), "it campaigns without a pre-vote");
        assert!(
            !cluster.nodes[0].group().unwrap().is_elected(),
            "the leader has resumed its term"
        );
        cluster.finish().await;
    });
}

/// The list of match indexes lost its order when one voter overtook another above the commit index.
#[test]
fn openraft_1802_two_of_five_voters_commit_nothing() {
    simulate(0, async {
        let mut cluster = start(5).await;
        let applied = |cluster: &Cluster| cluster.nodes[0].group().unwrap().applied().unwrap();
        let before = applied(&cluster);
        // The second node has the first write before the leader, which then overtakes it.
        for crashed in [2..5, 1..2] {
            for node in crashed {
                cluster.crash(node).await;
            }
            cluster.write(1);
            cluster.pass(SLOW_SYNC * 2).await;
        }
        cluster.nodes[2].start(&cluster.network).await;
        cluster.load(30, 0).await;
        assert!(cluster.nodes[2].replica().entries().last().index.as_u64() >= before + 2);
        assert_eq!(applied(&cluster), before + 1);
        cluster.finish().await;
    });
}

/// An uncommitted configuration stayed in effect after a snapshot had replaced its entry.
#[test]
fn openraft_1808_a_snapshot_discards_an_uncommitted_configuration() {
    simulate(0, async {
        let mut cluster = start(3).await;
        let voter_sets = |cluster: &Cluster| cluster.nodes[0].group().unwrap().voter_sets();
        cluster.isolate(0);
        cluster.change_members([1].into());
        cluster.load(70, 2).await;
        assert_eq!(voter_sets(&cluster), [cluster.ids(), [1].into()]);
        cluster.heal().await;
        cluster.load(30, 0).await;
        assert_eq!(cluster.network.links().snapshots, 1);
        assert_eq!(voter_sets(&cluster), [cluster.ids()]);
        cluster.finish().await;
    });
}

/// A leader without a quorum kept the one follower that it reached from voting, although the others needed that vote.
#[test]
fn openraft_2080_a_leader_with_one_follower_does_not_prevent_an_election() {
    simulate(0, async {
        let mut cluster = start(5).await;
        cluster.crash(4).await;
        cluster
            .network
            .links()
            .partitions
            .extend([(1, 3), (3, 1), (1, 4), (4, 1)]);
        cluster.load(40, 1).await;
        assert!(
            matches!(cluster.leader(), Some(1..4)),
            "4: the quorum has no leader"
        );
        cluster.finish().await;
    });
}

#[test]
fn an_entry_that_is_committed_before_the_leaders_own_sync_survives_its_power_loss() {
    simulate(0, async {
        let mut cluster = start(3).await;
        cluster.write(1);
        cluster.pass(SLOW_SYNC / 4).await;
        assert!(
            cluster
                .history
                .acknowledged
                .contains(&cluster.history.last_mark)
        );
        let committed = cluster.nodes[0].replica().applied().unwrap();
        cluster.crash(0).await;
        cluster.crash(1).await;
        cluster.nodes[0].start(&cluster.network).await;
        assert!(cluster.nodes[0].replica().entries().last() < committed);
        assert_eq!(cluster.wait_for_leader().await, 2);
        cluster.finish().await;
    });
}
