//! The driver of the deterministic Raft simulation tests: it advances time, submits writes, and finally compares all
//! replicas.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_testkit::disk::Faults;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use super::history::{History, rows};
use super::network::Network;
use super::node::{DATABASES, INITIAL_NODES, Node};
use crate::{Member, NodeId};

/// The timeout for progress in a cluster without faults.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(20);

pub(super) struct Cluster {
    pub nodes: Vec<Node>,
    pub network: Network,
    pub history: History,
    /// Whether the voters may differ from the initial nodes, or one of them has been lost.
    pub has_other_members: bool,
    change: Option<JoinHandle<()>>,
}

impl Cluster {
    /// Starts three voters, and waits for a leader.
    pub async fn start(configure: impl Fn(&mut Node)) -> Self {
        let mut cluster = Self {
            nodes: INITIAL_NODES.map(Node::initial).collect(),
            network: Network::default(),
            history: History::default(),
            has_other_members: false,
            change: None,
        };
        cluster.nodes.iter_mut().for_each(configure);
        cluster.heal().await;
        cluster.wait_for_leader().await;
        cluster
    }

    /// The index of a node that admits writes.
    pub fn leader(&self) -> Option<usize> {
        self.nodes.iter().position(Node::is_leading)
    }

    pub async fn wait_for_leader(&self) -> usize {
        let begin = Instant::now();
        loop {
            if let Some(leader) = self.leader() {
                return leader;
            }
            assert!(begin.elapsed() < PROGRESS_TIMEOUT, "4: no node leads");
            self.wake();
            sleep(Duration::from_millis(10)).await;
        }
    }

    /// Wakes the group on each node, as a request would.
    fn wake(&self) {
        for group in self.nodes.iter().filter_map(Node::group) {
            group.touch();
        }
    }

    /// Submits transactions to each node that admits them.
    pub fn write(&mut self, count: usize) {
        self.wake();
        for node in &mut self.nodes {
            for _ in 0..count {
                node.write(&mut self.history);
            }
        }
    }

    /// Advances time, and collects the results of writes.
    pub async fn pass(&mut self, time: Duration) {
        sleep(time).await;
        for node in &mut self.nodes {
            if node.folder.is_off() {
                node.crash(&mut self.history).await;
            }
            if let Some(up) = &mut node.up {
                up.collect(&mut self.history);
                up.observe(&mut self.history);
            }
        }
    }

    pub async fn maintain(&mut self) {
        for node in &mut self.nodes {
            node.maintain().await;
        }
    }

    /// Submits `writes` transactions every 100 ms, `rounds` times.
    pub async fn load(&mut self, rounds: usize, writes: usize) {
        for _ in 0..rounds {
            self.write(writes);
            self.maintain().await;
            self.pass(Duration::from_millis(100)).await;
        }
    }

    pub async fn crash(&mut self, node: usize) {
        self.nodes[node].crash(&mut self.history).await;
    }

    /// Replaces a node by a new one with an empty disk.
    pub async fn wipe(&mut self, node: usize) {
        let new_id = self.ids().last().unwrap() + 1;
        self.crash(node).await;
        self.nodes[node] = Node::empty(new_id);
        self.has_other_members = true;
    }

    /// Cuts all links of a node.
    pub fn isolate(&self, node: usize) {
        let id = self.nodes[node].id;
        let links = self
            .ids()
            .into_iter()
            .flat_map(|other| [(id, other), (other, id)]);
        self.network.links().partitions.extend(links);
    }

    pub fn ids(&self) -> BTreeSet<NodeId> {
        self.nodes.iter().map(|node| node.id).collect()
    }

    /// Begins to make all nodes members, and these voters, unless a change is under way.
    pub fn change_members(&mut self, voters: BTreeSet<NodeId>) {
        let group = self.leader().and_then(|leader| self.nodes[leader].group());
        if let Some(group) = group.map(Arc::clone)
            && self.change.as_ref().is_none_or(JoinHandle::is_finished)
        {
            let members = self
                .ids()
                .into_iter()
                .map(|id| (id, Member::default()))
                .collect();
            self.has_other_members = true;
            self.change = Some(tokio::spawn(async move {
                let _ = timeout(Duration::from_secs(3), group.set_members(members, voters)).await;
            }));
        }
    }

    /// Ends all faults.
    pub async fn heal(&mut self) {
        self.network.heal();
        for node in &mut self.nodes {
            if node.folder.is_off() {
                node.crash(&mut self.history).await;
            }
            node.folder.set_faults(Faults::default());
            node.start(&self.network).await;
        }
    }

    /// Ends all faults, commits one more write, and checks all replicas.
    pub async fn finish(&mut self) {
        self.heal().await;
        let (begin, last_mark) = (Instant::now(), self.history.last_mark);
        loop {
            let has_written = self.history.acknowledged.last() > Some(&last_mark);
            if has_written && self.is_converged() {
                break;
            }
            assert!(
                begin.elapsed() < PROGRESS_TIMEOUT,
                "4: no progress\n{}",
                self.describe()
            );
            if self.has_other_members {
                self.change_members(self.ids());
            }
            self.load(1, usize::from(!has_written)).await;
        }
        let expected = rows(&self.nodes[0].replica());
        for node in &self.nodes {
            self.history
                .check(&node.store().database(DATABASES[0]).unwrap());
            assert!(
                rows(&node.replica()) == expected,
                "4: the rows of node {} differ",
                node.id
            );
            let members = |node: &Node| node.group().map(|group| group.members());
            assert_eq!(
                members(node),
                members(&self.nodes[0]),
                "4: the members differ"
            );
        }
    }

    fn is_converged(&self) -> bool {
        let last = self.nodes[0].replica().entries().last();
        self.nodes.iter().all(|node| {
            let replica = node.replica();
            let is_idle = node
                .up
                .iter()
                .all(|up| up.waiting.is_empty() && !up.groups[0].is_terminated());
            is_idle && replica.entries().last() == last && replica.applied().ok() == Some(last)
        })
    }

    pub fn describe(&self) -> String {
        let lines = self.nodes.iter().filter_map(|node| {
            let group = node.group()?;
            Some(format!(
                "  node {}: leader {:?}, admits {}, over {}, voters {:?}, applied {:?}, \
                 replicated {:?}",
                node.id,
                group.leader(),
                group.is_leading(),
                group.is_terminated(),
                group.members().1,
                group.applied(),
                group.match_indexes(),
            ))
        });
        lines.collect::<Vec<_>>().join("\n")
    }
}
