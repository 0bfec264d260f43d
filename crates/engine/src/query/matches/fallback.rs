//! The change to the [`Fallback`] of a plan during its execution.
//!
//! A read in result order is chosen if evenly spread matches reach its limit early. If they cluster at the other end, it gives up
//! when it has cost as much as the fallback. Both read one snapshot and have one total order, so the fallback resumes by skipping.

use std::collections::BTreeSet;

use super::{Matches, Source, Visitor};
use crate::Result;
use crate::query::choose::{Sources, Table};
use crate::query::entries::IndexScan;
use crate::query::pinned::Pinned;
use crate::query::plan::{Fallback, Strategy};
use crate::query::prepared::Execution;
use crate::query::rows::Wanted;
use crate::query::scope::ScopeTest;
use crate::sort::Records;
use crate::tables::continue_if;

impl Matches {
    /// Whether the first plan has read all the documents that it may.
    #[inline]
    pub(super) fn is_overdue(&self) -> bool {
        self.trial
            .is_some_and(|(after, _)| self.reader.counters.documents >= after)
    }

    pub(super) fn visit_or_fall_back(
        &mut self,
        execution: &Execution<'_>,
        wanted: Wanted<'_>,
        count: u64,
        visitor: &mut Visitor<'_>,
    ) -> Result<()> {
        let (Some((after, earlier)), Some(fallback)) = (self.trial, &execution.plan.fallback)
        else {
            return self.visit_source(execution, wanted, count, visitor);
        };
        let (mut visited, mut is_done) = (0, false);
        self.stop_after = after;
        self.visit_source(execution, wanted, count, &mut |id, row| {
            let flow = visitor(id, row)?;
            (visited, is_done) = (visited + 1, flow.is_break());
            Ok(flow)
        })?;
        self.trial = Some((after, earlier + visited));
        if is_done || !self.is_overdue() {
            return Ok(());
        }
        (self.trial, self.stop_after) = (None, u64::MAX);
        // Without usable indexes, the first plan goes on.
        if let Ok(Some(sources)) = open(execution, fallback) {
            // The matches of an incremental sort are not the first ones. Its sorter removes the duplicates.
            let is_sorting = matches!(execution.plan.strategy, Strategy::Incremental(_));
            let skip = if is_sorting { 0 } else { earlier + visited };
            let other = Execution {
                plan: &fallback.plan,
                sources: &sources,
                ..*execution
            };
            let position = self.position.take();
            let restarted = self.restart(&other, skip);
            self.position = position;
            restarted?;
        }
        self.visit_source(
            execution,
            wanted,
            count.saturating_sub(visited).max(1),
            visitor,
        )
    }

    /// Replaces the source by the sorted candidates of another plan, and passes `skip` matches.
    fn restart(&mut self, execution: &Execution<'_>, mut skip: u64) -> Result<()> {
        self.reader.covered = Some(execution.plan.covered);
        self.reader.counters.has_fallen_back = true;
        let unindexed = Self::unindexed(execution, &mut self.reader)?;
        self.source = Source::Index(IndexScan::new(execution, unindexed));
        (self.batch, self.has_keys) = (Records::default(), execution.has_entry_keys());
        self.sort_entries(execution)?;
        if execution.plan.strategy == Strategy::SortDocuments {
            self.sort(execution, Wanted::default(), 0)?;
        }
        self.visit_source(execution, Wanted::default(), skip, &mut |_, _| {
            skip -= 1;
            Ok(continue_if(skip > 0))
        })
    }
}

/// Returns the tables of the fallback in the snapshot of the execution, unless an index would need an update.
fn open(execution: &Execution<'_>, fallback: &Fallback) -> Result<Option<Sources>> {
    let (context, snapshot) = (execution.context, &execution.sources.documents);
    let scope = ScopeTest {
        bound: execution.bound,
        collection: execution.collection,
        snapshot,
    };
    let pinned = Pinned::new(snapshot.clone());
    let (mut tables, mut unindexed) = (Vec::new(), BTreeSet::new());
    for view in &fallback.views {
        let id = if let Some(view) = view {
            let Some(index) = pinned.ready_index(context, view)? else {
                return Ok(None);
            };
            view.list_unindexed(
                context,
                &index.snapshot,
                &|id| scope.admits_id(id),
                &mut unindexed,
            )?;
            unindexed.extend(index.changed.iter().cloned());
            view.entries_at(snapshot)?
        } else {
            execution.collection.documents
        };
        tables.push(Table {
            view: view.clone(),
            snapshot: snapshot.clone(),
            id,
        });
    }
    Ok(Some(Sources {
        documents: snapshot.clone(),
        tables,
        unindexed,
        changed: 0,
        #[cfg(feature = "search")]
        search: None,
    }))
}
