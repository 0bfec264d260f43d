//! The Raft log of a replicated database, stored as a stream of the shared WAL so that all groups share syncs.
//!
//! Invariants:
//! 1. The cached entries have consecutive indexes, starting after the purged ones.
//! 2. Record numbers are consecutive across all record kinds.
//! 3. A proposal is accepted only at its planned id, and only after the proposal it was planned on or as the first of a
//!    leadership. Any other would depend on missing writes, and becomes an empty entry.
//! 4. The cache *purges* entries, and the WAL *releases* them: purged ≤ released ≤ checkpointed ≤ durable.
//! 5. The WAL retains the last durable hard state, and all entries that it has not released. The hard state names
//!    the last obsolete record, so that recovery notices the loss of a later one.
//! 6. A full disk rolls back no record. Records stay queued in order, since other nodes may have committed the entries.

mod cache;
mod entry;

use std::sync::{Arc, Mutex, OnceLock};

pub(crate) use self::cache::RaftLogCache;
pub use self::entry::{Content, Entry, EntryId, Members, Proposal, Step, WriteSet};
pub(crate) use self::entry::{last_entry, read_members, set_members};

use bonsaidb_collections::IteratorExt;

use crate::encryption::MasterKeys;
use crate::error::{Error, Result};
use crate::files::{DatabaseFiles, SNAPSHOT_FILE};
use crate::ids::{LogIndex, Progress, StreamId};
use crate::sync::lock;
use crate::wal::{EMPTY_ENTRY, ENTRY, HARD_STATE, MEMBERS_ENTRY, Wal, WalClient, encode_entry};

/// The number of sync attempts on a full disk. A retry can succeed after another database's write set is rolled back.
const SYNC_ATTEMPTS: usize = 3;

/// A WAL position that covers all appends and saves before some moment.
#[derive(Clone, Copy, Debug, Default)]
pub struct SyncPoint(u64);

/// The Raft log of a replicated database; see [`Replica`](crate::Replica).
pub struct RaftLog {
    database: String,
    wal: Arc<Wal>,
    stream: StreamId,
    keys: OnceLock<MasterKeys>,
    cache: Mutex<RaftLogCache>,
    /// The state of an incoming snapshot.
    pub(crate) incoming: Mutex<IncomingSnapshot>,
}

impl RaftLog {
    pub(crate) fn new(
        database: &str,
        wal: &Arc<Wal>,
        stream: StreamId,
        cache: RaftLogCache,
    ) -> Self {
        Self {
            database: database.to_owned(),
            wal: Arc::clone(wal),
            stream,
            keys: OnceLock::new(),
            cache: Mutex::new(cache),
            incoming: Mutex::new(IncomingSnapshot::Idle),
        }
    }

    /// Encrypts all future WAL records.
    pub(crate) fn encrypt(&self, keys: &MasterKeys) {
        let _ = self.keys.set(keys.clone());
    }

    /// Returns the id of the last entry.
    pub fn last(&self) -> EntryId {
        lock(&self.cache).last()
    }

    /// Returns the id of the last purged entry.
    pub fn purged(&self) -> EntryId {
        lock(&self.cache).purged
    }

    /// Returns the id of the last entry that the WAL may drop. Released entries stay in memory until they are purged.
    pub fn released(&self) -> EntryId {
        lock(&self.cache).released
    }

    /// Returns whether the log has this entry, or purged it last.
    pub fn contains(&self, id: EntryId) -> bool {
        lock(&self.cache).last_up_to(id.index, u64::MAX) == id
    }

    /// Returns the lowest index after which the entries total at most `bytes`.
    pub fn before_last(&self, bytes: usize) -> LogIndex {
        let cache = lock(&self.cache);
        let mut left = bytes;
        for (_, entry) in cache.entries.iter().rev() {
            let length = match &entry.content {
                Content::Writes(set) => set.bytes(),
                _ => 0,
            };
            match left.checked_sub(length + size_of::<Entry>()) {
                Some(rest) => left = rest,
                None => return entry.id.index,
            }
        }
        cache.purged.index
    }

    /// Returns the available entries after `after`, through `up_to`.
    pub fn read(&self, after: LogIndex, up_to: LogIndex) -> Vec<Entry> {
        lock(&self.cache).range(after, up_to).cloned().collect_vec()
    }

    /// Appends entries, replacing those with the same or higher indexes. They are durable after [`sync`](Self::sync).
    ///
    /// # Errors
    ///
    /// [`Error::CommitFailed`] if the WAL is poisoned.
    pub fn append(&self, steps: impl IntoIterator<Item = (EntryId, Step)>) -> Result<()> {
        let mut cache = lock(&self.cache);
        for (id, step) in steps {
            let (content, accepted) = match step {
                Step::Known(content) => (content, None),
                Step::Proposed(proposal) => cache.accept(id, &proposal),
            };
            let entry = Entry { id, content };
            let (kind, content) = match &entry.content {
                Content::Writes(set) => (ENTRY, Arc::clone(&set.writes)),
                Content::Empty => (EMPTY_ENTRY, Arc::default()),
                Content::Members(members) => (MEMBERS_ENTRY, Arc::clone(members)),
            };
            let progress = Progress {
                records: cache.last_record + 1,
                index: id.index,
                sequence: entry.sequence(),
            };
            self.enqueue(&mut cache, progress, (kind, id.term), &content)?;
            cache.last_accepted = accepted;
            let record = cache.last_record;
            cache.push(record, entry);
        }
        Ok(())
    }

    fn enqueue(
        &self,
        cache: &mut RaftLogCache,
        progress: Progress,
        kind: (u8, u64),
        content: &Arc<Vec<u8>>,
    ) -> Result<()> {
        if cache.is_closed {
            return Err(Error::Closed);
        }
        let mut record = encode_entry(self.stream, progress, kind, content);
        record.encrypt(self.keys.get());
        let number = self
            .wal
            .enqueue_unsynced(self.stream, progress.records, record);
        cache.enqueued = SyncPoint(number.map_err(|failure| self.failed(&failure.cause))?);
        cache.last_record += 1;
        Ok(())
    }

    fn failed(&self, cause: &Arc<Error>) -> Error {
        Error::commit_failed(&self.database, cause)
    }

    /// Makes everything durable that was appended, with one sync for all databases.
    ///
    /// # Errors
    ///
    /// [`Error::CommitFailed`]. If [the disk was full](Error::is_transient), everything stays queued: try again.
    pub fn sync(&self) -> Result<()> {
        self.sync_up_to(self.sync_point())
    }

    /// Returns the position after all appends and saves so far.
    pub fn sync_point(&self) -> SyncPoint {
        lock(&self.cache).enqueued
    }

    /// Like [`sync`](Self::sync), but costs nothing if everything up to `point` is durable.
    ///
    /// # Errors
    ///
    /// Those of [`sync`](Self::sync).
    pub fn sync_up_to(&self, point: SyncPoint) -> Result<()> {
        let mut attempts = 0;
        while self.wal.durable() < point.0 {
            attempts += 1;
            if let Err(failure) = self.wal.sync(&|| ())
                && (failure.is_fatal || attempts >= SYNC_ATTEMPTS)
            {
                return Err(self.failed(&failure.cause));
            }
        }
        Ok(())
    }

    /// Removes the entries after `index`, which conflict with the leader's.
    pub fn truncate(&self, index: LogIndex) {
        let mut cache = lock(&self.cache);
        cache.truncate(index);
        cache.last_accepted = None;
    }

    /// Returns the last [saved](Self::save) hard state.
    pub fn saved(&self) -> Vec<u8> {
        lock(&self.cache).state.to_vec()
    }

    /// Saves a small hard state, such as the vote. It is durable after [`sync`](Self::sync).
    ///
    /// # Errors
    ///
    /// [`Error::CommitFailed`] if the WAL is poisoned.
    pub fn save(&self, state: Vec<u8>) -> Result<()> {
        let mut cache = lock(&self.cache);
        cache.state = Arc::new(state);
        self.save_state(&mut cache)
    }

    fn save_state(&self, cache: &mut RaftLogCache) -> Result<()> {
        let record = cache.last_record + 1;
        let obsolete = cache.last_obsolete(record);
        let progress = Progress::new(record, cache.released.index.as_u64(), obsolete);
        let state = Arc::clone(&cache.state);
        let kind = (HARD_STATE, cache.released.term);
        self.enqueue(cache, progress, kind, &state)?;
        cache.state_record = cache.last_record;
        cache.saved_released = cache.released;
        cache.saved_obsolete = obsolete;
        Ok(())
    }

    /// Registers the stream with the WAL.
    pub(crate) fn register(self: &Arc<Self>) -> Result<()> {
        let mut cache = lock(&self.cache);
        let client = Arc::downgrade(self);
        self.wal
            .register(self.stream, &self.database, cache.saved_obsolete, client);
        if std::mem::take(&mut cache.has_unlogged_start) {
            // The next entry's sync makes this durable.
            self.save_state(&mut cache)?;
        }
        Ok(())
    }

    /// Refuses further appends, because a snapshot replaces the database.
    pub(crate) fn close(&self) {
        lock(&self.cache).is_closed = true;
    }

    /// Discards the stream from the WAL.
    pub(crate) fn forget(&self) {
        self.wal.forget(self.stream);
    }

    /// Purges the entries through `index`, which must be checkpointed.
    pub(crate) fn purge(&self, index: LogIndex) {
        let mut cache = lock(&self.cache);
        let last = cache.last_up_to(index, u64::MAX);
        cache.purge(last);
    }

    /// Returns the last record and the last index in segments that are overdue for removal.
    pub(crate) fn overdue(&self) -> (u64, LogIndex) {
        let record = self.wal.overdue(self.stream);
        let last = lock(&self.cache).last_up_to(LogIndex::from(u64::MAX), record);
        (record, last.index)
    }

    /// Lets the WAL drop the purged entries, and the records through `record` whose index is at most `stored`.
    pub(crate) fn release(&self, stored: LogIndex, record: u64) -> Result<()> {
        let mut cache = lock(&self.cache);
        cache.released = cache.released.max(cache.last_up_to(stored, record));
        if cache.released != cache.saved_released
            || cache.last_obsolete(cache.state_record) > cache.saved_obsolete
            || (1..=record).contains(&cache.state_record)
        {
            self.save_state(&mut cache)?;
        }
        let (unneeded, point) = (cache.saved_obsolete, cache.enqueued);
        drop(cache);
        // The only durable copy of the vote may be in a segment that is about to be removed.
        self.sync_up_to(point)?;
        self.wal.advance(self.stream, unneeded);
        Ok(())
    }

    /// Removes the file of an interrupted snapshot, unless `last_entry` shows that no entry has arrived since.
    pub(crate) fn discard_interrupted_snapshot(
        &self,
        files: &DatabaseFiles,
        last_entry: Option<EntryId>,
    ) {
        let mut incoming = lock(&self.incoming);
        if let IncomingSnapshot::Interrupted(then) = *incoming
            && last_entry.is_none_or(|now| now > then)
        {
            files.discard(SNAPSHOT_FILE);
            *incoming = IncomingSnapshot::Idle;
        }
    }
}

impl WalClient for RaftLog {
    /// [`Replica::trim_log`](super::Replica::trim_log) does it, because it takes a sync.
    fn request_flush(&self) {}

    /// The WAL refuses no entries (invariant 6).
    fn roll_back(&self, _: u64, _: &Arc<Error>) {}
}

/// The state of a replica's incoming snapshot file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IncomingSnapshot {
    Idle,
    InProgress,
    /// Holds the replica's last entry at the start of the transfer.
    Interrupted(EntryId),
}
