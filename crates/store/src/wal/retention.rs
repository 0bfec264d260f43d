//! WAL retention: tracks the segments that each database still needs.
//!
//! Invariants:
//! 1. A segment is purged only when all its records are checkpointed or belong to deleted databases.
//! 2. The last segment with a header is never purged: it proves that the WAL was not lost.
//! 3. A segment retains no later one. So a database that cannot checkpoint retains only those that it has written to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Weak;

use super::WalClient;
use super::replay::LastRecords;
use crate::ids::{StreamId, WalTime};

/// The number of full segments that a database may retain before the WAL requests a checkpoint.
const SEGMENTS_MAX: u64 = 3;

#[derive(Default)]
pub(super) struct Retention {
    segments: BTreeMap<u64, LastRecords>,
    /// The segments that recovery found without a header.
    blank: Vec<u64>,
    streams: BTreeMap<StreamId, StreamState>,
    /// Whether all databases with recovered records were opened.
    all_known: bool,
    /// A time that every later recovery must reach.
    pub(super) durable: WalTime,
}

/// The previous mark of a stream in a segment.
pub(super) struct PreviousMark {
    segment: u64,
    stream: StreamId,
    before: Option<u64>,
}

struct StreamState {
    name: String,
    /// The last checkpointed record.
    checkpointed: u64,
    /// The last [spilled](crate::spill) record.
    spilled: u64,
    /// `None` for a database that is deleted, or not open yet.
    database: Option<Weak<dyn WalClient>>,
}

impl Retention {
    pub(super) fn new(segments: BTreeMap<u64, LastRecords>, blank: Vec<u64>) -> Self {
        Self {
            segments,
            blank,
            ..Self::default()
        }
    }

    /// Registers a stream, or replaces its state.
    pub(super) fn register(
        &mut self,
        stream: StreamId,
        name: &str,
        checkpointed: u64,
        database: Option<Weak<dyn WalClient>>,
    ) {
        let state = StreamState {
            name: name.to_owned(),
            checkpointed,
            spilled: 0,
            database,
        };
        self.streams.insert(stream, state);
    }

    /// Returns the name of a stream's database, unless that is unknown or deleted.
    pub(super) fn name(&self, stream: StreamId) -> Option<String> {
        let state = self.streams.get(&stream)?;
        (!state.name.is_empty()).then(|| state.name.clone())
    }

    /// Returns the number of the last record of a stream that is in the WAL, 0 if there is none.
    pub(super) fn last_record(&self, stream: StreamId) -> u64 {
        let marks = self.segments.values();
        let found = marks.filter_map(|marks| marks.get(&stream));
        found.copied().max().unwrap_or(0)
    }

    /// Returns the number of segments that a stream needs.
    pub(super) fn retained(&self, stream: StreamId) -> usize {
        let checkpointed = self.streams.get(&stream).map(|state| &state.checkpointed);
        let segments = self.segments.values();
        segments
            .filter(|marks| marks.get(&stream) > checkpointed)
            .count()
    }

    /// Returns the streams with records that are not checkpointed.
    pub(super) fn pending(&self) -> Vec<StreamId> {
        let is_pending = |(stream, state): &(&StreamId, &StreamState)| {
            state.checkpointed < self.last_record(**stream)
        };
        let pending = self.streams.iter().filter(is_pending);
        pending.map(|(stream, _)| *stream).collect()
    }

    /// Returns the database of a stream, as long as it is open.
    pub(super) fn database(&self, stream: StreamId) -> Option<Weak<dyn WalClient>> {
        self.streams.get(&stream)?.database.clone()
    }

    pub(super) fn advance(&mut self, stream: StreamId, checkpointed: u64) {
        if let Some(state) = self.streams.get_mut(&stream) {
            state.checkpointed = state.checkpointed.max(checkpointed);
        }
    }

    pub(super) fn record_spill(&mut self, stream: StreamId, spilled: u64) {
        if let Some(state) = self.streams.get_mut(&stream) {
            state.spilled = spilled;
        }
    }

    /// Marks all records of a stream as obsolete.
    pub(super) fn forget(&mut self, stream: StreamId) {
        self.register(stream, "", u64::MAX, None);
    }

    /// Declares that unregistered streams belong to deleted databases.
    pub(super) fn mark_all_known(&mut self) {
        self.all_known = true;
    }

    pub(super) fn add_segment(&mut self, id: u64) {
        self.segments.entry(id).or_default();
    }

    /// Forgets a segment that a failed write created and removed.
    pub(super) fn remove_segment(&mut self, id: u64) {
        self.segments.remove(&id);
    }

    /// Marks the records about to be written, and adds the previous marks to `replaced`.
    pub(super) fn mark(
        &mut self,
        id: u64,
        marks: impl Iterator<Item = (StreamId, u64)>,
        replaced: &mut Vec<PreviousMark>,
    ) {
        let segment = self.segments.entry(id).or_default();
        for (stream, index) in marks {
            let before = segment.get(&stream).copied();
            segment.insert(stream, before.map_or(index, |before| before.max(index)));
            replaced.push(PreviousMark {
                segment: id,
                stream,
                before,
            });
        }
    }

    /// Restores the marks after a failed write, newest first.
    pub(super) fn unmark(&mut self, replaced: Vec<PreviousMark>) {
        for mark in replaced.into_iter().rev() {
            let Some(segment) = self.segments.get_mut(&mark.segment) else {
                continue;
            };
            match mark.before {
                Some(index) => segment.insert(mark.stream, index),
                None => segment.remove(&mark.stream),
            };
        }
    }

    /// Returns the numbers of all segments.
    pub(super) fn segments(&self) -> Vec<u64> {
        self.segments.keys().copied().collect()
    }

    pub(super) fn first(&self) -> u64 {
        self.segments.first_key_value().map_or(0, |(id, _)| *id)
    }

    pub(super) fn last(&self) -> u64 {
        self.segments.last_key_value().map_or(0, |(id, _)| *id)
    }

    pub(super) fn last_with_header(&self) -> Option<u64> {
        let mut ids = self.segments.keys().copied();
        ids.rfind(|id| !self.blank.contains(id))
    }

    fn is_needed(&self, marks: &LastRecords) -> bool {
        marks
            .iter()
            .any(|(stream, index)| match self.streams.get(stream) {
                Some(state) => state.checkpointed < *index,
                None => !self.all_known,
            })
    }

    /// Returns whether some segment, also the one being written, is needed.
    pub(super) fn is_any_needed(&self) -> bool {
        self.segments.values().any(|marks| self.is_needed(marks))
    }

    /// Forgets and returns the obsolete segments, except the current one.
    pub(super) fn purge(&mut self) -> Vec<u64> {
        let old = self.segments.range(..self.last_with_header().unwrap_or(0));
        let purged = old
            .filter(|(_, marks)| !self.is_needed(marks))
            .map(|(id, _)| *id)
            .collect();
        for id in &purged {
            self.segments.remove(id);
        }
        purged
    }

    fn overdue_segments(&self) -> impl Iterator<Item = &LastRecords> {
        self.segments
            .range(..=self.last().saturating_sub(SEGMENTS_MAX))
            .map(|(_, marks)| marks)
    }

    /// Returns the stream's last record in segments that are overdue for removal, or 0.
    pub(super) fn overdue(&self, stream: StreamId) -> u64 {
        let found = self
            .overdue_segments()
            .filter_map(|marks| marks.get(&stream));
        found.copied().max().unwrap_or(0)
    }

    /// Returns the databases that retain overdue segments, and should checkpoint.
    pub(super) fn lagging_clients(&self) -> Vec<Weak<dyn WalClient>> {
        let marks = self.overdue_segments().flatten();
        let lagging = marks.filter_map(|(stream, index)| {
            let state = self.streams.get(stream)?;
            (state.checkpointed.max(state.spilled) < *index).then_some(*stream)
        });
        let streams = lagging.collect::<BTreeSet<_>>().into_iter();
        streams.filter_map(|stream| self.database(stream)).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::error::Error;

    struct Deaf;

    impl WalClient for Deaf {
        fn request_flush(&self) {}

        fn roll_back(&self, _: u64, _: &Arc<Error>) {}
    }

    #[test]
    fn checkpointed_segments_are_purged_in_order() {
        let mut retention = Retention::default();
        let (a, b) = (StreamId(1), StreamId(2));
        let database: Weak<dyn WalClient> = Weak::<Deaf>::new();
        retention.register(a, "a", 0, Some(database.clone()));
        retention.register(b, "b", 0, Some(database));
        for (id, marks) in [
            (1, [(a, 5), (b, 1)]),
            (2, [(a, 9), (b, 1)]),
            (3, [(a, 10), (b, 2)]),
        ] {
            retention.add_segment(id);
            retention.mark(id, marks.into_iter(), &mut Vec::new());
        }
        retention.advance(a, 9);
        assert!(retention.purge().is_empty());
        assert_eq!(retention.lagging_clients().len(), 0);
        retention.add_segment(4);
        assert_eq!(retention.lagging_clients().len(), 1);
        retention.advance(b, 1);
        assert_eq!(retention.purge(), [1, 2]);
        retention.forget(b);
        assert!(retention.purge().is_empty());
        retention.advance(a, 10);
        assert_eq!(retention.purge(), [3]);
        assert!(!retention.is_any_needed());
        assert!(retention.purge().is_empty());
        assert_eq!(retention.last(), 4);
    }

    #[test]
    fn records_of_unknown_streams_are_kept_until_all_databases_are_known() {
        let marks = LastRecords::from([(StreamId(7), 1)]);
        let mut retention = Retention::new(
            BTreeMap::from([(1, marks), (2, LastRecords::new())]),
            Vec::new(),
        );
        assert!(retention.purge().is_empty());
        assert!(retention.is_any_needed());
        retention.mark_all_known();
        assert_eq!(retention.purge(), [1]);
    }

    #[test]
    fn a_blank_segment_does_not_replace_the_last_header() {
        let segments = [1, 2, 3].map(|id| (id, LastRecords::new()));
        let mut retention = Retention::new(segments.into(), vec![3]);
        assert_eq!(retention.purge(), [1]);
        retention.add_segment(4);
        assert_eq!(retention.purge(), [2, 3]);
    }
}
