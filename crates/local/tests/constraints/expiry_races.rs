//! Tests of documents that expire within a transaction. A deserializer, which plans call, delays it.

use std::cell::Cell;

use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::schema::Ref;
use bonsaidb_core::transaction::Transact;
use serde::{Deserialize, Serialize};

use super::*;

thread_local! {
    /// Runs once, when this thread deserializes [`TRIGGER`].
    static HOOK: Cell<Option<Box<dyn FnOnce()>>> = Cell::default();
}

const TRIGGER: u32 = 99;

#[derive(Schema)]
#[schema(name = "leases", collections = [Lease, Task])]
struct Leases;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "leases")]
#[index(holder, unique)]
struct Lease {
    #[serde(deserialize_with = "hooked")]
    holder: u32,
    #[expires]
    until: SystemTime,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
struct Task {
    #[serde(deserialize_with = "hooked")]
    number: u32,
    #[references(on_delete = cascade)]
    lease: Option<Ref<Lease>>,
}

fn hooked<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<u32, D::Error> {
    let number = u32::deserialize(deserializer)?;
    if number == TRIGGER
        && let Some(hook) = HOOK.take()
    {
        hook();
    }
    Ok(number)
}

const fn lease(holder: u32, until: SystemTime) -> Lease {
    Lease { holder, until }
}

fn task(number: u32, lease: Option<u64>) -> Task {
    Task {
        number,
        lease: lease.map(Ref::new),
    }
}

/// Stores lease 1. The hook waits until it has expired, and then runs `event` on another thread.
fn expire_in_plan(db: &Database, event: fn(&Database)) {
    apply(
        db,
        [put(
            1,
            &lease(1, SystemTime::now() + Duration::from_secs(1)),
        )],
    )
    .unwrap();
    let db = db.clone();
    HOOK.set(Some(Box::new(move || {
        wait_until(|| ids::<Lease>(&db).is_empty());
        std::thread::spawn(move || event(&db)).join().unwrap();
    })));
}

#[track_caller]
fn assert_not_extended(db: &Database) {
    let extended = Lease::update_fields(&1, db, |l| l.until.set(future()) & l.holder.set(TRIGGER));
    assert!(
        matches!(extended, Err(Error::DocumentNotFound(..))),
        "{extended:?}"
    );
}

#[test]
fn an_extension_fails_after_a_closure_has_relied_on_the_expiry() {
    let db = open::<Leases>(in_memory());
    let _paused = pause_deletions(&db);
    expire_in_plan(&db, |db| {
        db.transact(|tx| {
            assert!(!Lease::find(tx).exists()?);
            Ok(lease(2, future()).push_into(tx)?)
        })
        .unwrap();
    });
    assert_not_extended(&db);
}

#[test]
fn an_extension_does_not_survive_a_deletion_by_filter() {
    let db = open::<Leases>(in_memory());
    let _paused = pause_deletions(&db);
    expire_in_plan(&db, |db| assert_eq!(Lease::find(db).delete().unwrap(), 0));
    assert_not_extended(&db);
}

#[test]
fn an_extension_fails_after_a_path_has_relied_on_the_expiry() {
    fn mark_orphans(db: &impl bonsaidb_core::connection::Connection) -> Result<u64, Error> {
        Task::find(db)
            .filter(|t| !t.lease.target().exists())
            .update(|t| t.number.set(1))
    }
    let events: [fn(&Database); 2] = [
        |db| assert_eq!(db.transact(|tx| mark_orphans(tx)).unwrap(), 1),
        |db| assert_eq!(mark_orphans(db).unwrap(), 1),
    ];
    for event in events {
        let db = open::<Leases>(in_memory());
        let _paused = pause_deletions(&db);
        apply(
            &db,
            [put(1, &lease(1, future())), put(1, &task(0, Some(1)))],
        )
        .unwrap();
        expire_in_plan(&db, event);
        assert_not_extended(&db);
    }
}

#[test]
fn an_extension_fails_once_a_long_cascade_has_begun() {
    const TASKS: usize = 10_000;
    let db = open::<Leases>(in_memory().memory_bytes(8 << 20));
    apply(&db, [put(1, &lease(1, future()))]).unwrap();
    Task::push_all((0..TASKS).map(|_| task(0, Some(1))), &db).unwrap();
    expire_in_plan(&db, |db| wait_until(|| stored::<Task>(db) < TASKS));
    assert_not_extended(&db);
}

/// Adds a task if lease 1 exists, and returns whether it did.
fn work_under_lease(db: &Database, by_query: bool, reference: Option<u64>) -> Result<bool, Error> {
    db.transact(|tx| {
        let exists = if by_query {
            Lease::find(tx).exists()?
        } else {
            Lease::get(&1, tx)?.is_some()
        };
        if exists {
            task(TRIGGER, reference).push_into(tx)?;
        }
        Ok(exists)
    })
}

#[test]
fn a_closure_runs_again_if_its_target_expires_in_the_commit() {
    for by_query in [false, true] {
        let db = open::<Leases>(in_memory());
        let _paused = pause_deletions(&db);
        expire_in_plan(&db, |_| ());
        assert!(!work_under_lease(&db, by_query, Some(1)).unwrap());
        refused(
            db.transact(|tx| Ok(task(0, Some(1)).push_into(tx)?)),
            "does not exist",
        );
    }
}

#[test]
fn closures_see_an_expiry_in_their_commit_order() {
    for by_query in [false, true] {
        let db = open::<Leases>(in_memory());
        let _paused = pause_deletions(&db);
        expire_in_plan(&db, |db| {
            db.transact(|tx| {
                assert!(!Lease::find(tx).exists()? && !Task::find(tx).exists()?);
                Ok(task(0, None).push_into(tx)?)
            })
            .unwrap();
        });
        assert!(!work_under_lease(&db, by_query, None).unwrap());
    }
}

#[test]
fn the_queries_of_a_closure_omit_what_it_has_expired() {
    let db = open::<Leases>(in_memory());
    apply(&db, [put(1, &lease(1, future()))]).unwrap();
    let holders = db.transact(|tx| {
        tx.get_mut::<Lease>(&1)?.until = past();
        lease(2, future()).push_into(tx)?;
        Lease::find(tx).select(|l| l.holder).rows()
    });
    assert_eq!(holders.unwrap(), [2]);
}

#[test]
fn own_writes_expire_by_the_time_of_the_snapshot_in_all_reads() {
    let db = open::<Leases>(in_memory());
    let seen = db.transact(|tx| {
        Lease::get(&1, tx)?;
        let soon = Duration::from_millis(20);
        lease(1, SystemTime::now() + soon).insert_into(&1, tx)?;
        std::thread::sleep(2 * soon);
        Ok((Lease::get(&1, tx)?.is_some(), Lease::find(tx).count()?))
    });
    assert_eq!(seen.unwrap(), (true, 1));
}

#[test]
fn a_document_that_is_written_expired_holds_no_unique_key() {
    let db = open::<Leases>(in_memory());
    Lease::push_all([past(), future(), past()].map(|until| lease(1, until)), &db).unwrap();
    lease(1, past()).push_into(&db).unwrap();
    let error = lease(1, future()).push_into(&db).unwrap_err().error;
    assert!(matches!(error, Error::UniqueKeyViolation { .. }));
    assert_eq!(ids::<Lease>(&db), [2]);
    assert_eq!(db.verify().unwrap(), []);
}
