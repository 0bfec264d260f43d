//! The entries that a reduce query must omit, because their documents have expired.
//!
//! A stored partial aggregate is valid unless it covers such an entry. With k of them, a query recomputes k paths of the tree.

use std::collections::BTreeSet;
use std::ops::Bound;

use bonsaidb_store::Read;

use crate::Result;
use crate::views::entry::Layout;
use crate::views::reduce_tree::rows::{Rows, damaged_entry};
use crate::views::{Expired, emitted};

/// The most expired documents whose entries are listed.
const DOCUMENTS_MAX: usize = 2_048;
/// The size limit of the listed entries.
const BYTES_MAX: usize = 1 << 20;

pub(super) enum Mask<'a> {
    /// The row keys of all omitted entries.
    Entries(BTreeSet<Vec<u8>>),
    /// There are too many to list, so the query scans its range and tests each entry.
    Documents(&'a Expired, &'a dyn Read),
}

impl<'a> Mask<'a> {
    /// `documents` is the state that `expired` belongs to.
    pub fn new(rows: &Rows<'_>, expired: &'a Expired, documents: &'a dyn Read) -> Result<Self> {
        let unlisted = Ok(Self::Documents(expired, documents));
        let Some(ids) = expired.ids(documents, DOCUMENTS_MAX)? else {
            return unlisted;
        };
        let (mut entries, mut bytes) = (BTreeSet::new(), 0);
        for id in ids {
            let keys = rows
                .reader
                .get(rows.tables.emitted, &id)?
                .unwrap_or_default();
            for key in emitted::decode(&keys).ok_or_else(damaged_entry)? {
                let entry = rows.layout.entry_key(key, &id);
                bytes += entry.capacity();
                if bytes > BYTES_MAX {
                    return unlisted;
                }
                entries.insert(entry);
            }
        }
        Ok(Self::Entries(entries))
    }

    /// Whether an omitted entry may lie in `from..to`.
    pub fn overlaps(&self, from: &[u8], to: Option<&[u8]>) -> bool {
        let Self::Entries(entries) = self else {
            return true;
        };
        let first = entries
            .range::<[u8], _>((Bound::Included(from), Bound::Unbounded))
            .next();
        first.is_some_and(|first| to.is_none_or(|to| **first < *to))
    }

    pub fn contains(&self, layout: Layout, entry: &[u8], stored: &[u8]) -> Result<bool> {
        match self {
            Self::Entries(entries) => Ok(entries.contains(entry)),
            Self::Documents(expired, reader) => expired.contains(
                *reader,
                &layout.source(entry, stored).ok_or_else(damaged_entry)?.id,
            ),
        }
    }
}
