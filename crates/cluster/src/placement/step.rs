//! The next reconfiguration step of a Raft group towards its desired members and leader. It depends only on the group's
//! state, so any leader can resume a move.
//!
//! Invariants:
//! 1. A replica is removed only when all nodes of the goal have theirs, so a move never leaves fewer than before.
//! 2. A node becomes a voter or the leader only when it and a majority of the new voters have caught up.
//! 3. A leader remains a voter until it has transferred the leadership.

use super::{Goal, Nodes};
use crate::NodeId;

/// A group, as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct GroupState {
    pub leader: NodeId,
    pub nodes: Nodes,
    pub voters: Nodes,
    /// The nodes that run, and can write.
    pub up: Nodes,
    /// Those that have caught up.
    pub ready: Nodes,
    /// Those without a useful replica: they have none yet, or are down and being removed.
    pub empty: Nodes,
    /// Those whose types the database refuses. They lead only if no other voter can.
    pub refused: Nodes,
    /// Whether a membership change is incomplete.
    pub is_changing: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Adds learners.
    Add(Nodes),
    SetVoters(Nodes),
    TransferLeadership(NodeId),
    Remove(Nodes),
    /// Completes the pending change.
    Finish,
}

impl GroupState {
    /// Returns `None` at the goal, and while a node has to be waited for.
    pub fn step(&self, goal: &Goal) -> Option<Step> {
        if self.is_changing {
            return Some(Step::Finish);
        }
        let added = &(&goal.nodes - &self.nodes) & &self.up;
        if !added.is_empty() {
            return Some(Step::Add(added));
        }
        let is_complete = !goal.voters.is_empty()
            && self.voters == goal.voters
            && goal.nodes.is_subset(&(&self.ready | &self.voters));
        let mut removed = &(&self.nodes - &goal.nodes) - &self.voters;
        removed.retain(|node| is_complete || self.empty.contains(node));
        if !removed.is_empty() {
            return Some(Step::Remove(removed));
        }
        let has_quorum = 2 * (&goal.voters & &self.ready).len() > goal.voters.len();
        let voters = &goal.voters | &Nodes::from([self.leader]);
        if voters != self.voters {
            let is_safe = has_quorum && (&voters - &self.voters).is_subset(&self.ready);
            return is_safe.then_some(Step::SetVoters(voters));
        }
        let leaders = goal.leader.iter().chain([&self.leader]).chain(&goal.voters);
        let next = *leaders
            .filter(|node| goal.voters.contains(node) && self.ready.contains(node))
            .min_by_key(|node| self.refused.contains(node))?;
        (next != self.leader).then_some(Step::TransferLeadership(next))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// A group, and the nodes that have a whole replica.
    type State = (GroupState, Nodes);

    fn stepped((actual, whole): &State, goal: &Goal) -> Option<State> {
        let (mut next, mut whole) = (actual.clone(), whole.clone());
        next.ready = &whole & &next.up;
        next.empty = &(&next.nodes - &whole) & &next.up;
        match next.step(goal)? {
            Step::Finish => next.is_changing = false,
            Step::Add(nodes) => next.nodes.extend(nodes),
            Step::SetVoters(voters) => next.voters = voters,
            Step::TransferLeadership(node) => next.leader = node,
            Step::Remove(nodes) => (next.nodes, whole) = (&next.nodes - &nodes, &whole - &nodes),
        }
        (next.ready, next.empty) = Default::default();
        Some((next, whole))
    }

    #[test]
    fn a_node_whose_types_are_refused_leads_only_if_no_other_can() {
        let nodes = Nodes::from([1, 2, 3]);
        let goal = Goal {
            nodes: nodes.clone(),
            voters: nodes.clone(),
            leader: Some(1),
        };
        let step = |leader, refused: &[NodeId]| {
            let state = GroupState {
                leader,
                nodes: nodes.clone(),
                voters: nodes.clone(),
                up: nodes.clone(),
                ready: nodes.clone(),
                empty: Nodes::new(),
                refused: refused.iter().copied().collect(),
                is_changing: false,
            };
            state.step(&goal)
        };
        assert_eq!(step(1, &[1, 2]), Some(Step::TransferLeadership(3)));
        assert_eq!(step(3, &[1]), None);
        assert_eq!(step(1, &[1, 2, 3]), None);
    }

    /// Explores every order of steps, snapshots, crashes, elections and changed goals, for three replicas on six nodes.
    #[test]
    fn no_history_loses_a_complete_replica_and_each_can_converge() {
        let all = (1..=6).collect::<Nodes>();
        let goals = [
            ([1, 2, 3], 3),
            ([4, 2, 3], 3),
            ([4, 5, 6], 3),
            ([5, 1, 4], 1),
            ([5, 2, 6], 1),
        ]
        .map(|(nodes, voters)| Goal {
            nodes: nodes.into(),
            voters: nodes.into_iter().take(voters).collect(),
            leader: Some(nodes[0]),
        });
        let nodes = goals[0].nodes.clone();
        let first = GroupState {
            leader: 1,
            nodes: nodes.clone(),
            voters: nodes.clone(),
            up: all.clone(),
            ready: Nodes::new(),
            empty: Nodes::new(),
            refused: Nodes::new(),
            is_changing: true,
        };
        let (mut open, mut seen) = (vec![(first, nodes)], BTreeSet::new());
        while let Some(state) = open.pop() {
            if !seen.insert(state.clone()) {
                continue;
            }
            let (actual, whole) = &state;
            assert!(whole.len() >= 3, "1: {state:?}");
            assert!(actual.voters.is_subset(whole), "2: {state:?}");
            assert!(actual.voters.contains(&actual.leader), "3: {state:?}");
            open.extend(goals.iter().filter_map(|goal| stepped(&state, goal)));
            for &node in &actual.nodes {
                let (mut next, one) = (actual.clone(), Nodes::from([node]));
                open.push((next.clone(), whole | &one));
                if node != actual.leader {
                    open.push((
                        GroupState {
                            up: &all - &one,
                            ..actual.clone()
                        },
                        whole.clone(),
                    ));
                }
                if actual.voters.contains(&node) {
                    (next.leader, next.up) = (node, all.clone());
                    open.push((next, whole.clone()));
                }
            }
        }
        assert!(seen.len() > 1_000);
        for (actual, _) in seen.iter().filter(|(actual, _)| actual.up == all) {
            for goal in &goals {
                let next =
                    |now: &GroupState| Some(stepped(&(now.clone(), now.nodes.clone()), goal)?.0);
                let end = std::iter::successors(Some(actual.clone()), next)
                    .take(8)
                    .last()
                    .unwrap();
                assert_eq!(
                    (&end.nodes, &end.voters, Some(end.leader)),
                    (&goal.nodes, &goal.voters, goal.leader)
                );
            }
        }
    }
}
