//! The table access layer of a reduce tree (a view's stored partial aggregates): it scans and decodes tree nodes and
//! index entries, in a snapshot or an uncommitted transaction.

use std::ops::ControlFlow;

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_store::{Direction, Entries, Read};

use crate::views::entry::{self, EntryRange, Layout, bounds};
use crate::views::entry_values::EntryValues;
use crate::views::index::Tables;
use crate::views::reduce_tree::record::{META, Meta, Record, Scope};
use crate::{Error, Result};

/// The entries of a view and its tree, in one state.
#[derive(Clone, Copy)]
pub(super) struct Rows<'a> {
    pub reader: &'a dyn Read,
    pub tables: Tables,
    pub layout: Layout,
}

impl<'a> Rows<'a> {
    pub fn meta(&self) -> Result<Option<Meta>> {
        read_meta(self.reader, self.tables)
    }

    pub fn record(&self, row: &[u8]) -> Result<Option<Record>> {
        let mut record = None;
        self.reader
            .visit_value(self.tables.reduce_tree, row, &mut |bytes| {
                record = Some(Record::decode(bytes).ok_or_else(damaged));
            })?;
        record.transpose()
    }

    pub fn has_record(&self, row: &[u8]) -> Result<bool> {
        Ok(self.reader.get(self.tables.reduce_tree, row)?.is_some())
    }

    /// The nodes in `from..to`, by the keys of their rows.
    pub fn records(
        &self,
        from: &[u8],
        to: &[u8],
    ) -> Result<impl Iterator<Item = Result<(Vec<u8>, Record)>> + use<'a>> {
        let range = bounds(from, Some(to));
        let mut rows = self
            .reader
            .range(self.tables.reduce_tree, range, Direction::Ascending)?;
        Ok(std::iter::from_fn(move || {
            let mut node = None;
            let visited = rows.visit(|row, bytes| {
                node = Some((row.to_vec(), Record::decode(bytes).ok_or_else(damaged)?));
                Ok(ControlFlow::Break(()))
            });
            visited.map(|()| node).transpose()
        }))
    }

    /// Returns the rows and records of the nodes of `level` that start in `from..to`.
    pub fn nodes(
        &self,
        scope: &Scope,
        level: u8,
        from: &[u8],
        to: Option<&[u8]>,
    ) -> Result<impl Iterator<Item = Result<(Vec<u8>, Record)>> + use<'a>> {
        let end = to.map_or_else(|| scope.end(level), |to| scope.row(level, to));
        self.records(&scope.row(level, from), &end)
    }

    /// The start of the last node of `level` that begins before `item`.
    pub fn start_before(&self, scope: &Scope, level: u8, item: &[u8]) -> Result<Option<Vec<u8>>> {
        let (from, to) = (scope.row(level, &[]), scope.row(level, item));
        let range = bounds(&from, Some(&to));
        let mut rows = self
            .reader
            .range(self.tables.reduce_tree, range, Direction::Descending)?;
        let last = rows.next().transpose()?;
        Ok(last.map(|(row, _)| scope.item(&row).to_vec()))
    }

    /// Returns the view entries in `from..to`.
    pub fn entries(&self, from: &[u8], to: Option<&[u8]>) -> Result<Entries<'a>> {
        let range = bounds(from, to);
        Ok(self
            .reader
            .range(self.tables.entries, range, Direction::Ascending)?)
    }

    pub fn has_entry(&self, key: &[u8]) -> Result<bool> {
        Ok(self.reader.get(self.tables.entries, key)?.is_some())
    }

    /// Whether a key, given with its terminator, has an entry.
    pub fn has_key(&self, key: &[u8]) -> Result<bool> {
        let first = self.entries(key, None)?.next().transpose()?;
        Ok(first.is_some_and(|(entry, _)| entry.starts_with(key)))
    }

    /// The view's first key, with its terminator.
    pub fn first_key(&self) -> Result<Vec<u8>> {
        let first = self.first_key_in(&EntryRange::default(), Direction::Ascending)?;
        first.ok_or_else(damaged)
    }

    /// The serialized values of an entry.
    pub fn values<'v>(&self, stored: &'v [u8]) -> Result<EntryValues<'v>> {
        self.layout.values(stored)
    }

    /// The first key in `range` in a direction, with its terminator.
    pub fn first_key_in(
        &self,
        range: &EntryRange,
        direction: Direction,
    ) -> Result<Option<Vec<u8>>> {
        let (table, range) = (self.tables.entries, range.bounds());
        let first = self.reader.range(table, range, direction)?.next();
        first.map(|row| Ok(key_part(&row?.0)?.to_vec())).transpose()
    }
}

/// Reads the metadata row of a reduce tree.
pub(super) fn read_meta(reader: &dyn Read, tables: Tables) -> Result<Option<Meta>> {
    let decode = |bytes: Vec<u8>| Meta::decode(&bytes).ok_or_else(damaged);
    let row = reader.get(tables.reduce_tree, &META)?;
    row.map(decode).transpose()
}

/// The key of an entry, with its terminator.
pub(super) fn key_part(entry: &[u8]) -> Result<&[u8]> {
    entry::key_part(entry).ok_or_else(damaged_entry)
}

/// Unescapes a terminated key.
pub(super) fn view_key(part: &[u8]) -> Result<Bytes> {
    let mut key = Vec::with_capacity(part.len());
    entry::push_view_key(part, &mut key).ok_or_else(damaged_entry)?;
    Ok(Bytes::from(key))
}

pub(super) fn damaged() -> Error {
    Error::damaged("the reduce tree of a view")
}

pub(super) fn damaged_entry() -> Error {
    Error::damaged("an entry of a view")
}
