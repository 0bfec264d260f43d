//! The state of one node in the model. All of it is durable, except for the step of a pending transition.

/// The period from one forced promotion to the next. Epochs are ordered by number, then by the promoted node's id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Epoch {
    pub number: u8,
    pub promoted: usize,
}

impl Epoch {
    pub fn first_term(self) -> u64 {
        u64::from(self.number) << 32
    }
}

/// The newest epoch of a lineage. No rule reads the older ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Lineage {
    pub epoch: Epoch,
    pub parent: Epoch,
    /// The last entry that the promoted node had.
    pub fork: EntryId,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct EntryId {
    pub term: u64,
    pub index: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    pub term: u64,
    pub content: Content,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Content {
    /// A membership with this node as the only voter.
    Voter(usize),
    /// The acknowledged write with this number.
    Write(u8),
    /// An entry of an earlier leader, which its epoch never committed.
    Uncommitted,
}

/// A transition that a node completes before anything else.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Transition {
    StartEpoch,
    AdoptEpoch { previous: Epoch },
}

/// The next durable step of a pending transition. A crash forgets it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Step {
    #[default]
    Begin,
    ClearLog,
    Finish,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Node {
    pub lineage: Lineage,
    pub pending: Option<Transition>,
    pub step: Step,
    pub log: Vec<Entry>,
    /// The writes in its lost-writes files, one bit each.
    pub lost: u8,
}

impl Node {
    pub fn epoch(&self) -> Epoch {
        self.lineage.epoch
    }

    pub fn last(&self) -> EntryId {
        EntryId {
            term: self.log.last().map_or(0, |entry| entry.term),
            index: self.log.len(),
        }
    }

    pub fn has_entry_of_epoch(&self) -> bool {
        self.last().term >= self.epoch().first_term()
    }

    pub fn voter(&self) -> Option<usize> {
        self.log.iter().rev().find_map(|entry| match entry.content {
            Content::Voter(voter) => Some(voter),
            _ => None,
        })
    }

    /// The writes in its log, one bit each.
    pub fn writes(&self) -> u8 {
        self.log
            .iter()
            .fold(0, |writes, entry| match entry.content {
                Content::Write(number) => writes | 1 << number,
                _ => writes,
            })
    }

    /// The log without an uncommitted last entry, which Raft may still replace.
    pub fn committed(&self) -> &[Entry] {
        match self.log.split_last() {
            Some((last, rest)) if last.content == Content::Uncommitted => rest,
            _ => &self.log,
        }
    }
}
