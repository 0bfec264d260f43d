//! The sending side of a Raft snapshot.
//!
//! A snapshot has the replicated tables only. The sender reads them in key order, and skips the blocks that the
//! [receiver](super::SnapshotReceiver) kept from an earlier attempt.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::Arc;

use super::snapshot_format::{BlockHash, push_pair, take_pair};
use crate::catalog::NEXT_TABLE_KEY;
use crate::error::Result;
use crate::ids::{Sequence, TableId};
use crate::metadata::{MEMBERS_KEY, TERM_KEY};
use crate::mvcc::{ScanItem, Version};
use crate::raft_log::{EntryId, Members, read_members};
use crate::rows::split_row_key;

/// A chunk takes no more rows when it has this length.
const CHUNK_BYTES: usize = 256 << 10;

/// The metadata of a Raft snapshot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RaftSnapshotMeta {
    /// The last entry.
    pub last: EntryId,
    /// The number of rows appended to replicated tables.
    pub sequence: Sequence,
    /// Whether the database is encrypted. Each node uses its own keys.
    pub is_encrypted: bool,
}

/// A snapshot of a replicated database as of one entry, read in chunks.
pub struct RaftSnapshot {
    published: Arc<Version>,
    state: RaftSnapshotMeta,
    /// Rows up to this key are read.
    after: Vec<u8>,
    /// The ranges that follow.
    pending: VecDeque<PendingRange>,
}

/// A key range that starts after the previous one.
#[derive(Default)]
struct PendingRange {
    /// Empty if the range has no end.
    through: Vec<u8>,
    /// The digest of the receiver's rows in the range.
    digest: Option<(BlockHash, [u8; 32])>,
}

/// Returns whether a row is replicated state, not metadata of this node's file.
fn is_replicated(published: &Version, table: TableId, key: &[u8]) -> bool {
    match table {
        TableId::META => [NEXT_TABLE_KEY, TERM_KEY, MEMBERS_KEY].contains(&key),
        TableId::CATALOG => true,
        _ => published.catalog.contains(table),
    }
}

impl RaftSnapshot {
    pub(super) fn new(published: Arc<Version>, last: EntryId, is_encrypted: bool) -> Self {
        let sequence = published.progress.sequence;
        Self {
            published,
            state: RaftSnapshotMeta {
                last,
                sequence,
                is_encrypted,
            },
            after: Vec::new(),
            pending: [PendingRange::default()].into(),
        }
    }

    /// Returns the snapshot's metadata.
    pub fn state(&self) -> RaftSnapshotMeta {
        self.state
    }

    /// Returns the membership as of the snapshot.
    ///
    /// # Errors
    ///
    /// Read errors.
    pub fn members(&self) -> Result<Option<Members>> {
        read_members(&self.published)
    }

    /// Accepts the receiver's [next digests](super::SnapshotReceiver::next_digests). The next chunks cover the blocks that
    /// differ, or all remaining rows if `digests` is empty. Returns `None` if they are malformed.
    #[must_use]
    pub fn compare(&mut self, mut digests: &[u8], hash: BlockHash) -> Option<()> {
        self.pending.clear();
        if digests.is_empty() {
            self.pending.push_back(PendingRange::default());
        }
        let mut last = &self.after[..];
        while !digests.is_empty() {
            let (through, digest) = take_pair(&mut digests)?;
            last = (through > last).then_some(through)?;
            self.pending.push_back(PendingRange {
                through: through.to_vec(),
                digest: Some((hash, digest.try_into().ok()?)),
            });
        }
        Some(())
    }

    /// Returns the next chunk, up to 256 KiB and one more row.
    ///
    /// # Errors
    ///
    /// Read errors, including any damaged page.
    pub fn next_chunk(&mut self) -> Result<Option<Vec<u8>>> {
        while let Some(PendingRange {
            mut through,
            digest,
        }) = self.pending.pop_front()
        {
            let mut rows = Vec::new();
            if let Some(last) = self.read(&through, &mut rows)? {
                self.pending.push_front(PendingRange {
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

    /// Reads the next rows up to a key. Returns the key of the last one if the others do not fit into the chunk.
    fn read(&self, through: &[u8], rows: &mut Vec<u8>) -> Result<Option<Vec<u8>>> {
        let published = &*self.published;
        let node_tables = TableId::NODE_FIRST.to_bytes();
        let is_beyond =
            |key: &[u8]| key >= &node_tables[..] || (!through.is_empty() && key > through);
        let (mut last, mut outcome) = (Vec::new(), Ok(None));
        let _ = published.all_rows(Some(&self.after))?.visit(&mut |row| {
            outcome = match row {
                ScanItem::LostPage(page) => Err(published.lost(page)),
                _ if is_beyond(row.sort_key()) => Ok(None),
                ScanItem::Intact(..) if rows.len() >= CHUNK_BYTES => Ok(Some(last.clone())),
                ScanItem::Intact(row_key, value) => {
                    if split_row_key(row_key)
                        .is_some_and(|(table, key)| is_replicated(published, table, key))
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
