//! The indexer of a map/reduce view. It runs the initial build, and brings a lazily updated view up to date with the
//! changed documents.
//!
//! 1. Lazy entries and reduce trees are written only within a [flight](crate::index::single_flight). Transactions also write
//!    the entries of a built eager view.
//! 2. A refresh yields a consistent snapshot that is not older than the queries it serves.
//! 3. Closing the storage stops an update between batches. The next one resumes at the stored cursor.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::schema::view;
use bonsaidb_store::{self as store, Plan, Snapshot};

use crate::context::Context;
use crate::documents::Collection;
use crate::index::{Batch, IndexPosition, Interest, Replaced};
use crate::progress::{IndexingProgress, ProgressReporter};
use crate::tables::has_row;
use crate::user_code;
use crate::views::indexed::{Ahead, Replacement};
use crate::views::mapping::map_all;
use crate::views::reduce::apply_dirty;
use crate::views::reduce_tree::TreeMaintainer;
use crate::views::rescan::is_rebuild_cheaper;
use crate::views::write::EntryWriter;
use crate::views::{State, ViewIndex, ViewSnapshot};
use crate::{Error, Result};

/// The value of `ViewIndex::checked_at` after a build on a follower, which skips the checks.
const NEVER: u64 = u64::MAX;

/// The writer of one view during a flight.
pub(super) struct Indexer<'a> {
    pub index: &'a ViewIndex,
    pub context: &'a Context,
    pub view: &'a dyn view::Serialized,
    pub collection: &'a Collection,
    reporter: &'a mut ProgressReporter<IndexingProgress>,
    /// The number of documents indexed by a build; 0 for an incremental update.
    documents: u64,
    ahead: Ahead,
}

impl<'a> Indexer<'a> {
    fn new(
        index: &'a ViewIndex,
        context: &'a Context,
        reporter: &'a mut ProgressReporter<IndexingProgress>,
    ) -> Result<Self> {
        index.tables()?;
        Ok(Self {
            index,
            context,
            view: context.schematic.view_by_name(&index.name)?,
            collection: context.collection(&index.name.collection)?,
            reporter,
            documents: 0,
            ahead: Ahead::default(),
        })
    }

    /// Builds an eager view.
    fn build(mut self) -> Result<()> {
        let (snapshot, state) = self.read_state()?;
        let store = &self.context.store;
        if state.cursor.scan_from.is_some()
            && !self.context.options.read_only
            && !store.takes_writes()
        {
            let database = self.context.name.clone();
            return Err(store::Error::NotLeading { database }.into());
        }
        if state.cursor.scan_from.is_some()
            || self
                .index
                .skipped
                .needs_retry(self.index, self.context, &snapshot)?
        {
            // Deletions do not wait for the view, so the build waits until admitted ones are visible.
            self.context.store.transact(|_| Ok::<_, Error>(()))?;
        }
        drop(snapshot);
        self.retry_skipped()?;
        loop {
            let (snapshot, state) = self.read_state()?;
            if state.cursor.scan_from.is_some() {
                self.build_step(snapshot, state)?;
            } else if !self.rescan_if_stale()? {
                self.index
                    .skipped
                    .mark_built(&snapshot, self.index.tables()?.skipped)?;
                break;
            }
        }
        if self.documents > 0 {
            self.report(true);
        }
        self.index.check_no_rivals(&store.snapshot()?)?;
        self.index.complete.store(true, Ordering::Release);
        Ok(())
    }

    /// Returns a consistent snapshot of a lazy view whose entries come from the map function of this program. `now` is a consistent one, if
    /// the index has nothing to catch up.
    fn refresh(
        mut self,
        now: Option<ViewSnapshot>,
        maintainer: Option<&TreeMaintainer<'_>>,
    ) -> Result<ViewSnapshot> {
        let snapshot = match now {
            Some(now) => now,
            None => self.catch_up(maintainer)?,
        };
        if !self.rescan_if_stale()? {
            return Ok(snapshot);
        }
        drop(snapshot);
        self.catch_up(maintainer)
    }

    /// Indexes the backlog of a lazy view, in batches so that writers are not starved.
    ///
    /// With `maintainer`, the last batch also tries to update the reduce tree.
    fn catch_up(&mut self, maintainer: Option<&TreeMaintainer<'_>>) -> Result<ViewSnapshot> {
        self.retry_skipped()?;
        let mut is_first = true;
        loop {
            let (snapshot, state) = self.read_state()?;
            let collection = self.collection;
            let may_rebuild = std::mem::take(&mut is_first);
            if state.cursor.scan_from.is_some() {
                self.build_lazily(snapshot, state, may_rebuild)?;
                continue;
            }
            let is_exact = !state.cursor.next_change.is_at_or_before(state.read_until);
            let batch = self.read_changes(&snapshot, &state, is_exact)?;
            if may_rebuild
                && !batch.is_last
                && is_rebuild_cheaper(self.index, &snapshot, collection, &state)?
            {
                drop(batch);
                let state = state.rescan(&snapshot);
                self.build_lazily(snapshot, state, true)?;
                continue;
            }
            // A snapshot pins memtables, and writing may wait for a checkpoint.
            let last = batch.is_last.then_some(snapshot);
            self.replace(&batch, is_exact, maintainer.filter(|_| last.is_some()))?;
            if let Some(snapshot) = last {
                return Ok(ViewSnapshot {
                    documents: snapshot,
                    index: self.context.store.snapshot()?,
                    is_consistent: true,
                });
            }
        }
    }

    /// Continues the build of a lazy view. With `may_rebuild`, one that restarts gets new tables, unless its own are empty.
    fn build_lazily(&mut self, snapshot: Snapshot, state: State, may_rebuild: bool) -> Result<()> {
        let is_restarted = state.cursor.is_at_start();
        self.ahead.has_all |= is_restarted;
        if may_rebuild && is_restarted && self.needs_shadow_build(&snapshot)? {
            drop(snapshot); // The snapshot would pin disk space.
            self.rebuild(state)
        } else {
            self.build_step(snapshot, state)
        }
    }

    /// Reads the next changes that can affect the entries.
    fn read_changes(
        &self,
        snapshot: &Snapshot,
        state: &State,
        is_exact: bool,
    ) -> Result<Batch<State>> {
        let (index, skipped) = (self.index, self.index.tables()?.skipped);
        let has_skipped = !index.skipped.is_empty_at(snapshot, skipped)?;
        let interest = Interest {
            // Any change may repair a skipped document.
            is_affected: &|change| {
                Ok(index.fields.is_affected_by(change.fields)
                    || has_skipped && has_row(snapshot, skipped, change.id)?)
            },
            replaced: match (index.derives_keys, is_exact) {
                (false, _) => Replaced::None,
                (true, true) => Replaced::First,
                (true, false) => Replaced::All,
            },
        };
        Batch::read_for(
            snapshot,
            self.collection,
            state.read_at(snapshot.index()),
            &interest,
        )
    }

    /// Returns the snapshot and state for the next batch. Fails if the storage is closing.
    pub fn read_state(&self) -> Result<(Snapshot, State)> {
        self.context.check_open()?;
        let snapshot = self.context.store.snapshot()?;
        let state = self.index.state(&snapshot)?;
        let name = &self.index.name;
        let state = state.ok_or_else(|| Error::damaged(format!("the state of view `{name}`")))?;
        Ok((snapshot, state))
    }

    /// Replaces the entries of changed documents.
    fn replace(
        &mut self,
        batch: &Batch<State>,
        is_exact: bool,
        maintainer: Option<&TreeMaintainer<'_>>,
    ) -> Result<()> {
        let (index, context) = (self.index, self.context);
        let documents = batch.documents.len() as u64;
        let mapped = map_all(index, context, &batch.documents)?;
        let mut mapped = mapped.into_iter().map(Replacement::from).collect_vec();
        for (id, former) in &batch.replaced {
            if let Ok(position) = mapped.binary_search_by(|one| one.id.cmp(id)) {
                mapped[position].add_former(index, self.view, former.as_ref());
                mapped[position].may_lack_entries = self.ahead.contains(id);
            }
        }
        for id in batch.inserted.iter().filter(|_| !batch.replaced.is_empty()) {
            if let Ok(position) = mapped.binary_search_by(|one| one.id.cmp(id)) {
                mapped[position].may_lack_entries = true;
            }
        }
        if index.derives_keys && !batch.is_last {
            for one in &mapped {
                self.ahead.add(&one.id);
            }
        }
        let state = batch.next.encode();
        let write = |plan: &mut Plan<'_>| {
            EntryWriter::new(index, plan)?.replace_all(plan, &mapped, is_exact)?;
            plan.put(index.states, index.state_key.clone(), state.clone());
            Ok::<_, Error>(())
        };
        let tables = index.tables()?;
        let with_reduce_tree = maintainer.is_some_and(|maintainer| {
            let written = context.store.derive(|plan| {
                write(plan)?;
                maintainer.using(tables).advance(plan)
            });
            written.is_ok()
        });
        if !with_reduce_tree {
            context.store.derive(write)?;
        }
        context.count_changes(documents);
        if self.documents > 0 {
            self.documents += documents;
            self.report(batch.is_last);
        }
        Ok(())
    }

    /// Counts and reports documents indexed by a build.
    pub fn record_progress(&mut self, documents: u64) {
        self.context.count_changes(documents);
        self.documents += documents;
        self.report(false);
    }

    fn report(&mut self, is_complete: bool) {
        tracing::info!(
            db.namespace = self.context.name,
            view = %self.index.name,
            documents = self.documents,
            is_complete,
            "building a view"
        );
        self.reporter.report(IndexingProgress {
            database: self.context.name.clone(),
            view: self.index.name.clone(),
            documents: self.documents,
            is_complete,
        });
    }
}

/// The guard of a queued refresh. It clears the flag even if the job is dropped, so that the next query queues another.
struct QueuedRefresh(Arc<ViewIndex>);

impl Drop for QueuedRefresh {
    fn drop(&mut self) {
        self.0.schedule.dequeue_refresh();
    }
}

impl ViewIndex {
    /// Catches a lazy view up, and returns a consistent snapshot that is not older than the call. With `maintainer`,
    /// the snapshot also has a current reduce tree, if one can be stored.
    pub(super) fn refresh(
        &self,
        context: &Context,
        maintainer: Option<&TreeMaintainer<'_>>,
    ) -> Result<ViewSnapshot> {
        let has_reduce_tree = |snapshot: &ViewSnapshot| match maintainer {
            Some(maintainer) => {
                let maintainer = maintainer.using(self.tables_at(&snapshot.index)?);
                Ok::<_, Error>(maintainer.reader(&snapshot.index)?.is_some())
            }
            None => Ok(true),
        };
        let now = self.current_snapshot(context)?;
        if now.is_consistent
            && self.is_map_checked.load(Ordering::Acquire)
            && has_reduce_tree(&now)?
        {
            return Ok(now);
        }
        let (needed, was_consistent) = (now.documents.index(), now.is_consistent);
        drop(now);
        user_code::may_wait_for(&self.name)?;
        let mut reporter = context.options.progress.reporter();
        // A failure of the reduce tree must not reach queries that wait only for the entries.
        let mut tree_result = Ok(());
        let refreshed = self.updates.share(
            |other| other.documents.index() >= needed && has_reduce_tree(other).unwrap_or(false),
            || {
                let now = was_consistent
                    .then(|| self.current_snapshot(context))
                    .transpose()?;
                let mut snapshot = Indexer::new(self, context, &mut reporter)
                    .and_then(|indexer| {
                        indexer.refresh(now.filter(|now| now.is_consistent), maintainer)
                    })
                    .map_err(|error| self.map_read_only(error))?;
                if let Some(maintainer) = maintainer
                    && !has_reduce_tree(&snapshot)?
                {
                    tree_result =
                        apply_dirty(context, &maintainer.using(self.tables()?), &|_| Ok(()));
                    snapshot.index = context.store.snapshot()?;
                }
                self.pinned.replace(&snapshot, context);
                Ok(snapshot)
            },
        )?;
        match tree_result {
            Err(error) if !error.is_refused_write() => Err(error),
            _ => Ok(refreshed),
        }
    }

    /// Returns the current snapshot of a lazy view that cannot catch up, if its entries come from the map function of this program.
    pub(super) fn stale_snapshot(&self, context: &Context) -> Result<ViewSnapshot> {
        let mut reporter = context.options.progress.reporter();
        let checked = Indexer::new(self, context, &mut reporter)
            .and_then(|indexer| indexer.rescan_if_stale());
        checked.map_err(|error| self.map_read_only(error))?;
        self.current_snapshot(context)
    }

    /// Queues a background refresh of a lazy view, unless one is queued.
    pub(super) fn refresh_later(self: &Arc<Self>, context: &Arc<Context>) {
        if !self.schedule.try_queue_refresh() {
            return;
        }
        let (view, later) = (Arc::clone(self), Arc::clone(context));
        let queued = QueuedRefresh(Arc::clone(self));
        context.options.jobs.spawn(move || {
            // Later changes need another refresh.
            drop(queued);
            if let Err(error) = view.refresh(&later, None) {
                tracing::warn!(view = %view.name, %error, "indexing failed");
            }
        });
    }

    /// Builds an eager view, unless it is ready. Fails with a violation while it has [rivals](super::rivals).
    pub fn build(&self, context: &Context) -> Result<()> {
        if self.is_ready(context) {
            return Ok(());
        }
        match user_code::may_wait_for(&self.name) {
            Err(_) if self.is_complete() => return Ok(()), // The next caller checks it.
            allowed => allowed?,
        }
        let mut reporter = context.options.progress.reporter();
        let _flight = self.updates.begin(); // It ends before the reporter does.
        if self.needs_leader_check(context) {
            self.complete.store(false, Ordering::Release);
            self.is_map_checked.store(false, Ordering::Release);
            self.skipped.reset();
            self.checked_at
                .store(context.store.foreign_writes(), Ordering::Release);
        }
        if self.is_complete() {
            return Ok(());
        }
        if context.is_follower() {
            self.checked_at.store(NEVER, Ordering::Release);
        }
        let built = Indexer::new(self, context, &mut reporter).and_then(Indexer::build);
        built.map_err(|error| self.map_read_only(error))
    }

    /// Plans that an eager view is built again. The caller keeps builds and other writers away.
    pub(crate) fn restart_build(&self, plan: &mut Plan<'_>) -> Result<()> {
        if let Some(mut state) = self.state(plan)?
            && !state.cursor.is_at_start()
        {
            state.cursor = IndexPosition::restart(plan.index());
            plan.put(self.states, self.state_key.clone(), state.encode());
        }
        Ok(())
    }

    /// Whether an eager view is built, and has no [rivals](super::rivals).
    pub fn is_complete(&self) -> bool {
        self.complete.load(Ordering::Acquire)
    }

    /// Whether an eager view is complete, and [`build`](Self::build) has nothing to check.
    pub(crate) fn is_ready(&self, context: &Context) -> bool {
        // In this order, because a check clears `complete` before it sets `checked_at`.
        !self.needs_leader_check(context) && self.is_complete()
    }

    /// Whether this node leads, and another program may have written the entries of an eager view since the last check.
    fn needs_leader_check(&self, context: &Context) -> bool {
        let store = &context.store;
        store.is_replicated()
            && self.checked_at.load(Ordering::Acquire) != store.foreign_writes()
            && store.takes_writes()
    }

    /// Returns whether another leader has begun to rebuild a complete eager view, which then no longer counts as complete.
    pub(super) fn is_restarted(
        &self,
        context: &Context,
        reader: &impl store::Read,
    ) -> Result<bool> {
        let is_restarted = context.store.is_replicated()
            && self.is_complete()
            && self
                .state(reader)?
                .is_some_and(|state| state.cursor.scan_from.is_some());
        if is_restarted {
            self.complete.store(false, Ordering::Release);
        }
        Ok(is_restarted)
    }

    /// Maps a read-only error to [`Error::OutdatedView`].
    pub(super) fn map_read_only(&self, error: Error) -> Error {
        match error {
            Error::Store(store::Error::ReadOnly) => Error::OutdatedView {
                view: self.name.clone(),
            },
            other => other,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;
    use std::sync::atomic::AtomicU64;
    use std::thread;

    use bonsaidb_core::connection::AccessPolicy;
    use bonsaidb_core::document::{CollectionDocument, Emit};
    use bonsaidb_core::schema::{Collection, CollectionMapReduce, View, ViewMapResult, ViewSchema};
    use serde::{Deserialize, Serialize};

    use crate::jobs::Jobs;
    use crate::sync::lock;
    use crate::testing::TestDatabase;

    use super::*;

    const DOCUMENTS: u64 = 20_000;

    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "slow", views = [Slow])]
    struct Item;

    #[derive(Clone, Debug, View, ViewSchema)]
    #[view(collection = Item, key = u64)]
    struct Slow;

    /// The map function blocks until this pool stops.
    static JOBS: Mutex<Option<Arc<Jobs>>> = Mutex::new(None);
    static MAPPED: AtomicU64 = AtomicU64::new(0);

    impl CollectionMapReduce for Slow {
        fn map<'doc>(&self, document: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
            let jobs = lock(&JOBS).clone();
            MAPPED.fetch_add(1, Ordering::Relaxed);
            while jobs.as_ref().is_some_and(|jobs| jobs.check_open().is_ok()) {
                thread::yield_now();
            }
            document.header.emit_key(document.header.id)
        }
    }

    /// Regression: closing a storage waited minutes for running builds.
    #[test]
    fn closing_interrupts_a_build_and_reopening_resumes_it() {
        let db = TestDatabase::open::<Item>();
        let items = (0..DOCUMENTS).map(|_| Item);
        db.push(items);
        *lock(&JOBS) = Some(Arc::clone(&db.options.jobs));
        thread::scope(|scope| {
            let query = scope.spawn(|| db.query(&Slow, AccessPolicy::UpdateBefore));
            while MAPPED.load(Ordering::Relaxed) == 0 {
                thread::yield_now();
            }
            db.options.jobs.stop();
            db.indexes.wait_until_idle();
            let error = query.join().unwrap().unwrap_err();
            assert!(error.to_string().contains("closed"), "{error}");
        });

        let mapped = MAPPED.load(Ordering::Relaxed);
        assert!(mapped < DOCUMENTS, "{mapped}");

        let found = db.reopen::<Item>().keys(&Slow, AccessPolicy::UpdateBefore);
        assert_eq!(found.len() as u64, DOCUMENTS);
        // Only the sample is mapped twice.
        let sampled = MAPPED.load(Ordering::Relaxed) - DOCUMENTS;
        assert!(sampled <= 200, "{sampled}");
    }
}
