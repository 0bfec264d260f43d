//! The manifest of a full-text index: its cursor and its segments. It lies in the index's main table, beside its identity.

use std::sync::Arc;

use bonsaidb_core::internal::catalog::search::SearchDefinition;
use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_search::{Analyzer, Deletions, Location, Segment, SegmentInfo};
use bonsaidb_store::{LogIndex, Plan, Read, Snapshot, TableId};

use crate::documents::change_log::ChangePosition;
use crate::index::IndexPosition;
use crate::tables::SEARCH_PREFIX;
use crate::{Error, Result, varint};

/// The version of the rows of manifests and segments. An index of another version is rebuilt.
const FORMAT: u32 = 1;
const MANIFEST_KEY: &[u8] = b"manifest";
pub(super) const DEFINITION_KEY: &[u8] = b"definition";

/// Returns the name of the main table. That of a segment adds a slash and a number.
pub(super) fn main_table(collection: &CollectionName) -> String {
    format!("{SEARCH_PREFIX}{}", collection.encoded())
}

/// Returns the number in the name of a segment's table.
pub(super) fn segment_number(main_table: &str, name: &str) -> Option<u64> {
    name.strip_prefix(main_table)?
        .strip_prefix('/')?
        .parse()
        .ok()
}

/// Returns the table of a segment, unless it is in memory.
pub(super) const fn table_of(segment: &Segment) -> Option<TableId> {
    match segment.location {
        Location::Table(table) => Some(table),
        Location::Memory(_) => None,
    }
}

/// All that determines the contents of an index, besides the documents.
pub(super) struct Identity {
    pub analyzer: Analyzer,
    rows: [(&'static [u8], Vec<u8>); 2],
}

impl Identity {
    pub fn of(definition: &SearchDefinition) -> Result<Self> {
        let analyzer = Analyzer::new(definition.language.as_deref())
            .map_err(bonsaidb_core::Error::invalid_request)?;
        let version = format!("format {FORMAT}, {}", analyzer.version());
        let rows = [
            (DEFINITION_KEY, bonsaidb_pot::to_vec(definition)?),
            (b"version", version.into_bytes()),
        ];
        Ok(Self { analyzer, rows })
    }

    /// Returns whether a main table has this identity. A damaged one has none.
    pub fn matches(&self, reader: &dyn Read, table: TableId) -> Result<bool> {
        for (key, value) in &self.rows {
            match reader.get(table, key).map_err(Error::from) {
                Ok(Some(stored)) if stored == *value => {}
                Err(error) if !error.is_damaged_data() => return Err(error),
                _ => return Ok(false),
            }
        }
        Ok(true)
    }

    /// Fills a new main table.
    pub fn initialize(&self, plan: &mut Plan<'_>, table: TableId) -> Result<()> {
        for (key, value) in &self.rows {
            plan.put(table, key.to_vec(), value.clone());
        }
        let empty = Manifest::empty(plan.index());
        empty.write(plan, table, &empty)
    }
}

/// A state of an index. In a stored one, all segments have tables.
#[derive(Clone)]
pub(super) struct Manifest {
    pub progress: IndexPosition,
    pub segments: Vec<Segment>,
}

impl Manifest {
    /// Returns the state before a build.
    pub fn empty(index: LogIndex) -> Self {
        Self {
            progress: IndexPosition::restart(index),
            segments: Vec::new(),
        }
    }

    /// Reads only the cursor.
    pub fn read_progress(snapshot: &Snapshot, table: TableId) -> Result<IndexPosition> {
        split_progress(&mut &*snapshot.get(table, MANIFEST_KEY)?.unwrap_or_default())
            .ok_or_else(damaged)
    }

    pub fn read(snapshot: &Snapshot, table: TableId) -> Result<Self> {
        let row = snapshot.get(table, MANIFEST_KEY)?.unwrap_or_default();
        let (mut rest, mut segments) = (&*row, Vec::new());
        let progress = split_progress(&mut rest).ok_or_else(damaged)?;
        while !rest.is_empty() {
            let (table, deleted) = split_entry(&mut rest)
                .filter(|(table, _)| snapshot.has_table(*table))
                .ok_or_else(damaged)?;
            let info = SegmentInfo::split(&mut rest)?;
            let deletions = Arc::new(Deletions::load(snapshot, table, info.documents, deleted)?);
            segments.push(Segment {
                deletions,
                ..Segment::new(info, Location::Table(table))
            });
        }
        Ok(Self { progress, segments })
    }

    /// Replaces the `stored` manifest.
    pub fn write(&self, plan: &mut Plan<'_>, main_table: TableId, stored: &Self) -> Result<()> {
        let mut row = Vec::new();
        self.progress.push(&mut row);
        for segment in &self.segments {
            let (table, deletions) = (
                table_of(segment).ok_or(Error::InternalCommunication)?,
                &segment.deletions,
            );
            for number in [
                table.as_u32().into(),
                deletions.count.into(),
                deletions.words,
            ] {
                varint::push(number, &mut row);
            }
            segment.info.push(&mut row);
            let before = stored
                .segment(table)
                .map(|before| Arc::clone(&before.deletions))
                .unwrap_or_default();
            if before.count != deletions.count {
                deletions
                    .changed_rows(&before)
                    .for_each(|(key, bits)| plan.put(table, key, bits));
            }
        }
        plan.put(main_table, MANIFEST_KEY.to_vec(), row);
        Ok(())
    }

    pub fn segment(&self, table: TableId) -> Option<&Segment> {
        self.segments
            .iter()
            .find(|segment| table_of(segment) == Some(table))
    }

    pub fn live_documents(&self) -> u64 {
        self.segments
            .iter()
            .map(|segment| u64::from(segment.live_documents()))
            .sum()
    }

    /// Returns the size of the segments in memory.
    pub fn unflushed_bytes(&self) -> usize {
        let unflushed = self
            .segments
            .iter()
            .filter(|segment| table_of(segment).is_none());
        unflushed
            .map(|segment| segment.info.bytes)
            .sum::<u64>()
            .try_into()
            .unwrap_or(usize::MAX)
    }
}

fn split_progress(row: &mut &[u8]) -> Option<IndexPosition> {
    Some(IndexPosition {
        scan_from: IndexPosition::split_scan_position(row)?,
        next_change: ChangePosition::decode(row.split_off(..16)?)?,
    })
}

/// Takes a segment's table, and its numbers of deleted documents and words.
fn split_entry(row: &mut &[u8]) -> Option<(TableId, (u32, u64))> {
    let table = TableId::new(varint::split(row)?.try_into().ok()?);
    Some((
        table,
        (varint::split(row)?.try_into().ok()?, varint::split(row)?),
    ))
}

fn damaged() -> Error {
    Error::damaged("the manifest of a search index")
}

impl From<bonsaidb_search::Error> for Error {
    fn from(error: bonsaidb_search::Error) -> Self {
        use bonsaidb_search::Error::{Damaged, OverBudget, StatisticsMismatch, Store};
        match error {
            Damaged => Self::damaged("a segment of a search index"),
            OverBudget => bonsaidb_core::Error::limit_exceeded(error).into(),
            StatisticsMismatch => bonsaidb_core::Error::invalid_request(error).into(),
            Store(error) => (*error).into(),
        }
    }
}
