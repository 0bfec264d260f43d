//! The receiving side of a Raft snapshot. It fills a separate file, which atomically replaces the database file.
//!
//! An interrupted transfer keeps its file. Its rows may come from several snapshots, so the next attempt compares all
//! of them with the sender's.

use std::ops::Bound;
use std::sync::Arc;

use super::snapshot_format::{BlockHash, Chunk, push_pair};
use super::{RaftSnapshotMeta, Replica};
use crate::btree::{BTreeFile, Cursor, PackedTables};
use crate::error::{Error, Result};
use crate::files::{DatabaseFiles, SNAPSHOT_FILE, SwapError};
use crate::ids::{Progress, StreamId, TableId, WalTime};
use crate::metadata::{RAFT_LOG_KEY, initial_rows};
use crate::raft_log::{EntryId, IncomingSnapshot, RaftLog};
use crate::rows::{Direction, split_row_key};
use crate::store::Store;
use crate::sync::lock;
use crate::txn::StopReason;
use crate::wal::Wal;

/// The bytes of rows per digest. One changed row causes this much to be resent.
const BLOCK_BYTES: usize = 32 << 10;
/// The bytes of chunks per commit. Each commit also writes the file's free list.
const COMMIT_BYTES: usize = 4 << 20;

/// An incoming Raft snapshot. If it is dropped and not [installed](Store::install), its file stays for the next
/// attempt, until the replica receives entries again.
pub struct SnapshotReceiver {
    state: RaftSnapshotMeta,
    files: DatabaseFiles,
    /// The Raft log of the database to replace, and its last entry at the start.
    raft_log: Arc<RaftLog>,
    last_entry: EntryId,
    /// None when it is closed.
    target: Option<Arc<BTreeFile>>,
    /// Whether the file is retained for the next attempt.
    is_resumable: bool,
    /// The last key that has a digest, until all have one.
    compared: Option<Vec<u8>>,
    /// Chunks that are not committed.
    chunks: Vec<Vec<u8>>,
    pending_bytes: usize,
    is_packed: fn(&str) -> bool,
    packed: PackedTables,
    done_bytes: u64,
}

impl SnapshotReceiver {
    /// The approximate bytes of rows that one call of [`next_digests`](Self::next_digests) covers.
    pub const COMPARED_BYTES: usize = 2 << 20;

    /// Returns digests of the next rows that earlier attempts have left, for [`RaftSnapshot::compare`](super::RaftSnapshot::compare). They are empty when
    /// there are no more.
    ///
    /// # Errors
    ///
    /// Read errors. The partial snapshot is then discarded.
    pub fn next_digests(mut self, hash: BlockHash) -> Result<(Self, Vec<u8>)> {
        let (mut digests, mut block, mut bytes) = (Vec::new(), Vec::new(), 0);
        let (Some(target), Some(after)) = (&self.target, self.compared.take()) else {
            return Ok((self, digests));
        };
        self.is_resumable = false;
        let mut last = Vec::new();
        let tree = target.tree()?;
        let range = (Bound::Excluded(&after[..]), Bound::Unbounded);
        let mut rows = Cursor::new(&tree, range, Direction::Ascending);
        while bytes < Self::COMPARED_BYTES && rows.advance()? {
            let (row_key, value) = (rows.key(), rows.value());
            push_pair(row_key, value, &mut block);
            row_key.clone_into(&mut last);
            if block.len() >= BLOCK_BYTES {
                push_pair(row_key, &hash(&block), &mut digests);
                bytes += block.len();
                block.clear();
            }
        }
        if !block.is_empty() {
            push_pair(&last, &hash(&block), &mut digests);
        }
        self.is_resumable = true;
        self.done_bytes += (bytes + block.len()) as u64;
        self.compared = (!digests.is_empty()).then_some(last);
        Ok((self, digests))
    }

    /// Writes the next chunk, replacing all rows in its key range.
    ///
    /// # Errors
    ///
    /// Write errors, and [`Error::Corrupted`] for a malformed chunk. The partial snapshot is then discarded.
    pub fn write(mut self, chunk: Vec<u8>) -> Result<Self> {
        let is_first = !std::mem::take(&mut self.is_resumable);
        let target = self.target.as_ref().ok_or(Error::Closed)?;
        let Some(is_last) = Chunk::decode(&chunk).map(|chunk| chunk.is_last()) else {
            return Err(target.info.corrupted("a snapshot chunk is malformed"));
        };
        if self.compared.is_none() {
            self.done_bytes += chunk.len() as u64;
        }
        // A short chunk may remove a whole block.
        self.pending_bytes += chunk.len().max(BLOCK_BYTES);
        self.chunks.push(chunk);
        // A file that is kept has at least one commit.
        if is_first || is_last || self.pending_bytes >= COMMIT_BYTES {
            let chunks = self.chunks.iter().filter_map(|chunk| Chunk::decode(chunk));
            for row in chunks.clone().flat_map(Chunk::rows) {
                // The catalog comes before the tables that it names.
                if let Some((TableId::CATALOG, name)) = split_row_key(row.row_key)
                    && let Some(table) = TableId::from_bytes(row.value)
                    && str::from_utf8(name).is_ok_and(self.is_packed)
                {
                    self.packed.insert(table);
                }
            }
            target.replace(
                chunks.clone().map(|chunk| chunk.range()),
                chunks.flat_map(Chunk::rows),
                &self.packed,
            )?;
            self.chunks.clear();
            self.pending_bytes = 0;
        }
        self.is_resumable = true;
        Ok(self)
    }

    /// Returns the bytes of rows compared, plus those received beyond them.
    pub fn done_bytes(&self) -> u64 {
        self.done_bytes
    }
}

impl Drop for SnapshotReceiver {
    fn drop(&mut self) {
        let mut left = IncomingSnapshot::Idle;
        if self.target.take().is_some() {
            let _ = self.files.close(false, false);
            if self.is_resumable && !self.raft_log.contains(self.state.last) {
                left = IncomingSnapshot::Interrupted(self.last_entry);
            } else {
                self.files.discard(SNAPSHOT_FILE);
            }
        }
        *lock(&self.raft_log.incoming) = left;
    }
}

impl Store {
    /// Starts or resumes receiving a Raft snapshot, while the database stays in use. The snapshot of a state without
    /// entries needs no chunks.
    ///
    /// # Errors
    ///
    /// Those of [`replica`](Self::replica) and of writing, and [`Error::SnapshotInProgress`].
    pub fn receive(&self, name: &str, state: RaftSnapshotMeta) -> Result<SnapshotReceiver> {
        let Replica {
            inner, raft_log, ..
        } = self.replica(name)?;
        let database = name.to_owned();
        // All incoming snapshots of a database use one file name.
        let before =
            std::mem::replace(&mut *lock(&raft_log.incoming), IncomingSnapshot::InProgress);
        if before == IncomingSnapshot::InProgress {
            return Err(Error::SnapshotInProgress { database });
        }
        let mut receiver = SnapshotReceiver {
            state,
            files: self.registry.files(name),
            last_entry: raft_log.last(),
            raft_log,
            target: None,
            is_resumable: false,
            compared: None,
            chunks: Vec::new(),
            pending_bytes: 0,
            is_packed: self.registry.options.is_packed,
            packed: PackedTables::default(),
            done_bytes: 0,
        };
        let is_encrypted = state.is_encrypted || inner.files.is_encrypted();
        if state.last != EntryId::default()
            && let Some(target) = receiver.files.open_snapshot(is_encrypted)
        {
            receiver.target = Some(target);
            receiver.compared = Some(Vec::new());
            receiver.is_resumable = true;
        } else {
            receiver.target = Some(receiver.files.create_snapshot(is_encrypted)?);
        }
        Ok(receiver)
    }

    /// Replaces the database by a complete snapshot. Node-local tables are lost, and must be rebuilt. Open handles then
    /// fail with [`Error::Closed`]: reopen the database. No hard state may be [saved](RaftLog::save) meanwhile.
    ///
    /// # Errors
    ///
    /// Those of [`replica`](Self::replica) and of writing. The database is then unchanged, or the store must be
    /// reopened.
    pub fn install(&self, mut receiver: SnapshotReceiver) -> Result<()> {
        let name = receiver.files.database.clone();
        let inner = self.database(&name)?.inner;
        let is_the_same = |raft_log: &&Arc<RaftLog>| Arc::ptr_eq(raft_log, &receiver.raft_log);
        let Some(raft_log) = inner.raft_log().filter(is_the_same) else {
            return Err(Error::DatabaseNotFound(name));
        };
        let slot = self.registry.slot(&name)?;
        let mut slot = lock(&slot);
        self.registry.check_open()?;
        receiver.is_resumable = false;
        if let Some(target) = &receiver.target {
            let now = self.registry.wal().map(Wal::now).unwrap_or_default();
            let created = now.max(lock(&inner.checkpointer.entry).created);
            write_metadata(target, &name, receiver.state, &raft_log.saved(), created)?;
        }
        receiver.files.close(false, true)?;
        receiver.files.rewrap_key_of(SNAPSHOT_FILE)?;
        // A suspended database would resume with the new file.
        let _in_use = inner.file.published()?;
        let swapped = match inner.files.install_snapshot() {
            Err(SwapError::Refused(error)) => return Err(error),
            Err(SwapError::Undecided(error)) => Err(error),
            Ok(old) => Ok(old),
        };
        receiver.target = None;
        raft_log.close();
        // The old file is obsolete, so a failure to close it on a full disk is harmless.
        let _ = inner.close(StopReason::Closed);
        inner.files.finish_install(&swapped?);
        inner.forget_streams();
        *slot = None;
        Ok(())
    }
}

/// Writes the file's own metadata, including Raft's hard state.
fn write_metadata(
    target: &BTreeFile,
    database: &str,
    state: RaftSnapshotMeta,
    hard_state: &[u8],
    now: WalTime,
) -> Result<()> {
    let progress = Progress {
        records: 0,
        index: state.last.index,
        sequence: state.sequence,
    };
    let mut writes = initial_rows(database, StreamId::random(), progress, now);
    let raft_log = StreamId::random().0.to_be_bytes();
    writes.put(
        TableId::NODE_META,
        RAFT_LOG_KEY,
        &[&raft_log, hard_state].concat(),
    );
    target.write(&writes).map(drop)
}
