//! Tests of expiry: writes, background deletion, time types, and changes of the attribute.

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::key::time::{TimestampAsSeconds, TimestampAsWeeks};
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::schema::ExpiryTime;
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::{RestoreOptions, Storage};
use serde::{Deserialize, Serialize};

use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "invites")]
#[index(code, unique)]
struct Invite {
    code: u64,
    #[expires]
    time: SystemTime,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "invites")]
struct Permanent {
    code: u64,
    time: SystemTime,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "invites")]
struct Extended<const HOURS: u32> {
    #[expires(after = HOUR * HOURS)]
    time: SystemTime,
}

const fn invite(code: u64, time: SystemTime) -> Invite {
    Invite { code, time }
}

#[test]
fn writes_treat_an_expired_document_as_absent() {
    let db = open::<Invite>(in_memory());
    let _paused = pause_deletions(&db);
    let mut old = Invite::push_all((1..=5).map(|code| invite(code, past())), &db).unwrap();
    old[0].contents.time = future();
    let check = Operation::check_document_exists::<Invite>(&1).unwrap();
    for result in [old[0].update(&db), old[0].delete(&db), apply(&db, [check])] {
        assert!(
            matches!(result, Err(Error::DocumentNotFound(..))),
            "{result:?}"
        );
    }
    assert_eq!(Invite::by_code(&db).delete_docs().unwrap(), 0);
    assert_eq!(Invite::by_code(&db).with_key(&1).query().unwrap().len(), 0);

    invite(2, future()).insert_into(&1, &db).unwrap(); // The id of one, and the key of another.
    let mut third = invite(3, future()).overwrite_into(&3, &db).unwrap();
    assert_eq!(third.header.revision.id, 0);
    third.contents.code = 4;
    third.update(&db).unwrap();
    refused(invite(4, future()).push_into(&db), "already has `code = 4`");
    assert_eq!((ids::<Invite>(&db), stored::<Invite>(&db)), (vec![1, 3], 3));
    assert_eq!(db.verify().unwrap(), []);
}

#[test]
fn deletions_are_timed_batched_and_in_the_change_feed() {
    let db = open::<Invite>(in_memory());
    invite(0, future()).push_into(&db).unwrap();
    sleep(Duration::from_millis(200)); // The timer now waits for the later time.
    let soon = SystemTime::now() + Duration::from_secs(1);
    Invite::push_all((1..=2_500).map(|code| invite(code, soon)), &db).unwrap();
    wait_until(|| stored::<Invite>(&db) < 2_501);
    assert!(SystemTime::now() >= soon);
    wait_until(|| stored::<Invite>(&db) == 1);
    let executed = db.list_executed_transactions(None, None).unwrap();
    let deleted = executed.iter().map(|one| {
        one.changes
            .documents()
            .unwrap()
            .documents
            .iter()
            .filter(|one| one.deleted)
            .count()
    });
    assert_eq!(deleted.collect::<Vec<_>>(), [0, 0, 1_000, 1_000, 500]);
}

#[test]
fn a_document_that_is_renewed_during_the_deletions_survives() {
    let db = open::<Invite>(in_memory());
    for _ in 0..10 {
        apply(&db, (0..300).map(|id| put(id, &invite(id, past())))).unwrap();
        for id in (0..300).step_by(2) {
            apply(&db, [put(id, &invite(id, future()))]).unwrap();
        }
        wait_until(|| stored::<Invite>(&db) <= 150);
        assert_eq!(ids::<Invite>(&db), (0..300).step_by(2).collect::<Vec<_>>());
    }
}

#[test]
fn the_attribute_can_be_added_changed_and_removed() {
    let folder = tempfile::tempdir().unwrap();
    let times = [past() - HOUR * 4, past() - HOUR * 2, past(), future()];
    Permanent::push_all(
        (0..)
            .zip(times)
            .map(|(code, time)| Permanent { code, time }),
        &open::<Permanent>(on_disk(&folder)),
    )
    .unwrap();
    // No index can be built here.
    assert_eq!(
        ids::<Invite>(&open::<Invite>(on_disk(&folder).read_only())),
        [4]
    );

    let db = open::<Extended<4>>(on_disk(&folder));
    assert_eq!(ids::<Permanent>(&db), [2, 3, 4]);
    wait_until(|| stored::<Permanent>(&db) == 3);
    drop(db);
    assert_eq!(
        ids::<Permanent>(&open::<Extended<2>>(on_disk(&folder).read_only())),
        [3, 4]
    );
    let db = open::<Extended<2>>(on_disk(&folder));
    wait_until(|| stored::<Permanent>(&db) == 2);
    drop(db);

    let db = open::<Permanent>(on_disk(&folder));
    apply(
        &db,
        [put(
            1,
            &Permanent {
                code: 0,
                time: times[0],
            },
        )],
    )
    .unwrap();
    assert_eq!(ids::<Permanent>(&db), [1, 3, 4]);
    assert_eq!(db.verify().unwrap(), []);
}

#[test]
fn an_unreadable_document_is_kept_and_stops_no_deletion() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Permanent>(on_disk(&folder));
    db.collection::<Permanent>()
        .push_bytes(b"junk".to_vec())
        .unwrap();
    Permanent {
        code: 0,
        time: past(),
    }
    .push_into(&db)
    .unwrap();
    drop(db);
    let db = open::<Extended<0>>(on_disk(&folder));
    wait_until(|| stored::<Permanent>(&db) == 1);
    assert!(db.collection::<Permanent>().get(&1).unwrap().is_some());
}

#[test]
fn restored_documents_expire() {
    let folder = tempfile::tempdir().unwrap();
    let storage = Storage::open(
        on_disk(folder.path().join("data"))
            .with_schema::<Invite>()
            .unwrap(),
    )
    .unwrap();
    let (db, backup) = (
        storage.create_database::<Invite>("a", false).unwrap(),
        folder.path().join("backup"),
    );
    let paused = pause_deletions(&db);
    Invite::push_all([invite(1, past()), invite(2, future())], &db).unwrap();
    storage.backup(&backup).unwrap();
    storage
        .restore_with(
            &backup,
            &RestoreOptions::default().only("a").rename("a", "b"),
        )
        .unwrap();
    let restored = storage.database::<Invite>("b").unwrap();
    assert_eq!(
        (ids::<Invite>(&restored), stored::<Invite>(&restored)),
        (vec![2], 2)
    );
    drop(paused);
    wait_until(|| stored::<Invite>(&restored) == 1);
}

#[test]
fn extreme_times_neither_wrap_nor_panic() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "times")]
    struct Any {
        #[expires(after = HOUR)]
        time: Nanos,
    }

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Nanos(Option<i128>);

    impl ExpiryTime for Nanos {
        fn unix_nanos(&self) -> Option<i128> {
            self.0
        }
    }

    let expired = [
        Some(i128::MIN),
        (SystemTime::UNIX_EPOCH - HOUR * 2).unix_nanos(),
        Timestamp::MIN.unix_nanos(),
        TimestampAsSeconds::from_representation(i64::MIN).unix_nanos(),
        TimestampAsWeeks::from_representation(i32::MIN).unix_nanos(),
    ];
    let live = [
        Some(i128::MAX),
        Timestamp::MAX.unix_nanos(),
        TimestampAsSeconds::now().unix_nanos(),
        TimestampAsSeconds::from_representation(i64::MAX).unix_nanos(),
    ];
    let db = open::<Any>(in_memory());
    Any::push_all(
        live.into_iter()
            .chain(expired)
            .map(|time| Any { time: Nanos(time) }),
        &db,
    )
    .unwrap();
    assert_eq!(ids::<Any>(&db), [1, 2, 3, 4]);
    wait_until(|| stored::<Any>(&db) == 4);
}

#[test]
fn closures_and_writes_by_filter_omit_expired_documents() {
    let db = open::<Invite>(in_memory());
    let _paused = pause_deletions(&db);
    invite(1, past()).push_into(&db).unwrap();
    assert_eq!(
        Invite::find(&db).update(|i| i.time.set(future())).unwrap(),
        0
    );
    assert_eq!(
        Invite::find(&db).filter(|i| i.id().eq(1)).delete().unwrap(),
        0
    );
    db.transact(|tx| {
        assert_eq!((Invite::get(&1, tx)?, Invite::find(tx).count()?), (None, 0));
        Ok(invite(1, future()).insert_into(&1, tx)?)
    })
    .unwrap();
    assert_eq!(ids::<Invite>(&db), [1]);
}
