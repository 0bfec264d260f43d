//! The rows of a segment, in a table of the store or in memory.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bonsaidb_store::{Read, Snapshot, TableId};

use crate::error::{Error, Result, intact};

/// The receiver of the keys and values of a new segment, in any order.
pub type RowSink<'a> = dyn FnMut(&[u8], &[u8]) -> Result<()> + 'a;

/// The first byte of a row's key.
#[derive(Clone, Copy)]
pub enum RowKind {
    /// Ids, by document number.
    Ids = 0,
    /// The dictionary from ids to document numbers.
    Numbers = 1,
    /// The dictionary of partitions.
    Partitions = 2,
    /// The dictionary from a partition's first document and a term to its postings.
    Terms = 3,
    /// The lengths of documents, and long postings lists.
    Pages = 4,
    /// The bitmap of deleted documents.
    Deletions = 5,
}

impl RowKind {
    /// Returns the key of a numbered row.
    pub fn key(self, number: impl TryInto<u32>) -> [u8; 5] {
        let [a, b, c, d] = number.try_into().unwrap_or(u32::MAX).to_be_bytes();
        [self as u8, a, b, c, d]
    }
}

/// The place of a segment's rows.
#[derive(Clone, Debug)]
pub enum Location {
    /// A table of its own.
    Table(TableId),
    /// Memory, until the segment is flushed.
    Memory(Arc<BTreeMap<Vec<u8>, Vec<u8>>>),
}

/// The rows of one segment in a snapshot.
#[derive(Clone, Copy)]
pub struct Rows<'a> {
    pub location: &'a Location,
    pub snapshot: &'a Snapshot,
}

impl Rows<'_> {
    /// Passes the value of a row that must exist to `visitor`.
    pub fn visit(self, key: &[u8], visitor: &mut dyn FnMut(&[u8])) -> Result<()> {
        intact(match self.location {
            Location::Table(table) => self
                .snapshot
                .visit_value(*table, key, visitor)?
                .then_some(()),
            Location::Memory(rows) => rows.get(key).map(|value| visitor(value)),
        })
    }

    /// Passes the first row from the key `first` on to `visitor`, if there is one.
    pub fn visit_next(self, first: &[u8], visitor: &mut dyn FnMut(&[u8], &[u8])) -> Result<()> {
        match self.location {
            Location::Table(table) => {
                self.snapshot
                    .range_from(*table, first)?
                    .visit(|key, value| {
                        visitor(key, value);
                        Ok::<_, Error>(ControlFlow::Break(()))
                    })?;
            }
            Location::Memory(rows) => {
                let mut rest = rows.range::<[u8], _>((Bound::Included(first), Bound::Unbounded));
                rest.next().inspect(|(key, value)| visitor(key, value));
            }
        }
        Ok(())
    }
}
