//! The online rebuild of a lazily updated view into shadow tables, which then replace the old index.
//!
//! The new index is built in the next generation of tables, and one write set swaps them in. Until then, stale reads
//! use the old index. An interrupted rebuild is dropped at the next opening, and starts again.

use bonsaidb_store::{self as store, Plan, Read, Scope, Snapshot};

use crate::index::Batch;
use crate::tables::{drop_tables, has_at_most};
use crate::views::State;
use crate::views::build::BULK_LOAD_MIN;
use crate::views::index::Tables;
use crate::views::table_setup::is_table_of;
use crate::views::update::Indexer;
use crate::{Error, Result};

impl Indexer<'_> {
    /// Whether to rebuild in new tables: the index is not empty, or a reduce tree would prevent a large bulk load.
    pub(super) fn needs_shadow_build(&self, snapshot: &Snapshot) -> Result<bool> {
        Ok(self.first_table_with_rows(snapshot)?.is_some()
            || self.index.dirty_log()?.is_tracking(snapshot)?
                && !has_at_most(snapshot, self.collection.documents, BULK_LOAD_MIN)?)
    }

    /// Rebuilds the index from a restarted `state`. Changes nothing if the disk cannot hold both generations, or if
    /// the opening of a successor engine drops the new one.
    pub fn rebuild(&mut self, mut state: State) -> Result<()> {
        let (index, store) = (self.index, &self.context.store);
        let before = index.tables()?;
        state.generation = state.generation.wrapping_add(1);
        let tables = store.derive(|plan| {
            // A failed rebuild may have left its tables.
            drop_tables(plan, Scope::Node, &|name, table| {
                is_table_of(&index.name, name) && !before.all().contains(&table)
            })?;
            Tables::create(plan, &index.name, &state)
        })?;
        let rebuilt = self.fill(tables, state).and_then(|state| {
            index.swap_tables(tables, || {
                store.derive(|plan| {
                    plan.get(tables.entries, &[])?; // It fails if they are dropped.
                    plan.put(
                        index.states,
                        index.state_key.clone(),
                        state.read_at(plan.index()).encode(),
                    );
                    drop_all(plan, before)
                })
            })
        });
        let Err(error) = rebuilt else {
            return Ok(());
        };
        // If this fails, the next opening does it.
        let _ = store.derive(|plan| drop_all(plan, tables));
        match error {
            Error::Store(store::Error::TableMissing { .. }) => Ok(()),
            Error::Store(error) if error.is_disk_full() => Ok(()),
            error if error.is_refused_write() => Ok(()),
            error => Err(error),
        }
    }

    /// Indexes all documents in empty tables. Returns the state after that.
    fn fill(&mut self, tables: Tables, state: State) -> Result<State> {
        let snapshot = self.context.store.snapshot()?;
        let batch = Batch::read(&snapshot, self.collection, state)?;
        let mut rows = self.sort_rows(snapshot, batch);
        let state = rows.state.take();
        rows.outcome?;
        self.load(tables, &mut rows.sorter.finish()?)?;
        state.ok_or(Error::InternalCommunication)
    }
}

fn drop_all(plan: &mut Plan<'_>, tables: Tables) -> Result<()> {
    for table in tables.all() {
        plan.drop_table(table)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;
    use std::sync::atomic::{AtomicU64, Ordering};

    use bonsaidb_core::connection::{AccessPolicy, SerializedQueryKey, Sort};
    use bonsaidb_core::document::{CollectionDocument, Emit};
    use bonsaidb_core::schema::view::map::Mappings;
    use bonsaidb_core::schema::{
        Collection, CollectionMapReduce, ReduceResult, View, ViewMapResult, ViewMappedValue,
        ViewSchema,
    };
    use serde::{Deserialize, Serialize};

    use crate::limits::PageCapacity;
    use crate::sync::lock;
    use crate::testing::{TestDatabase, all};

    /// More than one batch.
    const NOTES: u64 = 10_000;

    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes", views = [Notes])]
    struct Note(u64);

    #[derive(Clone, Debug, View, ViewSchema)]
    #[view(collection = Note, key = u64, value = u64, name = "notes")]
    struct Notes;

    /// The least content of a note without a mapping.
    const UNMAPPED: u64 = 1 << 40;

    /// Held by each test, since they share the hook.
    static RUNNING: Mutex<()> = Mutex::new(());
    /// A function that runs once, within the map function.
    static REBUILD_HOOK: Mutex<Option<Box<dyn FnOnce() + Send>>> = Mutex::new(None);
    /// The content of a note that cannot be mapped.
    static REFUSED: AtomicU64 = AtomicU64::new(u64::MAX);

    impl CollectionMapReduce for Notes {
        fn map<'doc>(&self, record_dirty: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
            let hook = lock(&REBUILD_HOOK).take();
            if let Some(hook) = hook {
                hook();
            }
            assert_ne!(record_dirty.contents.0, REFUSED.load(Ordering::Relaxed));
            if record_dirty.contents.0 >= UNMAPPED {
                return Ok(Mappings::none());
            }
            record_dirty
                .header
                .emit_key_and_value(record_dirty.contents.0, 1)
        }

        fn reduce(&self, counts: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
            Ok(counts.iter().map(|count| count.value).sum())
        }
    }

    /// Stores notes with the numbers from `first` on.
    fn overwrite(db: &TestDatabase, first: u64) {
        db.overwrite((0..NOTES).map(|id| (id, Note(first + id))));
    }

    fn check(db: &TestDatabase, policy: AccessPolicy, first: u64) {
        assert!(
            db.keys(&Notes, policy).into_iter().eq(first..first + NOTES),
            "{first}"
        );
        let mut query = all(&Notes, policy);
        assert_eq!(db.reduce::<Notes>(query.clone()), NOTES);
        query.key = Some(SerializedQueryKey::Matches(
            (first + 7).to_be_bytes().to_vec().into(),
        ));
        assert_eq!(db.reduce::<Notes>(query), 1);
    }

    /// Regression: the query failed, and the view could be left without tables.
    #[test]
    fn a_successor_engine_may_open_during_a_rebuild() {
        let _running = lock(&RUNNING);
        // Without mappings, the swap is the first to meet the dropped tables.
        for first in [UNMAPPED, NOTES] {
            let db = TestDatabase::open::<Note>();
            overwrite(&db, 0);
            check(&db, AccessPolicy::UpdateBefore, 0);
            overwrite(&db, first);
            let outdated = db.clone();
            *lock(&REBUILD_HOOK) = Some(Box::new(move || drop(outdated.successor::<Note>())));
            let keys = db.keys(&Notes, AccessPolicy::UpdateBefore);
            assert!(keys.into_iter().eq(first..(first + NOTES).min(UNMAPPED)));
            overwrite(&db, 5);
            check(&db, AccessPolicy::UpdateBefore, 5);
        }
    }

    #[test]
    fn stale_reads_use_the_old_index_during_a_rebuild() {
        let _running = lock(&RUNNING);
        let db = TestDatabase::open::<Note>();
        overwrite(&db, 0);
        check(&db, AccessPolicy::UpdateBefore, 0);
        let tables = || {
            let snapshot = db.store.snapshot().unwrap();
            let tables = snapshot.tables().map(|(name, _)| name.to_owned());
            tables.collect::<Vec<_>>()
        };
        let first_tables = tables();
        for round in 1..4 {
            let (before, now) = ((round - 1) * NOTES, round * NOTES);
            let held = db.store.snapshot().unwrap();
            overwrite(&db, now);
            let before_renewal = tables();
            REFUSED.store(now + NOTES - 1, Ordering::Relaxed);
            assert!(db.query(&Notes, AccessPolicy::UpdateBefore).is_err());
            REFUSED.store(u64::MAX, Ordering::Relaxed);
            assert_eq!(tables(), before_renewal);
            let queried = db.clone();
            *lock(&REBUILD_HOOK) = Some(Box::new(move || {
                check(&queried, AccessPolicy::NoUpdate, before);
            }));
            check(&db, AccessPolicy::UpdateBefore, now);
            assert!(lock(&REBUILD_HOOK).is_none());
            check(&db, AccessPolicy::NoUpdate, now);
            assert_ne!(tables(), before_renewal);
            assert_eq!(tables().len(), first_tables.len());
            let view = db.view(&Notes.view_name()).unwrap();
            let mut query = view.select(&held, None, Sort::Ascending, None).unwrap();
            let found = view.mappings(&held, &mut query, &mut PageCapacity::unlimited(), |_| {
                Ok(Some(0))
            });
            assert_eq!(found.unwrap().len() as u64, NOTES);
        }
    }
}
