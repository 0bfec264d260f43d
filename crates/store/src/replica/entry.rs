//! What replicas exchange: entries, in the order that their group has agreed on.
//!
//! Every entry changes rows: one without a write set says at least in which term it was made. So nothing has to be remembered
//! beside the data.

use std::sync::Arc;

use crate::engine::meta_row;

use crate::ids::{LogIndex, Sequence, TableId};
use crate::log::{EMPTY_ENTRY, ENTRY, MEMBERS_ENTRY, Record, for_each_write};
use crate::transaction::writes::{Effect, Writes};

/// Row of the meta table with the term of the last entry: 8 bytes, big-endian.
pub(crate) const TERM_KEY: &[u8] = b"term";
/// Row of the meta table with who is in the group: term and index of the entry that says so, 8 bytes each, big-endian, then its words.
pub(crate) const MEMBERS_KEY: &[u8] = b"members";

/// The place of an entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryId {
    /// The term in which it was made.
    pub term: u64,
    /// How many entries there are up to this one.
    pub index: LogIndex,
}

/// A step of a replicated database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The place.
    pub id: EntryId,
    /// What happens.
    pub content: Content,
}

/// What happens with an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Content {
    /// Replicated tables change.
    Writes(WriteSet),
    /// Nothing: a term begins, or what was proposed here had rested on something else.
    Empty,
    /// Others are in the group, in words of the caller's.
    Members(Arc<Vec<u8>>),
}

/// The replicated part of a write set, as it stands in the log.
#[derive(Clone, PartialEq, Eq)]
pub struct WriteSet {
    pub(super) sequence: Sequence,
    pub(super) writes: Arc<Vec<u8>>,
}

impl std::fmt::Debug for WriteSet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "WriteSet({} bytes)", self.writes.len())
    }
}

impl WriteSet {
    /// Returns the bytes that another node makes it of.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        [&self.sequence.as_u64().to_le_bytes(), &self.writes[..]].concat()
    }

    /// How long they are.
    pub fn bytes(&self) -> usize {
        self.writes.len() + size_of::<u64>()
    }

    /// Reads what another node has sent. Whether the writes make sense is found out when they are applied.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (sequence, writes) = bytes.split_first_chunk()?;
        Some(Self {
            sequence: Sequence::from(u64::from_le_bytes(*sequence)),
            writes: Arc::new(writes.to_vec()),
        })
    }
}

impl Entry {
    /// Reads an entry from the log, whose content is decrypted.
    pub(super) fn of(record: &Record, content: Vec<u8>) -> Option<Self> {
        let content = Arc::new(content);
        let content = match record.kind {
            ENTRY => Content::Writes(WriteSet {
                sequence: record.progress.sequence,
                writes: content,
            }),
            EMPTY_ENTRY => Content::Empty,
            MEMBERS_ENTRY => Content::Members(content),
            _ => return None,
        };
        let (term, index) = (record.term, record.progress.index);
        Some(Self {
            id: EntryId { term, index },
            content,
        })
    }

    /// Calls `visit` with the table, the key and the value of each row of replicated tables that changes, or no value if it is deleted.
    /// What cannot be read is left out; [`apply`](super::Replica::apply) reports it.
    pub fn visit(&self, mut visit: impl FnMut(TableId, &[u8], Option<&[u8]>)) {
        if let Content::Writes(set) = &self.content {
            let _ = for_each_write(&set.writes, |table, key, value| {
                if table >= TableId::FIRST {
                    visit(table, key, value);
                }
            });
        }
    }

    /// The number of entries that were appended to replicated tables up to this one, if it says so.
    pub(crate) fn sequence(&self) -> Sequence {
        match &self.content {
            Content::Writes(set) => set.sequence,
            _ => Sequence::default(),
        }
    }

    /// The rows that it changes, if it can be read.
    pub(crate) fn writes(&self) -> Option<Writes> {
        let mut writes = Writes::default();
        let term = self.id.term.to_be_bytes();
        match &self.content {
            Content::Writes(set) => {
                for_each_write(&set.writes, |table, key, value| {
                    let effect =
                        value.map_or(Effect::Delete, |value| Effect::Put(value.to_vec().into()));
                    writes.set(table, key.to_vec(), effect);
                })?;
                // One without any would have no place.
                return (!writes.is_empty()).then_some(writes);
            }
            Content::Empty => {}
            Content::Members(members) => set_members(&mut writes, self.id, members),
        }
        meta_row(&mut writes, TERM_KEY, &term);
        Some(writes)
    }
}

/// Writes down who is in the group, and which entry says so.
pub(crate) fn set_members(writes: &mut Writes, id: EntryId, members: &[u8]) {
    let [term, index] = [id.term, id.index.as_u64()].map(u64::to_be_bytes);
    meta_row(writes, MEMBERS_KEY, &[&term, &index, members].concat());
}

/// Whether a table lists others, so that a change of it changes those.
pub(crate) fn is_catalog(table: TableId) -> bool {
    table == TableId::CATALOG
}
