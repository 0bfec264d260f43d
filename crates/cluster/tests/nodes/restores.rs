//! Tests of restoring backups into a running cluster.

#![allow(clippy::many_single_char_names)] // the names of nodes

use std::io;
use std::sync::{Mutex, mpsc};

use bonsaidb_cluster::{Labels, Mode, PlacementPolicy, Replicas};
use bonsaidb_core::admin::User;
use bonsaidb_core::connection::{Connection, ReadLevel, StorageConnection};
use bonsaidb_core::document::KeyId;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, KeyValueAction, ServerAction,
};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::RestoreOptions;
use bonsaidb_local::config::Builder;
use bonsaidb_local::internal::{Databases, StorageFiles};
use bonsaidb_maintenance::BackupCommand;
use tempfile::{TempDir, tempdir};

use crate::backups::{Hooked, Reading, register_readings};
use crate::machines::{Machine, Note, cluster, note, run};

impl Machine {
    #[track_caller]
    fn expect_readings(&self, name: &str, shards: u16) {
        let readings = self
            .storage
            .database::<Reading>(name)
            .unwrap()
            .with_read_level(ReadLevel::Current);
        assert_eq!(readings.count_shards().unwrap(), shards);
        assert_eq!(Reading::all(&readings).count().unwrap(), 20);
        for id in 0..20 {
            assert_eq!(
                Reading::get(&id, &readings).unwrap().unwrap().contents.0,
                id
            );
        }
        assert!(readings.get_key("unit").query().unwrap().is_some());
    }

    fn users(&self) -> Vec<String> {
        let users = User::all(&self.storage.admin())
            .query()
            .unwrap()
            .into_iter();
        users.map(|user| user.contents.username).collect()
    }

    fn is_encrypted(&self, name: &str) -> bool {
        StorageFiles(&self.storage)
            .store()
            .database(name)
            .unwrap()
            .is_encrypted()
    }

    fn label(&self) {
        run(self
            .node()
            .set_labels(self.id(), Labels::from([("region".into(), "eu".into())])))
        .unwrap();
    }
}

/// Returns a backup with `notes`, `readings` and a user.
fn backup() -> TempDir {
    let (source, folder) = (Machine::new(), tempdir().unwrap());
    register_readings(&[&source]);
    source
        .storage
        .create_database::<Note>("notes", false)
        .unwrap();
    source.push(0..3);
    source.create_readings();
    source.storage.create_user("ada").unwrap();
    source.storage.backup(folder.path()).unwrap();
    folder
}

fn failure() -> io::Result<()> {
    Err(io::Error::other("unplugged"))
}

#[test]
#[ignore = "slow: starts two real clusters"]
fn a_smaller_cluster_gets_the_data_the_accounts_and_the_policies() {
    let [series, full] = [(); 2].map(|()| tempdir().unwrap());
    let in_eu = |replicas| {
        PlacementPolicy::default()
            .with_replicas(replicas)
            .with_label("region", "eu")
    };
    let deleted = {
        let [a, b, c] = &cluster(Mode::Quorum);
        register_readings(&[a, b, c]);
        b.label();
        c.label();
        run(a.node().place("notes", in_eu(2))).unwrap();
        a.configure(|settings| settings.replicas = Replicas::Count(1));
        b.create_readings();
        run(a.node().place(
            "readings_2of2",
            PlacementPolicy::default().with_nodes([c.id()]),
        ))
        .unwrap();
        a.wait_converged();
        c.storage.create_user("ada").unwrap();
        c.push(0..3);
        let deleted = note(3).push_into(&c.notes()).unwrap();
        deleted.delete(&c.notes()).unwrap();
        a.series(&series).add().unwrap();
        a.storage.backup(full.path()).unwrap();
        deleted.header.id
    };
    for is_full in [false, true] {
        let [a, b] = &cluster(Mode::Leader);
        register_readings(&[a, b]);
        let restore = || {
            if is_full {
                b.storage.restore(full.path())
            } else {
                b.series(&series).restore()
            }
        };
        let error = restore().unwrap_err().to_string();
        assert!(error.contains("no node with region=eu"), "{error}");
        assert_eq!(Databases(&a.storage).catalog_entries().unwrap().len(), 1);
        a.label();
        restore().unwrap();
        a.wait_converged();
        a.expect(0..3);
        a.expect_readings("readings", 2);
        assert_eq!(a.users(), ["ada"]);
        assert!(note(3).push_into(&b.notes()).unwrap().header.id > deleted);
        let policies = ["notes", "readings_1of2", "readings_2of2"]
            .map(|name| a.status().placements[name].policy.to_string());
        assert_eq!(policies, ["replicas=1 region=eu", "", "replicas=1"]);
    }
}

#[test]
fn an_interrupted_restore_is_reported_and_finished_through_another_node() {
    let ([a, b], backup) = (&cluster(Mode::Leader), backup());
    register_readings(&[a, b]);
    b.storage
        .restore(&Hooked::new(backup.path(), "readings_2of2", failure))
        .unwrap_err();
    assert_eq!(
        a.storage.unfinished_restores().unwrap(),
        ["_admin", "notes", "readings"]
    );
    a.storage.database::<Reading>("readings").unwrap_err();
    assert!(a.users().is_empty());
    a.push([3]);

    a.storage.restore(backup.path()).unwrap();
    b.expect(0..4);
    b.expect_readings("readings", 2);
    assert_eq!(b.users(), ["ada"]);
    assert!(b.storage.unfinished_restores().unwrap().is_empty());
    let error = a.storage.restore(backup.path()).unwrap_err().to_string();
    assert!(error.contains("`notes`, `readings`, `_admin`"), "{error}");
}

#[test]
fn data_is_replaced_only_on_request_and_by_a_readable_backup() {
    let ([a, b], single, backup) = (&cluster(Mode::Leader), &Machine::new(), backup());
    register_readings(&[a, b, single]);
    single
        .storage
        .create_database::<Note>("notes", false)
        .unwrap();
    for machine in [b, single] {
        let (storage, replace) = (&machine.storage, RestoreOptions::default().replace());
        machine.push([7]);
        for name in ["bob", "ada", "eve"] {
            storage.create_user(name).unwrap();
        }
        storage.restore(backup.path()).unwrap_err();
        storage.database::<Reading>("readings").unwrap_err();
        storage
            .restore_with(&Hooked::new(backup.path(), "_admin", failure), &replace)
            .unwrap_err();
        storage
            .restore_with(&Hooked::new(backup.path(), "notes", failure), &replace)
            .unwrap_err();
        let inserting = Statement::for_any()
            .allowing(&BonsaiAction::Server(ServerAction::CreateDatabase))
            .allowing(&BonsaiAction::Database(DatabaseAction::Document(
                DocumentAction::Insert,
            )))
            .allowing(&BonsaiAction::Database(DatabaseAction::KeyValue(
                KeyValueAction::ExecuteOperation,
            )));
        let limited = storage
            .with_effective_permissions(inserting.into())
            .unwrap();
        let error = limited
            .restore_with(backup.path(), &replace.clone().only("notes"))
            .unwrap_err();
        assert!(error.to_string().contains("DeleteDatabase"), "{error}");
        let renamed = RestoreOptions::default()
            .only("notes")
            .rename("notes", "mine");
        let error = limited.restore_with(backup.path(), &renamed).unwrap_err();
        assert!(error.to_string().contains("List"), "{error}");
        machine.expect([7]);

        storage.restore_with(backup.path(), &replace).unwrap();
        machine.expect(0..3);
        assert_eq!(machine.users(), ["ada"]);
    }
}

#[test]
fn one_sharded_database_is_restored_beside_others_with_any_number_of_shards() {
    let ([a, b], backup) = (&cluster(Mode::Leader), backup());
    register_readings(&[a, b]);
    a.configure(|settings| settings.replicas = Replicas::Count(1));
    a.push([7]);
    // As `serve` creates it.
    a.storage
        .create_database::<Reading>("readings", false)
        .unwrap();
    let only = RestoreOptions::default().only("readings");
    b.storage.restore_with(backup.path(), &only).unwrap();
    let one_shard = RestoreOptions::default().only("readings_2of2").replace();
    let error = b
        .storage
        .restore_with(backup.path(), &one_shard)
        .unwrap_err();
    assert!(
        error.to_string().contains("would delete the others"),
        "{error}"
    );
    a.expect_readings("readings", 2);
    for (name, shards) in [("one", 1), ("three", 3)] {
        a.storage
            .create_sharded_database::<Reading>(name, shards, false)
            .unwrap();
        b.storage
            .restore_with(backup.path(), &only.clone().rename("readings", name))
            .unwrap();
        a.expect_readings(name, shards);
    }
    a.expect([7]);
    assert!(a.users().is_empty());
}

/// Restores the unused `readings` on a new node, and calls `meanwhile` between its last check and its deletion.
fn restore_around(
    host: &Machine,
    meanwhile: impl FnOnce(),
) -> (Machine, Result<(), bonsaidb_local::Error>) {
    let ((pause, paused), (resume, resumed)) = (mpsc::channel(), mpsc::channel::<()>());
    let resumed = Mutex::new(resumed);
    let machine = Machine::with(|it| {
        it.on_backup_progress(move |_| {
            let _ = pause.send(());
            let _ = resumed.lock().unwrap().recv();
        })
    })
    .join(host);
    register_readings(&[host, &machine]);
    host.storage
        .create_sharded_database::<Reading>("readings", 2, false)
        .unwrap();
    host.wait_converged();
    let (backup, only) = (backup(), RestoreOptions::default().only("readings"));
    let result = std::thread::scope(|scope| {
        let restore = scope.spawn(|| machine.storage.restore_with(backup.path(), &only));
        paused
            .recv_timeout(std::time::Duration::from_secs(60))
            .unwrap();
        meanwhile();
        drop(resume);
        restore.join().unwrap()
    });
    (machine, result)
}

/// Regression: these writes were acknowledged, and then deleted.
#[test]
fn an_unused_database_takes_no_writes_before_its_deletion() {
    let [a] = &cluster(Mode::Leader);
    let (b, result) = restore_around(a, || {
        let readings = a.storage.database::<Reading>("readings").unwrap();
        let documents = (0..8).map(|id| Reading(id).insert_into(&id, &readings).unwrap_err().error);
        for error in documents.chain([readings.set_key("a", &1).execute().unwrap_err()]) {
            assert!(error.to_string().contains("takes no writes"), "{error}");
        }
    });
    result.unwrap();
    b.expect_readings("readings", 2);
    Reading(20)
        .push_into(&a.storage.database::<Reading>("readings").unwrap())
        .unwrap();
}

#[test]
fn a_restore_deletes_no_database_that_takes_writes_again() {
    for is_abandoned in [true, false] {
        let [a] = &cluster(Mode::Leader);
        let (b, result) = restore_around(a, || {
            if is_abandoned {
                assert_eq!(a.storage.abandon_restores().unwrap(), ["readings"]);
            } else {
                a.storage.delete_database("readings").unwrap();
            }
            let readings = a
                .storage
                .create_sharded_database::<Reading>("readings", 2, true)
                .unwrap();
            Reading::push_all((0..8).map(Reading), &readings).unwrap();
            readings.set_key("a", &1).execute().unwrap();
        });
        let error = result.unwrap_err().to_string();
        assert!(error.contains("another command"), "{error}");
        let readings = a.storage.database::<Reading>("readings").unwrap();
        assert_eq!(Reading::all(&readings).count().unwrap(), 8);
        assert_eq!(
            b.storage.unfinished_restores().unwrap().is_empty(),
            is_abandoned
        );
    }
}

#[test]
fn a_first_write_that_races_a_restore_fails_or_survives() {
    let ([a, b], backup) = (&cluster(Mode::Leader), backup());
    for name in ["one", "two", "three"] {
        let notes = a.storage.create_database::<Note>(name, false).unwrap();
        let options = RestoreOptions::default()
            .only("notes")
            .rename("notes", name);
        let (written, restored) = std::thread::scope(|scope| {
            let restore = scope.spawn(|| b.storage.restore_with(backup.path(), &options));
            // The entry in the journal directly precedes the fence.
            while !restore.is_finished() && a.storage.unfinished_restores().unwrap().is_empty() {
                std::thread::yield_now();
            }
            (note(7).push_into(&notes), restore.join().unwrap())
        });
        assert!(written.is_ok() || restored.is_ok(), "{restored:?}");
        a.wait_converged();
        let notes = a.storage.database::<Note>(name).unwrap();
        note(8).push_into(&notes).unwrap();
        let expected = 1 + written.map_or(0, |_| 1) + restored.map_or(0, |()| 3);
        assert_eq!(Note::all(&notes).count().unwrap(), expected);
        assert!(a.storage.unfinished_restores().unwrap().is_empty());
    }
}

/// Regression: the repeated restore used the layout of the backup.
#[test]
fn a_restore_keeps_placement_shards_and_encryption_across_interruptions() {
    let a = &Machine::with(|it| it.default_encryption_key(KeyId::Master)).bootstrap();
    let (b, backup) = (&Machine::new().join(a), backup());
    register_readings(&[a, b]);
    a.storage
        .create_sharded_database::<Reading>("readings", 3, false)
        .unwrap();
    let policy = PlacementPolicy::default().with_nodes([b.id()]);
    run(a.node().place("readings_2of3", policy.clone())).unwrap();
    a.wait_converged();
    for _ in 0..2 {
        b.storage
            .restore(&Hooked::new(backup.path(), "readings_2of2", failure))
            .unwrap_err();
    }
    assert!(b.is_encrypted("notes"));
    // As `serve` does after a restart.
    b.storage
        .create_database::<Reading>("readings", false)
        .unwrap();
    b.storage.restore(backup.path()).unwrap();
    a.wait_converged();
    b.expect_readings("readings", 3);
    assert!(b.is_encrypted("readings_2of3"));
    assert_eq!(a.status().placements["readings_2of3"].policy, policy);
}

#[test]
fn an_abandoned_restore_keeps_what_it_has_restored() {
    let ([a, b], backup) = (&cluster(Mode::Leader), backup());
    register_readings(&[a, b]);
    a.storage
        .restore(&Hooked::new(backup.path(), "readings_2of2", failure))
        .unwrap_err();
    let listing = Statement::for_any().allowing(&BonsaiAction::Server(ServerAction::ListDatabases));
    let limited = b
        .storage
        .with_effective_permissions(listing.into())
        .unwrap();
    let error = limited.abandon_restores().unwrap_err();
    assert!(error.to_string().contains("CreateDatabase"), "{error}");
    assert_eq!(a.storage.unfinished_restores().unwrap().len(), 3);

    BackupCommand::Abandon {}.execute(&b.storage).unwrap();
    assert!(a.storage.unfinished_restores().unwrap().is_empty());
    b.expect(0..3);
}
