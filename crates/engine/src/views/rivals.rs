//! The *rivals* of a unique view: the documents that had the key of another one when the view was built. The other one is the
//! *holder*, and has the entry.
//!
//! With them the index knows every key, so a write that removes a duplicate or keeps one needs no scan. Only builds add rivals.
//! While there are any, the view is not complete: its queries and all inserts fail.
//!
//! Row: the SHA-256 of the entry's key ‖ the id -> that key with its length (varint) ‖ the value that the entry would have.

use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::internal::value::duplicate::KeyHolders;
use bonsaidb_store::{Plan, Read, TableId};

use crate::tables::{ABSENT, continue_if, scan};
use crate::views::ViewIndex;
use crate::views::entry::{Layout, StoredEntry};
use crate::views::index::Tables;
use crate::{Error, Result, varint};

/// Returns the key of a rival's row. An entry's key may be too long to have an id after it.
pub(super) fn row_key(entry: &[u8], id: &[u8]) -> Vec<u8> {
    [&Revision::new(entry).sha256[..], id].concat()
}

/// Returns the value of a rival's row.
pub(super) fn row_value(entry: &[u8], value: &[u8]) -> Vec<u8> {
    let mut row = Vec::new();
    varint::push_bytes(entry, &mut row);
    row.extend_from_slice(value);
    row
}

fn decode(mut row: &[u8]) -> Result<StoredEntry> {
    let key = varint::split_bytes(&mut row);
    let key = key.ok_or_else(|| Error::damaged("a duplicate in a unique view"))?;
    Ok(StoredEntry {
        key: key.to_vec(),
        value: row.to_vec(),
    })
}

fn first_from(reader: &impl Read, table: TableId, from: &[u8]) -> Result<Option<Vec<u8>>> {
    Ok(reader.range_from(table, from)?.keys(1)?.pop())
}

impl Tables {
    /// Returns the value of an entry as a document has it: as a rival, or else whoever holds it.
    pub(super) fn entry_for(
        self,
        reader: &impl Read,
        entry: &[u8],
        id: &DocumentId,
    ) -> Result<Option<Vec<u8>>> {
        let held = reader.get(self.entries, entry)?;
        let is_of_other = |held: &Vec<u8>| {
            let holder = Layout::Unique.source(entry, held);
            holder.is_some_and(|holder| holder.id != *id)
        };
        if self.rivals != ABSENT
            && held.as_ref().is_some_and(is_of_other)
            && let Some(row) = reader.get(self.rivals, &row_key(entry, id))?
        {
            return Ok(Some(decode(&row)?.value));
        }
        Ok(held)
    }

    /// Calls `visit` with the key and the value of the entry that each rival would have.
    pub(super) fn visit_rivals(
        self,
        reader: &impl Read,
        mut visit: impl FnMut(&[u8], &[u8]) -> Result<()>,
    ) -> Result<()> {
        if self.rivals == ABSENT {
            return Ok(());
        }
        scan(reader, self.rivals)?.visit(|_, row| {
            let entry = decode(row)?;
            visit(&entry.key, &entry.value).map(|()| continue_if(true))
        })
    }

    /// Takes a key from a document. If it was the holder, a rival gets the entry. Returns whether the entry is gone.
    pub(super) fn release_key(
        self,
        plan: &mut Plan<'_>,
        entry: &[u8],
        id: &DocumentId,
    ) -> Result<bool> {
        // The entry is in the read set of all who change its rivals.
        plan.guard(self.entries, entry);
        let own = row_key(entry, id);
        if plan.get_guarded(self.rivals, &own)?.is_some() {
            plan.delete(self.rivals, own);
            return Ok(false);
        }
        // Rivals have greater ids as a rule, and a search from the start would pass those that have left.
        let prefix = &own[..own.len() - id.len()];
        for from in [&own[..], prefix] {
            let next = first_from(plan, self.rivals, from)?;
            if let Some(next) = next.filter(|next| next.starts_with(prefix))
                && let Some(row) = plan.get_guarded(self.rivals, &next)?
            {
                plan.delete(self.rivals, next);
                plan.put(self.entries, entry.to_vec(), decode(&row)?.value);
                return Ok(false);
            }
        }
        plan.delete(self.entries, entry.to_vec());
        Ok(true)
    }
}

impl ViewIndex {
    /// Fails with a violation that names a rival and its holder, if there is one.
    pub(super) fn check_no_rivals(&self, reader: &impl Read) -> Result<()> {
        let tables = self.tables()?;
        if tables.rivals == ABSENT {
            return Ok(());
        }
        let known = self.first_rival.lock().clone();
        let first = match first_from(reader, tables.rivals, &known)? {
            None if !known.is_empty() => first_from(reader, tables.rivals, &[])?,
            first => first,
        };
        let Some(first) = first else {
            return Ok(());
        };
        let rival = decode(&reader.get(tables.rivals, &first)?.unwrap_or_default())?;
        *self.first_rival.lock() = first;
        let held = reader.get(tables.entries, &rival.key)?.unwrap_or_default();
        let source = |value| Layout::Unique.source(&rival.key, value);
        Err(match source(&rival.value).zip(source(&held)) {
            Some((document, holder)) => {
                let duplicate = self.duplicate(&rival.key, KeyHolders::BothStored);
                self.unique_violation(reader, [&document, &holder], duplicate)
            }
            None => self.damaged_entry(),
        })
    }
}
