//! The computation of one node of a reduce tree (a view's stored partial aggregates) from its children, and the diff of
//! recomputed nodes against stored ones.

use crate::Result;
use crate::views::entry_values::EntryValues;
use crate::views::reduce_tree::hash::Shape;
use crate::views::reduce_tree::record::{Record, Scope};
use crate::views::reduce_tree::rows::Rows;
use crate::views::reduce_tree::values::{Reducer, Values};

/// Nodes by their starts, ascending.
pub(super) type Nodes = Vec<(Vec<u8>, Record)>;

/// A node that is still receiving items.
#[derive(Default)]
pub(super) struct Node {
    pub start: Vec<u8>,
    /// The items are values of one key, not results.
    of_entries: bool,
    count: u64,
    values: Values,
    /// The result of an item is not stored, so this node's cannot be either.
    is_oversized: bool,
}

impl Node {
    pub fn of_results(start: Vec<u8>) -> Self {
        Self {
            start,
            ..Self::default()
        }
    }

    /// Returns an empty node of `level`. Level 1 of an inner tree reduces entries; higher levels rereduce.
    pub fn of_level(level: u8, start: Vec<u8>) -> Self {
        Self {
            of_entries: level == 1,
            ..Self::of_results(start)
        }
    }

    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Appends an item: the smallest key it covers, with terminator, its entries and its value.
    pub fn push<'v>(
        &mut self,
        key: &[u8],
        count: u64,
        value: Option<impl Into<EntryValues<'v>>>,
    ) -> Result<()> {
        self.count += count;
        match value {
            _ if self.is_oversized => {}
            Some(value) => self.values.push(key, value)?,
            None => {
                self.is_oversized = true;
                self.values.clear();
            }
        }
        Ok(())
    }

    /// Returns the start and record of the node, and resets it to an empty one at `start`.
    pub fn finish(
        &mut self,
        start: Vec<u8>,
        shape: &Shape,
        reducer: &Reducer<'_>,
    ) -> Result<(Vec<u8>, Record)> {
        let value = if shape.is_counted {
            super::counts::value(self.count)
        } else if self.is_oversized {
            None
        } else {
            let value = if self.of_entries {
                reducer.reduce(&self.values)?
            } else {
                reducer.rereduce(&self.values)?
            };
            if value.len() as u64 > shape.value_bytes_max {
                reducer.warn_of_long_results(value.len());
                None
            } else {
                Some(value)
            }
        };
        let (start, record) = self.finish_without_value(start);
        Ok((start, Record { value, ..record }))
    }

    /// Begins the next node at `next`. Returns the finished one, unless it is empty.
    pub fn cut(
        &mut self,
        next: &[u8],
        shape: &Shape,
        reducer: &Reducer<'_>,
    ) -> Result<Option<(Vec<u8>, Record)>> {
        if self.is_empty() {
            self.start = next.to_vec();
            return Ok(None);
        }
        self.finish(next.to_vec(), shape, reducer).map(Some)
    }

    /// As [`finish`](Self::finish), where values do not matter.
    pub fn finish_without_value(&mut self, start: Vec<u8>) -> (Vec<u8>, Record) {
        let record = Record {
            height: 0,
            count: self.count,
            value: None,
        };
        self.count = 0;
        self.is_oversized = false;
        self.values.clear();
        (std::mem::replace(&mut self.start, start), record)
    }
}

/// A recomputed node that differs from the stored one.
pub(super) struct Difference {
    pub start: Vec<u8>,
    /// `None` if there is no such node any more.
    pub record: Option<Record>,
    /// Whether the stored record belongs to a heavy key.
    pub was_heavy: bool,
}

/// Compares the stored nodes of `level` from `from` up to `to` with the recomputed ones.
pub(super) fn differences(
    rows: &Rows<'_>,
    scope: &Scope,
    level: u8,
    (from, to): (&[u8], Option<&[u8]>),
    nodes: Nodes,
) -> Result<Vec<Difference>> {
    let added = |(start, record)| Difference {
        start,
        record: Some(record),
        was_heavy: false,
    };
    let mut differences = Vec::new();
    let mut nodes = nodes.into_iter().peekable();
    for stored in rows.nodes(scope, level, from, to)? {
        let (row, stored) = stored?;
        let start = scope.item(&row);
        while let Some(node) = nodes.next_if(|(new, _)| **new < *start) {
            differences.push(added(node));
        }
        let record = nodes.next_if(|(new, _)| **new == *start);
        let record = record.map(|(_, record)| record);
        if record.as_ref() != Some(&stored) {
            differences.push(Difference {
                start: start.to_vec(),
                record,
                was_heavy: stored.is_heavy(),
            });
        }
    }
    differences.extend(nodes.map(added));
    Ok(differences)
}
