//! Epochs: the fencing numbers that shut out old leaders after a forced failover, and the record of where
//! each failover forked the Raft logs. A forced failover of the whole cluster starts a new *epoch*, and that of one
//! database a new *generation*. Each starts from the data of one node, its *source*.
//!
//! Invariants, which the model of forced failover checks:
//! 1. Nodes of different epochs exchange only heartbeats. The lower one adopts the higher epoch.
//! 2. A node keeps its log in a new epoch only if that is a prefix of the source's.
//! 3. A node does not campaign until it has an entry of its epoch: older entries name obsolete voters.

use std::collections::BTreeMap;

use bonsaidb_engine::IdShare;
use bonsaidb_store::{EntryId, Replica};
use serde::{Deserialize, Serialize};

use crate::NodeId;

/// The id of an epoch. Of two concurrently promoted nodes, the one with the greater id wins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct EpochId {
    pub number: u32,
    pub source: NodeId,
}

impl From<EpochId> for (u32, u64) {
    fn from(id: EpochId) -> Self {
        (id.number, id.source)
    }
}

impl EpochId {
    /// The term of a group's bootstrap entry. It is above all terms of earlier epochs.
    pub fn first_term(self) -> u64 {
        (u64::from(self.number) << 32) + 1
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Epoch {
    pub id: EpochId,
    /// The source's position in each group.
    pub forks: BTreeMap<u64, Fork>,
    /// The source's position in the order of joining. It is short enough to be part of document ids.
    pub source_number: u32,
    /// The leader that an automatic failover has replaced, while the epoch is *provisional*: no client has written in
    /// it, and no other node has adopted it. The source may be the node that was cut off.
    pub provisional: Option<NodeId>,
}

/// The last entry that an epoch took over, and the last transaction that its source knew to be committed. Other nodes
/// may have different transactions with the ids after that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fork {
    pub term: u64,
    pub index: u64,
    pub transaction: u64,
}

impl Fork {
    /// The position of a source, before it applies the rest of its log.
    pub fn of(replica: &Replica) -> Result<Self, bonsaidb_store::Error> {
        let last = replica.entries().last();
        Ok(Self {
            term: last.term,
            index: last.index.as_u64(),
            transaction: replica.snapshot()?.state().sequence.as_u64(),
        })
    }

    /// The marker for a group that continues unchanged in the new epoch.
    pub fn unforked(first_term: u64) -> Self {
        Self {
            term: first_term,
            index: u64::MAX,
            transaction: u64::MAX,
        }
    }

    pub fn is_unforked(&self) -> bool {
        self.index == u64::MAX
    }

    /// Whether a log that ends with `last` is sure to be a prefix of the source's.
    pub fn contains(&self, last: EntryId) -> bool {
        last.term == self.term && last.index.as_u64() <= self.index
    }
}

/// A term consists of the epoch number, 8 bits that count the group's own forced failovers, and these bits for
/// elections.
const ELECTION_BITS: u32 = 24;

/// All terms between two forced failovers of a group have one *generation*.
pub(crate) fn generation(term: u64) -> u64 {
    term >> ELECTION_BITS
}

/// The first term of the next generation, unless the epoch has no more.
pub(crate) fn next_generation(first_term: u64) -> Option<u64> {
    Some(first_term + (1 << ELECTION_BITS)).filter(|next| next >> 32 == first_term >> 32)
}

/// The id of a group on the wire, which isolates its generations. The low 32 bits are those of the group id.
pub(crate) fn channel(group: u64, term: u64) -> u64 {
    group ^ (generation(term) << 32)
}

/// The history of epochs of a node's data, oldest first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Lineage(pub Vec<Epoch>);

impl Lineage {
    pub fn id(&self) -> EpochId {
        self.0.last().map(|epoch| epoch.id).unwrap_or_default()
    }

    pub fn first_id(&self) -> EpochId {
        self.0.first().map(|epoch| epoch.id).unwrap_or_default()
    }

    /// Returns this lineage with one more epoch, whose forks are not known yet.
    pub fn next(&self, source: NodeId) -> Self {
        let number = self.0.last().map_or(0, |last| last.id.number + 1);
        self.with(EpochId { number, source }, None)
    }

    /// Like [`next`](Self::next), for any higher id.
    pub fn with(&self, id: EpochId, provisional: Option<NodeId>) -> Self {
        let mut next = self.clone();
        next.0.push(Epoch {
            id,
            forks: BTreeMap::new(),
            source_number: 0,
            provisional,
        });
        next
    }

    /// The replaced leader, if the last epoch is [provisional](Epoch::provisional).
    pub fn provisional(&self) -> Option<NodeId> {
        self.0.last()?.provisional
    }

    /// Ends the provisional state of the last epoch.
    pub fn confirm(&mut self) {
        if let Some(epoch) = self.0.last_mut() {
            epoch.provisional = None;
        }
    }

    /// The document ids that the leader of a term may assign.
    pub fn id_share(&self, term: u64) -> Option<IdShare> {
        if generation(term) == 0 {
            return Some(IdShare::Original);
        }
        let epoch = self
            .0
            .iter()
            .rfind(|epoch| u64::from(epoch.id.number) == term >> 32)?;
        Some(IdShare::Fork {
            epoch: epoch.id.number,
            node: epoch.source_number,
            generation: u32::try_from(generation(term) - generation(epoch.id.first_term())).ok()?,
        })
    }

    /// Whether a log of `former` that ends with `last` is sure to be a prefix of the log of this lineage.
    pub fn extends_log(&self, former: &Self, group: u64, last: EntryId) -> bool {
        let [.., parent, epoch] = &self.0[..] else {
            return false;
        };
        parent.id == former.id()
            && epoch
                .forks
                .get(&group)
                .is_some_and(|fork| !fork.is_unforked() && fork.contains(last))
    }

    /// The first term of a group, unless it had a failover of its own since.
    pub fn first_term(&self, group: u64) -> u64 {
        match self.0.last().and_then(|epoch| epoch.forks.get(&group)) {
            Some(fork) if fork.is_unforked() => fork.term,
            _ => self.id().first_term(),
        }
    }

    /// Whether a group of `former` that has reached `term` on this node continues unchanged.
    pub fn is_unaffected(&self, former: &Self, group: u64, term: u64) -> bool {
        // Concurrent epochs use the same terms.
        let mut pairs = self.0.iter().zip(&former.0);
        pairs.any(|(one, other)| one.id == other.id && u64::from(one.id.number) == term >> 32)
            && generation(term) <= generation(self.first_term(group))
            && self.common_transaction(former, group) == u64::MAX
    }

    /// The last transaction of a group that both lineages have.
    pub fn common_transaction(&self, other: &Self, group: u64) -> u64 {
        let pairs = self.0.iter().zip(&other.0);
        let common = pairs.take_while(|(one, other)| one.id == other.id).count();
        let divergent = self.0[common..].iter().chain(&other.0[common..]);
        let forks =
            divergent.map(|epoch| epoch.forks.get(&group).map_or(0, |fork| fork.transaction));
        forks.min().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn forked(from: &Lineage, source: NodeId, index: u64) -> Lineage {
        let mut next = from.next(source);
        let fork = Fork {
            term: 2,
            index,
            transaction: index,
        };
        next.0.last_mut().unwrap().forks.insert(7, fork);
        next
    }

    #[test]
    fn only_a_prefix_of_the_sources_log_is_kept() {
        let first = Lineage::default().next(1);
        let (second, rival) = (forked(&first, 3, 10), forked(&first, 2, 8));
        let at = |term, index: u64| EntryId {
            term,
            index: index.into(),
        };
        assert!(second.extends_log(&first, 7, at(2, 10)));
        assert!(!second.extends_log(&first, 7, at(2, 11)));
        assert!(!second.extends_log(&first, 7, at(1, 9)));
        assert!(!second.extends_log(&first, 8, at(2, 1)));
        assert!(second.id() > rival.id() && !second.extends_log(&rival, 7, at(2, 8)));
        assert_eq!(second.common_transaction(&first, 7), 10);
        assert_eq!(second.common_transaction(&rival, 7), 8);
    }
}
