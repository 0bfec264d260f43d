//! The maintenance hooks that the engine calls on an open map/reduce view (the trait `Index`): background builds,
//! change log retention, statistics and closing.

use std::any::Any;
use std::sync::atomic::Ordering;

use bonsaidb_core::internal::catalog::ViewKind;
use bonsaidb_core::schema::ViewName;
use bonsaidb_store::{DamagedPage, Snapshot, TableId};

use crate::context::Context;
use crate::documents::change_log::ChangePosition;
use crate::index::{Index, IndexPosition, fits_round};
use crate::statistics::{BEHIND_MAX, ViewStatistics};
use crate::tables::{count_rows, has_at_most};
use crate::views::build::BULK_LOAD_MIN;
use crate::views::{ViewIndex, reduce, rescan};
use crate::{Result, user_code};

impl Index for ViewIndex {
    fn name(&self) -> &ViewName {
        &self.name
    }

    fn is_eager(&self) -> bool {
        self.policy.is_eager()
    }

    fn needs_long_build(&self, context: &Context) -> Result<bool> {
        let snapshot = context.store.snapshot()?;
        let state = self.state(&snapshot)?;
        Ok((context.store.takes_writes() || !self.policy.is_eager())
            && state.is_some_and(|state| state.cursor.scan_from.is_some())
            && !has_at_most(&snapshot, self.documents(context)?, BULK_LOAD_MIN)?)
    }

    fn is_mostly_deleted(&self, context: &Context) -> Result<bool> {
        let snapshot = context.store.snapshot()?;
        if self.policy.is_eager()
            || self
                .state(&snapshot)?
                .is_none_or(|state| state.cursor.scan_from.is_none())
        {
            return Ok(false);
        }
        let indexed = count_rows(&snapshot, self.tables()?.entries, usize::MAX)?;
        Ok(indexed > BULK_LOAD_MIN
            && has_at_most(&snapshot, self.documents(context)?, indexed / 2)?)
    }

    fn catch_up(&self, context: &Context) -> Result<()> {
        if self.policy.is_eager() {
            self.build(context)
        } else {
            self.refresh(context, None).map(drop)
        }
    }

    fn repair(&self, context: &Context, page: &mut DamagedPage) -> Result<Vec<TableId>> {
        self.repair_page(context, page)
    }

    fn wait_until_idle(&self) {
        if user_code::may_wait_for(&self.name).is_ok() {
            drop(self.updates.begin());
        }
    }

    fn release_before(&self, change_count: u64) {
        self.pinned.release_before(change_count);
    }

    fn close(&self) {
        self.pinned.close();
    }

    fn first_change_needed(&self, context: &Context) -> Result<Option<ChangePosition>> {
        match context.collections.get(&self.name.collection) {
            Some(collection) if !self.is_eager() => {
                rescan::first_change_needed(self, context, collection)
            }
            _ => Ok(None),
        }
    }

    fn follows_writes(&self) -> bool {
        self.kind != ViewKind::Custom && !self.is_eager()
    }

    fn follow(&self, context: &Context, changes: u64) -> Result<bool> {
        if self.needs_long_build(context)? && !fits_round(context, &self.name.collection, changes)?
        {
            return Ok(false);
        }
        // A reduce tree that is in use follows too, or the next count would have to rebuild it.
        let has_tree = self.dirty_log()?.is_tracking(&context.store.snapshot()?)?;
        let maintainer = reduce::maintainer(self, context)?;
        self.refresh(context, has_tree.then_some(&maintainer))
            .map(|_| true)
    }

    fn reads_replaced_rows(&self) -> bool {
        self.derives_keys
    }

    fn trim(&self, context: &Context) -> Result<()> {
        // The leader may lack a view of this program.
        let is_missing = context.store.is_replicated() && self.tables().is_err();
        match self.updates.try_begin() {
            Some(_flight) if !is_missing => reduce::maintainer(self, context)?
                .trim(&context.store, &self.reduce_state.dirty_count),
            _ => Ok(()),
        }
    }

    fn count_remote_writes(&self, count: u64) {
        if self.is_eager() {
            self.reduce_state
                .dirty_count
                .fetch_add(count, Ordering::Relaxed);
        }
    }

    fn can_replace(&self, successor: &dyn Index) -> bool {
        let successor = (successor as &dyn Any).downcast_ref::<Self>();
        if self.is_eager() {
            let tables = |view: &Self| (view.states, view.tables().ok());
            return successor.map(tables) == Some(tables(self));
        }
        // A rename of the collection drops all generations that this instance knows.
        let stored = successor.and_then(|view| view.tables().ok());
        stored.is_none_or(|stored| {
            self.tables_where(|table| table == stored.entries)
                .is_ok_and(|known| known.entries == stored.entries)
        })
    }

    fn position(&self, snapshot: &Snapshot) -> Result<Option<IndexPosition>> {
        Ok(self.state(snapshot)?.map(|state| state.cursor))
    }

    fn statistics(&self, snapshot: Option<&Snapshot>) -> ViewStatistics {
        // Queries report read errors.
        let behind = snapshot.and_then(|snapshot| self.backlog(snapshot, BEHIND_MAX).ok());
        self.counters.statistics(&self.name, behind)
    }
}
