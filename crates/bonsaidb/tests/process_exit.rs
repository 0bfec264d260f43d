//! Tests of key-value durability at process exit, of storages after a fork, and of in-memory storages.

use std::time::Duration;
use std::{env, process, thread};

use bonsaidb::core::keyvalue::{KeyTransaction, KeyValue};
use bonsaidb::local::Database;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use bonsaidb::server::{Server, ServerConfiguration};
use bonsaidb_testkit::process::{is_child, this_test};
use tempfile::tempdir;

#[test]
fn an_acknowledged_key_survives_an_exit_without_closing() {
    if is_child() {
        let db =
            Database::open::<()>(StorageConfiguration::new(env::var("FOLDER").unwrap())).unwrap();
        for _ in 0..100 {
            db.increment_key_by("count", 1_u64).execute().unwrap();
        }
        process::exit(0);
    }
    let folder = tempdir().unwrap();
    for _ in 0..5 {
        assert!(
            this_test()
                .env("FOLDER", folder.path())
                .output()
                .unwrap()
                .status
                .success()
        );
    }
    let db = Database::open::<()>(StorageConfiguration::new(folder.path())).unwrap();
    assert_eq!(db.get_key("count").into_u64().unwrap(), Some(500));
}

#[test]
fn a_late_request_of_a_rate_limiter_leaves_no_counter_without_expiry() {
    let db = Database::open::<()>(StorageConfiguration::default().memory_only()).unwrap();
    let window = Duration::from_millis(20);
    let late = KeyTransaction::new()
        .insert("client", 0_u64, Some(window))
        .increment("client", 1_u64);
    thread::sleep(window * 2);
    db.execute_key_transaction(late).unwrap();
    thread::sleep(window * 2);
    assert_eq!(db.get_key("client").into_u64().unwrap(), None);
}

#[test]
#[cfg(unix)]
fn a_forked_child_gets_errors_and_does_not_hang() {
    use bonsaidb::core::connection::Connection;
    use bonsaidb::core::pubsub::{PubSub, Subscriber};

    bonsaidb_testkit::process::isolated(|| {
        let folder = tempdir().unwrap();
        let db = Database::open::<()>(StorageConfiguration::new(folder.path())).unwrap();
        db.set_key("parent", &1).execute().unwrap();
        let subscriber = db.create_subscriber().unwrap();
        let fork::Fork::Parent(child) = fork::fork().unwrap() else {
            let has_ended = subscriber.receiver().receive().is_err();
            let outcomes = [
                db.set_key("child", &1).execute().map(drop),
                db.storage().close().map_err(Into::into),
            ];
            let names_cause = |outcome: &Result<(), bonsaidb::core::Error>| {
                outcome
                    .as_ref()
                    .is_err_and(|error| error.to_string().contains("fork"))
            };
            drop(db);
            process::exit(i32::from(!(has_ended && outcomes.iter().all(names_cause))));
        };
        assert_eq!(fork::waitpid(child).unwrap(), 0);
        db.set_key("parent", &2).execute().unwrap();
        db.storage().close().unwrap();
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_in_memory_touch_no_file_and_do_not_wait_for_each_other() {
    let folder = tempdir().unwrap();
    let open = || Server::open(ServerConfiguration::new(folder.path().join("db")).memory_only());
    let (first, _second) = (open().await.unwrap(), open().await.unwrap());
    first.install_self_signed_certificate(false).await.unwrap();
    assert_eq!(folder.path().read_dir().unwrap().count(), 0);
}
