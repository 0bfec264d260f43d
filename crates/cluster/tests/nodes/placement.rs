//! Tests of replica placement, of moving databases between nodes, and of rebalancing.

#![allow(clippy::many_single_char_names)] // the names of nodes

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_cluster::{Labels, Mode, NodeId, PlacementPolicy, Replicas, SelectNodes, Settings};
use bonsaidb_core::connection::{Connection, Range, Sort, StorageConnection};
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::internal::StorageFiles;

use crate::machines::{Machine, Note, cluster, note, run, until};

impl Machine {
    pub fn id(&self) -> NodeId {
        self.node().id()
    }

    /// Whether the node has any file of the database.
    pub fn has(&self, database: &str) -> bool {
        let store = StorageFiles(&self.storage).store();
        let index = || {
            store
                .database(database)?
                .snapshot()
                .map(|snapshot| snapshot.index().as_u64())
        };
        store.database_exists(database).unwrap() && index().is_ok_and(|index| index > 0)
    }

    pub fn begin_move(&self, to: &[&Self]) {
        run(self.node().place(
            "notes",
            PlacementPolicy::default().with_nodes(to.iter().map(|machine| machine.id())),
        ))
        .unwrap();
    }

    pub fn move_notes(&self, to: &[&Self]) {
        self.begin_move(to);
        self.wait_converged();
        until(|| to.iter().all(|machine| machine.has("notes")));
    }

    pub fn configure(&self, change: impl FnOnce(&mut Settings)) {
        let mut settings = self.status().settings;
        change(&mut settings);
        run(self.node().configure(settings)).unwrap();
    }

    fn fill_for_a_slow_copy(&self) {
        self.notes()
            .set_binary_key("large", &vec![7; 3 << 20])
            .execute()
            .unwrap();
        self.push(0..5);
        self.configure(|settings| settings.copy_bytes_per_second = 1_000_000);
    }

    fn create(&self, names: impl Iterator<Item = u64>) {
        for name in names {
            note(name)
                .push_into(
                    &self
                        .storage
                        .create_database::<Note>(&name.to_string(), false)
                        .unwrap(),
                )
                .unwrap();
        }
    }

    fn expect_created(&self, names: impl Iterator<Item = u64>) {
        for name in names {
            let notes = Note::all(&self.storage.database::<Note>(&name.to_string()).unwrap())
                .query()
                .unwrap();
            assert_eq!(notes[0].contents.number, name);
        }
    }
}

#[test]
fn a_database_moves_away_and_back_without_a_failed_request() {
    let [a, b, c, d, e] = &cluster(Mode::Quorum);
    let handle = b.notes();
    let count = a.under_load(|| {
        std::thread::scope(|scope| {
            let moves = scope.spawn(|| {
                c.move_notes(&[a, b, c]);
                c.move_notes(&[e, d, c]);
                until(|| !a.has("notes") && !b.has("notes"));
                assert_eq!(a.status().leader_of("notes").unwrap().0, e.id());
                c.move_notes(&[b, a, d]);
            });
            let mut seen = 0;
            while !moves.is_finished() {
                let now = Note::all(&handle).count().unwrap();
                assert!(now >= std::mem::replace(&mut seen, now));
            }
        });
    });
    for machine in [a, b, c, d, e] {
        machine.expect(0..count);
    }
}

#[test]
fn a_move_waits_for_its_target_and_continues_after_all_nodes_have_crashed() {
    let mut machines = cluster::<4>(Mode::Quorum);
    let [a, b, c, d] = &mut machines;
    a.move_notes(&[a, b, c]);
    until(|| !d.has("notes")); // With its old replica it would need no snapshot.
    a.fill_for_a_slow_copy();
    a.begin_move(&[d, b, c]);
    until(|| {
        a.status()
            .step("notes")
            .is_some_and(|step| step.contains("of about"))
    });
    d.kill();
    a.push([5]);
    until(|| a.status().step("notes").is_none());
    assert!(a.has("notes") && !a.status().is_placed("notes"));
    machines[..3].iter_mut().for_each(Machine::kill);
    for machine in &mut machines {
        machine.start().unwrap();
    }
    machines[0].wait_converged();
    until(|| !machines[0].has("notes"));
    machines[3].expect(0..6);
}

#[test]
fn streams_and_change_feeds_survive_a_move() {
    let [a, b] = &cluster(Mode::Leader);
    a.push(0..3);
    b.expect(0..3);
    let notes = b.notes();
    let all = bonsaidb_core::internal::request::page::Selection::documents(
        &Note::collection_name(),
        Range::default(),
        Sort::Ascending,
        None,
        true,
    );
    let mut pages = bonsaidb_core::internal::request::Service::scan(&notes, all, 1).unwrap();
    let last = notes.last_transaction_id().unwrap().unwrap();
    let follower = std::thread::spawn(move || notes.changes_after(last).next_change().unwrap());
    a.begin_move(&[a]);
    until(|| a.status().is_placed("notes"));
    a.push([3]);
    until(|| follower.is_finished());
    follower.join().unwrap();
    until(|| a.status().leader_of("notes").unwrap().1.is_quiesced);
    assert_eq!(
        std::iter::from_fn(|| pages.next_page().unwrap())
            .flat_map(|page| page.documents)
            .count(),
        3
    );
    until(|| !b.has("notes"));
    assert!(b.storage.databases_elsewhere().unwrap().contains("notes"));
    let backup = tempfile::tempdir().unwrap();
    b.storage.backup(&backup.path().to_owned()).unwrap();
    let restored = Machine::new();
    restored.storage.restore(&backup.path().to_owned()).unwrap();
    restored.expect(0..4);
}

#[test]
fn a_program_keeps_databases_in_their_region() {
    struct ByName;
    impl SelectNodes for ByName {
        fn select_nodes(&self, database: &str, _: &BTreeMap<NodeId, Labels>) -> PlacementPolicy {
            PlacementPolicy::default().with_label("region", database)
        }
    }
    let [a, b, c] = &cluster(Mode::Quorum);
    run(a
        .node()
        .set_labels(c.id(), [("region".to_owned(), "1".to_owned())].into()))
    .unwrap();
    b.node().set_selector(Arc::new(ByName));
    b.create(1..2);
    a.expect_created(1..2);
    assert_eq!(
        [a, b, c].map(|machine| machine.has("1")),
        [false, false, true]
    );
    let error = b.storage.create_database::<Note>("2", false).unwrap_err();
    assert!(
        error.to_string().contains("no node with region=2"),
        "{error}"
    );
    let error = run(a.node().remove(c.id())).unwrap_err();
    assert!(
        error.to_string().contains("no other node can take"),
        "{error}"
    );
    let deleted = a.storage.database::<Note>("1").unwrap();
    b.storage.delete_database("1").unwrap();
    b.create(1..2);
    Note::all(&deleted).count().unwrap_err();
}

#[test]
fn the_cluster_continues_when_the_zone_of_its_first_voters_is_lost() {
    let mut machines = cluster::<4>(Mode::Quorum);
    let voters = machines[0].status().voters;
    machines[1..].sort_by_key(|machine| !voters.contains(&machine.id()));
    let [a, b, c, d] = &mut machines;
    for (machine, zone) in [(&*a, "1"), (b, "2"), (c, "2"), (d, "3")] {
        let labels = [("zone".to_owned(), zone.to_owned())].into();
        run(a.node().set_labels(machine.id(), labels)).unwrap();
    }
    a.wait_converged();
    assert!(a.status().voters.contains(&d.id()));
    b.kill();
    c.kill();
    d.push(0..3);
    a.expect(0..3);
}

#[test]
fn a_new_node_receives_replicas_and_a_removed_one_is_drained() {
    let [a, b, c] = &cluster(Mode::Quorum);
    a.configure(|settings| settings.replicas = Replicas::Count(3));
    b.create(0..7);
    let d = Machine::new().join(a);
    d.wait_converged();
    let load = || d.status().nodes[&d.id()].load();
    let plan = run(d.node().plan_balance()).unwrap();
    assert_eq!(load().replicas, 0);
    run(d.node().apply(plan.clone())).unwrap();
    d.wait_converged();
    assert!(
        load().replicas >= 5 && load().leaders == plan.after[&d.id()].leaders,
        "{plan:?}"
    );
    run(d.node().promote(d.id())).unwrap();
    run(d.node().remove(c.id())).unwrap();
    assert_eq!((load().replicas, d.status().nodes.len()), (8, 3));
    until(|| !c.has("0"));
    d.expect_created(0..7);
}

#[test]
fn the_maintenance_window_balances_leaders() {
    let [a, _b, _c] = &cluster(Mode::Quorum);
    a.create(0..5);
    a.configure(|settings| settings.maintenance = "00:00-24:00".parse().ok());
    until(|| {
        a.status()
            .nodes
            .values()
            .all(|node| node.load().leaders == 2)
    });
}

#[test]
fn a_dead_node_is_replaced_and_drops_its_replica_on_return() {
    let [mut a, b, c, d] = cluster(Mode::Quorum);
    a.move_notes(&[&a, &b, &c]);
    run(a
        .node()
        .place("notes", PlacementPolicy::default().with_replicas(3)))
    .unwrap();
    a.configure(|settings| settings.replace_after = Some(Duration::from_secs(3)));
    a.push(0..3);
    a.kill();
    let others = [b.id(), c.id(), d.id()].into();
    until(|| d.status().voters == others && d.status().is_placed("notes") && d.has("notes"));
    d.push([3]);
    a.start().unwrap();
    a.expect(0..4);
    until(|| !a.has("notes"));
}

#[test]
fn a_quiesced_database_replaces_its_dead_leader_on_a_write() {
    let [a, mut b, c, d] = cluster(Mode::Quorum);
    a.move_notes(&[&b, &c, &d]);
    a.push([0]);
    until(|| {
        a.status()
            .nodes
            .values()
            .filter_map(|node| node.replicas.get("notes"))
            .all(|replica| replica.is_quiesced)
    });
    b.kill();
    a.push([1]);
    b.start().unwrap();
    a.wait_converged();
    assert_eq!(a.status().leader_of("notes").unwrap().0, b.id());
    b.expect(0..2);
}

/// Regression: an unreachable node was considered drained.
#[test]
fn a_leaving_node_with_the_only_replica_stays_while_it_is_missing() {
    let [a, mut b] = cluster(Mode::Leader);
    a.move_notes(&[&b]);
    a.fill_for_a_slow_copy();
    let leaving = b.id();
    run(a.node().begin_removal(leaving)).unwrap();
    b.kill();
    assert_eq!(a.status().databases_left_on(leaving), 1);
    b.start().unwrap();
    a.wait_converged();
    assert_eq!(a.status().nodes.len(), 1);
    a.expect(0..5);
}

#[test]
fn shards_go_to_different_nodes_whose_backups_are_restored_together() {
    use bonsaidb_local::IncrementalBackups;
    use bonsaidb_local::RestoreOptions;

    #[derive(Debug, serde::Serialize, serde::Deserialize, Collection)]
    #[collection(name = "readings")]
    struct Reading(u64);

    let ([a, b], restored) = (&cluster(Mode::Leader), Machine::new());
    for machine in [a, b, &restored] {
        machine.storage.register_schema::<Reading>().unwrap();
    }
    a.configure(|settings| settings.replicas = Replicas::Count(1));
    let readings = b
        .storage
        .create_sharded_database::<Reading>("readings", 4, false)
        .unwrap();
    for id in 0..20 {
        Reading(id).insert_into(&id, &readings).unwrap();
    }
    a.wait_converged();
    let folder = tempfile::tempdir().unwrap();
    let [first, second] = [a, b].map(|machine| {
        let path = folder.path().join(machine.id().to_string());
        IncrementalBackups::new(&machine.storage, path.clone())
            .this_node_only()
            .add()
            .unwrap();
        IncrementalBackups::new(&restored.storage, path)
    });
    let options = RestoreOptions::default();
    assert!(
        first
            .restore_together(&[], &options)
            .unwrap_err()
            .to_string()
            .contains("lacks part")
    );
    first.restore_together(&[second], &options).unwrap();
    assert_eq!(
        Reading::all(&restored.storage.database::<Reading>("readings").unwrap())
            .count()
            .unwrap(),
        20
    );
}

/// Regression: without the backup of its node, a database was silently omitted from the restore.
#[test]
fn a_combined_restore_reports_a_database_that_no_backup_has() {
    use bonsaidb_local::IncrementalBackups;
    use bonsaidb_local::{Error, RestoreOptions};

    #[derive(Debug, serde::Serialize, serde::Deserialize, Collection)]
    #[collection(name = "readings")]
    struct Reading(u64);

    let ([a, b], restored) = (&cluster(Mode::Leader), Machine::new());
    for machine in [a, b, &restored] {
        machine.storage.register_schema::<Reading>().unwrap();
    }
    a.configure(|settings| settings.replicas = Replicas::Count(1));
    let readings = a.storage.create_database::<Reading>("readings", false);
    Reading(1).push_into(&readings.unwrap()).unwrap();
    a.wait_converged();
    let without = [a, b].into_iter().find(|machine| {
        let elsewhere = machine.storage.databases_elsewhere().unwrap();
        elsewhere.contains("readings")
    });
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("backups");
    IncrementalBackups::new(&without.unwrap().storage, path.clone())
        .this_node_only()
        .add()
        .unwrap();
    let repository = IncrementalBackups::new(&restored.storage, path);
    let together = repository.restore_together(&[], &RestoreOptions::default());
    let alone = Machine::new();
    alone.storage.register_schema::<Reading>().unwrap();
    let repository = IncrementalBackups::new(&alone.storage, folder.path().join("backups"));
    for result in [together, repository.restore()] {
        assert!(
            matches!(
                &result,
                Err(Error::IncompleteBackup { first, .. }) if first.contains("`readings`")
            ),
            "{result:?}"
        );
    }
}

/// Regression: another node's older backup resurrected deleted databases, even over new ones with the same names.
#[test]
fn what_was_deleted_before_the_newest_backup_is_not_restored() {
    use bonsaidb_local::IncrementalBackups;
    use bonsaidb_local::{Error, RestoreOptions};

    let ([a, b], restored) = (&cluster(Mode::Leader), Machine::new());
    let folder = tempfile::tempdir().unwrap();
    let back_up = |machine: &Machine| {
        let path = folder.path().join(machine.id().to_string());
        IncrementalBackups::new(&machine.storage, path.clone())
            .this_node_only()
            .add()
            .unwrap();
        IncrementalBackups::new(&restored.storage, path)
    };
    a.storage.create_database::<Note>("gone", false).unwrap();
    a.push([0]);
    a.wait_converged();
    let older = back_up(b);
    for name in ["gone", "notes"] {
        a.storage.delete_database(name).unwrap();
    }
    a.storage.create_database::<Note>("notes", false).unwrap();
    a.move_notes(&[b]);
    until(|| a.storage.databases_elsewhere().unwrap().contains("notes"));
    let result = back_up(a).restore_together(&[older], &RestoreOptions::default());
    assert!(
        matches!(&result, Err(Error::IncompleteBackup { first, .. }) if first.contains("`notes`")),
        "{result:?}"
    );
    let databases = restored.storage.list_databases().unwrap();
    assert!(
        databases
            .iter()
            .all(|one| one.name != "gone" && one.name != "notes")
    );
}

#[test]
fn a_forwarded_query_keeps_its_scan_budget() {
    use bonsaidb_core::find::Findable;

    let first = Machine::new().bootstrap();
    first.move_notes(&[&first]);
    let second = Machine::new().join(&first);
    second.push(0..6);
    assert!(!second.has("notes"));
    let notes = second.notes();
    let all = Note::find(&notes).order_by(|note| note.parity.desc());
    assert_eq!(all.clone().sum(|note| note.number).unwrap(), 15);
    assert_eq!(all.clone().stream().unwrap().map(Result::unwrap).count(), 6);
    let refused = all.scan_budget(5).documents().unwrap_err();
    assert!(refused.to_string().contains("scan budget of 5"));
}

/// From 8 databases on, one planner places several in a row.
#[test]
fn databases_that_are_created_in_a_row_alternate_between_nodes() {
    let [a, b] = &cluster(Mode::Leader);
    a.configure(|settings| settings.replicas = Replicas::Count(1));
    for number in 0..20 {
        let name = format!("row-{number}");
        a.storage.create_database::<Note>(&name, false).unwrap();
        let placements = a.node().last_status().placements;
        let [on_a, on_b] = [a, b].map(|machine| {
            placements
                .values()
                .filter(|one| one.goal.nodes.contains(&machine.id()))
                .count()
        });
        assert!(on_a.abs_diff(on_b) <= 1, "{name}: {on_a} and {on_b}");
    }
}
