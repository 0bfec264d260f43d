//! The index lookups of foreign keys: the ids that a document refers to, and the documents that refer to an id.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::DocumentId;
use bonsaidb_store::{Direction, Plan, Read};

use crate::Result;
use crate::views::entry::EntryRange;
use crate::views::{ViewIndex, emitted, key_part};

impl ViewIndex {
    /// Returns the keys of a document in this eager index, ascending.
    pub(crate) fn keys_of(&self, plan: &Plan<'_>, id: &[u8]) -> Result<Vec<Vec<u8>>> {
        let row = plan.get(self.tables()?.emitted, id)?.unwrap_or_default();
        let keys = emitted::decode(&row).ok_or_else(|| self.damaged_entry())?;
        Ok(keys.into_iter().map(<[u8]>::to_vec).collect_vec())
    }

    /// Returns whether a document has this key.
    pub(crate) fn has_entry(&self, plan: &Plan<'_>, key: &[u8], id: &DocumentId) -> Result<bool> {
        crate::tables::has_row(
            plan,
            self.tables()?.entries,
            &self.layout.entry_key(key, id),
        )
    }

    /// Returns the first `limit` documents with this key, and guards the key against phantoms. Fails if the index lacks a
    /// document, which may have the key as well.
    pub(crate) fn documents_with_key(
        &self,
        plan: &mut Plan<'_>,
        key: &[u8],
        limit: usize,
    ) -> Result<Vec<DocumentId>> {
        self.documents_in(plan, &EntryRange::of_key(key), limit)
    }

    /// Like [`documents_with_key`](Self::documents_with_key), for a range of keys. The index must not be unique.
    pub(crate) fn documents_in(
        &self,
        plan: &mut Plan<'_>,
        range: &EntryRange,
        limit: usize,
    ) -> Result<Vec<DocumentId>> {
        let tables = self.tables()?;
        self.skipped.check_complete(plan, tables, |_| true)?;
        plan.guard_range(tables.entries, range.bounds());
        let rows = plan
            .range(tables.entries, range.bounds(), Direction::Ascending)?
            .keys(limit)?;
        rows.iter()
            .map(|row| {
                let key = key_part(row).ok_or_else(|| self.damaged_entry())?;
                Ok(row[key.len()..].try_into()?)
            })
            .try_collect_vec()
    }
}
