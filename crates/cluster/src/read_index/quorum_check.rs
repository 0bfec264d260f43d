//! The confirmation of a leader: a quorum of voters reports that it has seen no higher term.
//!
//! The leader asks only as many voters as the quorum needs, the nearest first. It asks all others once one of them
//! fails or is late (a hedged request; Dean and Barroso, "The Tail at Scale").

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use tokio::time::Instant;

use crate::group::LeaderState;
use crate::ticker::Ticker;
use crate::timing::Timing;
use crate::{Error, NodeId, Result, lock};

/// An answer is late after two round trips and this time.
const HEDGE_MARGIN: Duration = Duration::from_millis(5);
/// The time for which a late voter is asked last.
const PENALTY: Duration = Duration::from_secs(10);

/// The voters that have recently failed or were late, and the time of that.
pub(crate) type LateVoters = Mutex<BTreeMap<NodeId, Instant>>;

pub(crate) struct QuorumCheck<'a> {
    pub leader: &'a LeaderState,
    pub late: &'a LateVoters,
    pub timing: &'a Timing,
    pub ticker: &'a Ticker,
}

impl QuorumCheck<'_> {
    /// Completes a quorum from the `known` terms of nodes and those that `ask` fetches. Fails once all voters have
    /// answered without one.
    pub async fn run<F: Future<Output = Result<u64>>>(
        &self,
        known: impl Iterator<Item = (NodeId, u64)>,
        ask: impl Fn(NodeId) -> F,
    ) -> Result<()> {
        let confirms = |term| term <= self.leader.committed.term;
        let mut confirmed: BTreeSet<_> = known
            .filter_map(|(node, term)| confirms(term).then_some(node))
            .collect();
        if self.is_quorum(&confirmed) {
            return Ok(());
        }
        let (first, mut spare) = self.choose(confirmed.clone());
        let ask = |node| ask(node).map(move |term| (node, term));
        let mut answers: FuturesUnordered<_> = first.iter().copied().map(&ask).collect();
        let begun = Instant::now();
        let is_late = || {
            let slowest = first
                .iter()
                .filter_map(|node| self.timing.round_trip(*node))
                .max();
            begun.elapsed() > slowest.unwrap_or_default() * 2 + HEDGE_MARGIN
        };
        while !self.is_quorum(&confirmed) {
            let answer = tokio::select! {
                biased;
                answer = answers.next() => Some(answer.ok_or(Error::NoLeader)?),
                () = self.ticker.until(is_late), if !spare.is_empty() => None,
            };
            match answer {
                Some((node, Ok(term))) if confirms(term) => _ = confirmed.insert(node),
                _ => answers.extend(spare.drain(..).map(&ask)),
            }
        }
        for node in first.iter().filter(|node| !confirmed.contains(node)) {
            lock(self.late).insert(*node, begun);
        }
        Ok(())
    }

    fn is_quorum(&self, nodes: &BTreeSet<NodeId>) -> bool {
        self.leader
            .voter_sets
            .iter()
            .all(|voters| is_majority(nodes, voters))
    }

    /// Splits the voters beyond `quorum` into the best ones that complete it, and the rest.
    fn choose(&self, mut quorum: BTreeSet<NodeId>) -> (Vec<NodeId>, Vec<NodeId>) {
        let sets = &self.leader.voter_sets;
        let mut late = lock(self.late);
        late.retain(|_, at| at.elapsed() < PENALTY);
        let rank = |node: &NodeId| {
            let round_trip = self.timing.round_trip(*node).unwrap_or(Duration::MAX);
            (late.get(node).copied(), round_trip, *node)
        };
        let others = sets.iter().flatten().filter(|node| !quorum.contains(node));
        let ranked: BTreeSet<_> = others.map(rank).collect();
        ranked.into_iter().map(|(.., node)| node).partition(|node| {
            let is_needed = sets
                .iter()
                .any(|voters| voters.contains(node) && !is_majority(&quorum, voters));
            is_needed && quorum.insert(*node)
        })
    }
}

fn is_majority(nodes: &BTreeSet<NodeId>, voters: &BTreeSet<NodeId>) -> bool {
    2 * voters.intersection(nodes).count() > voters.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::entry_at;

    const TERM: u64 = 7;

    /// Node 1 leads, and nodes with greater ids are nearer.
    #[derive(Default)]
    struct Voters {
        late: LateVoters,
        caller: Option<(NodeId, u64)>,
        silent: Vec<NodeId>,
        in_next_term: Vec<NodeId>,
    }

    impl Voters {
        /// Returns the nodes that were asked, if the leader is confirmed.
        async fn check(&self, sets: &[&[NodeId]]) -> Option<Vec<NodeId>> {
            let leader = &LeaderState {
                committed: entry_at((TERM, 1)),
                voter_sets: sets
                    .iter()
                    .map(|set| set.iter().copied().collect())
                    .collect(),
            };
            let (timing, ticker, asked) =
                (&Timing::default(), &Ticker::start(), Mutex::new(Vec::new()));
            (2..10).for_each(|node| timing.record(node, Duration::from_millis(10 - node)));
            let ask = |node| {
                lock(&asked).push(node);
                async move {
                    if self.silent.contains(&node) {
                        std::future::pending::<()>().await;
                    }
                    Ok(TERM + u64::from(self.in_next_term.contains(&node)))
                }
            };
            let check = QuorumCheck {
                leader,
                late: &self.late,
                timing,
                ticker,
            };
            check
                .run(self.caller.into_iter().chain([(1, TERM)]), ask)
                .await
                .ok()?;
            asked.into_inner().ok()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_nearest_quorum_is_asked() {
        let voters = Voters::default();
        assert_eq!(voters.check(&[&[1]]).await, Some(vec![]));
        assert_eq!(voters.check(&[&[1, 2, 3]]).await, Some(vec![3]));
        assert_eq!(voters.check(&[&[1, 2, 3, 4]]).await, Some(vec![4, 3]));
        assert_eq!(voters.check(&[&[2, 3, 4]]).await, Some(vec![4, 3]));
    }

    #[tokio::test(start_paused = true)]
    async fn a_caller_counts_if_it_is_a_voter_without_a_higher_term() {
        for (caller, asked) in [
            ((2, TERM), vec![]),
            ((2, TERM + 1), vec![3]),
            ((4, TERM), vec![3]),
        ] {
            let voters = Voters {
                caller: Some(caller),
                ..Voters::default()
            };
            assert_eq!(voters.check(&[&[1, 2, 3]]).await, Some(asked));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_joint_configuration_needs_both_majorities() {
        for (in_next_term, is_confirmed) in
            [(vec![2, 3], false), (vec![4, 5], false), (vec![3, 5], true)]
        {
            let voters = Voters {
                in_next_term,
                ..Voters::default()
            };
            assert_eq!(
                voters.check(&[&[1, 2, 3], &[1, 4, 5]]).await.is_some(),
                is_confirmed
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_voter_delays_one_check() {
        let voters = Voters {
            silent: vec![3],
            ..Voters::default()
        };
        assert_eq!(voters.check(&[&[1, 2, 3]]).await, Some(vec![3, 2]));
        assert_eq!(voters.check(&[&[1, 2, 3]]).await, Some(vec![2]));
    }
}
