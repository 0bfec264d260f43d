//! Live queries: which writes wake them, what they cost, and how they end.

use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use bonsaidb_core::Error;
use bonsaidb_core::admin::PermissionGroup;
use bonsaidb_core::connection::{Connection, IdentityReference, StorageConnection};
use bonsaidb_core::find::{Find, Findable, LiveQuery};
use bonsaidb_core::internal::request::Service;
use bonsaidb_core::internal::request::change::{Change, ChangeRequest, Subject};
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use serde::{Deserialize, Serialize};

const NOW: Duration = Duration::ZERO;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
#[index(team)]
struct Bug {
    team: u32,
    title: String,
}

fn bug(team: u32) -> Bug {
    Bug {
        team,
        title: String::new(),
    }
}

fn open() -> (Storage, Database) {
    let configuration = StorageConfiguration::default().memory_only();
    let storage = Storage::open(configuration.with_schema::<Bug>().unwrap()).unwrap();
    let db = storage.create_database::<Bug>("bugs", false).unwrap();
    (storage, db)
}

/// Returns the live count of an empty team, after its first result.
fn count_of(db: &Database, team: u32) -> LiveQuery<'_, u64> {
    let mut live = Bug::find(db)
        .filter(|b| b.team.eq(team))
        .watch_with(Find::count);
    assert_eq!(live.next().unwrap().unwrap(), 0);
    live
}

/// Returns the number of times that a listener has begun to wait.
fn waits(db: &Database) -> u64 {
    db.access().engine.waiters.registrations()
}

/// Runs `event` while `live` waits, and returns its next result.
fn next_after(
    db: &Database,
    live: &mut LiveQuery<'_, u64>,
    event: impl FnOnce(),
) -> Result<u64, Error> {
    let (before, begun, limit) = (waits(db), Instant::now(), Duration::from_secs(50));
    let next = thread::scope(|scope| {
        let next = scope.spawn(|| live.next_timeout(limit));
        while waits(db) == before {
            thread::yield_now();
        }
        thread::sleep(Duration::from_millis(50));
        event();
        next.join().unwrap()
    });
    assert!(begun.elapsed() < limit, "the listener was not woken");
    next.map(Option::unwrap)
}

#[test]
fn a_flow_of_unrelated_writes_wakes_no_listener() {
    let (_storage, db) = open();
    let runs = AtomicU64::new(0);
    let mut live = Bug::find(&db)
        .filter(|b| b.team.eq(1) & b.title.eq(""))
        .watch_with(|query| {
            runs.fetch_add(1, Ordering::Relaxed);
            query.count()
        });
    live.next().unwrap().unwrap();
    let count = next_after(&db, &mut live, || {
        let mut busy = Bug {
            title: "x".into(),
            ..bug(1)
        }
        .push_into(&db)
        .unwrap();
        for number in 0..1_000 {
            busy.contents.title = number.to_string();
            busy.update(&db).unwrap();
            bug(2).push_into(&db).unwrap().delete(&db).unwrap();
            db.set_key("key", &number).execute().unwrap();
        }
        bug(1).push_into(&db).unwrap();
    });
    assert_eq!((count.unwrap(), runs.load(Ordering::Relaxed)), (1, 2));
    assert!(waits(&db) <= 3, "two long polls, and one wake-up");
}

#[test]
fn a_document_that_only_the_query_saw_is_a_change() {
    let (_storage, db) = open();
    let mut live = Bug::find(&db).filter(|b| b.team.eq(1)).watch_with(|query| {
        let brief = bug(1).push_into(&db).unwrap();
        let count = query.count();
        brief.delete(&db).and(count)
    });
    for _ in 0..100 {
        assert_eq!(live.next_timeout(NOW).unwrap(), Some(1));
    }
}

#[test]
fn a_burst_gives_one_result() {
    let (_storage, db) = open();
    let mut live = count_of(&db, 1);
    for _ in 0..100 {
        bug(1).push_into(&db).unwrap();
    }
    assert_eq!(live.next_timeout(NOW).unwrap(), Some(100));
    assert_eq!(live.next_timeout(Duration::from_millis(20)).unwrap(), None);
}

#[test]
fn a_gap_in_the_recording_counts_as_a_change() {
    let (_storage, db) = open();
    let mut live = count_of(&db, 1);
    let count = next_after(&db, &mut live, || {
        db.access().engine.store.stop_recording();
        bug(1).push_into(&db).unwrap();
    });
    assert_eq!(count.unwrap(), 1);
}

#[test]
fn an_unreadable_document_is_an_error_until_it_is_mended() {
    let (_storage, db) = open();
    let mut live = count_of(&db, 1);
    let header = db.collection::<Bug>().push_bytes(b"junk".to_vec()).unwrap();
    live.next_timeout(NOW).unwrap_err();
    assert_eq!(live.next_timeout(NOW).unwrap(), None);
    bug(1).overwrite_into(&header.id, &db).unwrap();
    assert_eq!(live.next_timeout(NOW).unwrap(), Some(1));
}

#[test]
fn deleting_or_closing_ends_a_live_query() {
    let events: [fn(Storage); 2] = [
        |storage| storage.delete_database("bugs").unwrap(),
        |storage| storage.close().unwrap(),
    ];
    for event in events {
        let (storage, db) = open();
        let mut live = count_of(&db, 1);
        next_after(&db, &mut live, || event(storage)).unwrap_err();
        assert!(live.next().is_none());
    }
}

#[test]
fn revoking_the_permission_ends_a_live_query() {
    let (storage, _) = open();
    let user = storage.create_user("ada").unwrap();
    let group =
        PermissionGroup::named("all").with_group_ids([Statement::allow_all_for_any_resource()]);
    let group = group.push_into(&storage.admin()).unwrap().header.id;
    storage.add_permission_group_to_user(user, group).unwrap();
    let ada = storage
        .assume_identity(IdentityReference::user("ada").unwrap())
        .unwrap();
    let db = ada.database::<Bug>("bugs").unwrap();
    let mut live = count_of(&db, 1);
    let next = next_after(&db, &mut live, || {
        storage
            .remove_permission_group_from_user(user, group)
            .unwrap();
    });
    assert!(matches!(next, Err(Error::PermissionDenied(_))), "{next:?}");
    assert!(live.next().is_none());
}

#[test]
fn the_subscriptions_of_a_session_have_a_quota() {
    let (_storage, db) = open();
    let limited = db
        .with_effective_permissions(Permissions::allow_all())
        .unwrap();
    let long = |db, letter: &str| {
        Bug::find(db)
            .filter(|b| b.title.ne(letter.repeat(600_000)))
            .watch_with(Find::count)
    };
    let mut first = long(&limited, "a");
    first.next().unwrap().unwrap();
    let count = next_after(&db, &mut first, || {
        assert!(matches!(
            long(&limited, "b").next(),
            Some(Err(Error::LimitExceeded(_)))
        ));
        long(&db, "b").next().unwrap().unwrap();
        bug(1).push_into(&db).unwrap();
    });
    assert_eq!(count.unwrap(), 1);
    // An idle subscription makes room, and its listener runs its query again.
    long(&limited, "b").next().unwrap().unwrap();
    assert_eq!(first.next_timeout(NOW).unwrap(), Some(1));
}

#[test]
fn a_costly_filter_of_a_session_counts_as_changed() {
    let (_storage, db) = open();
    let limited = db
        .with_effective_permissions(Permissions::allow_all())
        .unwrap();
    let mut lives = [&limited, &db].map(|db| {
        let absent = (0..2_000).fold(Bug::find(db), |query, n| {
            query.filter(|b| !b.title.contains(n.to_string()))
        });
        let mut live = absent
            .filter(|b| b.title.contains("y"))
            .watch_with(|_| Ok(()));
        live.next().unwrap().unwrap();
        live
    });
    Bug::push_all(
        vec![
            Bug {
                team: 1,
                title: "x".repeat(1_000)
            };
            100
        ],
        &db,
    )
    .unwrap();
    assert_eq!(
        lives.each_mut().map(|live| live.next_timeout(NOW).unwrap()),
        [Some(()), None]
    );
}

#[cfg(feature = "shards")]
#[test]
fn every_shard_wakes_a_live_query() {
    let (storage, _) = open();
    let db = storage
        .create_sharded_database::<Bug>("split", 3, false)
        .unwrap();
    let mut live = count_of(&db, 1);
    for id in 1..=12 {
        let count = next_after(&db, &mut live, || {
            bug(1).insert_into(&id, &db).unwrap();
        });
        assert_eq!(count.unwrap(), id);
        bug(2).insert_into(&(100 + id), &db).unwrap();
        assert_eq!(live.next_timeout(NOW).unwrap(), None);
    }
    next_after(&db, &mut live, || storage.delete_database("split").unwrap()).unwrap_err();
}

#[cfg(feature = "async")]
#[test]
fn a_thousand_async_listeners_share_one_thread_and_wake_by_team() {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime
        .max_blocking_threads(1)
        .enable_time()
        .build()
        .unwrap();
    let (_storage, blocking) = open();
    runtime.block_on(async {
        let (sender, mut results) = tokio::sync::mpsc::unbounded_channel();
        for number in 0..1_000 {
            let (db, sender, team) = (blocking.to_async(), sender.clone(), number % 100);
            tokio::spawn(async move {
                let mut live = Bug::find_async(&db)
                    .filter(|b| b.team.eq(team) & b.title.ne(number.to_string()))
                    .watch();
                while let Some(Ok(bugs)) = live.next().await {
                    sender.send((team, bugs.len())).unwrap();
                }
            });
        }
        for _ in 0..1_000 {
            assert_eq!(results.recv().await.unwrap().1, 0);
        }
        for team in 0..20 {
            bug(team).push_into(&blocking).unwrap();
            for _ in 0..10 {
                assert_eq!(results.recv().await.unwrap(), (team, 1));
            }
        }
        assert!(waits(&blocking) <= 2 * (1_000 + 200));
    });
}

#[test]
fn a_write_that_changes_nothing_wakes_no_listener() {
    let (_storage, db) = open();
    let mut live = count_of(&db, 1);
    for expected in [Some(1), None] {
        bug(1).overwrite_into(&7, &db).unwrap();
        assert_eq!(live.next_timeout(NOW).unwrap(), expected);
    }
}

#[test]
fn each_subject_wakes_its_long_poll() {
    let (_storage, db) = open();
    let position = |request: ChangeRequest| {
        Change::try_from(db.call(request.into()).unwrap())
            .unwrap()
            .position
    };
    let push: fn(&Database) = |db| _ = bug(1).push_into(db).unwrap();
    let set_key: fn(&Database) = |db| _ = db.set_key("key", &1).execute().unwrap();
    let transactions = ChangeRequest::transactions(0, None).subject;
    for (subject, write) in [
        (transactions, push),
        (Subject::Database, push),
        (Subject::Keys, set_key),
    ] {
        let mut request = ChangeRequest::new(subject);
        let seen = position(request.clone());
        request.after = Some(seen);
        assert_eq!(
            position(request.clone().waiting(Duration::from_millis(5))),
            seen
        );
        let before = waits(&db);
        thread::scope(|scope| {
            let next = scope.spawn(|| position(request.waiting(Duration::MAX)));
            while waits(&db) == before {
                thread::yield_now();
            }
            write(&db);
            assert_ne!(next.join().unwrap(), seen);
        });
    }
}

#[test]
fn a_limited_page_of_one_collection_ends_at_its_last_transaction() {
    let (_storage, db) = open();
    for team in 0..3 {
        bug(team).push_into(&db).unwrap();
    }
    let mut request = ChangeRequest::new(Subject::Transactions {
        collection: Some(Bug::collection_name()),
        limit: 2,
    });
    for expected in [2, 1, 0] {
        let change = Change::try_from(db.call(request.clone().into()).unwrap()).unwrap();
        assert_eq!(
            (change.executed.len(), change.discontinuity),
            (expected, None)
        );
        request.after = Some(change.position);
    }
}

#[test]
fn a_live_query_and_a_change_feed_move_to_a_thread_without_their_handle() {
    let (_storage, db) = open();
    let (mut live, mut feed) = {
        let handle = db.clone();
        (Bug::find(&handle).watch(), handle.changes().unwrap())
    };
    assert!(live.next().unwrap().unwrap().is_empty());
    let reader = std::thread::spawn(move || (live.next().unwrap(), feed.next_change()));
    bug(1).push_into(&db).unwrap();
    let (bugs, executed) = reader.join().unwrap();
    assert_eq!(bugs.unwrap().len(), 1);
    assert_eq!(
        Some(executed.unwrap().id),
        db.last_transaction_id().unwrap()
    );
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "fixes")]
struct Fix {
    #[references(unchecked)]
    bug: Ref<Bug>,
}

#[derive(Schema)]
#[schema(name = "tracker", collections = [Bug, Fix])]
struct Tracker;

#[test]
fn a_changed_target_gives_a_new_result() {
    for shards in [1, 3] {
        let configuration = StorageConfiguration::default().memory_only();
        let storage = Storage::open(configuration.with_schema::<Tracker>().unwrap()).unwrap();
        let db = match shards {
            1 => storage.create_database::<Tracker>("bugs", false),
            _ => storage.create_sharded_database::<Tracker>("bugs", shards, false),
        };
        let db = db.unwrap();
        let mut target = bug(1).push_into(&db).unwrap();
        let bug = Ref::from(&target);
        Fix { bug }.push_into(&db).unwrap();
        let mut live = Fix::find(&db).watch_with(|q| q.include(|f| f.bug).documents());
        let mut teams = || {
            let fixes = live.next_timeout(NOW).unwrap()?;
            Some(fixes[0].1.as_ref().map(|bug| bug.contents.team))
        };
        assert_eq!(teams(), Some(Some(1)));
        // The first change comes before the target is watched.
        for team in [2, 3] {
            target.contents.team = team;
            target.update(&db).unwrap();
            assert_eq!([teams(), teams()], [Some(Some(team)), None]);
        }
        target.delete(&db).unwrap();
        assert_eq!([teams(), teams()], [Some(None), None]);
    }
}
