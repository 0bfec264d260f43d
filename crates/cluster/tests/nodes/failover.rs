//! Tests of forced failover.

use std::fs;
use std::sync::Arc;

use bonsaidb_cluster::{Error, Mode, PlacementPolicy};
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::Storage;
use bonsaidb_local::config::Builder;
use bonsaidb_store::{DiskFolder, Folder};
use bonsaidb_testkit::strict::StrictFolder;

use crate::machines::{Machine, Note, cluster, configuration, note, run, wait};

fn follow(machine: &Machine, leader: &Machine) {
    wait(|| {
        (machine.status().leader == Some(leader.node().id()))
            .then_some(())
            .ok_or("another node leads")
    });
    leader.wait_converged();
}

fn lost_writes(machine: &Machine) -> String {
    let folder = &machine.status().nodes[&machine.node().id()].quarantined[0];
    fs::read_to_string(folder.join("lost-writes.jsonl")).unwrap()
}

#[test]
fn an_old_leader_quarantines_its_lost_writes_and_follows() {
    quarantine_on(|disk| Arc::new(disk));
}

/// It has no hard links, so the databases are copied.
#[test]
fn a_node_quarantines_on_the_strict_file_system() {
    quarantine_on(|disk| Arc::new(StrictFolder::new(disk).with_scanner(1)));
}

fn quarantine_on(file_system: fn(DiskFolder) -> Arc<dyn Folder>) {
    let [mut old, mut new] = cluster(Mode::Leader);
    assert!(matches!(
        run(new.node().force_failover()),
        Err(Error::LeaderReachable)
    ));
    old.push(0..3);
    new.expect(0..3);
    new.kill();
    old.push([100]);
    old.notes().set_key("lost", &"value").execute().unwrap();
    old.kill();
    new.start().unwrap();
    run(new.node().force_failover()).unwrap();
    new.push(3..6);

    // The old leader continues, since it reaches no node of the new epoch.
    new.kill();
    let files = file_system(DiskFolder::new(old.path()));
    old.start_with(configuration(old.path()).on_folder(files))
        .unwrap();
    let handle = old.notes();
    note(101).push_into(&handle).unwrap();
    new.start().unwrap();
    follow(&old, &new);
    note(6).push_into(&handle).unwrap();
    old.expect(0..7);
    new.expect(0..7);

    let lost = lost_writes(&old);
    assert_eq!(lost.lines().count(), 3, "{lost}");
    for part in [r#""number":100"#, r#""number":101"#, r#""value":"value""#] {
        assert!(lost.contains(part), "{lost}");
    }
    let folder = &old.status().nodes[&old.node().id()].quarantined[0];
    assert!(
        bonsaidb_cluster::is_node(folder),
        "commands would open it for writing"
    );
    #[cfg(unix)]
    {
        use std::os::unix::fs::PermissionsExt;
        let mode = fs::metadata(folder).unwrap().permissions().mode();
        assert_eq!(mode & 0o077, 0, "others can read it");
    }
    let kept = Storage::open(configuration(folder).read_only()).unwrap();
    assert_eq!(
        Note::all(&kept.database::<Note>("notes").unwrap())
            .count()
            .unwrap(),
        5
    );
}

#[test]
fn replicas_without_divergent_writes_keep_their_data() {
    let [mut old, new, replica] = cluster(Mode::Leader);
    old.push(0..3);
    new.expect(0..3);
    replica.expect(0..3);
    old.kill();
    run(new.node().force_failover()).unwrap();
    replica.push([3]);
    old.start().unwrap();
    follow(&old, &new);
    old.expect(0..4);
    assert!(
        new.status()
            .nodes
            .values()
            .all(|node| node.quarantined.is_empty())
    );
}

#[test]
#[ignore = "slow: waits for the timeouts of a real cluster"]
fn one_of_two_promoted_nodes_steps_down() {
    let [mut old, mut low, mut high] = cluster(Mode::Quorum);
    if low.node().id() > high.node().id() {
        std::mem::swap(&mut low, &mut high);
    }
    [&mut old, &mut low, &mut high]
        .into_iter()
        .for_each(Machine::kill);
    for (machine, number) in [(&mut low, 1), (&mut high, 2)] {
        machine.start().unwrap();
        run(machine.node().force_failover()).unwrap();
        machine.push([number]);
        machine.kill();
    }
    for machine in [&mut low, &mut old, &mut high] {
        machine.start().unwrap();
    }
    high.wait_converged();
    for machine in [&old, &low, &high] {
        machine.expect([2]);
    }
    assert!(lost_writes(&low).contains(r#""number":1"#));
    assert_eq!(high.status().mode, Mode::Quorum);
}

#[test]
fn one_database_fails_over_while_the_cluster_continues() {
    let [first, mut old, mut new] = cluster(Mode::Quorum);
    let policy = PlacementPolicy::default()
        .with_nodes([old.id(), new.id()])
        .with_mode(Mode::Leader);
    run(first.node().place("notes", policy)).unwrap();
    first.wait_converged();
    first.push(0..3);
    new.expect(0..3);
    new.kill();
    first.push([100]);
    old.kill();
    new.start().unwrap();
    wait(|| first.status().leader.ok_or("no leader"));
    run(first.node().force_failover()).unwrap();
    first.push(3..6);
    old.start().unwrap();
    first.wait_converged();
    old.expect(0..6);
    assert_eq!(old.status().epoch, 0);
    assert!(old.has("notes") && lost_writes(&old).contains(r#""number":100"#));
}

#[test]
#[ignore = "slow: waits for the timeouts of a real cluster"]
fn a_new_epoch_keeps_databases_that_the_promoted_node_lacks() {
    for is_led_by_old in [false, true] {
        let [mut old, mut new, holder] = cluster(Mode::Leader);
        old.move_notes(&if is_led_by_old {
            [&old, &holder]
        } else {
            [&holder, &old]
        });
        new.push(0..3);
        holder.expect(0..3);
        // So that the others must quarantine data.
        new.kill();
        old.storage.create_user("lost").unwrap();
        old.kill();
        new.start().unwrap();
        run(new.node().force_failover()).unwrap();
        new.push([3]);
        old.start().unwrap();
        follow(&old, &new);
        old.expect(0..4);
        assert!(!new.has("notes") && !lost_writes(&holder).contains("notes"));
    }
}
