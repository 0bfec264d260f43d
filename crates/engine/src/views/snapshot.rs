//! The choice and pinning of MVCC snapshots for a view query, by the staleness that the query accepts.
//!
//! A view snapshot pairs documents with an index. It is *consistent* if the index holds exactly what the documents
//! emit. A lazy view pins its last consistent one, for stale reads that also return documents.
//!
//! 1. A newer consistent snapshot replaces an older one, never the reverse.
//! 2. A pin keeps overwritten space from being reused. So it is released after
//!    [`CHANGES_MAX`](crate::index::CHANGES_MAX) changes, and at each checkpoint, compaction, close and deletion.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bonsaidb_core::connection::AccessPolicy;
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_store::Snapshot;

use crate::Result;
use crate::context::Context;
use crate::sync::Latch;
use crate::user_code;
use crate::views::ViewIndex;
use crate::views::reduce_tree::TreeMaintainer;

/// The value of `current_before` once a repair has emptied the index. A query with an earlier snapshot cannot replace it.
pub(super) const UNCACHED: u64 = u64::MAX;

/// A snapshot of documents, and one of their index.
#[derive(Clone, Debug)]
pub struct ViewSnapshot {
    /// The snapshot to read documents from.
    pub documents: Snapshot,
    /// The snapshot to read entries from.
    pub index: Snapshot,
    /// The index holds exactly what the documents emit.
    pub is_consistent: bool,
}

/// The data that a query reads.
#[derive(Clone, Copy)]
pub enum Reads<'a> {
    /// Mappings only.
    Mappings,
    /// Mappings and their documents, which must be those that were mapped.
    Documents,
    /// The reduce tree.
    ReduceTree(&'a TreeMaintainer<'a>),
}

/// The last consistent view snapshot.
#[derive(Debug, Default)]
pub(super) struct PinnedSnapshot(Latch<State>);

#[derive(Debug, Default)]
enum State {
    #[default]
    None,
    /// The snapshot, and the change count when it was pinned.
    Pinned(ViewSnapshot, u64),
    /// The database is closed.
    Closed,
}

impl PinnedSnapshot {
    fn get(&self) -> Option<ViewSnapshot> {
        match &*self.0.lock() {
            State::Pinned(snapshot, _) => Some(snapshot.clone()),
            State::None | State::Closed => None,
        }
    }

    /// Pins a snapshot, unless a newer one is pinned.
    pub fn replace(&self, snapshot: &ViewSnapshot, context: &Context) {
        let mut state = self.0.lock();
        let is_newer = match &*state {
            State::Closed => false,
            State::None => true,
            State::Pinned(last, _) => last.documents.index() <= snapshot.documents.index(),
        };
        if is_newer {
            let pinned = State::Pinned(snapshot.clone(), context.change_count());
            let before = std::mem::replace(&mut *state, pinned);
            drop(state); // Dropping a snapshot can be slow.
            drop(before);
        }
    }

    /// Releases the snapshot if it was pinned before `change_count`.
    pub fn release_before(&self, change_count: u64) {
        let mut state = self.0.lock();
        if matches!(*state, State::Pinned(_, pinned) if pinned < change_count) {
            let before = std::mem::replace(&mut *state, State::None);
            drop(state);
            drop(before);
        }
    }

    pub fn close(&self) {
        let before = std::mem::replace(&mut *self.0.lock(), State::Closed);
        drop(before);
    }
}

impl ViewIndex {
    /// Runs `run_query` on a snapshot that satisfies `query`. Every view query passes through here.
    pub fn with_snapshot<T>(
        self: &Arc<Self>,
        context: &Arc<Context>,
        query: &ViewQuery,
        reads: Reads<'_>,
        run_query: impl FnOnce(&ViewSnapshot) -> Result<T>,
    ) -> Result<T> {
        let policy = query.access_policy;
        let snapshot = self.snapshot(context, policy, reads)?;
        let checked = if query.skip_unreadable {
            Ok(())
        } else {
            self.skipped.check_complete_at(self, context, &snapshot)
        };
        let output = checked.and_then(|()| run_query(&snapshot));
        drop(snapshot);
        if matches!(policy, AccessPolicy::UpdateAfter) && !self.policy.is_eager() {
            self.refresh_later(context);
        }
        output
    }

    pub(super) fn snapshot(
        &self,
        context: &Context,
        policy: AccessPolicy,
        reads: Reads<'_>,
    ) -> Result<ViewSnapshot> {
        if self.policy.is_eager() {
            loop {
                self.build(context)?;
                let snapshot = context.store.snapshot()?;
                if !self.is_restarted(context, &snapshot)? {
                    return Ok(ViewSnapshot::of(snapshot, true));
                }
            }
        }
        match (policy, reads) {
            (AccessPolicy::UpdateBefore, Reads::ReduceTree(maintainer)) => {
                self.refresh(context, Some(maintainer))
            }
            (AccessPolicy::UpdateBefore, _) => self.refresh(context, None),
            (_, Reads::Documents) => self.last_consistent(context, policy),
            _ => Ok(ViewSnapshot::of(context.store.snapshot()?, false)),
        }
    }

    /// Returns the current snapshot if it is consistent, and otherwise the pinned one. Without either, `UpdateAfter`
    /// refreshes first.
    fn last_consistent(&self, context: &Context, policy: AccessPolicy) -> Result<ViewSnapshot> {
        let now = self.current_snapshot(context)?;
        if now.is_consistent {
            self.pinned.replace(&now, context);
            return Ok(now);
        }
        if let Some(last) = self.pinned.get() {
            return Ok(last);
        }
        // If the refresh fails, the query still gets a stale result.
        if matches!(policy, AccessPolicy::UpdateAfter)
            && user_code::may_wait_for(&self.name).is_ok()
            && let Ok(refreshed) = self.refresh(context, None)
        {
            return Ok(refreshed);
        }
        Ok(now)
    }

    /// Returns the current snapshot of a lazy view.
    pub(super) fn current_snapshot(&self, context: &Context) -> Result<ViewSnapshot> {
        // Loaded first, so that the snapshot contains the update that set it.
        let current_before = self.current_before.load(Ordering::Acquire);
        let snapshot = context.store.snapshot()?;
        let is_consistent = self.is_current(context, &snapshot, current_before)?;
        Ok(ViewSnapshot::of(snapshot, is_consistent))
    }

    /// Whether the index holds all that the documents emit.
    fn is_current(
        &self,
        context: &Context,
        snapshot: &Snapshot,
        current_before: u64,
    ) -> Result<bool> {
        let after = snapshot.index().as_u64() + 1;
        if current_before == after && self.current_before.load(Ordering::SeqCst) != UNCACHED {
            return Ok(true);
        }
        let Some(state) = self.state(snapshot)? else {
            return Ok(false);
        };
        if state.version != context.schematic.view_by_name(&self.name)?.version()
            || state.cursor.scan_from.is_some()
            || self.skipped.needs_retry(self, context, snapshot)?
        {
            return Ok(false);
        }
        let collection = context.collection(&self.name.collection)?;
        let is_current = !collection.changed_since(snapshot, state.cursor.next_change)?;
        if is_current {
            self.current_before.fetch_max(after, Ordering::Release);
        }
        Ok(is_current)
    }
}

impl ViewSnapshot {
    /// Uses one snapshot for both documents and index.
    pub fn of(snapshot: Snapshot, is_consistent: bool) -> Self {
        Self {
            documents: snapshot.clone(),
            index: snapshot,
            is_consistent,
        }
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::connection::{AccessPolicy, Sort};
    use bonsaidb_core::document::{CollectionDocument, Emit};
    use bonsaidb_core::schema::{Collection, CollectionMapReduce, View, ViewMapResult, ViewSchema};
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::index::{CHANGES_MAX, Index};
    use crate::testing::TestDatabase;

    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes", views = [Notes])]
    struct Note(u32);

    #[derive(Clone, Debug, View, ViewSchema)]
    #[view(collection = Note, key = u32, name = "notes")]
    struct Notes;

    impl CollectionMapReduce for Notes {
        fn map<'doc>(&self, record_dirty: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
            record_dirty.header.emit_key(record_dirty.contents.0)
        }
    }

    struct World {
        db: TestDatabase,
        view: Arc<ViewIndex>,
    }

    /// A database with a note that is indexed.
    fn world() -> World {
        let db = TestDatabase::open::<Note>();
        db.push([Note(0)]);
        assert_eq!(db.keys(&Notes, AccessPolicy::UpdateBefore).len(), 1);
        let view = Arc::clone(db.view(&Notes.view_name()).unwrap());
        World { db, view }
    }

    impl World {
        fn count_with(&self, policy: AccessPolicy) -> usize {
            self.query_with_docs(policy).unwrap()
        }

        fn query_with_docs(&self, policy: AccessPolicy) -> Result<usize> {
            let query = bonsaidb_core::internal::request::query::ViewQuery::new(
                &self.view.name,
                None,
                policy,
            );
            let found = self
                .db
                .access()
                .select(query.select(Sort::Ascending, None, true))?;
            Ok(found.mappings.len())
        }

        fn keeps(&self) -> bool {
            self.view.pinned.get().is_some()
        }
    }

    #[test]
    fn the_snapshot_of_the_last_refresh_is_pinned() {
        let world = world();
        assert!(world.keeps());
        world.db.push([Note(1)]);
        assert_eq!(world.count_with(AccessPolicy::NoUpdate), 1);
        assert_eq!(world.count_with(AccessPolicy::UpdateBefore), 2);
        assert_eq!(world.count_with(AccessPolicy::NoUpdate), 2);
    }

    #[test]
    fn a_view_is_refreshed_first_when_no_snapshot_is_kept() {
        let world = world();
        world.view.release_before(u64::MAX);
        world.db.push([Note(1)]);
        assert_eq!(world.count_with(AccessPolicy::UpdateAfter), 2);
        assert!(world.keeps());
    }

    #[test]
    fn a_pinned_snapshot_is_released_when_much_has_changed_since() {
        let world = world();
        assert_eq!(world.count_with(AccessPolicy::NoUpdate), 1);
        let mut written = 0;
        while world.keeps() {
            world.db.push(vec![Note(2); 500]);
            written += 500;
            assert!(written <= CHANGES_MAX + 2_000);
        }
        assert!(written >= CHANGES_MAX);
        // Without a pin, only unchanged documents are returned until the next refresh.
        assert_eq!(world.count_with(AccessPolicy::NoUpdate), 1);
        assert!(!world.keeps());
        world.db.keys(&Notes, AccessPolicy::UpdateBefore);
        assert!(world.keeps());
    }

    #[test]
    fn a_pinned_snapshot_is_released_when_the_file_is_compacted() {
        let world = world();
        assert_eq!(world.count_with(AccessPolicy::NoUpdate), 1);
        world.db.housekeeper.compact().unwrap();
        assert!(!world.keeps());
        assert_eq!(world.count_with(AccessPolicy::NoUpdate), 1);
        assert!(world.keeps());
    }

    #[test]
    fn a_pinned_snapshot_is_released_with_its_database() {
        let world = world();
        assert_eq!(world.count_with(AccessPolicy::NoUpdate), 1);
        world.db.storage.delete_database("test").unwrap();
        world.db.indexes.close();
        assert!(!world.keeps());
        assert!(world.query_with_docs(AccessPolicy::NoUpdate).is_err());
        assert!(!world.keeps());
    }

    #[test]
    fn a_pinned_snapshot_is_released_when_the_storage_closes() {
        let world = world();
        assert_eq!(world.count_with(AccessPolicy::NoUpdate), 1);
        world.db.indexes.close();
        assert!(!world.keeps());
    }

    /// Regression: after a queued refresh was dropped, no query queued another.
    #[test]
    fn a_dropped_refresh_job_clears_the_queued_flag() {
        let world = world();
        world.db.options.jobs.stop();
        world.view.refresh_later(&world.db);
        assert!(world.view.schedule.try_queue_refresh());
    }

    #[test]
    fn a_snapshot_from_before_a_refresh_is_not_current() {
        let world = world();
        let (context, view) = (&world.db, &world.view);
        assert!(view.current_snapshot(context).unwrap().is_consistent);
        let is_sequence_the_same = |pushed: usize| {
            world.db.push([Note(1)]);
            let current_before = view.current_before.load(Ordering::Acquire);
            let before = context.store.snapshot().unwrap();
            assert_eq!(world.count_with(AccessPolicy::UpdateBefore), 1 + pushed);
            let after = view.current_snapshot(context).unwrap();
            assert!(after.is_consistent);
            assert!(!view.is_current(context, &before, current_before).unwrap());
            before.index() == after.index.index()
        };
        // The trim after the first write may commit in between, once.
        assert!(is_sequence_the_same(1) || is_sequence_the_same(2));
    }

    #[test]
    fn an_older_snapshot_does_not_replace_a_newer_one() {
        let world = world();
        let context = &world.db;
        let older = ViewSnapshot::of(context.store.snapshot().unwrap(), true);
        world.db.push([Note(1)]);
        assert_eq!(world.count_with(AccessPolicy::UpdateBefore), 2);
        world.view.pinned.replace(&older, context);
        let pinned = world.view.pinned.get().unwrap();
        assert!(pinned.documents.index() > older.documents.index());
    }
}
