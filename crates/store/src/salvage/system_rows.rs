//! Recovery of the table catalog and the WAL position from a corrupt database file.
//!
//! They occupy a few pages, with a copy after the free list. If both are damaged, stale versions serve for everything
//! except the WAL position.

use std::collections::{BTreeMap, BTreeSet};

use crate::catalog::NEXT_TABLE_KEY;
use crate::ids::{Progress, StreamId, TableId};
use crate::manifest::ManifestEntry;
use crate::metadata::{
    FORMAT_KEY, IMPORTS_KEY, NAME_KEY, PARTIAL_KEY, SEQUENCE_KEY, WAL_POSITION_KEY,
    decode_wal_position, progress_rows,
};
use crate::rows::{split_row_key, to_row_key};
use crate::write_set::{Effect, Writes};

/// The jump of indexes and sequences when their last values are lost, so that none is reused.
const SKIP_AHEAD: u64 = 1 << 32;

/// The relation of the new file to the WAL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WalContinuation {
    /// The old file was closed cleanly, and needs no WAL.
    Clean,
    /// The WAL is replayed onto it.
    Replay,
    /// The WAL or the position in it is lost, so numbering skips ahead.
    SkipAhead,
}

/// The system rows by key, each with whether it is certainly the latest version.
#[derive(Default)]
pub(super) struct SystemRows(BTreeMap<Vec<u8>, (bool, Vec<u8>)>);

fn number(bytes: &[u8]) -> Option<u32> {
    bytes.try_into().ok().map(u32::from_be_bytes)
}

impl SystemRows {
    /// Adds a row. Their numbers only grow, so the greatest stale version is the latest.
    pub(super) fn add(&mut self, row_key: &[u8], value: &[u8], is_certain: bool) {
        let known = self.0.entry(row_key.to_vec()).or_default();
        if (known.0, &known.1[..]) <= (is_certain, value) {
            *known = (is_certain, value.to_vec());
        }
    }

    fn meta(&self, key: &[u8]) -> Option<&(bool, Vec<u8>)> {
        self.0.get(&to_row_key(TableId::META, key))
    }

    /// Returns the format of the file. Without one, nothing is known of its tables.
    pub(super) fn format(&self) -> Option<u32> {
        number(&self.meta(FORMAT_KEY)?.1)
    }

    /// Returns the database that the file belongs to.
    pub(super) fn database(&self) -> Option<&str> {
        std::str::from_utf8(&self.meta(NAME_KEY)?.1).ok()
    }

    /// Returns whether a table was created after the file was written, so that only the WAL has its name. Imports write
    /// rows of such tables.
    pub(super) fn is_created_in_wal(&self, id: TableId) -> bool {
        let (meta, first) = (id.scope().meta_table(), id.scope().first_table());
        let next = self.0.get(&to_row_key(meta, NEXT_TABLE_KEY));
        let next = next.and_then(|(_, next)| TableId::from_bytes(next));
        id >= next.unwrap_or(first)
    }

    /// Returns whether the file's WAL position is certain.
    pub(super) fn is_progress_known(&self) -> bool {
        let mut rows = [WAL_POSITION_KEY, SEQUENCE_KEY]
            .into_iter()
            .map(|key| self.meta(key));
        rows.all(|row| row.is_some_and(|(is_certain, _)| *is_certain))
    }

    /// Lets the WAL be replayed as far as it goes, even if the result is inconsistent. Returns whether bulk loads are
    /// missing.
    pub(super) fn allow_replay(&mut self, expected: ManifestEntry) -> bool {
        self.0.remove(&to_row_key(TableId::NODE_META, PARTIAL_KEY));
        let (key, wanted) = (
            to_row_key(TableId::NODE_META, IMPORTS_KEY),
            expected.imports.to_be_bytes(),
        );
        let is_behind = self.0.get(&key).map_or(&[0; 8][..], |(_, found)| found) < &wanted[..];
        if is_behind {
            self.add(&key, &wanted, true);
        }
        is_behind
    }

    /// Returns the progress rows for a file whose WAL position is lost.
    fn skipped_progress(&self) -> Writes {
        let position = self
            .meta(WAL_POSITION_KEY)
            .and_then(|(_, position)| decode_wal_position(position));
        let [_, records, index] = position.unwrap_or_default();
        let sequence = self.meta(SEQUENCE_KEY);
        let sequence = sequence.and_then(|(_, sequence)| Some(*sequence.first_chunk()?));
        let sequence = sequence.map_or(0, u64::from_be_bytes);
        let [index, sequence] = [index, sequence].map(|number| number.saturating_add(SKIP_AHEAD));
        progress_rows(StreamId::random(), Progress::new(records, index, sequence))
    }

    fn rows(&self) -> impl Iterator<Item = (TableId, &[u8], &[u8])> {
        self.0.iter().filter_map(|(row_key, (_, value))| {
            let (table, key) = split_row_key(row_key)?;
            Some((table, key, &value[..]))
        })
    }

    /// Returns the dropped tables that may still have rows.
    pub(super) fn dropped(&self) -> BTreeSet<TableId> {
        let rows = self.rows().filter(|(table, ..)| *table == TableId::DROPPED);
        let dropped = rows.filter_map(|(_, key, _)| TableId::from_bytes(key));
        dropped.collect()
    }

    /// Returns the names of all tables that were not dropped.
    pub(super) fn names(&self) -> BTreeMap<TableId, String> {
        let dropped = self.dropped();
        let rows = self.rows().filter(|(table, ..)| is_catalog(*table));
        let names = rows.filter_map(|(_, name, id)| {
            let id = TableId::from_bytes(id)?;
            Some((id, String::from_utf8(name.to_vec()).ok()?))
        });
        names.filter(|(id, _)| !dropped.contains(id)).collect()
    }

    /// Returns whether a table with rows is named only by a stale catalog row, so that it may have been dropped.
    pub(super) fn may_be_dropped(&self, mut has_rows: impl FnMut(TableId) -> bool) -> bool {
        let mut stale = self.0.iter().filter(|(_, (is_certain, _))| !is_certain);
        stale.any(|(row_key, (_, id))| {
            split_row_key(row_key).is_some_and(|(table, _)| is_catalog(table))
                && TableId::from_bytes(id).is_some_and(&mut has_rows)
        })
    }

    /// Returns the new file's system rows. `found` lists the tables with rows. Nameless ones are marked as dropped,
    /// unless the WAL may name them.
    pub(super) fn writes(
        &self,
        database: &str,
        names: &BTreeMap<TableId, String>,
        found: impl Iterator<Item = TableId>,
        continuation: WalContinuation,
    ) -> Writes {
        let mut writes = Writes::default();
        let others = |table| table != TableId::DROPPED && !is_catalog(table);
        for (table, key, value) in self.rows().filter(|(table, ..)| others(*table)) {
            writes.put(table, key, value);
        }
        if continuation == WalContinuation::SkipAhead {
            for (table, rows) in self.skipped_progress().tables() {
                for (key, effect) in rows.iter() {
                    writes.set(table, key.bytes(), effect.clone());
                }
            }
        }
        writes.put(TableId::META, NAME_KEY, database.as_bytes());
        let mut next = BTreeMap::new();
        let mut count = |id: TableId| {
            let next = next.entry(id.scope()).or_insert(0);
            *next = id.as_u32().saturating_add(1).max(*next);
        };
        for (id, name) in names {
            writes.put(id.scope().catalog_table(), name.as_bytes(), &id.to_bytes());
            count(*id);
        }
        let is_logged = |id| continuation == WalContinuation::Replay && self.is_created_in_wal(id);
        for id in found.filter(|id| !names.contains_key(id) && !is_logged(*id)) {
            writes.put(TableId::DROPPED, &id.to_bytes(), &[]);
            count(id);
        }
        for (scope, next) in next {
            let meta = scope.meta_table();
            let stored = writes.get(meta, NEXT_TABLE_KEY).and_then(Effect::value);
            if stored.and_then(number).is_none_or(|stored| stored < next) {
                writes.put(meta, NEXT_TABLE_KEY, &next.to_be_bytes());
            }
        }
        writes
    }
}

fn is_catalog(table: TableId) -> bool {
    [TableId::CATALOG, TableId::NODE_CATALOG].contains(&table)
}
