//! Writes that commit between the plan of a transaction and its admission. A deserializer, which plans call, makes them.

use std::cell::Cell;

use super::*;

thread_local! {
/// Runs once, when this thread deserializes the state [`TRIGGER`].
static HOOK: Cell<Option<Box<dyn FnOnce()>>> = Cell::default();
}

const TRIGGER: u32 = 99;

/// The unique index makes a plan deserialize what it writes.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "jobs")]
#[index(state, unique)]
struct Job {
    #[serde(deserialize_with = "hooked")]
    state: u32,
}

fn hooked<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<u32, D::Error> {
    let state = u32::deserialize(deserializer)?;
    if state == TRIGGER
        && let Some(hook) = HOOK.take()
    {
        hook();
    }
    Ok(state)
}

/// Returns a database with job 1. The hook inserts job 2, with a lower state.
fn racing() -> Result<Database> {
    let db = Database::open::<Job>(StorageConfiguration::default().memory_only())?;
    Job { state: 5 }.insert_into(&1, &db)?;
    let other = db.clone();
    HOOK.set(Some(Box::new(move || {
        drop(threads(1, |_| {
            Job { state: 0 }.insert_into(&2, &other).unwrap()
        }));
    })));
    Ok(db)
}

#[test]
fn the_reads_of_a_closure_are_guarded() -> Result<()> {
    for by_query in [false, true] {
        let has_seen = racing()?.transact(|tx| {
            let has_seen = if by_query {
                Job::find(tx).count()? == 2
            } else {
                Job::get(&2, tx)?.is_some()
            };
            tx.get_mut::<Job>(&1)?.state = TRIGGER;
            Ok(has_seen)
        })?;
        assert!(has_seen);
    }
    Ok(())
}

#[test]
fn the_query_of_an_update_is_guarded() -> Result<()> {
    let updated = Job::find(&racing()?)
        .order_by(|j| j.state.asc())
        .limit(1)
        .update_returning(|j| j.state.increment(TRIGGER - 5))?;
    assert_eq!(updated[0].header.id, 2);
    Ok(())
}
