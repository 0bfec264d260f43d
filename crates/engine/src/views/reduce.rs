//! Reduce (aggregate) queries of a view, which update its tree of stored partial aggregates and then read it.
//!
//! A lazy view updates its entries and its tree in one flight. An eager view's entries keep changing, so its result is
//! read within the plan that updates the tree.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bonsaidb_core::connection::AccessPolicy;
use bonsaidb_core::internal::catalog::ViewKind;
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_store as store;

use crate::context::Context;
use crate::user_code;
use crate::views::reduce_tree::{Reader, RereduceChecks, TreeMaintainer};
use crate::views::{Expired, Reads, ViewIndex, ViewSnapshot};
use crate::{Error, Result};

/// A query on a reduce tree.
type TreeQuery<'a, T> = dyn Fn(&Reader<'_>) -> Result<T> + 'a;

/// The in-memory state of the reduce tree of a view.
#[derive(Debug, Default)]
pub(super) struct ReduceState {
    /// Set after the warning that reduced values are too long to store.
    warned_of_long_results: AtomicBool,
    /// Set once the tree is known to come from this program's reduce function.
    is_reduce_checked: AtomicBool,
    /// The schedule of rereduce checks.
    checks: RereduceChecks,
    /// The approximate number of dirty log rows added since the last count.
    pub dirty_count: AtomicU64,
}

impl ReduceState {
    pub fn new(is_new: bool) -> Self {
        Self {
            is_reduce_checked: is_new.into(),
            ..Self::default()
        }
    }
}

/// One reduce query on a view.
pub(super) struct Reduction<'a> {
    index: &'a Arc<ViewIndex>,
    context: &'a Arc<Context>,
}

impl<'a> Reduction<'a> {
    pub const fn new(index: &'a Arc<ViewIndex>, context: &'a Arc<Context>) -> Self {
        Self { index, context }
    }

    /// Runs a query on the tree. The first one after opening discards a tree that another reduce function built.
    pub fn run_query<T>(&self, request: &ViewQuery, query: &TreeQuery<'_, T>) -> Result<T> {
        let is_checked = &self.index.reduce_state.is_reduce_checked;
        let checked = |reader: &Reader<'_>, snapshot: &ViewSnapshot| {
            if reader.has_reduce_tree() && !is_checked.load(Ordering::Acquire) {
                if !reader.matches_function()? {
                    return Ok(None);
                }
                is_checked.store(true, Ordering::Release);
            }
            self.query_unexpired(reader, snapshot, query).map(Some)
        };
        loop {
            if let Some(output) = self.query_reduce_tree(request, checked)? {
                return Ok(output);
            }
            tracing::info!(
                view = %self.index.name,
                "the reduce function has changed: rebuilding the reduce tree"
            );
            user_code::may_wait_for(&self.index.name)?;
            let _flight = self.index.updates.begin();
            maintainer(self.index, self.context)?
                .discard(&self.context.store)
                .map_err(|error| self.index.map_read_only(error))?;
            is_checked.store(true, Ordering::Release);
        }
    }

    /// Runs a query without the entries of expired documents.
    fn query_unexpired<T>(
        &self,
        reader: &Reader<'_>,
        snapshot: &ViewSnapshot,
        query: &TreeQuery<'_, T>,
    ) -> Result<T> {
        let (expired, documents) = if self.index.has_expiry && self.index.policy.is_eager() {
            // The reader may be a plan, which is newer than the snapshot.
            let collection = self.context.collection(&self.index.name.collection)?;
            (Expired::find(collection, reader.source())?, reader.source())
        } else {
            (
                self.index.expired(self.context, snapshot)?,
                &snapshot.documents as _,
            )
        };
        match &expired {
            Some(expired) => query(&reader.without(expired, documents)?),
            None => query(reader),
        }
    }

    fn query_reduce_tree<T>(
        &self,
        request: &ViewQuery,
        query: impl Fn(&Reader<'_>, &ViewSnapshot) -> Result<T>,
    ) -> Result<T> {
        let (maintainer, policy) = (maintainer(self.index, self.context)?, request.access_policy);
        let (index, reads) = (self.index, Reads::ReduceTree(&maintainer));
        index.with_snapshot(self.context, request, reads, |snapshot| {
            let query = &|reader: &Reader<'_>| query(reader, snapshot);
            let at_snapshot = maintainer.using(self.index.tables_at(&snapshot.index)?);
            if index.kind == ViewKind::Custom && index.reduce_state.checks.is_due() {
                at_snapshot.check_rereduce(&snapshot.index)?;
            }
            if let Some(reader) = at_snapshot.reader(&snapshot.index)? {
                return query(&reader);
            }
            let output = match self.query_in_plan(policy, &maintainer, query) {
                Err(error) if error.is_refused_write() => None,
                output => output?,
            };
            output.map_or_else(|| query(&at_snapshot.scanner(&snapshot.index)), Ok)
        })
    }

    /// Updates the tree, and runs the query within that plan. Returns `None` if that is impossible or too slow.
    fn query_in_plan<T>(
        &self,
        policy: AccessPolicy,
        maintainer: &TreeMaintainer<'_>,
        query: &TreeQuery<'_, T>,
    ) -> Result<Option<T>> {
        if self.index.policy.is_eager() {
            user_code::may_wait_for(&self.index.name)?;
            let _flight = self.index.updates.begin();
            begin_tracking(self.context, maintainer)?;
            return apply_dirty(self.context, maintainer, query).map(Some);
        }
        if matches!(policy, AccessPolicy::UpdateBefore) {
            return Ok(None); // The refresh left no tree, so none can be stored.
        }
        match self.index.updates.try_begin() {
            Some(_flight) => {
                apply_dirty(self.context, &maintainer.using(self.index.tables()?), query).map(Some)
            }
            None => self.query_in_dry_run(maintainer, query),
        }
    }

    /// Updates the tree in a plan that is then aborted, if one step suffices.
    fn query_in_dry_run<T>(
        &self,
        maintainer: &TreeMaintainer<'_>,
        query: &TreeQuery<'_, T>,
    ) -> Result<Option<T>> {
        let mut result = None;
        let aborted = self.context.store.derive::<(), Error>(|plan| {
            let maintainer =
                maintainer.using(self.index.tables_where(|table| plan.has_table(table))?);
            result = None;
            if maintainer.is_one_step_behind(plan)?
                && maintainer.step(plan)?
                && let Some(reader) = maintainer.reader(plan)?
            {
                result = Some(query(&reader));
            }
            Err(store::Error::Cancelled.into())
        });
        match aborted {
            Ok(()) | Err(Error::Store(store::Error::Cancelled)) => result.transpose(),
            Err(error) => Err(error),
        }
    }
}

pub(super) fn maintainer<'a>(
    index: &'a ViewIndex,
    context: &'a Context,
) -> Result<TreeMaintainer<'a>> {
    Ok(TreeMaintainer::new(
        index.dirty_log()?,
        index.layout,
        context.schematic.view_by_name(&index.name)?,
        &index.name,
        &index.reduce_state.warned_of_long_results,
        &index.reduce_state.checks,
    ))
}

/// Brings the reduce tree up to date, and runs the query within the last step's plan.
pub(super) fn apply_dirty<T>(
    context: &Context,
    maintainer: &TreeMaintainer<'_>,
    query: &TreeQuery<'_, T>,
) -> Result<T> {
    loop {
        let check_open = || context.check_open();
        check_open()?;
        maintainer.build(&context.store, &check_open)?;
        let output = context.store.derive(|plan| {
            if !maintainer.step(plan)? {
                return Ok(None);
            }
            let reader = maintainer.reader(plan)?;
            // Commit the update even if the query fails.
            Ok::<_, Error>(reader.map(|reader| query(&reader)))
        })?;
        if let Some(output) = output {
            return output;
        }
    }
}

/// Enables the dirty log of an eager view, before its tree is built.
fn begin_tracking(context: &Context, maintainer: &TreeMaintainer<'_>) -> Result<()> {
    let snapshot = context.store.snapshot()?;
    if maintainer.has_mark(&snapshot)? {
        return Ok(());
    }
    maintainer.probe_function(&snapshot)?;
    maintainer.begin_tracking(&context.store)
}
