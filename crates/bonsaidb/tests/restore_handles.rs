//! Tests of handles, live queries, subscribers and feeds while a restore replaces their database.
//!
//! Regression: they failed with `DatabaseNotFound`, although the database existed.

use std::thread;
use std::time::{Duration, Instant};

use bonsaidb::client::BlockingClient;
use bonsaidb::core::Error;
use bonsaidb::core::connection::ChangesError;
use bonsaidb::core::find::Find;
use bonsaidb::core::keyvalue::KeyValue;
use bonsaidb::core::permissions::Permissions;
use bonsaidb::core::pubsub::{PubSub, Subscriber};
use bonsaidb::local::RestoreOptions;
use bonsaidb::prelude::*;
use bonsaidb::server::{Server, ServerConfiguration};
use serde::{Deserialize, Serialize};
use tempfile::{TempDir, tempdir};
use tokio::runtime::Runtime;

const MOMENT: Duration = Duration::from_millis(50);
const TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note {
    number: u64,
}

fn open() -> Storage {
    let configuration = StorageConfiguration::default().memory_only();
    Storage::open(configuration.with_schema::<Note>().unwrap()).unwrap()
}

/// Creates a database with one note and one entry, and backs it up.
fn create(storage: &Storage, shards: u16) -> (Database, TempDir) {
    let db = storage
        .create_sharded_database::<Note>("notes", shards, false)
        .unwrap();
    Note::default().push_into(&db).unwrap();
    db.set_numeric_key("key", 1_u64).execute().unwrap();
    let backup = tempdir().unwrap();
    storage.backup(backup.path()).unwrap();
    (db, backup)
}

fn replace(storage: &Storage, backup: &TempDir) {
    let options = RestoreOptions::default().only("notes").replace();
    storage.restore_with(backup.path(), &options).unwrap();
}

/// Takes the steps of a restore up to the deletion.
fn begin_restore(storage: &Storage) {
    let admin = storage.admin();
    admin
        .with_key_namespace("_restore")
        .set_binary_key("notes", b"{}")
        .execute()
        .unwrap();
    admin.compact_key_value_store().unwrap();
    storage.delete_database("notes").unwrap();
}

/// Returns the result of `wait`, which `event` has to wake.
fn woken<T: Send>(wait: impl FnOnce() -> T + Send, event: impl FnOnce()) -> T {
    thread::scope(|scope| {
        let waiting = scope.spawn(wait);
        thread::sleep(MOMENT);
        event();
        let begun = Instant::now();
        let result = waiting.join().unwrap();
        assert!(begun.elapsed() < TIMEOUT / 2);
        result
    })
}

fn continues(db: &(impl Connection + KeyValue + PubSub), storage: &Storage, backup: &TempDir) {
    let subscriber = db.create_subscriber().unwrap();
    subscriber.subscribe_to(&"topic").unwrap();
    let mut live = Note::find(db).watch_with(Find::count);
    let mut next = || live.next_timeout(TIMEOUT).unwrap();
    assert_eq!(next(), Some(1));
    for is_slow in [false, true] {
        assert_eq!(
            woken(&mut next, || _ = Note::default().push_into(db).unwrap()),
            Some(2)
        );
        db.set_numeric_key("key", 2_u64).execute().unwrap();
        let restore = || {
            if is_slow {
                begin_restore(storage);
                assert!(Note::get(&1, db).unwrap_err().is_unavailable());
                assert!(
                    storage
                        .database::<Note>("notes")
                        .unwrap_err()
                        .is_unavailable()
                );
                assert!(db.get_key("key").query().unwrap_err().is_unavailable());
                thread::sleep(MOMENT);
            }
            replace(storage, backup);
        };
        assert_eq!(woken(&mut next, restore), Some(1));
        assert_eq!(Note::all(db).stream().unwrap().count(), 1);
        assert_eq!(db.get_key("key").into_u64().unwrap(), Some(1));
        db.publish(&"topic", &()).unwrap();
        subscriber.receiver().receive().unwrap();
    }
    if db.count_shards().unwrap() == 1 {
        let mut feed = db.changes().unwrap();
        let next = woken(|| feed.next_change(), || replace(storage, backup));
        assert!(
            matches!(next, Err(ChangesError::OtherHistory { .. })),
            "{next:?}"
        );
    }
}

#[test]
fn embedded_handles_continue() {
    let runtime = Runtime::new().unwrap();
    for shards in [1, 2] {
        let storage = open();
        let (db, backup) = create(&storage, shards);
        let limited = db
            .with_effective_permissions(Permissions::default())
            .unwrap();
        continues(&db, &storage, &backup);
        assert_eq!(db.verify().unwrap(), []);
        assert!(matches!(
            Note::get(&1, &limited),
            Err(Error::PermissionDenied(_))
        ));

        replace(&storage, &backup);
        let db = db.into_async_with_runtime(runtime.handle().clone());
        runtime.block_on(async {
            Note::default().push_into_async(&db).await.unwrap();
            assert_eq!(Note::all_async(&db).count().await.unwrap(), 2);
        });
    }
}

#[test]
fn the_ids_of_replaced_documents_stay_used() {
    for (saved_shards, shards) in [(1, 1), (2, 2), (1, 2), (2, 1)] {
        let (source, storage) = (open(), open());
        let (_, backup) = create(&source, saved_shards);
        create(&storage, shards);
        let push = || {
            let db = storage.database::<Note>("notes").unwrap();
            [(); 20].map(|()| Note::default().push_into(&db).unwrap().header.id)
        };
        let lost = push();
        replace(&storage, &backup);
        assert!(
            push().iter().all(|id| !lost.contains(id)),
            "{saved_shards} {shards}"
        );
    }
}

#[test]
fn an_exhausted_id_counter_continues_in_its_gap() {
    let storage = open();
    let (db, backup) = create(&storage, 1);
    Note::default().insert_into(&u64::MAX, &db).unwrap();
    assert_eq!(Note::default().push_into(&db).unwrap().header.id, 2);
    replace(&storage, &backup);
    assert_eq!(Note::default().push_into(&db).unwrap().header.id, 3);
}

#[test]
fn clients_continue() {
    let (runtime, folder) = (Runtime::new().unwrap(), tempdir().unwrap());
    let configuration =
        ServerConfiguration::new(folder.path()).default_permissions(Permissions::allow_all());
    let server = runtime
        .block_on(Server::open(configuration.with_schema::<Note>().unwrap()))
        .unwrap();
    let url = runtime.block_on(crate::any_server::listen(&server));
    let (storage, client) = (
        server.as_blocking(),
        BlockingClient::new(url.parse().unwrap()).unwrap(),
    );
    let (_, backup) = create(storage, 1);
    continues(&client.database::<Note>("notes").unwrap(), storage, &backup);
}

#[test]
fn a_deletion_after_a_restore_ends_handles_and_subscribers() {
    let storage = open();
    let (db, backup) = create(&storage, 1);
    let subscriber = db.create_subscriber().unwrap();
    replace(&storage, &backup);
    storage.delete_database("notes").unwrap();
    create(&storage, 1);
    assert!(matches!(
        Note::get(&1, &db),
        Err(Error::DatabaseNotFound(_))
    ));
    assert!(subscriber.receiver().receive().is_err());
}

#[test]
fn a_live_query_keeps_its_timeout_and_ends_with_an_abandoned_restore() {
    let storage = open();
    let (db, _) = create(&storage, 1);
    let mut live = Note::find(&db).watch_with(Find::count);
    live.next().unwrap().unwrap();
    begin_restore(&storage);
    assert_eq!(live.next_timeout(MOMENT).unwrap(), None);
    let ended = woken(
        || live.next_timeout(TIMEOUT),
        || drop(storage.abandon_restores().unwrap()),
    );
    assert!(matches!(ended, Err(Error::DatabaseNotFound(_))));

    // A later database of that name is another one.
    create(&storage, 1);
    let read = Note::get(&1, &db);
    assert!(matches!(read, Err(Error::DatabaseNotFound(_))));
}
