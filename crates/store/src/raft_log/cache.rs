//! The in-memory copy of a Raft log. The [parent module](super) lists the invariants.

use std::collections::VecDeque;
use std::sync::Arc;

use super::{Content, Entry, EntryId, Proposal, SyncPoint};
use crate::error::Result;
use crate::files::DatabaseFiles;
use crate::ids::LogIndex;
use crate::wal::{HARD_STATE, Record};

/// The unpurged entries and the hard state of one Raft log.
#[derive(Debug, Default)]
pub(crate) struct RaftLogCache {
    /// Each with the number of its record.
    pub(super) entries: VecDeque<(u64, Entry)>,
    /// The last purged entry.
    pub(super) purged: EntryId,
    /// The last entry that the WAL may drop.
    pub(super) released: EntryId,
    /// The value of `released` in the last hard state record.
    pub(super) saved_released: EntryId,
    /// The last obsolete record, according to the same record.
    pub(super) saved_obsolete: u64,
    /// The LSN of the last record.
    pub(super) enqueued: SyncPoint,
    /// The caller's hard state.
    pub(super) state: Arc<Vec<u8>>,
    /// The number of the last hard state record.
    pub(super) state_record: u64,
    /// Whether the start of the log has advanced without a record in the WAL.
    pub(super) has_unlogged_start: bool,
    /// The number of the last record.
    pub(crate) last_record: u64,
    /// The leadership and index of the last entry, if it is an accepted proposal.
    pub(super) last_accepted: Option<(u64, LogIndex)>,
    /// Whether a snapshot has replaced the database.
    pub(super) is_closed: bool,
}

impl RaftLogCache {
    /// Rebuilds the cache from recovered WAL records. Returns `None` if one that it needs is missing.
    pub(crate) fn read(
        state: Vec<u8>,
        records: &[Record],
        files: &DatabaseFiles,
    ) -> Result<Option<Self>> {
        // Another database may have retained an old segment, with entries that were replaced since.
        let mut runs = records.chunk_by(|one, next| {
            one.progress.records.checked_add(1) == Some(next.progress.records)
        });
        let records = runs.next_back().unwrap_or_default();
        let mut cache = Self {
            state: Arc::new(state),
            ..Self::default()
        };
        cache.last_record = records.last().map_or(0, |last| last.progress.records);
        if let Some(record) = records.iter().rfind(|record| record.kind == HARD_STATE) {
            cache.state = Arc::new(files.decrypt_record(record)?.into_owned());
            cache.state_record = record.progress.records;
            let (term, index) = (record.term, record.progress.index);
            cache.purge(EntryId { term, index });
            cache.saved_released = cache.released;
            cache.saved_obsolete = record.progress.sequence.as_u64();
        }
        if records
            .first()
            .is_some_and(|first| first.progress.records.saturating_sub(1) > cache.saved_obsolete)
        {
            return Ok(None);
        }
        for record in records.iter().filter(|record| record.kind != HARD_STATE) {
            let index = record.progress.index;
            // An entry after a gap was replaced later. Otherwise the WAL would have kept those before it.
            let is_behind_gap = index > cache.last().index.plus(1);
            if index <= cache.purged.index {
                cache.entries.clear();
            } else if !is_behind_gap
                && let Some(entry) = Entry::of(record, files.decrypt_record(record)?.into_owned())
            {
                cache.push(record.progress.records, entry);
            }
        }
        Ok(Some(cache))
    }

    /// Advances the start of the log to `id`, after bootstrap or a snapshot.
    pub(crate) fn advance_start(&mut self, id: EntryId) {
        if self.last().index < id.index {
            self.purge(id);
            self.has_unlogged_start = true;
        }
    }

    /// Returns the number of the last record that is not needed any more, given that of the hard state.
    pub(super) fn last_obsolete(&self, state_record: u64) -> u64 {
        let first = self.entries.get(self.count_up_to(self.released.index));
        let first = first.map_or(u64::MAX, |(record, _)| *record);
        let first = match state_record {
            0 => first,
            state => first.min(state),
        };
        first.min(self.last_record + 1) - 1
    }

    pub(super) fn last(&self) -> EntryId {
        let last = self.entries.back();
        last.map_or(self.purged, |(_, entry)| entry.id)
    }

    /// Returns the content of a proposal appended as `id` (invariant 3), and the new `last_accepted`.
    pub(super) fn accept(
        &self,
        id: EntryId,
        proposal: &Proposal,
    ) -> (Content, Option<(u64, LogIndex)>) {
        let before = LogIndex::from(id.index.as_u64().saturating_sub(1));
        let follows = proposal.is_first || self.last_accepted == Some((proposal.lead, before));
        if follows && proposal.entry.id == id {
            let content = proposal.entry.content.clone();
            (content, Some((proposal.lead, id.index)))
        } else {
            (Content::Empty, None)
        }
    }

    /// Appends an entry, replacing those with the same or a higher index.
    pub(super) fn push(&mut self, record: u64, entry: Entry) {
        let index = entry.id.index;
        if index <= self.purged.index {
            return; // It is already checkpointed.
        }
        self.truncate(LogIndex::from(index.as_u64().saturating_sub(1)));
        debug_assert_eq!(self.last().index.plus(1), index, "1: an entry is missing");
        self.entries.push_back((record, entry));
    }

    /// Forgets entries after `index`.
    pub(super) fn truncate(&mut self, index: LogIndex) {
        self.entries.truncate(self.count_up_to(index));
    }

    /// Purges the entries through `last`.
    pub(super) fn purge(&mut self, last: EntryId) {
        self.entries.drain(..self.count_up_to(last.index));
        if self.purged.index <= last.index {
            self.purged = last;
        }
        self.released = self.released.max(last);
    }

    /// Returns the number of cached entries through `index`.
    pub(super) fn count_up_to(&self, index: LogIndex) -> usize {
        let count = index.as_u64().saturating_sub(self.purged.index.as_u64());
        usize::try_from(count)
            .unwrap_or(usize::MAX)
            .min(self.entries.len())
    }

    /// Returns the last entry with this index or an earlier one, in this record or an earlier one.
    pub(super) fn last_up_to(&self, index: LogIndex, record: u64) -> EntryId {
        let count = self
            .entries
            .partition_point(|(number, _)| *number <= record);
        let last = count.min(self.count_up_to(index)).checked_sub(1);
        last.map_or(self.purged, |last| self.entries[last].1.id)
    }

    /// Returns the cached entries after `after`, through `up_to`.
    pub(super) fn range(&self, after: LogIndex, up_to: LogIndex) -> impl Iterator<Item = &Entry> {
        let (start, end) = (self.count_up_to(after), self.count_up_to(up_to));
        self.entries
            .range(start..end.max(start))
            .map(|(_, entry)| entry)
    }

    /// Like `range`, but returns `None` if any entry is missing.
    pub(crate) fn all(
        &self,
        after: LogIndex,
        up_to: LogIndex,
    ) -> Option<impl Iterator<Item = &Entry>> {
        let has_all = after >= self.purged.index && up_to <= self.last().index;
        (has_all || up_to <= after).then(|| self.range(after, up_to))
    }
}
