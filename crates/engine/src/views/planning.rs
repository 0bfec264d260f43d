//! The interface of an `#[index]` to the query planner: its readiness, its raw entries and its range counts.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::connection::AccessPolicy;
use bonsaidb_core::document::{BorrowedDocument, DocumentId, OwnedDocument};
use bonsaidb_core::internal::catalog::index::ExpiryKeys;
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_store::{Direction, Read, Snapshot, TableId};

use super::State;
use super::entry::Layout;
use super::reduce::Reduction;
use super::{EntryRange, Reads, TreeReader, ViewIndex, ViewSnapshot};
use crate::context::Context;
use crate::documents::change_log;
use crate::index::CHANGES_MAX;
use crate::tables::has_rows;
use crate::tables::{ABSENT, continue_if, scan};
use crate::{Error, Result};

impl ViewIndex {
    /// Whether the index is built, and has little to catch up.
    pub(crate) fn is_warm(&self, context: &Context) -> bool {
        let is_warm = || {
            let snapshot = context.store.snapshot().ok()?;
            let current_before = self.current_before.load(Ordering::Acquire);
            if (snapshot.index().as_u64() + 1..super::snapshot::UNCACHED).contains(&current_before)
            {
                return Some(true);
            }
            let cursor = Some(self.state(&snapshot).ok()??.cursor)
                .filter(|cursor| cursor.scan_from.is_none())?;
            let lag = cursor.documents_behind(
                &snapshot,
                &self.name.collection,
                !self.policy.is_eager(),
                CHANGES_MAX,
            );
            Some(
                lag.ok()?
                    < if context.options.read_only {
                        1
                    } else {
                        CHANGES_MAX
                    },
            )
        };
        self.is_ready(context) || is_warm() == Some(true)
    }

    /// Brings the index up to date, and returns a consistent snapshot. In a read-only storage, a lazy one may
    /// [lack documents](Self::list_unindexed).
    pub(crate) fn caught_up(&self, context: &Context) -> Result<ViewSnapshot> {
        if context.options.read_only && !self.policy.is_eager() {
            return self.stale_snapshot(context);
        }
        self.snapshot(context, AccessPolicy::UpdateBefore, Reads::Documents)
    }

    /// Returns the documents that the index has yet to follow in a snapshot, if it is usable there and lags by at most `limit` changes.
    pub(crate) fn lag(
        &self,
        context: &Context,
        snapshot: &Snapshot,
        mut limit: usize,
    ) -> Result<Option<BTreeSet<DocumentId>>> {
        let is_ready = if self.policy.is_eager() {
            self.is_ready(context)
        } else {
            self.is_map_checked
                .load(std::sync::atomic::Ordering::Acquire)
                && !self.skipped.needs_retry(self, context, snapshot)?
        };
        let version = context.schematic.view_by_name(&self.name)?.version();
        let is_built = |state: &State| state.version == version && state.cursor.scan_from.is_none();
        let Some(state) = self
            .state(snapshot)?
            .filter(|state| is_ready && is_built(state))
        else {
            return Ok(None);
        };
        if self.policy.is_eager() {
            let rivals = self.tables_at(snapshot)?.rivals;
            return Ok((rivals == ABSENT || !has_rows(snapshot, rivals)?).then(BTreeSet::new));
        }
        let (log, mut ids) = (
            context.collection(&self.name.collection)?.changes,
            Some(BTreeSet::new()),
        );
        change_log::visit(snapshot, log, state.cursor.next_change, |_, change| {
            match (limit.checked_sub(1), &mut ids) {
                (Some(left), Some(ids)) => {
                    limit = left;
                    if self.fields.is_affected_by(change.fields) {
                        ids.insert(change.id.try_into()?);
                    }
                }
                _ => ids = None,
            }
            Ok(continue_if(ids.is_some()))
        })?;
        Ok(ids)
    }

    /// Returns the row key of each entry of a document, with its id even if the index is unique.
    pub(crate) fn entry_keys(
        &self,
        context: &Context,
        document: &OwnedDocument,
    ) -> Result<Vec<Vec<u8>>> {
        let (view, id) = (
            context.schematic.view_by_name(&self.name)?,
            &document.header.id,
        );
        let borrowed = BorrowedDocument {
            header: document.header.clone(),
            contents: document.contents[..].into(),
        };
        let emissions = super::map(view, &self.name, &borrowed)?;
        Ok(emissions
            .keys()
            .map(|key| Layout::NonUnique.entry_key(key, id))
            .collect_vec())
    }

    /// Returns the table of the entries.
    pub(crate) fn entries_at(&self, index: &Snapshot) -> Result<TableId> {
        Ok(self.tables_at(index)?.entries)
    }

    /// Replaces `key` by the view key of an entry, and returns the id of its document.
    #[inline]
    pub(crate) fn split_entry<'e>(
        &self,
        row: &'e [u8],
        value: &'e [u8],
        key: &mut Vec<u8>,
    ) -> Result<&'e [u8]> {
        self.layout
            .split_entry(row, value, key)
            .ok_or_else(|| self.damaged_entry())
    }

    /// Adds the visible documents that the index has skipped or clamped, and all that it has not caught up with. Fails if they are many.
    pub(crate) fn list_unindexed(
        &self,
        context: &Context,
        snapshot: &ViewSnapshot,
        is_visible: &dyn Fn(&[u8]) -> Result<bool>,
        ids: &mut BTreeSet<DocumentId>,
    ) -> Result<()> {
        let (index, outdated) = (&snapshot.index, || Error::OutdatedView {
            view: self.name.clone(),
        });
        let mut add = |id: &[u8]| {
            ids.insert(id.try_into()?);
            (ids.len() as u64 <= CHANGES_MAX)
                .then_some(continue_if(true))
                .ok_or_else(outdated)
        };
        let too_many = || {
            Error::from(bonsaidb_core::Error::serialization(format_args!(
                "over {CHANGES_MAX} documents of `{}` do not fit the program's type: an operator \
                 can find the reason with `verify`",
                self.name.collection
            )))
        };
        let skipped = self.tables_at(index)?.skipped;
        if skipped != ABSENT && !self.skipped.is_empty_at(index, skipped)? {
            scan(index, skipped)?.visit_all(|id, _| {
                if is_visible(id)? {
                    add(id).map_err(|_| too_many())
                } else {
                    Ok(continue_if(true))
                }
            })?;
        }
        if self.definition.as_ref().is_some_and(|one| one.is_expiry()) {
            for key in ExpiryKeys::limits() {
                let range = EntryRange::of_key(&key);
                (index.range(
                    self.entries_at(index)?,
                    range.bounds(),
                    Direction::Ascending,
                )?)
                .visit_all(|row, _| add(&row[range.start.len()..]))?;
            }
        }
        if !snapshot.is_consistent && !self.policy.is_eager() {
            let state = self
                .state(index)?
                .filter(|state| state.cursor.scan_from.is_none())
                .ok_or_else(outdated)?;
            let log = context.collection(&self.name.collection)?.changes;
            change_log::visit(index, log, state.cursor.next_change, |_, change| {
                if self.fields.is_affected_by(change.fields) {
                    add(change.id)
                } else {
                    Ok(continue_if(true))
                }
            })?;
        }
        Ok(())
    }

    /// Returns the number of entries in disjoint ranges. O(log n) for each, once the reduce tree is current.
    pub(crate) fn count(
        self: &Arc<Self>,
        context: &Arc<Context>,
        ranges: &[EntryRange],
    ) -> Result<u64> {
        self.read_tree(context, true, &|tree| {
            ranges.iter().map(|range| tree.count(range)).sum()
        })
    }

    /// Brings the reduce tree up to date, and reads it.
    pub(crate) fn read_tree<T>(
        self: &Arc<Self>,
        context: &Arc<Context>,
        skip_unreadable: bool,
        read: &dyn Fn(&TreeReader<'_>) -> Result<T>,
    ) -> Result<T> {
        let query = ViewQuery {
            skip_unreadable,
            ..ViewQuery::new(&self.name, None, AccessPolicy::UpdateBefore)
        };
        Reduction::new(self, context).run_query(&query, read)
    }
}
