//! Replacing what a document emitted by what it emits now.

use std::collections::HashSet;
use std::sync::atomic::Ordering;

use bonsaidb_core::document::{BorrowedDocument, DocumentId};
use bonsaidb_core::shown;
use bonsaidb_store::{Plan, Read};

use crate::Error;
use crate::database::Data;
use crate::views::entry::Layout;
use crate::views::index::Tables;
use crate::views::mapping::{Emissions, map};
use crate::views::summary::{Noting, Touched};
use crate::views::{ViewIndex, emitted, left_out, multi_get};

impl ViewIndex {
    /// Returns what the new state of a document emits in this view, or why it cannot be indexed.
    pub fn emissions(
        &self,
        data: &Data,
        document: &BorrowedDocument<'_>,
    ) -> Result<Emissions, Error> {
        let view = data.schematic.view_by_name(&self.name)?;
        let mapped = map(view, &self.name, document);
        let emissions = mapped.inspect_err(|_| self.counters.add_error())?;
        if let Some(reason) = emissions.excess(self.layout, &document.header.id) {
            let reason = format!("view `{}`: {reason}", self.name);
            return Err(bonsaidb_core::Error::other("views", reason).into());
        }
        Ok(emissions)
    }

    /// Plans the new emissions of one document in this eager view.
    pub fn plan_update(
        &self,
        plan: &mut Plan<'_>,
        id: &DocumentId,
        emissions: &Emissions,
    ) -> Result<(), Error> {
        self.changes(plan)?.replace(plan, id, emissions)
    }

    /// Plans the end state of a transaction in this unique view. `mapped` has each write, in order.
    pub fn plan_end_state(
        &self,
        plan: &mut Plan<'_>,
        mut mapped: Vec<(DocumentId, Emissions)>,
    ) -> Result<(), Error> {
        if !mapped.is_sorted_by(|(one, _), (next, _)| one < next) {
            // Of several writes of one document, the last one counts.
            let mut seen = HashSet::new();
            mapped.reverse();
            mapped.retain(|(id, _)| seen.insert(id.clone()));
            mapped.reverse();
        }
        let mut changes = self.changes(plan)?;
        let mut only_mends = true;
        for (id, emissions) in &mapped {
            let before = plan.get(changes.tables.emitted, id)?;
            only_mends &= before.as_deref().is_some_and(emitted::is_unreadable);
            changes.replace_keys(plan, id, before.as_deref(), emissions)?;
        }
        if !only_mends {
            // An unreadable document may have any of the keys.
            self.expect_complete(plan, changes.tables, |_| true)?;
        }
        mapped
            .iter()
            .try_for_each(|(id, emissions)| changes.put_entries(plan, id, emissions))
    }

    /// Begins to plan changes of this view's entries.
    pub(super) fn changes(&self, plan: &mut Plan<'_>) -> Result<Changes<'_>, Error> {
        let touched = self.touched()?;
        Ok(Changes {
            view: self,
            tables: self.tables()?,
            touched,
            noting: touched.noting(plan)?,
            noted: 0,
            stale_from: None,
        })
    }

    pub(super) fn damaged_entry(&self) -> Error {
        Error::damaged(format!("an entry of view `{}`", self.name))
    }
}

/// The changes of one view's entries in one plan.
pub(super) struct Changes<'a> {
    view: &'a ViewIndex,
    tables: Tables,
    touched: Touched,
    noting: Noting,
    /// How many touched entries were noted.
    noted: u64,
    /// While a unique index is rebuilt in place: the first document whose entries may be of the former index.
    pub stale_from: Option<&'a [u8]>,
}

impl Changes<'_> {
    /// Replaces all that the document emitted before.
    ///
    /// What it emitted needs no guard: it changes only with the document, which is guarded in a
    /// transaction, and by one run at a time otherwise.
    pub fn replace(
        &mut self,
        plan: &mut Plan<'_>,
        id: &DocumentId,
        emissions: &Emissions,
    ) -> Result<(), Error> {
        let before = plan.get(self.tables.emitted, id)?;
        self.replace_keys(plan, id, before.as_deref(), emissions)?;
        self.put_entries(plan, id, emissions)
    }

    /// Replaces all that documents, in the order of their ids, emitted before.
    pub fn replace_all(
        &mut self,
        plan: &mut Plan<'_>,
        mapped: &[(DocumentId, Emissions)],
    ) -> Result<(), Error> {
        let ids = mapped.iter().map(|(id, _)| id.clone()).collect::<Vec<_>>();
        let before = multi_get::values(plan, self.tables.emitted, &ids)?;
        for ((id, emissions), before) in mapped.iter().zip(before) {
            self.replace_keys(plan, id, before.as_deref(), emissions)?;
        }
        // After all removals, so that a unique key can move between these documents.
        mapped
            .iter()
            .try_for_each(|(id, emissions)| self.put_entries(plan, id, emissions))
    }

    /// Adds what documents emit that have emitted nothing so far.
    pub fn add_all(
        &mut self,
        plan: &mut Plan<'_>,
        mapped: &[(DocumentId, Emissions)],
    ) -> Result<(), Error> {
        for (id, emissions) in mapped {
            self.replace_keys(plan, id, None, emissions)?;
            self.put_entries(plan, id, emissions)?;
        }
        Ok(())
    }

    /// Records which keys a document emits, and removes the entries of those that it no longer does.
    fn replace_keys(
        &mut self,
        plan: &mut Plan<'_>,
        id: &DocumentId,
        before: Option<&[u8]>,
        emissions: &Emissions,
    ) -> Result<(), Error> {
        let before_keys = match before {
            Some(row) => emitted::decode(row).ok_or_else(|| self.damaged_keys(id))?,
            None => Vec::new(),
        };
        for key in &before_keys {
            if !emissions.contains(key) {
                let entry = self.view.layout.entry_key(key, id);
                self.note(plan, &entry);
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
            left_out::push(unreadable, &mut row);
            plan.put(self.tables.left_out, id.to_vec(), row);
        } else if before.is_some_and(emitted::is_unreadable) {
            plan.delete(self.tables.left_out, id.to_vec());
        }
        Ok(())
    }

    fn put_entries(
        &mut self,
        plan: &mut Plan<'_>,
        id: &DocumentId,
        emissions: &Emissions,
    ) -> Result<(), Error> {
        let layout = self.view.layout;
        for mappings in emissions.entries() {
            let entry = layout.encode(mappings, self.view.compression);
            if layout == Layout::Unique
                && let Some(holder) = plan.get_guarded(self.tables.entries, &entry.key)?
            {
                let holder = layout.source(&entry.key, &holder);
                let holder = holder.ok_or_else(|| self.view.damaged_entry())?;
                if self.stale_from.is_some_and(|first| *first <= holder.id[..]) {
                    // The scan maps it again later.
                    self.replace(plan, &holder.id, &Emissions::default())?;
                } else if holder.id != *id {
                    return Err(self.view.taken(&mappings[0].source, &holder));
                }
            }
            if self.noting != Noting::Nothing {
                // A new revision with the same value changes no reduction.
                let stored = plan.get(self.tables.entries, &entry.key)?;
                let values = stored
                    .as_ref()
                    .and_then(|stored| layout.values(stored).ok());
                if !values.is_some_and(|values| {
                    values.iter().eq(mappings.iter().map(|one| &one.value[..]))
                }) {
                    self.note(plan, &entry.key);
                }
            }
            plan.put(self.tables.entries, entry.key, entry.value);
        }
        Ok(())
    }

    fn note(&mut self, plan: &mut Plan<'_>, entry: &[u8]) {
        if self.noting != Noting::Nothing {
            self.touched.note(plan, self.noting, entry);
            self.noted += 1;
        }
    }

    fn damaged_keys(&self, id: &DocumentId) -> Error {
        let (id, view) = (shown::Id(id), &self.view.name);
        Error::damaged(format!("the keys of document {id} in view `{view}`"))
    }
}

impl Drop for Changes<'_> {
    fn drop(&mut self) {
        self.view.noted.fetch_add(self.noted, Ordering::Relaxed);
    }
}
