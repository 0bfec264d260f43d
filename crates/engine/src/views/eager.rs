//! Synchronous index maintenance: the updates of eager and unique views that commit in the same transaction as their
//! documents, with the uniqueness check.

use std::collections::BTreeMap;
use std::collections::hash_map::{Entry, HashMap};
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::document::{BorrowedDocument, DocumentId};
use bonsaidb_core::internal::catalog::ViewKind;
use bonsaidb_core::internal::expr::evaluate::ChangedFields;
use bonsaidb_core::schema::ViewName;
use bonsaidb_core::schema::view::ViewUpdatePolicy;
use bonsaidb_store::{Plan, Read};

use crate::callers::TypeCheck;
use crate::context::Context;
use crate::documents::{Collection, packed};
use crate::index::multi_get;
use crate::views::indexed::{Former, Indexed, Replacement};
use crate::views::mapping::{Emissions, map};
use crate::views::planned_keys::PlannedKeys;
use crate::views::write::EntryWriter;
use crate::views::{ViewIndex, emitted};
use crate::{Error, Result};

/// The fewest ascending documents for which one scan of the reverse index is cheaper than a lookup for each.
const SCANNED_DOCUMENTS_MIN: usize = 64;

/// The updates of one transaction to the eager views of one collection.
pub struct EagerUpdates<'a> {
    pub(crate) views: &'a [Arc<ViewIndex>],
    /// For each unique view, the emissions of the written documents. Uniqueness is checked on the end state.
    unique: Vec<Vec<Replacement>>,
    /// For each unique view, those emissions by key. Only a search for a [holder](Self::holder) fills it.
    planned_keys: Vec<PlannedKeys>,
    /// For each other view, its writer, once this attempt has needed it.
    writers: Vec<Option<EntryWriter<'a>>>,
    /// Set if one of those replaces a stored document, whose fields may then be in its keys.
    has_updates: bool,
    /// Set if the writes change no value, so that they cannot take the key of an unreadable document.
    pub(crate) keeps_keys: bool,
}

type OnKey<'a> = &'a mut dyn FnMut(&Arc<ViewIndex>, &[u8], &[Vec<u8>]) -> Result<()>;

/// One write of a document.
pub struct DocumentWrite<'a> {
    /// Its id.
    pub id: &'a DocumentId,
    /// The row that it replaces.
    pub stored: Option<&'a [u8]>,
    /// `None` for a deletion.
    pub document: Option<&'a BorrowedDocument<'a>>,
    /// The fields that it changes.
    pub fields: ChangedFields,
}

impl<'a> EagerUpdates<'a> {
    pub(crate) const fn new(views: &'a [Arc<ViewIndex>]) -> Self {
        Self {
            views,
            unique: Vec::new(),
            planned_keys: Vec::new(),
            writers: Vec::new(),
            has_updates: false,
            keeps_keys: false,
        }
    }

    /// Discards the updates of an earlier attempt.
    pub fn clear(&mut self) {
        self.unique.clear();
        self.planned_keys.clear();
        self.writers.clear();
        self.has_updates = false;
    }

    /// Plans the entries of a written document, or their removal. `on_key` gets each key that it gains in a view that is not unique,
    /// with its former keys there.
    pub fn plan(
        &mut self,
        plan: &mut Plan<'_>,
        context: &Context,
        collection: &Collection,
        write: &DocumentWrite<'_>,
        on_key: OnKey<'_>,
    ) -> Result<()> {
        let (id, mut former) = (write.id, None);
        for (position, view) in self.views.iter().enumerate() {
            // Mapping also checks that the document is readable.
            let emissions = match write.document {
                Some(document) => emissions(view, context, document)?,
                None => Emissions::default(),
            };
            if view.derives_keys
                && !view.fields.is_affected_by(write.fields)
                && view.is_complete()
                && view.skipped.is_known_empty()
            {
                continue;
            }
            let mut replacement = Replacement::from((id.clone(), emissions));
            if let Some(row) = write
                .stored
                .filter(|row| view.derives_keys && packed::is_short(row))
            {
                let former = former.get_or_insert_with(|| {
                    packed::unhashed_document(plan, &collection.packing, row, id.clone()).ok()
                });
                let functions = context.schematic.view_by_name(&view.name)?;
                replacement.add_former(view, functions, former.as_ref());
            }
            if view.policy == ViewUpdatePolicy::Unique {
                if write.stored.is_none() && !view.is_complete() {
                    view.check_no_rivals(plan)?;
                }
                self.has_updates |= write.stored.is_some() && write.document.is_some();
                self.unique.resize_with(self.views.len(), Vec::new);
                self.unique[position].push(replacement);
            } else {
                self.writers.resize_with(self.views.len(), || None);
                let entries = match &mut self.writers[position] {
                    Some(entries) => entries,
                    none => none.insert(EntryWriter::new(view, plan)?),
                };
                let one = std::slice::from_ref(&replacement);
                let before = if write.stored.is_none() && view.is_complete() {
                    entries.add_all(plan, one)?;
                    Vec::new()
                } else {
                    entries
                        .replace_all(plan, one, view.is_complete())?
                        .remove(0)
                        .keys
                };
                for key in replacement.emissions.keys() {
                    if before.binary_search_by(|old| old[..].cmp(key)).is_err() {
                        on_key(view, key, &before)?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns the document that has a key of a unique view, after the writes so far. A concurrent change of that causes a conflict.
    pub fn holder(
        &mut self,
        plan: &mut Plan<'_>,
        name: &ViewName,
        key: &[u8],
    ) -> Result<Option<DocumentId>> {
        let position = self.views.iter().position(|view| view.name == *name);
        let position = position.ok_or(Error::InternalCommunication)?;
        let view = &self.views[position];
        if !view.is_complete() {
            view.check_no_rivals(plan)?;
        }
        self.unique.resize_with(self.views.len(), Vec::new);
        (self.planned_keys).resize_with(self.views.len(), PlannedKeys::default);
        let planned = &mut self.planned_keys[position];
        if let Some(id) = planned.holder(&self.unique[position], key) {
            return Ok(Some(id.clone()));
        }
        let entry = view.layout.entry_key(key, &DocumentId::default());
        let Some(stored) = plan.get_guarded(view.tables()?.entries, &entry)? else {
            return Ok(None);
        };
        let holder = view.layout.source(&entry, &stored);
        let id = holder.ok_or_else(|| view.damaged_entry())?.id;
        // Its write has removed the key.
        Ok((!planned.is_written(&id)).then_some(id))
    }

    /// Returns the stored and written documents that compete for a unique key which this transaction emits.
    pub fn key_rivals(&self, plan: &Plan<'_>) -> Result<Vec<DocumentId>> {
        let mut rivals = Vec::new();
        for (view, mapped) in self.views.iter().zip(&self.unique) {
            let mut writers = BTreeMap::new();
            for Replacement { id, emissions, .. } in mapped {
                for key in emissions.keys() {
                    let entry = view.layout.entry_key(key, id);
                    let stored = plan.get(view.tables()?.entries, &entry)?;
                    let holder = stored.and_then(|stored| view.layout.source(&entry, &stored));
                    let others = holder
                        .iter()
                        .map(|holder| &holder.id)
                        .chain(writers.insert(key, id));
                    for other in others.filter(|other| *other != id) {
                        rivals.extend([other.clone(), id.clone()]);
                    }
                }
            }
        }
        Ok(rivals)
    }

    /// Plans the unique views, after the last operation of the transaction. The writer of a restored document has checked its keys.
    #[inline]
    pub fn finish(
        &mut self,
        plan: &mut Plan<'_>,
        context: &Context,
        is_restore: bool,
    ) -> Result<()> {
        for view in self.views {
            // The transaction may have waited for this node's election.
            if view.is_restarted(context, plan)? {
                let text = format!(
                    "the index `{}` has to be rebuilt first: try again",
                    view.name
                );
                return Err(core::Error::unavailable(text).into());
            }
        }
        for (view, mapped) in self.views.iter().zip(self.unique.drain(..)) {
            if !mapped.is_empty() {
                let check = (!is_restore)
                    .then(|| TypeCheck::new(context, None))
                    .flatten();
                let mut planned = plan_end_state(view, plan, mapped, self.keeps_keys, check);
                if let Err(error) = &mut planned
                    && !self.has_updates
                {
                    mark_key_as_input(error, context);
                }
                planned?;
            }
        }
        Ok(())
    }
}

/// Lets a writer that only inserts see the key of a violation, unless a `map` function or a validator may have computed it.
#[cfg_attr(not(feature = "access"), allow(unused_variables))]
fn mark_key_as_input(error: &mut Error, context: &Context) {
    // A validator may write to any collection.
    #[cfg(feature = "access")]
    for name in context.schematic.collections() {
        if context.schematic.validators(name).is_some() {
            return;
        }
    }
    if let Error::Core(core::Error::UniqueKeyViolation { view, .. }) = error
        && let Some(mut duplicate) = view.duplicate().cloned()
    {
        duplicate.is_input = !duplicate.fields.is_empty();
        view.set_duplicate(duplicate);
    }
}

/// Builds the eager views that a transaction needs. A unique view may then have [rivals](super::rivals).
pub fn build_eager_views<'a>(
    context: &Context,
    views: impl Iterator<Item = &'a Arc<ViewIndex>>,
) -> Result<()> {
    for view in views {
        if !view.is_ready(context)
            || context.store.is_replicated()
                && view.is_restarted(context, &context.store.snapshot()?)?
        {
            match view.build(context) {
                Err(Error::Core(core::Error::UniqueKeyViolation { .. })) => {}
                built => built?,
            }
        }
    }
    Ok(())
}

/// Maps a document. Fails if it cannot be indexed.
fn emissions(
    index: &ViewIndex,
    context: &Context,
    document: &BorrowedDocument<'_>,
) -> Result<Emissions> {
    let view = context.schematic.view_by_name(&index.name)?;
    let mapped = map(view, &index.name, document);
    let emissions = mapped.inspect_err(|_| index.counters.add_error())?;
    if let Some(reason) = emissions.key_limit_error(index.layout, &document.header.id) {
        let reason = format!("view `{}`: {reason}", index.name);
        return Err(bonsaidb_core::Error::limit_exceeded(reason).into());
    }
    Ok(emissions)
}

/// Plans the end state of a transaction in this unique view. `mapped` has each write, in order.
fn plan_end_state(
    index: &ViewIndex,
    plan: &mut Plan<'_>,
    mut mapped: Vec<Replacement>,
    is_rewrite: bool,
    check: Option<TypeCheck<'_>>,
) -> Result<()> {
    let is_sorted = mapped.is_sorted_by(|one, next| one.id < next.id);
    if !is_sorted {
        mapped = merge_writes(mapped);
    }
    let tables = index.tables()?;
    let scanned = (is_sorted && mapped.len() >= SCANNED_DOCUMENTS_MIN).then(|| {
        let ids = mapped.iter().map(|one| one.id.clone()).collect_vec();
        multi_get::values(plan, tables.emitted, &ids)
    });
    let rows = match scanned {
        Some(Ok(rows)) => rows,
        // A scan also fails on the damaged row of another document.
        _ => mapped
            .iter()
            .map(|one| plan.get(tables.emitted, &one.id))
            .try_collect_vec()?,
    };
    let only_repairs = rows
        .iter()
        .all(|row| row.as_deref().is_some_and(emitted::is_unreadable));
    let former = if index.is_complete() {
        Former::Indexed
    } else {
        Former::Uncertain { counts: false }
    };
    let before = index.read_indexed(plan, &mapped, rows, former)?;
    let keeps_keys = |(Replacement { emissions, .. }, before): (&Replacement, &Indexed)| {
        !before.keys.is_empty()
            && emissions.keys().eq(&before.keys)
            && emitted::row(emissions, index.derives_keys) == before.row
    };
    if index.kind == ViewKind::CountingIndex && mapped.iter().zip(&before).all(keeps_keys) {
        // Such an entry holds nothing but its key and id.
        return index.skipped.check_complete(plan, tables, |_| !is_rewrite);
    }

    let mut changes = EntryWriter::new(index, plan)?;
    changes.replace_all_keys(plan, &mapped, &before)?;
    if !only_repairs && !is_rewrite {
        // An unreadable document may have any of the keys.
        index.skipped.check_complete(plan, tables, |_| true)?;
    }
    let gains_key = |(one, before): (&Replacement, &Indexed)| {
        let is_new = |key| {
            before
                .keys
                .binary_search_by(|old| old[..].cmp(key))
                .is_err()
        };
        one.emissions.keys().any(is_new)
    };
    if let Some(check) = check
        && mapped.iter().zip(&before).any(gains_key)
    {
        check.unique_keys(&index.name, plan)?;
    }
    changes.put_all_entries(plan, &mapped, &before)
}

/// Returns the last write of each document, with the former keys of its first.
fn merge_writes(writes: Vec<Replacement>) -> Vec<Replacement> {
    let (mut merged, mut positions) = (Vec::<Replacement>::new(), HashMap::new());
    for write in writes.into_iter().rev() {
        match positions.entry(write.id.clone()) {
            Entry::Occupied(position) => {
                let position: usize = *position.get();
                merged[position].former = write.former;
            }
            Entry::Vacant(position) => {
                position.insert(merged.len());
                merged.push(write);
            }
        }
    }
    merged.reverse();
    merged
}
