//! The Raft log of a replicated database, stored as a stream of the shared WAL so that all groups share syncs.
//!
//! Invariants:
//! 1. The cached entries have consecutive indexes, starting after the purged ones.
//! 2. Record numbers are consecutive across all record kinds.
//! 3. A proposal is accepted only at its planned id, and only after the proposal it was planned on or as the first of a
//!    leadership. Any other would depend on missing writes, and becomes an empty entry.
//! 4. The cache *purges* entries, and the WAL *releases* them: purged ≤ released ≤ checkpointed ≤ durable.
//! 5. The WAL retains the last durable hard state, and all entries that it has not released.
//! 6. A full disk rolls back no record. Records stay queued in order, since other nodes may have committed the entries.

mod cache;
mod entry;

use std::sync::{Arc, Mutex, OnceLock};

pub(crate) use self::cache::Kept;
pub use self::entry::{Content, Entry, EntryId, Members, Proposal, Step, WriteSet};
pub(crate) use self::entry::{last_entry, read_members, set_members};
use crate::encryption::MasterKeys;
use crate::error::Error;
use crate::files::Files;
use crate::ids::{LogIndex, Progress, Stream};
use crate::sync::lock;
use crate::wal::{Client, EMPTY_ENTRY, ENTRY, GROUP_STATE, Log, MEMBERS_ENTRY, encode_entry};

/// The number of sync attempts on a full disk. A retry can succeed after another database's write set is rolled back.
const SYNC_ATTEMPTS: usize = 3;

/// A WAL position that covers all appends and saves before some moment.
#[derive(Clone, Copy, Debug, Default)]
pub struct SyncPoint(u64);

/// The Raft log of a replicated database; see [`Replica`](crate::Replica).
pub struct RaftLog {
    database: String,
    log: Arc<Log>,
    stream: Stream,
    keys: OnceLock<MasterKeys>,
    kept: Mutex<Kept>,
    /// The state of an incoming snapshot.
    pub(crate) receiving: Mutex<Receiving>,
}

impl RaftLog {
    pub(crate) fn new(database: &str, log: &Arc<Log>, stream: Stream, kept: Kept) -> Self {
        Self {
            database: database.to_owned(),
            log: Arc::clone(log),
            stream,
            keys: OnceLock::new(),
            kept: Mutex::new(kept),
            receiving: Mutex::new(Receiving::Nothing),
        }
    }

    /// Encrypts all future WAL records.
    pub(crate) fn encrypt(&self, keys: &MasterKeys) {
        let _ = self.keys.set(keys.clone());
    }

    /// Returns the id of the last entry.
    pub fn last(&self) -> EntryId {
        lock(&self.kept).last()
    }

    /// Returns the id of the last purged entry.
    pub fn given_up(&self) -> EntryId {
        lock(&self.kept).given_up
    }

    /// Returns the id of the last entry that the WAL may drop. Released entries stay in memory until they are purged.
    pub fn released(&self) -> EntryId {
        lock(&self.kept).released
    }

    /// Returns whether the log has this entry, or purged it last.
    pub fn contains(&self, id: EntryId) -> bool {
        lock(&self.kept).last_up_to(id.index, u64::MAX) == id
    }

    /// Returns the lowest index after which the entries total at most `bytes`.
    pub fn before_last(&self, bytes: usize) -> LogIndex {
        let kept = lock(&self.kept);
        let mut left = bytes;
        for (_, entry) in kept.entries.iter().rev() {
            let length = match &entry.content {
                Content::Writes(set) => set.bytes(),
                _ => 0,
            };
            match left.checked_sub(length + size_of::<Entry>()) {
                Some(rest) => left = rest,
                None => return entry.id.index,
            }
        }
        kept.given_up.index
    }

    /// Returns the available entries after `after`, through `up_to`.
    pub fn read(&self, after: LogIndex, up_to: LogIndex) -> Vec<Entry> {
        lock(&self.kept).range(after, up_to).cloned().collect()
    }

    /// Appends entries, replacing those with the same or higher indexes. They are durable after [`sync`](Self::sync).
    ///
    /// # Errors
    ///
    /// [`Error::CommitFailed`] if the WAL is poisoned.
    pub fn append(&self, steps: impl IntoIterator<Item = (EntryId, Step)>) -> Result<(), Error> {
        let mut kept = lock(&self.kept);
        for (id, step) in steps {
            let (content, taken) = match step {
                Step::Known(content) => (content, None),
                Step::Proposed(proposal) => kept.take(id, &proposal),
            };
            let entry = Entry { id, content };
            let (kind, content) = match &entry.content {
                Content::Writes(set) => (ENTRY, Arc::clone(&set.writes)),
                Content::Empty => (EMPTY_ENTRY, Arc::default()),
                Content::Members(members) => (MEMBERS_ENTRY, Arc::clone(members)),
            };
            let progress = Progress {
                records: kept.last_record + 1,
                index: id.index,
                sequence: entry.sequence(),
            };
            self.hand_in(&mut kept, progress, (kind, id.term), &content)?;
            kept.last_taken = taken;
            let record = kept.last_record;
            kept.push(record, entry);
        }
        Ok(())
    }

    fn hand_in(
        &self,
        kept: &mut Kept,
        progress: Progress,
        kind: (u8, u64),
        content: &Arc<Vec<u8>>,
    ) -> Result<(), Error> {
        if kept.has_ended {
            return Err(Error::Closed);
        }
        let mut record = encode_entry(self.stream, progress, kind, content);
        if let Some(keys) = self.keys.get() {
            record.encrypt(keys);
        }
        let number = self
            .log
            .hand_in_later(self.stream, progress.records, record);
        kept.handed_in = SyncPoint(number.map_err(|failure| self.failed(&failure.cause))?);
        kept.last_record += 1;
        Ok(())
    }

    fn failed(&self, cause: &Arc<Error>) -> Error {
        Error::CommitFailed {
            database: self.database.clone(),
            cause: Arc::clone(cause),
        }
    }

    /// Makes everything durable that was appended, with one sync for all databases.
    ///
    /// # Errors
    ///
    /// [`Error::CommitFailed`]. If [the disk was full](Error::is_disk_full), everything stays queued: try again.
    pub fn sync(&self) -> Result<(), Error> {
        self.sync_up_to(self.sync_point())
    }

    /// Returns the position after all appends and saves so far.
    pub fn sync_point(&self) -> SyncPoint {
        lock(&self.kept).handed_in
    }

    /// Like [`sync`](Self::sync), but costs nothing if everything up to `point` is durable.
    ///
    /// # Errors
    ///
    /// Those of [`sync`](Self::sync).
    pub fn sync_up_to(&self, point: SyncPoint) -> Result<(), Error> {
        let mut attempts = 0;
        while self.log.durable() < point.0 {
            attempts += 1;
            if let Err(failure) = self.log.sync(&|| ())
                && (failure.is_final || attempts >= SYNC_ATTEMPTS)
            {
                return Err(self.failed(&failure.cause));
            }
        }
        Ok(())
    }

    /// Removes the entries after `index`, which conflict with the leader's.
    pub fn truncate(&self, index: LogIndex) {
        let mut kept = lock(&self.kept);
        kept.truncate(index);
        kept.last_taken = None;
    }

    /// Returns the last [saved](Self::save) hard state.
    pub fn saved(&self) -> Vec<u8> {
        lock(&self.kept).state.to_vec()
    }

    /// Saves a small hard state, such as the vote. It is durable after [`sync`](Self::sync).
    ///
    /// # Errors
    ///
    /// [`Error::CommitFailed`] if the WAL is poisoned.
    pub fn save(&self, state: Vec<u8>) -> Result<(), Error> {
        let mut kept = lock(&self.kept);
        kept.state = Arc::new(state);
        self.save_state(&mut kept)
    }

    fn save_state(&self, kept: &mut Kept) -> Result<(), Error> {
        let progress = Progress {
            records: kept.last_record + 1,
            index: kept.released.index,
            ..Progress::default()
        };
        let state = Arc::clone(&kept.state);
        let kind = (GROUP_STATE, kept.released.term);
        self.hand_in(kept, progress, kind, &state)?;
        kept.state_record = kept.last_record;
        kept.saved_released = kept.released;
        Ok(())
    }

    /// Registers the stream with the WAL.
    pub(crate) fn register(self: &Arc<Self>) -> Result<(), Error> {
        let mut kept = lock(&self.kept);
        let client = Arc::downgrade(self);
        self.log
            .register(self.stream, &self.database, kept.unneeded(), client);
        if std::mem::take(&mut kept.has_jumped) {
            // The next entry's sync makes this durable.
            self.save_state(&mut kept)?;
        }
        Ok(())
    }

    /// Refuses further appends, because a snapshot replaces the database.
    pub(crate) fn end(&self) {
        lock(&self.kept).has_ended = true;
    }

    /// Discards the stream from the WAL.
    pub(crate) fn forget(&self) {
        self.log.forget(self.stream);
    }

    /// Purges the entries through `index`, which must be checkpointed.
    pub(crate) fn give_up(&self, index: LogIndex) {
        let mut kept = lock(&self.kept);
        let last = kept.last_up_to(index, u64::MAX);
        kept.give_up(last);
    }

    /// Returns the last record and the last index in segments that are overdue for removal.
    pub(crate) fn overdue(&self) -> (u64, LogIndex) {
        let record = self.log.overdue(self.stream);
        let last = lock(&self.kept).last_up_to(LogIndex::from(u64::MAX), record);
        (record, last.index)
    }

    /// Lets the WAL drop the purged entries, and the records through `record` whose index is at most `stored`.
    pub(crate) fn release(&self, stored: LogIndex, record: u64) -> Result<(), Error> {
        let mut kept = lock(&self.kept);
        kept.released = kept.released.max(kept.last_up_to(stored, record));
        if kept.released != kept.saved_released || (1..=record).contains(&kept.state_record) {
            self.save_state(&mut kept)?;
        }
        let (unneeded, point) = (kept.unneeded(), kept.handed_in);
        drop(kept);
        // The only durable copy of the vote may be in a segment that goes.
        self.sync_up_to(point)?;
        self.log.advance(self.stream, unneeded);
        Ok(())
    }

    /// Removes the file of an interrupted snapshot, unless `last_entry` shows that no entry has arrived since.
    pub(crate) fn discard_interrupted_copy(&self, files: &Files, last_entry: Option<EntryId>) {
        let mut receiving = lock(&self.receiving);
        if let Receiving::Interrupted(then) = *receiving
            && last_entry.is_none_or(|now| now > then)
        {
            files.remove_copy();
            *receiving = Receiving::Nothing;
        }
    }
}

impl Client for RaftLog {
    /// [`Replica::trim_log`](super::Replica::trim_log) does it, because it takes a sync.
    fn request_checkpoint(&self) {}

    /// The WAL refuses no entries (invariant 6).
    fn undo(&self, _: u64, _: &Arc<Error>) {}
}

impl std::fmt::Debug for RaftLog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let kept = lock(&self.kept);
        f.debug_struct("RaftLog")
            .field("database", &self.database)
            .field("given_up", &kept.given_up)
            .field("last", &kept.last())
            .finish_non_exhaustive()
    }
}

/// The state of a replica's incoming snapshot file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Receiving {
    Nothing,
    UnderWay,
    /// Holds the replica's last entry at the start of the transfer.
    Interrupted(EntryId),
}
