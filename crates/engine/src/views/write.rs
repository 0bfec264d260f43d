//! Incremental updates of a view's index entries, from the diff between the keys and values that a document emitted
//! before and emits now.

use std::sync::atomic::Ordering;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::ViewKind;
use bonsaidb_core::internal::value::duplicate::KeyHolders;
use bonsaidb_store::{Plan, Read, TableId};

use crate::Result;
use crate::index::multi_get;
use crate::tables::ABSENT;
use crate::views::entry::{Layout, StoredEntry};
use crate::views::index::Tables;
use crate::views::indexed::{Former, Indexed, Replacement};
use crate::views::reduce_tree::{Counts, DirtyLog, Tracking};
use crate::views::{ViewIndex, emitted, rivals, skipped};

/// The changes of one view's entries in one plan.
pub(super) struct EntryWriter<'a> {
    view: &'a ViewIndex,
    pub tables: Tables,
    dirty_log: DirtyLog,
    tracking: Tracking,
    /// The number of rows added to the dirty log.
    dirty_count: u64,
    counts: Counts,
    /// Whether a document with the unique key of another one becomes its [rival](rivals), instead of being refused.
    adds_rivals: bool,
    /// A buffer for the row of each entry.
    entry: StoredEntry,
}

impl<'a> EntryWriter<'a> {
    /// Starts the changes of a view in `plan`.
    pub(super) fn new(view: &'a ViewIndex, plan: &mut Plan<'_>) -> Result<Self> {
        let dirty_log = view.dirty_log()?;
        Ok(Self {
            view,
            tables: view.tables()?,
            dirty_log,
            tracking: dirty_log.tracking(plan)?,
            entry: StoredEntry {
                key: Vec::with_capacity(128),
                value: Vec::with_capacity(128),
            },
            dirty_count: 0,
            counts: Counts::default(),
            adds_rivals: false,
        })
    }

    /// Starts the indexing of documents that are stored already.
    pub(super) fn of_build(view: &'a ViewIndex, plan: &mut Plan<'_>) -> Result<Self> {
        let mut this = Self::new(view, plan)?;
        this.adds_rivals = true;
        Ok(this)
    }

    /// Replaces the entries of documents, which are in id order. `is_exact` means that the index has [their former
    /// revisions](Former::Indexed). Returns their former state.
    ///
    /// The reverse index stays out of the read set: its row changes only with the document, which is in the read set,
    /// or within a flight.
    pub fn replace_all(
        &mut self,
        plan: &mut Plan<'_>,
        replacements: &[Replacement],
        is_exact: bool,
    ) -> Result<Vec<Indexed>> {
        let ids = replacements.iter().map(|one| one.id.clone());
        let rows = multi_get::values(plan, self.tables.emitted, &ids.collect_vec())?;
        let former = if is_exact {
            Former::Indexed
        } else {
            let counts = self.tracking != Tracking::Disabled;
            Former::Uncertain { counts }
        };
        let indexed = self.view.read_indexed(plan, replacements, rows, former)?;
        self.replace_all_keys(plan, replacements, &indexed)?;
        // After all removals, so that a unique key can move between these documents.
        self.put_all_entries(plan, replacements, &indexed)?;
        Ok(indexed)
    }

    pub fn replace_all_keys(
        &mut self,
        plan: &mut Plan<'_>,
        replacements: &[Replacement],
        indexed: &[Indexed],
    ) -> Result<()> {
        for (replacement, indexed) in replacements.iter().zip(indexed) {
            self.replace_keys(plan, replacement, indexed)?;
        }
        Ok(())
    }

    pub fn put_all_entries(
        &mut self,
        plan: &mut Plan<'_>,
        replacements: &[Replacement],
        indexed: &[Indexed],
    ) -> Result<()> {
        let gains_key = |id: &DocumentId, key: &[u8]| {
            let mut all = replacements.iter().zip(indexed);
            all.any(|(one, before)| one.id == *id && !before.keys.iter().any(|old| old[..] == *key))
        };
        for (replacement, indexed) in replacements.iter().zip(indexed) {
            self.put_entries(plan, replacement, indexed, &gains_key)?;
        }
        self.apply_counts(plan)
    }

    fn apply_counts(&mut self, plan: &mut Plan<'_>) -> Result<()> {
        if let Tracking::Counted(_) = self.tracking {
            self.dirty_count +=
                std::mem::take(&mut self.counts).apply(plan, self.dirty_log, self.tracking)?;
        }
        Ok(())
    }

    /// Adds the entries of documents that have none yet.
    pub fn add_all(&mut self, plan: &mut Plan<'_>, replacements: &[Replacement]) -> Result<()> {
        for replacement in replacements {
            self.replace_keys(plan, replacement, &Indexed::default())?;
            self.put_entries(plan, replacement, &Indexed::default(), &|_, _| false)?;
        }
        self.apply_counts(plan)
    }

    /// Deletes rows of one of the view's tables.
    pub fn delete_rows(
        &mut self,
        plan: &mut Plan<'_>,
        table: TableId,
        keys: &[Vec<u8>],
    ) -> Result<()> {
        for key in keys {
            if table == self.tables.entries {
                self.record_dirty(plan, key, -1);
            }
            plan.delete(table, key.clone());
        }
        self.apply_counts(plan)
    }

    /// Updates the reverse index, and deletes the entries of keys that the document no longer emits.
    fn replace_keys(
        &mut self,
        plan: &mut Plan<'_>,
        Replacement { id, emissions, .. }: &Replacement,
        before: &Indexed,
    ) -> Result<()> {
        for key in before.keys.iter().filter(|key| !emissions.contains(key)) {
            let entry = self.view.layout.entry_key(key, id);
            if self.tables.rivals == ABSENT || self.view.is_complete() {
                self.record_dirty(plan, &entry, -1);
                plan.delete(self.tables.entries, entry);
            } else {
                let is_gone = self.tables.release_key(plan, &entry, id)?;
                self.record_dirty(plan, &entry, -i64::from(is_gone));
            }
        }
        match emitted::row(emissions, self.view.derives_keys) {
            row if row == before.row => {}
            Some(row) => plan.put_value(self.tables.emitted, id, row),
            None => plan.delete(self.tables.emitted, id.to_vec()),
        }
        if let Some(unreadable) = emissions.unreadable() {
            let mut row = Vec::new();
            skipped::push(unreadable, &mut row);
            plan.put(self.tables.skipped, id.to_vec(), row);
        } else if before.row.as_deref().is_some_and(emitted::is_unreadable) {
            plan.delete(self.tables.skipped, id.to_vec());
        }
        Ok(())
    }

    /// Writes the entries of a document. `gains_key` tells whether another one gets a key by the same write.
    fn put_entries(
        &mut self,
        plan: &mut Plan<'_>,
        Replacement { id, emissions, .. }: &Replacement,
        before: &Indexed,
        gains_key: &dyn Fn(&DocumentId, &[u8]) -> bool,
    ) -> Result<()> {
        let (layout, kind) = (self.view.layout, self.view.kind);
        let mut entry = std::mem::take(&mut self.entry);
        for mappings in emissions.entries() {
            let is_new = before
                .keys
                .binary_search_by(|key| key[..].cmp(&mappings[0].key))
                .is_err();
            if !is_new && kind == ViewKind::CountingIndex {
                continue;
            }
            entry.key.clear();
            entry.value.clear();
            layout.push_key(&mappings[0].key, id, &mut entry.key);
            layout.push_value(mappings, self.view.compression, &mut entry.value);
            let is_compared =
                !is_new && (kind != ViewKind::Custom || self.tracking != Tracking::Disabled);
            let stored = if is_compared {
                plan.get(self.tables.entries, &entry.key)?
            } else {
                None
            };
            if stored.as_deref() == Some(&entry.value) {
                continue;
            }
            if layout == Layout::Unique
                && let Some(holder) = plan.get_guarded(self.tables.entries, &entry.key)?
            {
                let holder = layout.source(&entry.key, &holder);
                let holder = holder.ok_or_else(|| self.view.damaged_entry())?;
                if holder.id != *id {
                    if is_new && !self.adds_rivals {
                        let holders = if gains_key(&holder.id, &mappings[0].key[..]) {
                            KeyHolders::BothWritten
                        } else {
                            KeyHolders::WrittenAndStored
                        };
                        let duplicate = self.view.duplicate(&entry.key, holders);
                        let documents = [&mappings[0].source, &holder];
                        return Err(self.view.unique_violation(plan, documents, duplicate));
                    }
                    let row = rivals::row_value(&entry.key, &entry.value);
                    plan.put(self.tables.rivals, rivals::row_key(&entry.key, id), row);
                    continue;
                }
            }
            if self.tracking != Tracking::Disabled {
                // A new revision with the same value changes no reduction.
                let values = stored
                    .as_ref()
                    .and_then(|stored| layout.values(stored).ok());
                if !values.is_some_and(|values| {
                    values.iter().eq(mappings.iter().map(|one| &one.value[..]))
                }) {
                    self.record_dirty(plan, &entry.key, is_new.into());
                }
            }
            plan.put_slices(self.tables.entries, &entry.key, &entry.value);
        }
        self.entry = entry;
        Ok(())
    }

    /// Marks an entry as dirty for the reduce tree. `delta` is 1 for an insertion, -1 for a deletion, and otherwise 0.
    fn record_dirty(&mut self, plan: &mut Plan<'_>, entry: &[u8], delta: i64) {
        if let Tracking::Counted(_) = self.tracking {
            self.counts.add(entry, delta);
        } else if self.tracking != Tracking::Disabled {
            self.dirty_log.record(plan, self.tracking, entry);
            self.dirty_count += 1;
        }
    }
}

impl Drop for EntryWriter<'_> {
    fn drop(&mut self) {
        if self.dirty_count > 0 {
            self.view
                .reduce_state
                .dirty_count
                .fetch_add(self.dirty_count, Ordering::Relaxed);
        }
    }
}
