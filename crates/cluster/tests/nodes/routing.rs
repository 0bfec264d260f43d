//! Tests of request routing, and of consistency across nodes.

use std::time::Duration;

use bonsaidb_cluster::Mode;
use bonsaidb_core::Error;
use bonsaidb_core::admin::PermissionGroup;
use bonsaidb_core::connection::{Connection, IdentityReference, ReadLevel, StorageConnection};
use bonsaidb_core::internal::request::RequestContext;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::pubsub::{PubSub, Subscriber};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::config::{Builder, KeyValuePersistence, PersistenceThreshold};
use bonsaidb_local::internal::Replication;

use crate::machines::{Machine, Note, cluster, note, wait};

#[test]
fn a_storage_in_use_becomes_a_cluster_with_its_handles_and_unwritten_keys() {
    let lazy = KeyValuePersistence::lazy([PersistenceThreshold::after_changes(1_000)]);
    let first = Machine::with(|configuration| configuration.key_value_persistence(lazy));
    let notes = first
        .storage
        .create_database::<Note>("notes", false)
        .unwrap();
    first.push(0..5);
    notes.set_numeric_key("count", 7_u64).execute().unwrap();
    let first = first.bootstrap();
    let second = Machine::new().join(&first);
    second.push(5..10);
    assert_eq!(
        second
            .notes()
            .increment_key_by("count", 1_u64)
            .execute()
            .unwrap(),
        8
    );
    assert_eq!(notes.get_key("count").into_u64().unwrap(), Some(8));
    note(10).push_into(&notes).unwrap();
    second.expect(0..11);
}

#[test]
fn a_read_sees_what_was_just_written_through_another_node() {
    let machines = cluster::<3>(Mode::Quorum);
    let handles = machines.each_ref().map(Machine::notes);
    for (number, at) in (0..60).zip((0..3).cycle()) {
        note(number).push_into(&handles[at]).unwrap();
        let other = &handles[(at + 1) % 3];
        assert_eq!(Note::all(other).count().unwrap(), number + 1);
        assert_eq!(Note::by_number(other).count().unwrap(), number + 1);
        let again = note(number).push_into(other).unwrap_err().error;
        assert!(matches!(again, Error::UniqueKeyViolation { .. }), "{again}");
    }
}

#[test]
fn a_leaderless_replica_serves_only_weaker_read_levels() {
    let [mut leader, mut replica] = cluster(Mode::Leader);
    replica.push(0..3);
    assert_eq!(Note::all(&replica.notes()).count().unwrap(), 3);
    replica.kill();
    leader.push([3]);
    let bookmark = Replication(&leader.storage).bookmark("notes").unwrap();
    leader.kill();
    replica.start().unwrap();
    let count = |level, bookmark| {
        Note::all(&replica.notes().clone().with_context(RequestContext {
            level,
            bookmark,
            ..RequestContext::default()
        }))
        .count()
    };
    let none = RequestContext::default().bookmark;
    assert_eq!(count(None, none).unwrap(), 3);
    assert_eq!(
        count(Some(ReadLevel::Within(Duration::MAX)), bookmark).unwrap(),
        3
    );
    std::thread::scope(|scope| {
        let recent = ReadLevel::Within(Duration::from_millis(1));
        for (level, bookmark) in [
            (ReadLevel::Current, none),
            (recent, none),
            (ReadLevel::OwnWrites, bookmark),
        ] {
            scope
                .spawn(move || assert!(count(Some(level), bookmark).unwrap_err().is_unavailable()));
        }
    });
}

#[test]
#[ignore = "slow: waits for the timeouts of a real cluster"]
fn a_leader_without_a_quorum_reports_no_conflict() {
    let [leader, second, third] = cluster(Mode::Quorum);
    leader.push([0]);
    let notes = leader.notes();
    drop((second.node, third.node));
    let refused = note(0).push_into(&notes).unwrap_err().error;
    assert!(refused.is_unavailable(), "{refused}");
}

#[test]
fn a_retried_write_is_idempotent_on_all_nodes() {
    let [first, second] = cluster(Mode::Leader);
    let attempt = |machine: &Machine, number, is_retry| {
        let token = Some(WriteToken {
            client: [1; 16],
            slot: 0,
            number,
        });
        machine.notes().clone().with_context(RequestContext {
            token,
            is_retry,
            ..RequestContext::default()
        })
    };
    let subscriber = first.notes().create_subscriber().unwrap();
    subscriber.subscribe_to(&"topic").unwrap();
    for (machine, is_retry) in [(&first, false), (&second, true)] {
        assert_eq!(
            attempt(machine, 1, is_retry)
                .increment_key_by("count", 1_u64)
                .execute()
                .unwrap(),
            1
        );
        attempt(machine, 2, is_retry).publish(&"topic", &1).unwrap();
    }
    second.notes().publish(&"topic", &2).unwrap();
    for expected in [1, 2] {
        assert_eq!(
            subscriber
                .receiver()
                .receive()
                .unwrap()
                .payload::<i32>()
                .unwrap(),
            expected
        );
    }

    // The first attempt arrives after the retry was rejected, and after the conflict is gone.
    let holder = note(0).push_into(&first.notes()).unwrap();
    note(0).push_into(&attempt(&first, 3, true)).unwrap_err();
    holder.delete(&first.notes()).unwrap();
    let late = note(0)
        .push_into(&attempt(&second, 3, false))
        .unwrap_err()
        .error;
    assert!(matches!(late, Error::UniqueKeyViolation { .. }), "{late}");
}

#[test]
fn messages_reach_all_nodes_in_order() {
    let machines = cluster::<3>(Mode::Quorum);
    let subscribers = machines
        .each_ref()
        .map(|machine| machine.notes().create_subscriber().unwrap());
    for subscriber in &subscribers {
        subscriber.subscribe_to(&"topic").unwrap();
    }
    let notes = machines[1].notes();
    (0..1_000).for_each(|number| notes.publish(&"topic", &number).unwrap());
    for subscriber in subscribers {
        let messages = subscriber.receiver().clone().take(1_000);
        assert!(
            messages
                .map(|message| message.payload::<i32>().unwrap())
                .eq(0..1_000)
        );
    }
}

#[test]
fn a_key_expires_by_a_write_of_the_leader() {
    let [_leader, replica] = cluster(Mode::Leader);
    let notes = replica.notes();
    notes
        .set_key("lock", &1)
        .expire_in(Duration::from_millis(200))
        .execute()
        .unwrap();
    wait(|| {
        let executed = notes.list_executed_transactions(None, None).unwrap();
        let mut keys = executed
            .iter()
            .filter_map(|one| one.changes.keys())
            .flatten();
        keys.any(|key| key.deleted)
            .then_some(())
            .ok_or("it is not deleted")
    });
    assert!(notes.get_key("lock").query().unwrap().is_none());
}

#[test]
fn granting_and_revoking_hold_on_every_node_when_they_return() {
    let [leader, replica] = cluster(Mode::Leader);
    let storage = &leader.storage;
    let user = storage.create_user("ada").unwrap();
    let group =
        PermissionGroup::named("all").with_group_ids([Statement::allow_all_for_any_resource()]);
    let group = group.push_into(&storage.admin()).unwrap().header.id;
    let ada = replica
        .storage
        .assume_identity(IdentityReference::user("ada").unwrap())
        .unwrap();
    let notes = ada.database::<Note>("notes").unwrap();
    for _ in 0..20 {
        storage.add_permission_group_to_user(user, group).unwrap();
        Note::all(&notes).count().unwrap();
        storage
            .remove_permission_group_from_user(user, group)
            .unwrap();
        assert!(matches!(
            Note::all(&notes).count(),
            Err(Error::PermissionDenied(_))
        ));
    }
}

#[test]
fn an_offline_node_detects_a_recreated_database() {
    let [first, second, mut third] = cluster(Mode::Quorum);
    first.push(0..5);
    third.expect(0..5);
    third.kill();
    let old = first.notes();
    second.storage.delete_database("notes").unwrap();
    second
        .storage
        .create_database::<Note>("notes", false)
        .unwrap();
    assert!(matches!(
        note(9).push_into(&old).unwrap_err().error,
        Error::DatabaseNotFound(_)
    ));
    first.push([7]);
    third.start().unwrap();
    third.wait_converged();
    third.expect([7]);
}

/// Regression: the bulk build of an eager view bypassed the Raft log, so only the leader had it.
#[test]
fn a_backup_that_a_follower_restores_has_its_views_on_all_nodes() {
    let (source, backup) = (Machine::new(), tempfile::tempdir().unwrap());
    let notes = source
        .storage
        .create_database::<Note>("notes", false)
        .unwrap();
    Note::push_all((0..1_500).map(note), &notes).unwrap();
    source.storage.backup(&backup.path().to_owned()).unwrap();
    let machines = cluster::<3>(Mode::Quorum);
    machines[0].storage.delete_database("notes").unwrap();
    machines[1]
        .storage
        .restore(&backup.path().to_owned())
        .unwrap();
    machines[1].wait_converged();
    machines
        .iter()
        .rev()
        .for_each(|machine| machine.expect(0..1_500));
}

/// Regression: a handle opened before its tables existed reached a later database with the same name.
#[test]
fn a_handle_does_not_outlive_its_database() {
    let machine = Machine::new().bootstrap();
    let create = || {
        machine
            .storage
            .create_database::<Note>("other", false)
            .unwrap()
    };
    let old = create();
    note(0).push_into(&old).unwrap();
    machine.storage.delete_database("other").unwrap();
    create();
    assert!(matches!(
        Note::all(&old).count(),
        Err(Error::DatabaseNotFound(_))
    ));
}

#[test]
fn a_write_to_the_catalog_deletes_no_database() {
    let machine = Machine::new().bootstrap();
    let admin = machine.storage.admin();
    let listed = bonsaidb_core::admin::Database::all(&admin).query().unwrap();
    listed[0].delete(&admin).unwrap_err();
    machine.push([0]);
}

/// Regression: forwarded writes took all blocking threads of the leader, and waited for work that needed one.
#[test]
fn more_writes_than_threads_are_forwarded_at_once() {
    let [_leader, replica] = cluster(Mode::Leader);
    let start = std::sync::Barrier::new(600);
    std::thread::scope(|scope| {
        for number in 0..600 {
            let (storage, start) = (&replica.storage, &start);
            scope.spawn(move || {
                start.wait();
                let created = storage.create_user(&number.to_string());
                assert!(created.err().is_none_or(|error| error.is_unavailable()));
            });
        }
    });
    replica.storage.create_user("last").unwrap();
}

/// Regression: a routed request held a blocking thread until its quorum committed.
#[test]
fn async_requests_wait_for_the_quorum_without_a_thread() {
    let machines = cluster::<3>(Mode::Quorum);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .max_blocking_threads(1)
        .enable_time()
        .build()
        .unwrap();
    let (_release, released) = std::sync::mpsc::channel::<()>();
    runtime.spawn_blocking(move || released.recv());
    let mut numbers = 0..;
    for machine in &machines {
        // Planning and reading do take a thread after an election, or while the machine is slow.
        let has_worked = numbers.by_ref().take(10).any(|number| {
            let id = note(number).push_into(&machine.notes()).unwrap().header.id;
            Note::all(&machine.notes()).count().unwrap();
            let notes = machine
                .notes()
                .into_async_with_runtime(runtime.handle().clone());
            let requests = async {
                use bonsaidb_core::keyvalue::AsyncKeyValue;
                notes.increment_key_by("count", 1_u64).await.unwrap();
                Note::get_async(&id, &notes).await.unwrap().unwrap();
            };
            runtime.block_on(async {
                tokio::time::timeout(Duration::from_secs(2), requests)
                    .await
                    .is_ok()
            })
        });
        assert!(has_worked);
    }
}

/// Regression: an administrative request held a blocking thread until its quorum responded.
#[test]
fn administrative_requests_wait_for_the_quorum_without_a_thread() {
    use bonsaidb_core::connection::AsyncStorageConnection;
    let disk = std::sync::Arc::new(bonsaidb_testkit::disk::FaultyFolder::new(0));
    let machine = Machine::with(|configuration| configuration.on_folder(disk.clone())).bootstrap();
    machine.storage.create_user("first").unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .max_blocking_threads(1)
        .enable_time()
        .build()
        .unwrap();
    let held = disk.hold_syncs();
    let requests = [0, 1, 2].map(|number| {
        let storage = machine
            .storage
            .to_async_with_runtime(runtime.handle().clone());
        runtime.spawn(async move {
            match number {
                0 => storage.create_user("ada").await.map(drop),
                1 => storage
                    .create_database::<Note>("new", false)
                    .await
                    .map(drop),
                _ => storage.delete_database("notes").await,
            }
        })
    });
    runtime.block_on(async {
        for _ in 0..40 {
            tokio::time::sleep(Duration::from_millis(5)).await;
            let probe = tokio::time::timeout(Duration::from_secs(4), runtime.spawn_blocking(|| ()));
            probe.await.expect("the thread is held").unwrap();
        }
    });
    assert!(!requests.iter().any(tokio::task::JoinHandle::is_finished));
    drop(held);
    for request in requests {
        runtime.block_on(request).unwrap().unwrap();
    }
}

/// Regression: the status showed the whole log as the lag of a database whose leader had crashed.
#[test]
fn the_lag_of_a_crashed_leader_counts_only_later_entries() {
    let [mut leader, second, _third] = cluster::<3>(Mode::Quorum);
    leader.push(0..50);
    second.status();
    leader.kill();
    wait(|| second.notes().set_numeric_key("later", 1_u64).execute());
    let lag = wait(|| {
        second
            .status()
            .database_lag("notes")
            .filter(|lag| *lag > 0)
            .ok_or("no new leader")
    });
    assert!(lag < 25, "{lag}");
}

#[test]
fn the_retry_of_a_read_only_transaction_adds_nothing_to_the_log() {
    let [machine] = cluster::<1>(Mode::Leader);
    machine.push([1]);
    let position = || {
        Replication(&machine.storage)
            .bookmark("notes")
            .unwrap()
            .index
    };
    let before = position();
    for number in 1..=50 {
        let token = WriteToken {
            client: [7; 16],
            slot: 0,
            number,
        };
        let check = Transaction::from(Operation::check_document_exists::<Note>(&99).unwrap());
        assert!(matches!(
            check.apply(&machine.notes().with_token(token)),
            Err(Error::DocumentNotFound(..))
        ));
    }
    assert!(position() < before + 10); // Housekeeping may commit too.
}
