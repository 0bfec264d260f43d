//! The maintenance hooks that the engine calls on an open full-text index (the trait `Index`).

use std::any::Any;

use bonsaidb_core::schema::ViewName;
use bonsaidb_store::{DamagedPage, Scope, Snapshot, TableId};

use super::index::SearchIndex;
use super::manifest::{Identity, Manifest, main_table, segment_number};
use super::state::State;
use super::update::Update;
use crate::context::Context;
use crate::documents::change_log::{self, ChangePosition};
use crate::index::{Index, IndexPosition, fits_round};
use crate::statistics::{BEHIND_MAX, ViewStatistics};
use crate::tables::{drop_tables, has_at_most};
use crate::{Result, user_code};

/// The backlog from which an index catches up without a search.
const LONG_BACKLOG: u64 = 1_024;
/// The words that a background round waits for, and the most documents. Each segment stems its own vocabulary, so small ones cost more.
const ROUND_WORDS: u64 = 500_000;
const ROUND_DOCUMENTS_MAX: u64 = 16_384;
/// The number of changes that are retained for an index even in a small collection.
const RETAINED_CHANGES_MIN: usize = 65_536;

impl SearchIndex {
    fn progress(&self, snapshot: &Snapshot) -> Result<IndexPosition> {
        Ok(match (self.state(), self.table) {
            (Some(state), _) => state.current.progress.clone(),
            (None, Some(table)) => Manifest::read_progress(snapshot, table)?,
            (None, None) => Manifest::empty(snapshot.index()).progress,
        })
    }

    /// Whether the backlog fills a segment, judged by the length of the indexed documents.
    fn is_round_due(&self, snapshot: &Snapshot) -> Result<bool> {
        let (mut documents, mut words) = (0, 1_u64);
        for segment in self.stored_segments() {
            documents += u64::from(segment.info.documents);
            words = words.saturating_add(segment.info.words);
        }
        let enough = (ROUND_WORDS.saturating_mul(documents) / words)
            .min(documents)
            .min(ROUND_DOCUMENTS_MAX);
        Ok(self.backlog(snapshot, enough)? == enough)
    }

    /// Flushes the changes in memory, if there are any. The caller has a flight.
    fn flush(&self, context: &Context) -> Result<()> {
        if self.state().is_some_and(|state| state.unflushed > 0) && !context.options.read_only {
            Update::begin(self, context)?.flush()?;
        }
        Ok(())
    }
}

impl Index for SearchIndex {
    fn name(&self) -> &ViewName {
        &self.name
    }

    fn catch_up(&self, context: &Context) -> Result<()> {
        user_code::may_wait_for(&self.name)?;
        self.refresh(context)?;
        let flight = self.updates.begin();
        self.flush(context)?;
        drop(flight);
        self.merge(context, u64::MAX)
    }

    fn needs_long_build(&self, context: &Context) -> Result<bool> {
        Ok(self.backlog(&context.store.snapshot()?, LONG_BACKLOG)? == LONG_BACKLOG)
    }

    fn first_change_needed(&self, context: &Context) -> Result<Option<ChangePosition>> {
        let (Some(table), Ok(collection)) = (self.table, context.collection(&self.name.collection))
        else {
            return Ok(self.table.map(|_| ChangePosition::default()));
        };
        let (flight, snapshot) = (self.updates.try_begin(), context.store.snapshot()?);
        // After a failed flush, the stored cursor may be ahead of the one in memory.
        let first = match self.state().map_or_else(
            || Manifest::read_progress(&snapshot, table),
            |state| Ok(state.stored.progress.clone()),
        ) {
            Err(error) if error.is_damaged_value() => return Ok(None), // It will be rebuilt.
            progress => progress?.next_change,
        };
        if flight.is_some() {
            let backlog =
                change_log::count_affecting(&snapshot, collection.changes, first, &self.fields)?;
            if backlog >= RETAINED_CHANGES_MIN
                && has_at_most(&snapshot, collection.documents, backlog / 2)?
            {
                let mut update = Update::begin(self, context)?;
                *update.manifest() = Manifest::empty(snapshot.index());
                return update
                    .flush()
                    .map(|()| Some(ChangePosition::after(snapshot.index())));
            }
        }
        Ok(Some(first))
    }

    fn position(&self, snapshot: &Snapshot) -> Result<Option<IndexPosition>> {
        self.progress(snapshot).map(Some)
    }

    fn statistics(&self, snapshot: Option<&Snapshot>) -> ViewStatistics {
        self.counters.statistics(
            &self.name,
            snapshot.and_then(|snapshot| self.backlog(snapshot, BEHIND_MAX).ok()),
        )
    }

    fn repair(&self, context: &Context, page: &mut DamagedPage) -> Result<Vec<TableId>> {
        let (_flight, collection) = (self.updates.begin(), &self.name.collection);
        let (name, changes) = (
            main_table(collection),
            context.collection(collection)?.changes,
        );
        let is_segment = |table: &str| segment_number(&name, table).is_some();
        let is_touched = context.store.snapshot()?.tables().any(|(table, id)| {
            page.touches(id) && (id == changes || table == name || is_segment(table))
        });
        if let Some(main) = self.table.filter(|_| is_touched) {
            tracing::warn!(
                db.namespace = context.name,
                view = %self.name,
                "a page of the index is damaged: rebuilding it"
            );
            let identity = Identity::of(&self.definition)?;
            let empty = context.store.derive(|plan| {
                plan.use_reserve();
                drop_tables(plan, Scope::Node, &|table, _| is_segment(table))?;
                identity
                    .initialize(plan, main)
                    .map(|()| Manifest::empty(plan.index()))
            })?;
            self.publish(&State::flushed(empty));
        }
        Ok(Vec::new())
    }

    fn wait_until_idle(&self) {
        if !user_code::is_inside() {
            drop(self.updates.begin());
        }
    }

    /// Any change may be a deletion, and only a merge frees its space.
    fn is_mostly_deleted(&self, context: &Context) -> Result<bool> {
        let (snapshot, Some(table)) = (context.store.snapshot()?, self.table) else {
            return Ok(false);
        };
        let many = (Manifest::read(&snapshot, table)?.live_documents() / 4).clamp(1, LONG_BACKLOG);
        Ok(self.backlog(&snapshot, many)? == many || self.is_merge_due(context))
    }

    fn follows_writes(&self) -> bool {
        true
    }

    fn follow(&self, context: &Context, changes: u64) -> Result<bool> {
        let is_built = self
            .progress(&context.store.snapshot()?)?
            .scan_from
            .is_none();
        if !is_built && !fits_round(context, &self.name.collection, changes)? {
            return Ok(false);
        }
        if changes == 0 || self.is_round_due(&context.store.snapshot()?)? {
            self.refresh(context)?;
        }
        Ok(!self.is_fragmented(context))
    }

    fn trim(&self, context: &Context) -> Result<()> {
        self.updates
            .try_begin()
            .map_or(Ok(()), |_flight| self.flush(context))
    }

    fn compact(&self, context: &Context) -> Result<()> {
        self.catch_up(context)?;
        self.merge_fully(context)
    }

    /// A rename of the collection replaces the main table.
    fn can_replace(&self, successor: &dyn Index) -> bool {
        let successor = (successor as &dyn Any).downcast_ref::<Self>();
        successor.is_some_and(|index| index.table == self.table)
    }

    fn release_before(&self, change_count: u64) {
        self.pins.release_before(change_count);
    }

    fn release_memory(&self) {
        self.evict();
    }

    fn close(&self) {
        self.pins.close();
    }
}
