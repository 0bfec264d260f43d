//! Copies of a replicated database, for nodes that lack entries which others have given up.
//!
//! A copy has what entries have changed, and nothing that a node keeps for itself. This is the sending side: it reads a snapshot in key
//! order, and leaves out the blocks that the [receiver](super::ReceivedCopy) has from an earlier attempt.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::Arc;

use super::Members;
use super::entry::EntryId;
use super::part::{BlockHash, push_pair, take_pair};
use crate::catalog::NEXT_TABLE_KEY;
use crate::engine::rows::split_row_key;
use crate::error::Error;
use crate::ids::{Sequence, TableId};
use crate::reading::published::Published;
use crate::reading::stored_range::Row;
use crate::replica::{MEMBERS_KEY, TERM_KEY};

/// A part takes no more rows when it has this length.
const PART_BYTES: usize = 256 << 10;

/// The state that a copy has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CopiedState {
    /// The last entry.
    pub last: EntryId,
    /// How many entries were appended to replicated tables.
    pub sequence: Sequence,
    /// Whether the database is encrypted, each time with keys of the node's own.
    pub is_encrypted: bool,
}

/// A copy of a replicated database as of one entry, which is read part by part.
pub struct Copy {
    published: Arc<Published>,
    state: CopiedState,
    /// Rows up to this key are read.
    after: Vec<u8>,
    /// The ranges that follow.
    wanted: VecDeque<Wanted>,
}

/// A key range that begins behind the one before.
#[derive(Default)]
struct Wanted {
    /// Empty if the range has no end.
    through: Vec<u8>,
    /// Of the rows that the receiver has in it.
    digest: Option<(BlockHash, [u8; 32])>,
}

/// Whether a row is part of the data, and not what a node says of its own file.
fn is_copied(published: &Published, table: TableId, key: &[u8]) -> bool {
    match table {
        TableId::META => [NEXT_TABLE_KEY, TERM_KEY, MEMBERS_KEY].contains(&key),
        TableId::CATALOG => true,
        _ => published.catalog.contains(table),
    }
}

impl Copy {
    pub(super) fn new(published: Arc<Published>, last: EntryId, is_encrypted: bool) -> Self {
        let sequence = published.progress.sequence;
        Self {
            published,
            state: CopiedState {
                last,
                sequence,
                is_encrypted,
            },
            after: Vec::new(),
            wanted: [Wanted::default()].into(),
        }
    }

    /// What it has when all parts are read.
    pub fn state(&self) -> CopiedState {
        self.state
    }

    /// Returns who is in the group, by this copy.
    ///
    /// # Errors
    ///
    /// Those of reading.
    pub fn members(&self) -> Result<Option<Members>, Error> {
        super::members(&self.published)
    }

    /// Takes the [next digests](super::ReceivedCopy::next_digests) of the receiver. The next parts are those of their blocks that differ;
    /// or all the rest, if `digests` is empty. Returns `None` if the bytes are no digests.
    #[must_use]
    pub fn compare(&mut self, mut digests: &[u8], hash: BlockHash) -> Option<()> {
        self.wanted.clear();
        if digests.is_empty() {
            self.wanted.push_back(Wanted::default());
        }
        let mut last = &self.after[..];
        while !digests.is_empty() {
            let (through, digest) = take_pair(&mut digests)?;
            last = (through > last).then_some(through)?;
            self.wanted.push_back(Wanted {
                through: through.to_vec(),
                digest: Some((hash, digest.try_into().ok()?)),
            });
        }
        Some(())
    }

    /// Returns the next part, up to 256 KiB and one more row.
    ///
    /// # Errors
    ///
    /// Those of reading. A damaged copy would be of use to none.
    pub fn next_part(&mut self) -> Result<Option<Vec<u8>>, Error> {
        while let Some(Wanted {
            mut through,
            digest,
        }) = self.wanted.pop_front()
        {
            let mut rows = Vec::new();
            if let Some(last) = self.read(&through, &mut rows)? {
                self.wanted.push_front(Wanted {
                    through,
                    digest: None,
                });
                through = last;
            } else if digest.is_some_and(|(hash, digest)| hash(&rows) == digest) {
                self.after = through;
                continue;
            }
            let mut range = Vec::new();
            push_pair(&self.after, &through, &mut range);
            rows.splice(..0, range);
            self.after = through;
            return Ok(Some(rows));
        }
        Ok(None)
    }

    /// Reads the next rows up to a key. Returns the key of the last one if the others do not fit into the part.
    fn read(&self, through: &[u8], rows: &mut Vec<u8>) -> Result<Option<Vec<u8>>, Error> {
        let published = &*self.published;
        let node_tables = TableId::NODE_FIRST.as_u32().to_be_bytes();
        let is_beyond =
            |key: &[u8]| key >= &node_tables[..] || (!through.is_empty() && key > through);
        let (mut last, mut outcome) = (Vec::new(), Ok(None));
        let _ = published.all_rows(Some(&self.after))?.visit(&mut |row| {
            outcome = match row {
                Row::Lost(page) => Err(published.lost(page)),
                _ if is_beyond(row.place()) => Ok(None),
                Row::Damaged { table, key, .. } => Err(published.damaged(table, key)),
                Row::Whole(..) if rows.len() >= PART_BYTES => Ok(Some(last.clone())),
                Row::Whole(row_key, value) => {
                    if split_row_key(row_key)
                        .is_some_and(|(table, key)| is_copied(published, table, key))
                    {
                        push_pair(row_key, value, rows);
                        row_key.clone_into(&mut last);
                    }
                    return ControlFlow::Continue(());
                }
            };
            ControlFlow::Break(())
        })?;
        outcome
    }
}

impl std::fmt::Debug for Copy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Copy")
            .field("state", &self.state)
            .finish_non_exhaustive()
    }
}
