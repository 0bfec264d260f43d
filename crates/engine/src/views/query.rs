//! The execution of view queries: key selection, paged scans of index entries with their documents' revisions, and
//! aggregation.

use std::collections::VecDeque;
use std::mem;
use std::ops::ControlFlow;
use std::sync::Arc;

use bonsaidb_core::connection::{SerializedQueryKey, Sort};
use bonsaidb_core::document::{BorrowedDocument, DocumentId, OwnedDocument};
use bonsaidb_core::internal::request::page::{Binding, Position};
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::schema::view::map::{MappedSerializedValue, Serialized};
use bonsaidb_store::{Read, Snapshot, TableId};

use crate::context::Context;
use crate::documents::packed::REVISION_BYTES;
use crate::documents::packed::UNKNOWN;
use crate::documents::{Documents, Hidden, change_log, direction};
use crate::limits::{Budget, PageCapacity};
use crate::tables::continue_if;
use crate::views::ViewIndex;
use crate::views::ViewSnapshot;
use crate::views::entry::{EntryRange, Layout};
use crate::views::reduce::Reduction;
use crate::views::revisions::fill;
use crate::{Error, Result};

/// The most changes that are searched for one mapping when the map function is unavailable.
const SEARCHED_CHANGES_MAX: usize = 4_096;

/// The cursor of a view query: the entries that remain to be read.
pub struct Query {
    entries: TableId,
    /// In the order in which they are read.
    ranges: VecDeque<EntryRange>,
    order: Sort,
    limit: usize,
    /// Whether each range is a point lookup of its start key.
    is_point_lookup: bool,
    /// The entry at which a continued query resumes, and the number of its mappings to skip.
    resume_at: Option<(Vec<u8>, u32)>,
    /// The documents whose mappings are omitted.
    hidden: Option<Hidden>,
}

impl Query {
    /// Resumes at `entry`, after its first `taken` mappings.
    fn begin_after(&mut self, entry: Vec<u8>, taken: u32) {
        match self.order {
            Sort::Ascending => self.ranges.retain_mut(|range| {
                if range.start >= entry {
                    return true;
                }
                range.start.clone_from(&entry);
                let has_more = range.end.as_ref().is_none_or(|end| *end > entry);
                has_more && !self.is_point_lookup
            }),
            Sort::Descending => {
                let end = [&entry[..], &[0]].concat(); // The smallest greater key.
                self.ranges.retain_mut(|range| {
                    if range.end.as_ref().is_none_or(|other| *other > end) {
                        range.end = Some(end.clone());
                    }
                    range.start < end
                });
            }
        }
        self.resume_at = Some((entry, taken));
    }

    /// Advances past `count` mappings, to the entry `next` in the first range.
    fn advance(&mut self, count: usize, mut next: Vec<u8>) {
        self.limit -= count;
        let Some(range) = self.ranges.front_mut() else {
            return;
        };
        match self.order {
            Sort::Descending if !self.is_point_lookup => {
                next.push(0); // The smallest greater key.
                range.end = Some(next);
            }
            _ => range.start = next,
        }
    }
}

impl ViewIndex {
    /// Selects the entries that match `key`, at most `limit` of them.
    pub fn select(
        &self,
        index: &Snapshot,
        key: Option<&SerializedQueryKey>,
        order: Sort,
        limit: Option<u32>,
    ) -> Result<Query> {
        let mut ranges = EntryRange::all_of(key);
        if matches!(order, Sort::Descending) {
            ranges.reverse();
        }
        let is_of_keys = matches!(
            key,
            Some(SerializedQueryKey::Matches(_) | SerializedQueryKey::Multiple(_))
        );
        Ok(Query {
            entries: self.tables_at(index)?.entries,
            ranges: ranges.into(),
            order,
            limit: limit.map_or(usize::MAX, |limit| limit as usize),
            is_point_lookup: is_of_keys && self.layout == Layout::Unique,
            resume_at: None,
            hidden: None,
        })
    }

    /// Selects the entries of a query with all its options, without those of expired documents.
    pub fn select_query(
        &self,
        context: &Context,
        snapshot: &ViewSnapshot,
        query: &ViewQuery,
    ) -> Result<Query> {
        let mut selected = self.select(
            &snapshot.index,
            query.key.as_ref(),
            query.order,
            query.limit,
        )?;
        if let Some(expired) = self.expired(context, snapshot)? {
            selected.hidden = Some(expired.bind(snapshot.documents.clone()));
        }
        if !query.after.is_empty()
            && let binding = Binding::of_view(query, &context.schematic)
            && let Some(token) = context.check_token(&query.after, binding)?
        {
            let Position { key, id, taken } = Position::of(&token)?;
            selected.begin_after(self.layout.entry_key(&key, &id), taken);
        }
        Ok(selected)
    }

    /// Returns the next page of mappings. `measure` returns the extra bytes that a mapping needs, or `None` to omit it.
    pub fn mappings(
        &self,
        index: &Snapshot,
        query: &mut Query,
        capacity: &mut PageCapacity,
        mut measure: impl FnMut(&mut Serialized) -> Result<Option<usize>>,
    ) -> Result<Vec<Serialized>> {
        let limit = query.limit;
        let mut found = Vec::with_capacity(if limit <= 100 { limit } else { 0 });
        if limit == 0 {
            return Ok(found);
        }
        let mut next = None;
        self.visit(index, query, |mut mapping| {
            if let Some(extra_bytes) = measure(&mut mapping)? {
                // A page ends between entries, never within one.
                let is_repeated = || {
                    found.last().is_some_and(|last: &Serialized| {
                        last.source.id == mapping.source.id && last.key == mapping.key
                    })
                };
                let bytes = length(&mapping) + extra_bytes;
                let fits = capacity.take(bytes) || (is_repeated() && capacity.force_take());
                if !fits {
                    next = Some(self.layout.entry_key(&mapping.key, &mapping.source.id));
                    return Ok(ControlFlow::Break(()));
                }
                found.push(mapping);
            }
            Ok(continue_if(found.len() != limit))
        })?;
        if let Some(next) = next {
            query.advance(found.len(), next);
        }
        Ok(found)
    }

    /// Returns the next page of mappings, with the revisions of their sources.
    pub fn mappings_with_revisions(
        &self,
        context: &Context,
        snapshot: &ViewSnapshot,
        query: &mut Query,
        capacity: &mut PageCapacity,
    ) -> Result<Vec<Serialized>> {
        let collection = context.collection(&self.name.collection)?;
        let reader = &snapshot.documents;
        let documents = Documents { reader, collection };
        self.mappings(&snapshot.index, query, capacity, |mapping| {
            let may_be_stale = mapping.source.revision == UNKNOWN
                && !snapshot.is_consistent
                && !context.options.read_only;
            // A stale mapping gets no revision, so that a write which relies on it conflicts.
            if may_be_stale
                && let Ok(Some(document)) = documents.get(&mapping.source.id)
                && !self.still_emits(context, &snapshot.index, document, mapping)?
            {
                return Ok(Some(0));
            }
            Ok(fill(
                reader,
                collection.documents,
                &collection.packing,
                &mut mapping.source,
            )?
            .then_some(0))
        })
    }

    /// Whether a document still emits a mapping of a stale index.
    pub fn still_emits(
        &self,
        context: &Context,
        snapshot: &Snapshot,
        document: OwnedDocument,
        mapping: &Serialized,
    ) -> Result<bool> {
        let document = BorrowedDocument {
            header: document.header,
            contents: document.contents.into(),
        };
        let view = context.schematic.view_by_name(&self.name)?;
        if let Ok(emissions) = super::map(view, &self.name, &document) {
            return Ok(emissions
                .iter()
                .any(|now| now.key == mapping.key && now.value == mapping.value));
        }
        // A tool without the program's types can only detect whether the document has changed.
        let outdated = || Error::OutdatedView {
            view: self.name.clone(),
        };
        let state = self.state(snapshot)?;
        let Some(state) = state.filter(|state| state.cursor.has_scanned(&document.header.id))
        else {
            return if context.options.read_only {
                Err(outdated())
            } else {
                Ok(false)
            };
        };
        let (mut has_changed, mut searched) = (false, 0);
        let log = context.collection(&self.name.collection)?.changes;
        change_log::visit(
            snapshot,
            log,
            state.cursor.next_change,
            |_, change_log::LoggedChange { id, .. }| {
                searched += 1;
                if searched > SEARCHED_CHANGES_MAX && context.options.read_only {
                    return Err(outdated());
                }
                has_changed = *id == *document.header.id;
                Ok(continue_if(!has_changed))
            },
        )?;
        Ok(!has_changed)
    }

    /// Returns the reduction of all matching mappings. O(log n) once the reduce tree is current.
    pub fn reduce(self: &Arc<Self>, context: &Arc<Context>, query: &ViewQuery) -> Result<Vec<u8>> {
        Reduction::new(self, context).run_query(query, &|reader| reader.reduce(query.key.as_ref()))
    }

    /// Returns the reduction of each matching key, in query order. Reads one node for a heavy key, and the entries of a
    /// light one. With a `level`, keys that agree in so many leading fields form one group.
    pub fn reduce_grouped(
        self: &Arc<Self>,
        context: &Arc<Context>,
        query: &ViewQuery,
        level: Option<u8>,
        budget: Budget,
    ) -> Result<Vec<MappedSerializedValue>> {
        Reduction::new(self, context).run_query(query, &|reader| match level {
            Some(level) => reader.reduce_by_first_fields(query, level, budget),
            None => reader.reduce_grouped(query.key.as_ref(), query.order, query.limit, budget),
        })
    }

    /// Returns the source id of each mapping, in query order.
    pub fn sources(&self, index: &Snapshot, mut query: Query) -> Result<Vec<DocumentId>> {
        let (mut ids, limit) = (Vec::new(), query.limit);
        self.visit(index, &mut query, |mapping| {
            if ids.len() == limit {
                return Ok(ControlFlow::Break(()));
            }
            ids.push(mapping.source.id);
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(ids)
    }

    /// Calls `each` with the mappings until it breaks. Finished ranges are removed from the query.
    fn visit(
        &self,
        index: &Snapshot,
        query: &mut Query,
        mut each: impl FnMut(Serialized) -> Result<ControlFlow<()>>,
    ) -> Result<()> {
        let (order, resume_at) = (query.order, query.resume_at.as_ref());
        let mut each = |key: &[u8], value: &[u8]| {
            let mut skipped = resume_at
                .filter(|(entry, _)| entry == key)
                .map_or(0, |(_, taken)| *taken);
            self.layout
                .decode(&self.name, (key, value), order, |mapping| {
                    if let Some(hidden) = &query.hidden
                        && hidden(&mapping.source.id)?
                    {
                        return Ok(ControlFlow::Continue(()));
                    }
                    if skipped == 0 {
                        return each(mapping);
                    }
                    skipped -= 1;
                    Ok(ControlFlow::Continue(()))
                })
        };
        let direction = direction(query.order);
        while let Some(range) = query.ranges.front_mut() {
            let mut flow = ControlFlow::Continue(());
            if query.is_point_lookup {
                let key = mem::take(&mut range.start);
                if let Some(value) = index.get(query.entries, &key)? {
                    flow = each(&key, &value)?;
                }
            } else {
                let mut entries = index.range(query.entries, range.bounds(), direction)?;
                entries.visit(|key, value| {
                    flow = each(key, value)?;
                    Ok::<_, Error>(flow)
                })?;
            }
            if flow.is_break() {
                break;
            }
            query.ranges.pop_front();
        }
        Ok(())
    }
}

/// Returns the size of a mapping in bytes.
fn length(mapping: &Serialized) -> usize {
    mapping.key.len() + mapping.value.len() + mapping.source.id.len() + REVISION_BYTES
}
