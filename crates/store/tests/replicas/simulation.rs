//! A deterministic, single-threaded simulation of three Raft replicas of a database.
//!
//! Strategy: the test plays the network and the consensus protocol, by Raft's election and commit rules. It delays
//! entries, rejects proposals, interleaves other entries, deposes leaders, and cuts the power. Each transaction
//! increments a counter and inserts a marker row, which exposes any write that depends on a lost one.
//!
//! Invariants on each node, after each step that changes it:
//! 1. The number of markers equals the counter.
//! 2. A node-local table records each marker exactly once.
//!
//! Invariants at the end:
//! 3. All nodes have every acknowledged transaction, and no rejected one.
//! 4. All nodes have the same markers.

use super::*;

const NODES: usize = 3;
const MAJORITY: usize = 2;
/// The maximum number of pending transactions per node.
const WAITING_MAX: usize = 20;

struct Node {
    folder: Arc<FaultyFolder>,
    up: Option<RunningNode>,
    /// The last durable entry.
    synced: u64,
    /// The commit index that this node knows.
    committed: u64,
}

struct Cluster {
    random: Random,
    nodes: Vec<Node>,
    leader: Option<usize>,
    term: u64,
    next_mark: u64,
    acknowledged: BTreeSet<u64>,
    refused: BTreeSet<u64>,
    /// The number of installed snapshots.
    snapshot_count: usize,
}

/// Whether the log has this entry, or has purged it.
fn has_entry(entries: &RaftLog, id: EntryId) -> bool {
    if id.index <= entries.purged().index {
        return true; // Purged entries are committed.
    }
    let before = LogIndex::from(id.index.as_u64() - 1);
    entries.read(before, id.index).first().map(|entry| entry.id) == Some(id)
}

impl Cluster {
    fn new(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let nodes = (0..NODES).map(|_| {
            let folder = Arc::new(FaultyFolder::new(random.number()));
            Node {
                up: Some(RunningNode::open(&folder, &mut random)),
                folder,
                synced: 0,
                committed: 0,
            }
        });
        Self {
            nodes: nodes.collect(),
            random,
            leader: None,
            term: 0,
            next_mark: 0,
            acknowledged: BTreeSet::new(),
            refused: BTreeSet::new(),
            snapshot_count: 0,
        }
    }

    fn up(&self, node: usize) -> Option<&RunningNode> {
        self.nodes[node].up.as_ref()
    }

    fn sync(&mut self, node: usize) {
        let last = match self.up(node) {
            Some(up) => {
                up.replica.entries().sync().unwrap();
                up.replica.entries().last().index.as_u64()
            }
            None => return,
        };
        self.nodes[node].synced = last;
    }

    /// A majority elects a leader whose log is at least as recent as theirs.
    fn elect(&mut self) {
        let mut voters = (0..NODES)
            .filter(|node| self.up(*node).is_some())
            .collect::<Vec<_>>();
        if voters.len() < MAJORITY {
            return;
        }
        if voters.len() > MAJORITY && self.random.chance(50) {
            voters.remove(self.random.below(voters.len()));
        }
        let last = |node: &usize| self.up(*node).unwrap().replica.entries().last();
        let Some(leader) = voters.iter().copied().max_by_key(last) else {
            return;
        };
        // The old leader learns of the election now or later.
        let hears = self.random.chance(50);
        if let Some(former) = self.leader.take()
            && let Some(up) = self.up(former)
            && former != leader
            && hears
        {
            up.replica.follow();
        }
        self.term += 1;
        self.leader = Some(leader);
        self.append(leader, Step::Known(Content::Empty));
    }

    /// Appends to the entries of the leader.
    fn append(&mut self, leader: usize, step: Step) {
        let entries = self.up(leader).unwrap().replica.entries();
        let id = EntryId {
            term: self.term,
            index: LogIndex::from(entries.last().index.as_u64() + 1),
        };
        entries.append([(id, step)]).unwrap();
    }

    /// The leader appends or rejects proposals, or inserts its own entries between them.
    fn take_proposals(&mut self) {
        let Some(leader) = self.leader else {
            return;
        };
        let Some(up) = self.up(leader) else {
            return;
        };
        let proposals = Arc::clone(&up.proposals);
        for _ in 0..self.random.below(6) {
            if self.random.chance(4) {
                let members = Content::Members(Arc::new(vec![7]));
                self.append(leader, Step::Known(members));
            }
            let Some(proposal) = proposals.lock().unwrap().pop_front() else {
                return;
            };
            if !self.random.chance(5) {
                self.append(leader, Step::Proposed(proposal));
            }
        }
    }

    /// Sends entries to a follower, replacing its conflicting ones.
    fn replicate(&mut self, to: usize) {
        let Some(leader) = self.leader.filter(|leader| *leader != to) else {
            return;
        };
        let count = self.random.below(5) as u64;
        if let (Some(from), Some(follower)) = (self.up(leader), self.up(to))
            && !has_entry(follower.replica.entries(), from.replica.entries().purged())
        {
            return self.send_snapshot(leader, to);
        }
        let (Some(from), Some(follower)) = (self.up(leader), self.up(to)) else {
            return;
        };
        let (theirs, ours) = (from.replica.entries(), follower.replica.entries());
        let mut common = theirs.last().index.min(ours.last().index).as_u64();
        let first = theirs.purged().index.max(ours.purged().index).as_u64();
        let id = |entries: &RaftLog, index: u64| {
            let entry = entries.read(LogIndex::from(index - 1), LogIndex::from(index));
            entry.first().map(|entry| entry.id)
        };
        while common > first && id(theirs, common) != id(ours, common) {
            common -= 1;
        }
        let some = common + 1 + count;
        let entries = theirs.read(LogIndex::from(common), LogIndex::from(some));
        if entries.is_empty() {
            return;
        }
        let steps = entries
            .into_iter()
            .map(|entry| (entry.id, Step::Known(entry.content)));
        ours.append(steps).unwrap();
        let node = &mut self.nodes[to];
        node.synced = node.synced.min(common);
        assert!(node.committed <= common, "what counts is replaced");
        if self.random.chance(60) {
            self.sync(to);
        }
    }

    /// Sends a snapshot to a node that needs purged entries.
    fn send_snapshot(&mut self, leader: usize, to: usize) {
        self.collect(to);
        let mut follower = self.nodes[to].up.take().unwrap();
        follower.waiting.clear();
        let follower = follower.install(&self.up(leader).unwrap().replica);
        follower.check();
        let last = follower.replica.applied().unwrap();
        assert_eq!(follower.replica.entries().last(), last);
        let node = &mut self.nodes[to];
        (node.synced, node.committed) = (last.index.as_u64(), last.index.as_u64());
        node.up = Some(follower);
        self.snapshot_count += 1;
    }

    /// The leader advances the commit index, and applies some entries.
    fn commit(&mut self) {
        let Some(leader) = self.leader else {
            return;
        };
        if self.up(leader).is_none() {
            return;
        }
        let mut synced = Vec::new();
        for node in 0..NODES {
            synced.push(self.matched(leader, node));
        }
        synced.sort_unstable();
        let agreed = synced[NODES - MAJORITY];
        let entries = self.up(leader).unwrap().replica.entries();
        let entry = entries.read(
            LogIndex::from(agreed.saturating_sub(1)),
            LogIndex::from(agreed),
        );
        // Only an entry of the current term commits by a majority.
        if entry
            .first()
            .is_some_and(|entry| entry.id.term == self.term)
        {
            let node = &mut self.nodes[leader];
            node.committed = node.committed.max(agreed);
        }
    }

    /// Returns the node's durable match index.
    fn matched(&self, leader: usize, node: usize) -> u64 {
        let synced = self.nodes[node].synced;
        let (Some(from), Some(up)) = (self.up(leader), self.up(node)) else {
            return 0;
        };
        let (theirs, ours) = (from.replica.entries(), up.replica.entries());
        if !has_entry(ours, theirs.purged()) {
            return 0; // Its entries may be from another leader, and a snapshot replaces them.
        }
        let last = theirs.last().index.as_u64().min(synced);
        let first = theirs.purged().index.max(ours.purged().index).as_u64();
        let range = |entries: &RaftLog| entries.read(LogIndex::from(first), LogIndex::from(last));
        let (theirs, ours) = (range(theirs), range(ours));
        let same = theirs.iter().zip(&ours).take_while(|(a, b)| a.id == b.id);
        first.min(last) + same.count() as u64
    }

    fn apply(&mut self, node: usize) {
        if let Some(leader) = self.leader
            && self.up(node).is_some()
        {
            let known = self.nodes[leader].committed.min(self.matched(leader, node));
            let node = &mut self.nodes[node];
            node.committed = node.committed.max(known);
        }
        let Some(up) = self.up(node) else {
            return;
        };
        let applied = up.replica.applied().unwrap().index.as_u64();
        let committed = self.nodes[node].committed;
        if committed > applied {
            let some = 1 + self
                .random
                .below(usize::try_from(committed - applied).unwrap());
            let up = self.up(node).unwrap();
            up.replica
                .apply(LogIndex::from(applied + some as u64), &local_effects)
                .unwrap();
            up.check();
        }
        self.collect(node);
    }

    /// Collects the results of completed transactions.
    fn collect(&mut self, node: usize) {
        let Some(up) = &mut self.nodes[node].up else {
            return;
        };
        let (decided, waiting) = std::mem::take(&mut up.waiting)
            .into_iter()
            .partition(|(_, pending)| pending.is_ready());
        up.waiting = waiting;
        for (mark, pending) in decided {
            match pending.wait() {
                Ok(_) => assert!(self.acknowledged.insert(mark)),
                Err(Error::Displaced { .. }) => assert!(self.refused.insert(mark)),
                Err(error) => panic!("{error}"),
            }
        }
    }

    /// Starts accepting writes once all entries are applied.
    fn lead(&mut self) {
        if let Some(leader) = self.leader
            && let Some(up) = self.up(leader)
            && !up.replica.is_leading()
            && up.proposals.lock().unwrap().is_empty()
        {
            up.replica.lead(self.term);
        }
    }

    fn write(&mut self, node: usize) {
        let mark = self.next_mark;
        let Some(up) = &mut self.nodes[node].up else {
            return;
        };
        if up.waiting.len() >= WAITING_MAX {
            return;
        }
        match up.database.submit(|plan| transact(plan, mark)) {
            Ok(pending) => {
                self.next_mark += 1;
                up.waiting.push((mark, pending));
            }
            Err(Error::NotLeading { .. }) => {}
            Err(error) => panic!("{error}"),
        }
    }

    /// Turns the power off, or closes the store.
    fn stop(&mut self, node: usize) {
        let Some(up) = self.nodes[node].up.take() else {
            return;
        };
        if self.leader == Some(node) {
            self.leader = None;
        }
        if self.random.chance(70) {
            self.nodes[node].folder.power_off();
        } else {
            up.store.close().unwrap();
        }
        drop(up);
    }

    fn start(&mut self, node: usize) {
        if self.up(node).is_some() {
            return;
        }
        let folder = Arc::new(self.nodes[node].folder.restart(self.random.number()));
        let up = RunningNode::open(&folder, &mut self.random);
        up.check();
        let last = up.replica.entries().last().index.as_u64();
        let applied = up.replica.applied().unwrap().index.as_u64();
        let node = &mut self.nodes[node];
        assert!(last >= node.synced, "{last} instead of {}", node.synced);
        assert!(applied <= node.committed);
        // A majority may have committed entries that this node had not synced.
        node.committed = applied;
        (node.folder, node.up, node.synced) = (folder, Some(up), last);
    }

    /// Purges a node's entries, even if others still need them.
    fn purge(&mut self, node: usize) {
        if let Some(up) = self.up(node) {
            let applied = up.replica.applied().unwrap().index;
            up.replica.purge(applied);
            up.replica.trim_log().unwrap();
        }
    }

    fn step(&mut self) {
        let node = self.random.below(NODES);
        match self.random.below(100) {
            0..25 => self.write(self.leader.unwrap_or(node)),
            25 => self.write(node),
            26..40 => self.take_proposals(),
            40..60 => self.replicate(node),
            60..65 => self.sync(node),
            65..75 => self.commit(),
            75..90 => self.apply(node),
            90..96 => self.lead(),
            96 => self.start(node),
            97 => self.purge(node),
            98 if self.random.chance(50) => self.stop(node),
            _ if self.leader.is_none() || self.random.chance(20) => self.elect(),
            _ => {}
        }
    }

    /// Runs until all work is complete, and compares the replicas.
    fn finish(mut self) -> [usize; 2] {
        (0..NODES).for_each(|node| self.start(node));
        self.elect();
        for _ in 0..10_000 {
            let leader = self.leader.unwrap();
            for node in 0..NODES {
                self.replicate(node);
                self.sync(node);
                self.commit();
                self.apply(node);
            }
            let last = self.up(leader).unwrap().replica.entries().last();
            let has_all = |node: usize| self.up(node).unwrap().replica.applied().unwrap() == last;
            if (0..NODES).all(has_all) {
                break;
            }
        }
        let first = self.up(0).unwrap();
        let found = marks(&first.database, "marks")
            .into_iter()
            .collect::<BTreeSet<_>>();
        assert!(
            found.is_superset(&self.acknowledged),
            "3: {:?}",
            self.acknowledged.difference(&found)
        );
        assert!(
            found.is_disjoint(&self.refused),
            "3: {:?}",
            self.refused.intersection(&found)
        );
        for node in 0..NODES {
            let up = self.up(node).unwrap();
            up.check();
            assert_eq!(
                marks(&up.database, "marks"),
                marks(&first.database, "marks"),
                "4"
            );
            assert!(up.database.verify().unwrap().is_sound());
        }
        [self.acknowledged.len(), self.snapshot_count]
    }
}

#[test]
fn replicas_converge_and_keep_acknowledged_writes() {
    let (mut acknowledged, mut snapshot_count) = (0, 0);
    with_seeds(12, |seed| {
        let mut cluster = Cluster::new(seed);
        cluster.elect();
        for _ in 0..1_500 {
            cluster.step();
        }
        let [commits, installs] = cluster.finish();
        acknowledged += commits;
        snapshot_count += installs;
    });
    eprintln!(
        "{acknowledged} transactions were acknowledged, {snapshot_count} snapshots were installed"
    );
    let is_replay = std::env::var_os("BONSAIDB_SEED").is_some();
    assert!(is_replay || (acknowledged > 100 && snapshot_count > 0));
}
