//! The cost heuristic for a lazily updated view that has fallen behind: apply its backlog of changes incrementally, or
//! rebuild it from all documents.
//!
//! A view rescans when that is cheaper, or when it is so far behind that the log is not retained for it. Stale reads
//! use the old index until the [rebuild](super::rebuild) replaces it.

use bonsaidb_store::Snapshot;

use crate::context::Context;
use crate::documents::Collection;
use crate::documents::change_log::{self, ChangePosition};
use crate::index::{Index, ROUND_DOCUMENTS_MAX};
use crate::tables::has_at_most;
use crate::views::{State, ViewIndex};
use crate::{Error, Result};

/// The cost of one incremental update, in rebuilt documents. Updates are random writes through the WAL and a memtable;
/// a rebuild also has to free the old rows.
const REBUILDS_PER_CHANGE: usize = 4;
/// The number of changes that are retained for a view even in a small collection.
const RETAINED_CHANGES_MIN: usize = 16_384;

/// Returns the first change that a lazy view needs. Schedules a rescan instead if its backlog is as large as the
/// collection.
pub fn first_change_needed(
    index: &ViewIndex,
    context: &Context,
    collection: &Collection,
) -> Result<Option<ChangePosition>> {
    let snapshot = context.store.snapshot()?;
    let mut state = index.state(&snapshot)?;
    if let Some(behind) = &state
        && is_far_behind(index, context, &snapshot, collection, behind)?
    {
        state = schedule_rescan(index, context)?;
    }
    Ok(state.map(|state| state.cursor.next_change))
}

/// Restarts the cursor, unless an update is running. Returns the stored state.
fn schedule_rescan(index: &ViewIndex, context: &Context) -> Result<Option<State>> {
    let flight = index.updates.try_begin();
    let snapshot = context.store.snapshot()?;
    let state = index.state(&snapshot)?;
    let (Some(_), Some(stored)) = (&flight, &state) else {
        return Ok(state);
    };
    let (restarted, entries) = (stored.clone().rescan(&snapshot), index.tables()?.entries);
    context.store.derive(|plan| {
        // After a rename, the state is that of the successor's instance, which has a flight of its own.
        plan.guard(index.states, &index.state_key);
        if !plan.has_table(entries) {
            return Ok::<_, Error>(state.clone());
        }
        plan.put(index.states, index.state_key.clone(), restarted.encode());
        Ok(Some(restarted.clone()))
    })
}

fn is_far_behind(
    index: &ViewIndex,
    context: &Context,
    snapshot: &Snapshot,
    collection: &Collection,
    state: &State,
) -> Result<bool> {
    if state.cursor.is_at_start() {
        return Ok(true); // A full scan is due anyway.
    }
    let change_count = context.change_count();
    if !index.schedule.is_count_due(change_count) {
        return Ok(false);
    }
    let changes = backlog(index, snapshot, collection, state)?;
    index.schedule.record_count(change_count, changes);
    Ok(changes >= RETAINED_CHANGES_MIN && has_at_most(snapshot, collection.documents, changes)?)
}

/// Whether a rebuild is cheaper than applying the backlog of `state`.
pub(super) fn is_rebuild_cheaper(
    index: &ViewIndex,
    snapshot: &Snapshot,
    collection: &Collection,
    state: &State,
) -> Result<bool> {
    let changes = backlog(index, snapshot, collection, state)?;
    if index.follows_writes() && changes <= ROUND_DOCUMENTS_MAX {
        return Ok(false);
    }
    let documents_max = changes.saturating_mul(REBUILDS_PER_CHANGE);
    has_at_most(snapshot, collection.documents, documents_max)
}

/// Counts the changes that can affect the view, and that it has yet to apply.
fn backlog(
    index: &ViewIndex,
    snapshot: &Snapshot,
    collection: &Collection,
    state: &State,
) -> Result<usize> {
    let from = state.cursor.next_change;
    change_log::count_affecting(snapshot, collection.changes, from, &index.fields)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use bonsaidb_core::connection::AccessPolicy;
    use bonsaidb_core::document::{CollectionDocument, Emit};
    use bonsaidb_core::internal::request::write::Write;
    use bonsaidb_core::schema::{
        Collection, CollectionMapReduce, ReduceResult, View, ViewMapResult, ViewMappedValue,
        ViewSchema,
    };
    use bonsaidb_store::{Plan, Scope};
    use bonsaidb_testkit::disk::Random;
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::testing::{TestDatabase, all};
    use crate::views::reset;

    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes", views = [Notes])]
    struct Note(u32);

    #[derive(Clone, Debug, View, ViewSchema)]
    #[view(collection = Note, key = u32, value = u32, name = "notes")]
    struct Notes;

    impl CollectionMapReduce for Notes {
        fn map<'doc>(&self, record_dirty: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
            record_dirty
                .header
                .emit_key_and_value(record_dirty.contents.0, 1)
        }

        fn reduce(&self, counts: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
            Ok(counts.iter().map(|count| count.value).sum())
        }
    }

    /// Stores a note under each of the first ids.
    fn overwrite(db: &TestDatabase, notes: u64, number: u32) {
        db.overwrite((0..notes).map(|id| (id, Note(number))));
    }

    fn changes_kept(db: &TestDatabase) -> usize {
        let snapshot = db.store.snapshot().unwrap();
        let collection = db.collection(&Note::collection_name()).unwrap();
        change_log::count(&snapshot, collection.changes, ChangePosition::default()).unwrap()
    }

    /// Regression: a queued trim knew only the indexes of its own engine.
    #[test]
    fn a_predecessor_trims_no_changes_of_its_successor() {
        #[derive(Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "notes")]
        struct Unindexed(u32);

        let predecessor = TestDatabase::open::<Unindexed>();
        let db = predecessor.successor::<Note>();
        db.push([Note(1)]);
        assert_eq!(db.keys(&Notes, AccessPolicy::UpdateBefore), [1]);
        db.push([Note(2)]);
        predecessor.housekeeper.trimmer.trim().unwrap();
        assert_eq!(db.keys(&Notes, AccessPolicy::UpdateBefore), [1, 2]);
    }

    /// Regression: a trim that was under way moved it past changes that the successor's build needed.
    #[test]
    fn a_replaced_instance_leaves_the_cursor_alone() {
        let (outdated, name) = (TestDatabase::open::<Note>(), Notes.view_name());
        overwrite(&outdated, 10, 0);
        outdated.options.jobs.stop();
        let (schematic, store) = (&outdated.schematic, &outdated.store);
        let reset = |plan: &mut Plan<'_>| reset(plan, schematic, &name.collection, Scope::Node);
        store.derive(reset).unwrap();
        let db = outdated.successor::<Note>();
        let state = || db.view(&name).unwrap().state(&store.snapshot().unwrap());
        let before = state().unwrap();
        overwrite(&db, 10, 1);
        let reported = schedule_rescan(outdated.view(&name).unwrap(), &outdated);
        assert_eq!(reported.unwrap(), before);
        assert_eq!(state().unwrap(), before);
    }

    /// Regression: an unqueried lazy view retained the change log forever.
    #[test]
    fn a_view_that_is_far_behind_retains_no_changes_and_rescans() {
        let db = TestDatabase::open::<Note>();
        overwrite(&db, 1_000, 0);
        assert_eq!(db.keys(&Notes, AccessPolicy::UpdateBefore), [0; 1_000]);
        for number in 1..=40 {
            overwrite(&db, 1_000, number);
        }
        for id in 0..10_u64 {
            db.apply(db.deletion::<Note>(&id));
        }
        db.housekeeper.trimmer.trim().unwrap();
        assert_eq!(changes_kept(&db), 0);
        // The old index is still complete.
        assert_eq!(db.keys(&Notes, AccessPolicy::NoUpdate), [0; 1_000]);
        db.push([Note(41)]);
        let mut expected = vec![40; 990];
        expected.push(41);
        assert_eq!(db.keys(&Notes, AccessPolicy::UpdateBefore), expected);
    }

    #[test]
    fn a_view_that_was_never_queried_keeps_no_changes() {
        let db = TestDatabase::open::<Note>();
        for round in 0..5 {
            let notes = (0..RETAINED_CHANGES_MIN / 2).map(|_| Note(round));
            db.push(notes);
            db.housekeeper.trimmer.trim().unwrap();
            assert!(changes_kept(&db) < RETAINED_CHANGES_MIN);
        }
        let found = db.keys(&Notes, AccessPolicy::UpdateBefore);
        assert_eq!(found.len(), RETAINED_CHANGES_MIN / 2 * 5);
        // More documents are deleted than fit in a batch.
        let mut deletion = Write::delete_selected(all(&Notes, AccessPolicy::UpdateBefore));
        db.access().write(&mut deletion).unwrap();
        db.push([Note(7)]);
        db.housekeeper.trimmer.trim().unwrap();
        assert_eq!(changes_kept(&db), 0);
        assert_eq!(db.keys(&Notes, AccessPolicy::UpdateBefore), [7]);
    }

    #[test]
    fn a_rescan_at_any_point_gives_correct_results() {
        let db = TestDatabase::open::<Note>();
        let view = Arc::clone(db.view(&Notes.view_name()).unwrap());
        let mut random = Random::new(1);
        let mut expected = BTreeSet::new();
        for round in 0..300_u32 {
            for _ in 0..random.below(8) {
                let id = random.number() % 20;
                let stored = db.deletion::<Note>(&id);
                if let Some(deletion) = stored.filter(|_| random.chance(50)) {
                    db.apply([deletion]);
                    expected.retain(|(_, of)| *of != id);
                } else {
                    db.overwrite([(id, Note(round))]);
                    expected.retain(|(_, of)| *of != id);
                    expected.insert((round, id));
                }
            }
            if random.chance(50) {
                schedule_rescan(&view, &db).unwrap();
                db.housekeeper.trimmer.trim().unwrap();
            }
            if random.chance(50) {
                let mappings = db.query(&Notes, AccessPolicy::UpdateBefore).unwrap();
                let found = mappings
                    .iter()
                    .map(|(key, id)| (*key, id.deserialize::<u64>().unwrap()));
                assert!(found.eq(expected.iter().copied()), "{round}");
            }
            if random.chance(50) {
                let count = db.reduce::<Notes>(all(&Notes, AccessPolicy::UpdateBefore));
                assert_eq!(count as usize, expected.len(), "{round}");
            }
        }
    }
}
