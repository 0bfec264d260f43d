//! Tests of cluster nodes with lost files, full disks and invalid join invitations.

use std::fs;
use std::sync::Arc;

use bonsaidb_cluster::{Error, Mode, Node, Replicas};
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::internal::Replication;
use bonsaidb_testkit::disk::{Faults, FaultyFolder};

use crate::machines::{Machine, Note, cluster, run, until, wait};

#[test]
fn a_leader_with_a_full_disk_steps_down_and_recovers_with_free_space() {
    let disk = Arc::new(FaultyFolder::new(1));
    let first =
        Machine::with(|configuration| configuration.on_folder(Arc::clone(&disk) as _)).bootstrap();
    let others = [(); 2].map(|()| Machine::new().join(&first));
    first.wait_converged();
    disk.set_faults(Faults {
        room_bytes: Some(0),
        full_files: Some(".log"),
        ..Faults::default()
    });
    let count = others[0].under_load(|| {
        let has_failed = || {
            first
                .status()
                .replica(first.node().id(), "notes")
                .unwrap()
                .has_failed
        };
        wait(|| has_failed().then_some(()).ok_or("the disk is not full"));
        others[1].push([1 << 40]);
    });
    disk.set_faults(Faults::default());
    first.wait_converged();
    first.expect((0..count).chain([1 << 40]));
}

#[test]
fn a_node_that_has_lost_files_does_not_vote_again() {
    let [first, _second, mut third] = cluster(Mode::Quorum);
    third.kill();
    fs::remove_dir_all(third.path().join("notes")).unwrap();
    let stopped =
        bonsaidb_local::Storage::open(crate::machines::configuration(third.path())).unwrap();
    assert_eq!(
        stopped.verify().unwrap().len(),
        1,
        "it is taken to be on other nodes"
    );
    stopped.close().unwrap();
    third.start().unwrap();
    assert!(
        third
            .status()
            .replica(third.node().id(), "notes")
            .unwrap()
            .has_failed
    );
    first.push([0]);
    third.kill();
    fs::remove_file(third.path().join("cluster-node")).unwrap();
    assert!(
        third
            .start()
            .unwrap_err()
            .to_string()
            .contains("cluster-node is missing")
    );
}

#[test]
fn the_private_key_of_a_node_is_encrypted_and_survives_new_vault_and_master_keys() {
    // The DER prefix of a P-256 private key.
    const PRIVATE_KEY: [u8; 5] = [2, 1, 1, 4, 32];
    let mut machine = Machine::new().bootstrap();
    let file = fs::read(machine.path().join("cluster-node")).unwrap();
    assert!(!file.windows(5).any(|bytes| bytes == PRIVATE_KEY));
    machine.storage.change_vault_key().unwrap();
    machine.storage.change_master_key().unwrap();
    machine.kill();
    machine.start().unwrap();
    machine.push([0]);
}

#[test]
fn a_copy_of_the_master_keys_from_before_the_cluster_opens_the_node() {
    let machine = Machine::new();
    let path = machine.path().join("master-keys");
    let copy = fs::read(&path).unwrap();
    let mut machine = machine.bootstrap();
    machine.kill();
    fs::write(&path, copy).unwrap();
    machine.start().unwrap();
}

#[test]
fn reads_through_a_restarted_node_without_a_replica_wait_for_its_earlier_writes() {
    let first = Machine::new().bootstrap();
    first.move_notes(&[&first]);
    let mut second = Machine::new().join(&first);
    second.push([0]);
    let written = Replication(&second.storage)
        .bookmark("notes")
        .unwrap()
        .index;
    second.kill();
    second.start().unwrap();
    second.wait_converged();
    assert_eq!(Note::all(&second.notes()).count().unwrap(), 1);
    // Forwarded reads carry this bookmark.
    assert!(
        Replication(&second.storage)
            .bookmark("notes")
            .unwrap()
            .index
            >= written
    );
}

#[test]
fn an_invitation_admits_one_new_storage() {
    let host = Machine::new().bootstrap();
    let invitation = host.node().invite().unwrap();
    let join = |machine: &Machine| {
        run(Node::join(
            &machine.storage,
            &machine.address,
            &host.address,
            &invitation,
        ))
    };
    let [used, new, late] = [(); 3].map(|()| Machine::new());
    used.storage.create_user("ada").unwrap();
    assert!(matches!(join(&used), Err(Error::NotEmpty)));
    let _node = join(&new).unwrap();
    assert!(matches!(join(&new), Err(Error::IsMember)));
    assert!(matches!(join(&late), Err(Error::UsedInvitation)));
    late.join(&host).wait_converged();
}

/// Regression: the transfer was retried forever without an error.
#[test]
fn a_snapshot_on_a_full_disk_is_reported() {
    let first = Machine::new().bootstrap();
    let disk = Arc::new(FaultyFolder::new(1));
    let second = Machine::with(|configuration| configuration.on_folder(Arc::clone(&disk) as _));
    disk.set_faults(Faults {
        full_files: Some("notes/data.btree.copy"),
        ..Faults::default()
    });
    let error = run(second.join(&first).node().wait_for_data())
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("`notes`") && error.contains("full"),
        "{error}"
    );
}

#[test]
fn a_voter_is_not_removed_while_another_one_is_missing() {
    let [first, second, mut third] = cluster(Mode::Quorum);
    third.kill();
    let error = run(first.node().remove(second.node().id()))
        .unwrap_err()
        .to_string();
    assert!(error.contains("no quorum"), "{error}");
}

#[test]
fn the_first_node_corrects_its_address() {
    let mut first = Machine::new();
    let right = first.address.clone();
    first.address = right.replace("127.0.0.1", "192.0.2.1");
    let mut first = first.bootstrap();
    run(first.node().set_host("127.0.0.1")).unwrap();
    first.address = right;
    Machine::new().join(&first).push([0]);
    run(first.node().set_host("localhost")).unwrap_err();
}

/// Regression: after the database had moved away, the node looked healthy and was chosen for it again.
#[test]
fn a_node_that_has_lost_files_is_reported_and_gets_no_replicas() {
    let [first, second, mut third] = cluster(Mode::Quorum);
    third.kill();
    fs::remove_dir_all(third.path().join("notes")).unwrap();
    third.start().unwrap();
    first.begin_move(&[&first, &second]);
    until(|| {
        let problem = first.status().problem();
        problem.is_some_and(|problem| problem.contains("cannot open or write database `notes`"))
    });
    first.configure(|settings| settings.replicas = Replicas::Count(2));
    first.storage.create_database::<Note>("new", false).unwrap();
    let status = first.status();
    assert!(!status.placements["new"].goal.nodes.contains(&third.id()));
}
