//! The readers of the Raft simulation tests. They ask every node for a read index, and compare it with the entries that
//! any node had applied when the read began.
//!
//! Their messages ignore partitions and are lost at random, so a deposed leader hears from any subset of its voters.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use tokio::task::JoinSet;
use tokio::time::sleep;

use super::cluster::Cluster;
use super::network::Network;
use super::node::Node;
use super::runtime::{below, chance, pick, simulate, up_to_ms, with_seeds};
use crate::group::Group;
use crate::read_index::{LateVoters, QuorumCheck};
use crate::ticker::Ticker;
use crate::timing::Timing;
use crate::{Error, NodeId};

struct Readers {
    network: Network,
    ticker: Ticker,
    confirmed: AtomicUsize,
}

impl Readers {
    /// Reads for as long as `history` runs. Returns the number of reads that got an index.
    async fn accompany(network: Network, history: impl Future<Output = ()>) -> usize {
        let readers = Arc::new(Self {
            network,
            ticker: Ticker::start(),
            confirmed: 0.into(),
        });
        let mut task = JoinSet::new();
        task.spawn(Arc::clone(&readers).run());
        history.await;
        readers.confirmed.load(Ordering::Relaxed)
    }

    async fn run(self: Arc<Self>) {
        let (mut visible, mut reads) = (0, JoinSet::new());
        loop {
            sleep(up_to_ms(pick(&[2, 40]))).await;
            let groups = self.groups();
            visible = groups
                .iter()
                .filter_map(|group| group.applied().ok())
                .fold(visible, u64::max);
            for leader in groups.iter().filter(|group| group.is_elected()) {
                let caller = &groups[below(groups.len())];
                let caller = caller.highest_term().map(|term| (caller.node(), term));
                reads.spawn(Arc::clone(&self).read(Arc::clone(leader), caller, visible));
            }
        }
    }

    fn groups(&self) -> Vec<Arc<Group>> {
        let links = self.network.links();
        let groups = links.groups.values().filter_map(Weak::upgrade);
        groups.filter(|group| !group.is_terminated()).collect()
    }

    async fn read(self: Arc<Self>, group: Arc<Group>, caller: Option<(NodeId, u64)>, visible: u64) {
        let (node, Some(leader)) = (group.node(), group.leader_state().await) else {
            return;
        };
        drop(group);
        let this = &*self;
        let ask = |voter| async move {
            sleep(up_to_ms(pick(&[2, 100]))).await;
            let group = this
                .groups()
                .into_iter()
                .find(|group| group.node() == voter && chance(80));
            group
                .and_then(|group| group.highest_term())
                .ok_or(Error::NoLeader)
        };
        let check = QuorumCheck {
            leader: &leader,
            late: &LateVoters::default(),
            timing: &Timing::default(),
            ticker: &self.ticker,
        };
        let known = caller.into_iter().chain([(node, leader.committed.term)]);
        if check.run(known, ask).await.is_ok() {
            let index = leader.committed.index.as_u64();
            assert!(
                index >= visible,
                "6: node {node} gives the read index {index}, but {visible} was visible"
            );
            self.confirmed.fetch_add(1, Ordering::Relaxed);
        }
    }
}

#[test]
fn no_read_is_stale_through_all_faults() {
    let confirmed = with_seeds(6, |seed| {
        simulate(seed, async {
            let mut cluster = Cluster::start(|_| ()).await;
            Readers::accompany(cluster.network.clone(), cluster.suffer(8)).await
        })
    });
    assert!(confirmed.iter().sum::<usize>() > 0);
}

#[test]
fn no_read_is_stale_on_a_deposed_leader_whose_voters_are_replaced() {
    with_seeds(2, |seed| {
        simulate(seed, async {
            let mut cluster = Cluster::start(|_| ()).await;
            let old = cluster.wait_for_leader().await;
            let confirmed = Readers::accompany(cluster.network.clone(), async {
                cluster.load(3, 1).await;
                let mut added = Node::empty(4);
                added.start(&cluster.network).await;
                cluster.nodes.push(added);
                cluster.isolate(old);
                cluster.load(40, 1).await;
                let voters = [4, cluster.nodes[cluster.wait_for_leader().await].id].into();
                cluster.change_members(Clone::clone(&voters));
                cluster.load(20, 1).await;
                assert_eq!(cluster.nodes[3].group().unwrap().voters(), voters);
                cluster.finish().await;
            });
            assert!(confirmed.await > 0);
        });
    });
}

#[test]
fn no_read_is_stale_before_a_new_leader_has_committed_an_entry() {
    simulate(0, async {
        let mut cluster =
            Cluster::start(|node| node.sync_time = std::time::Duration::from_millis(100)).await;
        let confirmed = Readers::accompany(cluster.network.clone(), async {
            cluster.load(5, 1).await;
            // The nodes forget the commit index.
            for node in 0..3 {
                cluster.crash(node).await;
            }
            cluster.finish().await;
        });
        assert!(confirmed.await > 0);
    });
}
