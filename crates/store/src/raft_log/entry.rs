//! The types and encoding of Raft log entries (write sets, membership changes and no-ops), and the row writes that
//! applying each one causes.
//!
//! Every entry writes rows: one without a write set at least records its term. So the applied state needs no separate
//! storage.

use std::sync::Arc;

use crate::error::Result;
use crate::ids::{LogIndex, Sequence, TableId};
use crate::metadata::{MEMBERS_KEY, TERM_KEY};
use crate::mvcc::Version;
use crate::wal::{EMPTY_ENTRY, ENTRY, MEMBERS_ENTRY, Record, for_each_write};
use crate::write_set::{Effect, Writes};

/// The term and index of a Raft entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryId {
    /// The term of the leader that created it.
    pub term: u64,
    /// The position in the log, starting at 1.
    pub index: LogIndex,
}

/// A Raft log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The term and index.
    pub id: EntryId,
    /// The payload.
    pub content: Content,
}

/// The payload of a Raft entry.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Content {
    /// Writes to replicated tables.
    Writes(WriteSet),
    /// A no-op: the start of a term, or a voided proposal.
    Empty,
    /// A membership change, in the caller's encoding.
    Members(Arc<Vec<u8>>),
}

/// The replicated part of a write set, in its WAL encoding.
#[derive(Clone, PartialEq, Eq)]
pub struct WriteSet {
    pub(crate) sequence: Sequence,
    pub(crate) writes: Arc<Vec<u8>>,
}

impl std::fmt::Debug for WriteSet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "WriteSet({} bytes)", self.writes.len())
    }
}

impl WriteSet {
    /// Encodes the write set for another node.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        [&self.sequence.as_u64().to_le_bytes(), &self.writes[..]].concat()
    }

    /// Returns the encoded length.
    pub fn bytes(&self) -> usize {
        self.writes.len() + size_of::<u64>()
    }

    /// Decodes the result of [`to_bytes`](Self::to_bytes). The writes are validated only when applied.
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
    /// Builds an entry from a WAL record and its decrypted content.
    pub(crate) fn of(record: &Record, content: Vec<u8>) -> Option<Self> {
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

    /// Calls `visit` with the table, key and value of each written row. The value is `None` for a deletion. Skips
    /// malformed writes, which [`apply`](crate::Replica::apply) reports.
    pub fn visit(&self, mut visit: impl FnMut(TableId, &[u8], Option<&[u8]>)) {
        if let Content::Writes(set) = &self.content {
            let _ = for_each_write(&set.writes, |table, key, value| {
                if table >= TableId::FIRST {
                    visit(table, key, value);
                }
            });
        }
    }

    /// Returns the sequence after this entry, or 0 if it has no write set.
    pub(crate) fn sequence(&self) -> Sequence {
        match &self.content {
            Content::Writes(set) => set.sequence,
            _ => Sequence::default(),
        }
    }

    /// Returns the rows that it writes, or `None` if it is malformed.
    pub(crate) fn writes(&self) -> Option<Writes> {
        let mut writes = Writes::default();
        let term = self.id.term.to_be_bytes();
        match &self.content {
            Content::Writes(set) => {
                for_each_write(&set.writes, |table, key, value| {
                    let effect = value.map_or(Effect::Delete, |value| Effect::Put(value.into()));
                    writes.set(table, key, effect);
                })?;
                // An empty write set would get no index.
                return (!writes.is_empty()).then_some(writes);
            }
            Content::Empty => {}
            Content::Members(members) => set_members(&mut writes, self.id, members),
        }
        writes.put(TableId::META, TERM_KEY, &term);
        Some(writes)
    }
}

/// Writes the membership row.
pub(crate) fn set_members(writes: &mut Writes, id: EntryId, members: &[u8]) {
    let [term, index] = [id.term, id.index.as_u64()].map(u64::to_be_bytes);
    writes.put(
        TableId::META,
        MEMBERS_KEY,
        &[&term, &index, members].concat(),
    );
}

/// The payload of an append.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Step {
    /// An entry from the leader, or one that the protocol itself creates.
    Known(Content),
    /// This leader's own proposal.
    Proposed(Proposal),
}

/// A proposed write set. The protocol may append it under another id than planned, which voids it.
#[derive(Clone, Debug)]
pub struct Proposal {
    /// The entry as planned.
    pub(crate) entry: Entry,
    /// The number of the leadership that proposed it.
    pub(crate) lead: u64,
    /// Whether it is the first proposal of that leadership.
    pub(crate) is_first: bool,
}

/// The id of a membership entry, and the membership in the caller's encoding.
pub type Members = (EntryId, Vec<u8>);

/// Returns the id of the last entry applied to a version.
pub(crate) fn last_entry(published: &Version) -> Result<EntryId> {
    let term = published.row(TableId::META, TERM_KEY)?;
    let term = term.and_then(|term| Some(*term.first_chunk()?));
    Ok(EntryId {
        term: term.map_or(0, u64::from_be_bytes),
        index: published.progress.index,
    })
}

/// Returns the membership as of a version.
pub(crate) fn read_members(published: &Version) -> Result<Option<Members>> {
    let row = published.row(TableId::META, MEMBERS_KEY)?;
    Ok(row.and_then(|row| {
        let (position, members) = row.split_at_checked(16)?;
        let [term, index] = *position.as_chunks::<8>().0 else {
            return None;
        };
        let id = EntryId {
            term: u64::from_be_bytes(term),
            index: LogIndex::from(u64::from_be_bytes(index)),
        };
        Some((id, members.to_vec()))
    }))
}
