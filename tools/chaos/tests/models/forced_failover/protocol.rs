//! The state transitions of the model of forced failover.
//!
//! A message is sent and delivered in one step, at any time or never. That covers every network partition. A node
//! with a pending transition neither sends nor receives, so its steps commute with those of other nodes, and
//! the model takes them first.

use stateright::{Model, Property};

use super::node::{Content, Entry, Epoch, Lineage, Node, Step, Transition};
use super::properties;

/// The rules that a test can switch off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// Epochs with one number differ by their promoted nodes.
    NodesCompareNodeIds,
    /// Replication needs equal epochs.
    FenceReplication,
    /// Forwarding needs equal epochs.
    FenceForwarding,
    /// A node refuses a client that has written to a higher epoch.
    FenceClients,
    /// A client remembers the promoted node too, and not only the number.
    ClientsCompareNodeIds,
    /// A pending transition restarts after a crash.
    RedoAdoption,
    RedoPromotion,
    /// A node keeps its log only if the new epoch is a child of its own,
    KeepNeedsParent,
    /// and its last entry has the term of the fork,
    KeepNeedsTerm,
    /// and is not past the fork.
    KeepNeedsIndex,
    /// A node saves its writes before it clears its log.
    SaveLostWrites,
    /// Saving never replaces an earlier file.
    KeepLostFiles,
    /// A node leads only with an entry of its epoch.
    LeadNeedsTerm,
}

#[derive(Clone, Copy, Debug)]
pub struct Protocol {
    pub nodes: usize,
    pub promotions: u8,
    pub writes: u8,
    pub without: Option<Rule>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct State {
    pub nodes: Vec<Node>,
    pub promotions: u8,
    /// The number of acknowledged writes.
    pub writes: u8,
    /// The epoch of the last acknowledged write of the client.
    pub client: Epoch,
    pub client_went_back: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Promote(usize),
    Continue(usize),
    Crash(usize),
    Gossip {
        from: usize,
        to: usize,
    },
    Replicate {
        from: usize,
        to: usize,
    },
    /// The client writes through a node, which forwards unless it is the leader.
    Write {
        through: usize,
        leader: usize,
    },
    /// A client that remembers no epoch writes at this leader.
    WriteAsNewClient(usize),
}

impl Model for Protocol {
    type State = State;
    type Action = Action;

    /// Node 0 leads. In the second state, node 1 has an entry left from an earlier term.
    fn init_states(&self) -> Vec<State> {
        let entry = |content| Entry { term: 0, content };
        let node = Node {
            log: vec![entry(Content::Voter(0))],
            ..Node::default()
        };
        let equal = State {
            nodes: vec![node; self.nodes],
            ..State::default()
        };
        let mut diverged = equal.clone();
        diverged.nodes[1].log.push(entry(Content::Uncommitted));
        vec![equal, diverged]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if let Some(node) = state.nodes.iter().position(|node| node.pending.is_some()) {
            actions.extend([Action::Continue(node), Action::Crash(node)]);
            return;
        }
        for from in 0..self.nodes {
            let leads = self.leads(state, from);
            let takes_writes = leads && state.writes < self.writes;
            if state.promotions < self.promotions {
                actions.push(Action::Promote(from));
            }
            if takes_writes {
                actions.push(Action::WriteAsNewClient(from));
            }
            for to in 0..self.nodes {
                let (own, other) = (state.nodes[from].epoch(), state.nodes[to].epoch());
                let order = self.compare(own, other, Rule::NodesCompareNodeIds);
                if order.is_gt() {
                    actions.push(Action::Gossip { from, to });
                }
                if leads && from != to && self.allows(Rule::FenceReplication, order.is_eq()) {
                    actions.push(Action::Replicate { from, to });
                }
                let client = self.compare(state.client, other, Rule::ClientsCompareNodeIds);
                if takes_writes
                    && self.allows(Rule::FenceClients, client.is_le())
                    && self.allows(Rule::FenceForwarding, order.is_eq())
                {
                    actions.push(Action::Write {
                        through: to,
                        leader: from,
                    });
                }
            }
        }
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = before.clone();
        match action {
            Action::Promote(promoted) => promote(&mut state, promoted),
            Action::Continue(node) => self.continue_transition(&mut state.nodes[node]),
            Action::Crash(node) => self.crash(&mut state.nodes[node]),
            Action::Gossip { from, to } => {
                let previous = before.nodes[to].epoch();
                state.nodes[to].pending = Some(Transition::AdoptEpoch { previous });
                state.nodes[to].lineage = before.nodes[from].lineage;
            }
            Action::Replicate { from, to } => replicate(&before.nodes[from], &mut state.nodes[to])?,
            Action::Write { leader, .. } => {
                write(&mut state, leader);
                state.client = before.nodes[leader].epoch();
                state.client_went_back |= state.client < before.client;
            }
            Action::WriteAsNewClient(leader) => write(&mut state, leader),
        }
        if state.writes == self.writes {
            // No later step reads it, and forgetting it merges equal states.
            state.client = Epoch::default();
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        properties::all()
    }
}

impl Protocol {
    pub fn leads(&self, state: &State, id: usize) -> bool {
        let node = &state.nodes[id];
        node.pending.is_none()
            && node.voter() == Some(id)
            && self.allows(Rule::LeadNeedsTerm, node.has_entry_of_epoch())
    }

    fn has(&self, rule: Rule) -> bool {
        self.without != Some(rule)
    }

    fn allows(&self, rule: Rule, condition: bool) -> bool {
        condition || !self.has(rule)
    }

    fn compare(&self, left: Epoch, right: Epoch, rule: Rule) -> std::cmp::Ordering {
        if self.has(rule) {
            left.cmp(&right)
        } else {
            left.number.cmp(&right.number)
        }
    }

    fn continue_transition(&self, node: &mut Node) {
        node.step = match (node.step, node.pending) {
            (Step::Begin, Some(Transition::StartEpoch)) => {
                if !node.has_entry_of_epoch() {
                    node.log.push(Entry {
                        term: node.epoch().first_term(),
                        content: Content::Voter(node.epoch().promoted),
                    });
                }
                Step::Finish
            }
            (Step::Begin, Some(Transition::AdoptEpoch { previous }))
                if self.keeps_log(node, previous) =>
            {
                Step::Finish
            }
            (Step::Begin, _) => {
                if !self.has(Rule::KeepLostFiles) {
                    node.lost = 0;
                }
                if self.has(Rule::SaveLostWrites) {
                    node.lost |= node.writes();
                }
                Step::ClearLog
            }
            (Step::ClearLog, _) => {
                node.log.clear();
                Step::Finish
            }
            (Step::Finish, _) => {
                node.pending = None;
                Step::Begin
            }
        };
    }

    fn keeps_log(&self, node: &Node, previous: Epoch) -> bool {
        let (last, Lineage { parent, fork, .. }) = (node.last(), node.lineage);
        self.allows(Rule::KeepNeedsParent, parent == previous)
            && self.allows(Rule::KeepNeedsTerm, last.term == fork.term)
            && self.allows(Rule::KeepNeedsIndex, last.index <= fork.index)
    }

    fn crash(&self, node: &mut Node) {
        node.step = Step::Begin;
        node.pending = node.pending.filter(|work| match work {
            Transition::StartEpoch => self.has(Rule::RedoPromotion),
            Transition::AdoptEpoch { .. } => self.has(Rule::RedoAdoption),
        });
    }
}

fn promote(state: &mut State, promoted: usize) {
    let node = &mut state.nodes[promoted];
    let number = node.epoch().number + 1;
    node.lineage = Lineage {
        epoch: Epoch { number, promoted },
        parent: node.epoch(),
        fork: node.last(),
    };
    node.pending = Some(Transition::StartEpoch);
    state.promotions += 1;
}

/// The only voter commits by itself. Its election has raised the term.
fn write(state: &mut State, leader: usize) {
    let node = &mut state.nodes[leader];
    node.log.push(Entry {
        term: node.epoch().first_term() + 1,
        content: Content::Write(state.writes),
    });
    state.writes += 1;
}

/// Sends the next entry, if there is one. Like Raft, it takes entries with equal terms and indexes to be equal.
fn replicate(leader: &Node, follower: &mut Node) -> Option<()> {
    let pairs = leader.log.iter().zip(&follower.log);
    let matching = pairs
        .take_while(|(own, other)| own.term == other.term)
        .count();
    let entry = *leader.log.get(matching)?;
    follower.log.truncate(matching);
    follower.log.push(entry);
    Some(())
}
