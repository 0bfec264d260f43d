//! Incremental updates of a view's index entries, from the diff between the keys and values that a document emitted
//! before and emits now.

use std::sync::atomic::Ordering;

use bonsaidb_core::display;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::view::ViewKind;
use bonsaidb_store::{Plan, Read};

use crate::index::multi_get;
use crate::views::entry::Layout;
use crate::views::index::Tables;
use crate::views::mapping::Emissions;
use crate::views::reduce_tree::{Counts, DirtyLog, Tracking};
use crate::views::{ViewIndex, emitted, skipped};
use crate::{Error, Result};

/// The changes of one view's entries in one plan.
pub(super) struct EntryWriter<'a> {
    view: &'a ViewIndex,
    pub tables: Tables,
    dirty_log: DirtyLog,
    tracking: Tracking,
    /// The number of rows added to the dirty log.
    dirty_count: u64,
    counts: Counts,
    /// Whether entries may be wrong or missing, so that those of unchanged keys are compared too.
    pub rewrites: bool,
    /// During an in-place rebuild of a unique view, the first id whose entries may be obsolete.
    pub stale_from: Option<&'a [u8]>,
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
            dirty_count: 0,
            counts: Counts::default(),
            rewrites: false,
            stale_from: None,
        })
    }

    /// Replaces the entries of a document in an eager view.
    ///
    /// The reverse index stays out of the read set: its row changes only with the document, which is in the read set,
    /// or within a flight.
    pub fn replace(
        &mut self,
        plan: &mut Plan<'_>,
        id: &DocumentId,
        emissions: &Emissions,
    ) -> Result<()> {
        let before = plan.get(self.tables.emitted, id)?;
        self.replace_keys(plan, id, before.as_deref(), emissions)?;
        self.put_entries(plan, id, before.as_deref(), emissions)
    }

    /// Replaces the entries of documents, which are in id order.
    pub fn replace_all(
        &mut self,
        plan: &mut Plan<'_>,
        mapped: &[(DocumentId, Emissions)],
    ) -> Result<()> {
        let ids = mapped.iter().map(|(id, _)| id.clone()).collect::<Vec<_>>();
        let before = multi_get::values(plan, self.tables.emitted, &ids)?;
        self.replace_all_keys(plan, mapped, &before)?;
        // After all removals, so that a unique key can move between these documents.
        self.put_all_entries(plan, mapped, &before)
    }

    pub fn replace_all_keys(
        &mut self,
        plan: &mut Plan<'_>,
        mapped: &[(DocumentId, Emissions)],
        before: &[Option<Vec<u8>>],
    ) -> Result<()> {
        mapped
            .iter()
            .zip(before)
            .try_for_each(|((id, emissions), before)| {
                self.replace_keys(plan, id, before.as_deref(), emissions)
            })
    }

    pub fn put_all_entries(
        &mut self,
        plan: &mut Plan<'_>,
        mapped: &[(DocumentId, Emissions)],
        before: &[Option<Vec<u8>>],
    ) -> Result<()> {
        for ((id, emissions), before) in mapped.iter().zip(before) {
            self.put_entries(plan, id, before.as_deref(), emissions)?;
        }
        self.dirty_count +=
            std::mem::take(&mut self.counts).apply(plan, self.dirty_log, self.tracking)?;
        Ok(())
    }

    /// Adds the entries of documents that have none yet.
    pub fn add_all(
        &mut self,
        plan: &mut Plan<'_>,
        mapped: &[(DocumentId, Emissions)],
    ) -> Result<()> {
        let before = vec![None; mapped.len()];
        self.replace_all_keys(plan, mapped, &before)?;
        self.put_all_entries(plan, mapped, &before)
    }

    /// Updates the reverse index, and deletes the entries of keys that the document no longer emits.
    fn replace_keys(
        &mut self,
        plan: &mut Plan<'_>,
        id: &DocumentId,
        before: Option<&[u8]>,
        emissions: &Emissions,
    ) -> Result<()> {
        let before_keys = match before {
            Some(row) => emitted::decode(row).ok_or_else(|| self.damaged_keys(id))?,
            None => Vec::new(),
        };
        for key in &before_keys {
            if !emissions.contains(key) {
                let entry = self.view.layout.entry_key(key, id);
                self.record_dirty(plan, &entry, -1);
                plan.delete(self.tables.entries, entry);
            }
        }
        match emitted::row(emissions) {
            row if row.as_deref() == before => {}
            Some(row) => plan.put(self.tables.emitted, id.to_vec(), row),
            None => plan.delete(self.tables.emitted, id.to_vec()),
        }
        if let Some(unreadable) = emissions.unreadable() {
            let mut row = Vec::new();
            skipped::push(unreadable, &mut row);
            plan.put(self.tables.skipped, id.to_vec(), row);
        } else if before.is_some_and(emitted::is_unreadable) {
            plan.delete(self.tables.skipped, id.to_vec());
        }
        Ok(())
    }

    fn put_entries(
        &mut self,
        plan: &mut Plan<'_>,
        id: &DocumentId,
        before: Option<&[u8]>,
        emissions: &Emissions,
    ) -> Result<()> {
        let (layout, kind) = (self.view.layout, self.view.kind);
        let before = before.and_then(emitted::decode).unwrap_or_default();
        for mappings in emissions.entries() {
            let is_new = before.binary_search(&&mappings[0].key[..]).is_err();
            if !is_new && !self.rewrites && kind == ViewKind::CountingIndex {
                continue;
            }
            let entry = layout.encode(mappings, self.view.compression);
            let is_compared = !is_new
                && (self.rewrites
                    || kind != ViewKind::Custom
                    || self.tracking != Tracking::Disabled);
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
                if self.stale_from.is_some_and(|first| *first <= holder.id[..]) {
                    // The scan maps it again later.
                    self.replace(plan, &holder.id, &Emissions::default())?;
                } else if holder.id != *id {
                    return Err(self
                        .view
                        .unique_violation(plan, &mappings[0].source, &holder));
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
            plan.put(self.tables.entries, entry.key, entry.value);
        }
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

    fn damaged_keys(&self, id: &DocumentId) -> Error {
        let (id, view) = (display::Id(id), &self.view.name);
        Error::damaged(format!("the keys of document {id} in view `{view}`"))
    }
}

impl Drop for EntryWriter<'_> {
    fn drop(&mut self) {
        self.view
            .reduce_state
            .dirty_count
            .fetch_add(self.dirty_count, Ordering::Relaxed);
    }
}
