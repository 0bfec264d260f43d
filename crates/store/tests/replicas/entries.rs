//! Tests of one Raft replica: proposing, applying and replacing log entries, and recovering them after a crash.

use super::*;

/// Regression: the file did not record that it was replicated, so recovery treated later entries as lost.
#[test]
fn enabling_replication_survives_a_crash() {
    for call in 1.. {
        let folder = Arc::new(FaultyFolder::new(call));
        let (store, database) = open_with(&folder, tiny(&mut Random::new(call))).unwrap();
        for mark in 0..3 {
            database.transact(|plan| transact(plan, mark)).unwrap();
        }
        folder.set_faults(Faults {
            power_off_at_call: Some(call),
            ..Faults::default()
        });
        let is_replicated = store.replicate("test", Some(b"alone")).is_ok();
        let is_over = !folder.is_off();
        drop((store, database));
        let folder = Arc::new(folder.restart(call));
        let (store, database) = open_with(&folder, tiny(&mut Random::new(call))).unwrap();
        assert_eq!(marks(&database, "marks"), [0, 1, 2]);
        let replica = store.replica("test");
        assert!(!is_replicated || replica.is_ok());
        if let Ok(replica) = replica {
            assert_eq!(replica.members().unwrap().unwrap().1, b"alone");
            assert_eq!(replica.applied().unwrap(), replica.entries().last());
        }
        if is_over {
            break;
        }
    }
}

#[test]
fn a_snapshot_install_is_atomic_and_keeps_the_vote() {
    let source = single_node(&Arc::new(FaultyFolder::new(1)), 30);
    let mut found = [0, 0];
    for call in 1.. {
        let folder = Arc::new(FaultyFolder::new(call));
        let up = single_node(&folder, 3);
        up.replica.entries().save(b"a vote".to_vec()).unwrap();
        up.replica.entries().sync().unwrap();
        folder.set_faults(Faults {
            power_off_at_call: Some(call),
            ..Faults::default()
        });
        let _ = send_snapshot(&source.replica, &up.store);
        let is_over = !folder.is_off();
        drop(up);
        let folder = Arc::new(folder.restart(call));
        let up = RunningNode::open(&folder, &mut Random::new(1));
        let marks = marks(&up.database, "marks").len();
        assert!([3, 30].contains(&marks), "{marks}");
        assert_eq!(up.replica.applied().unwrap(), up.replica.entries().last());
        assert_eq!(up.replica.entries().saved(), b"a vote");
        assert!(up.database.verify().unwrap().is_sound());
        found[usize::from(marks == 30)] += 1;
        // Whatever the crash has left is resumed or replaced.
        send_snapshot(&source.replica, &up.store).unwrap();
        snapshots::assert_equal(&source, &RunningNode::of(up.store));
        if is_over {
            break;
        }
    }
    assert!(found.iter().all(|count| *count > 0), "{found:?}");
}

#[test]
fn abandoned_writers_return_and_their_writes_can_still_be_committed() {
    let up = single_node(&Arc::new(FaultyFolder::new(1)), 1);
    let pending = up.database.submit(|plan| transact(plan, 1)).unwrap();
    // These fill both memtables, so that the next writer waits for room.
    let table = up.database.table("things").unwrap();
    let large = |plan: &mut Plan<'_>| {
        plan.put(table, Vec::new(), vec![0; 40_000]);
        Ok::<_, Error>(())
    };
    for _ in 0..2 {
        drop(up.database.submit(large).unwrap());
        up.replica.apply(LogIndex::from(2), &local_effects).unwrap();
    }
    std::thread::scope(|scope| {
        let waiter = scope.spawn(|| pending.wait());
        let writer = scope.spawn(|| up.database.transact(large));
        up.replica.abandon();
        assert!(matches!(
            waiter.join().unwrap(),
            Err(Error::Undecided { .. })
        ));
        assert!(matches!(
            writer.join().unwrap(),
            Err(Error::NotLeading { .. })
        ));
    });
    let proposal = up.proposals.lock().unwrap().pop_front().unwrap();
    let index = LogIndex::from(3);
    up.replica
        .entries()
        .append([(EntryId { term: 1, index }, Step::Proposed(proposal))])
        .unwrap();
    up.replica.apply(index, &local_effects).unwrap();
    assert_eq!(marks(&up.database, "marks"), [0, 1]);
}

#[test]
fn an_entry_is_planned_again_when_the_node_creates_a_table_meanwhile() {
    let up = single_node(&Arc::new(FaultyFolder::new(1)), 0);
    let seen = Mutex::new(Vec::new());
    let local_effects = |plan: &mut Plan<'_>, _: &Entry| {
        seen.lock()
            .unwrap()
            .push(plan.find_table("new", Scope::Node).is_some());
        let create = || up.database.derive(|plan| plan.table("new", Scope::Node));
        std::thread::scope(|scope| scope.spawn(create).join().unwrap()).map(drop)
    };
    up.replica
        .apply(append_empty(up.replica.entries(), 2, 2), &local_effects)
        .unwrap();
    assert_eq!(*seen.lock().unwrap(), [false, true]);
}

/// Regression: a leader admitted a transaction while it applied a Raft entry, and both got the same index. The entry
/// also counted as applied if its node-local effects failed.
#[test]
fn nothing_is_admitted_while_another_entry_is_applied_and_a_failure_leaves_it_unapplied() {
    let up = single_node(&Arc::new(FaultyFolder::new(1)), 0);
    let index = append_empty(up.replica.entries(), 1, 2);
    let failed = up.replica.apply(index, &|_, _| {
        assert!(!up.database.takes_writes());
        Err(Error::Cancelled)
    });
    assert!(matches!(failed, Err(Error::Cancelled)));
    up.replica.apply(index, &local_effects).unwrap();
    assert_eq!(up.replica.applied().unwrap().index, index);
}

#[test]
fn imports_are_limited_to_node_local_tables() {
    let up = single_node(&Arc::new(FaultyFolder::new(1)), 1);
    let import = |name, scope| {
        let table = up
            .database
            .snapshot()
            .unwrap()
            .find_table(name, scope)
            .unwrap();
        let mut rows = Import::default();
        rows.put(table, |key| key.push(9), |_| ());
        up.database.import(&mut rows)
    };
    assert!(matches!(
        import("marks", Scope::Replicated),
        Err(Error::ReplicatedInImport { .. })
    ));
    assert_eq!(import("noted", Scope::Node).unwrap(), None);
}

/// The oldest segment began with entries that were replaced later. Replay treated all earlier indexes as purged, and
/// lost their entries.
#[test]
fn entries_that_replaced_others_survive_the_removal_of_segments() {
    let options = || crate::support::small().log_segment_bytes(1_024);
    let folder = Arc::new(FaultyFolder::new(1));
    let (store, _) = open_with(&folder, options()).unwrap();
    store.replicate("test", None).unwrap();
    let replica = store.replica("test").unwrap();
    for (term, count) in [(1, 50), (2, 3)] {
        for index in 1..=count {
            append_empty(replica.entries(), term, index);
            replica.entries().sync().unwrap();
        }
    }
    let files = folder.files().len();
    replica.trim_log().unwrap();
    assert!(folder.files().len() < files);
    let (store, _) = open_with(&Arc::new(folder.fork()), options()).unwrap();
    assert_eq!(
        store.replica("test").unwrap().entries().last(),
        replica.entries().last()
    );
}

#[test]
fn every_outcome_of_a_proposal_wakes_its_future() {
    let outcome = |decide: &dyn Fn(&RunningNode)| {
        let up = single_node(&Arc::new(FaultyFolder::new(1)), 1);
        let task =
            crate::futures::Task::spawn(up.database.submit(|plan| transact(plan, 1)).unwrap());
        up.replica.apply(LogIndex::from(2), &local_effects).unwrap();
        task.assert_asleep();
        decide(&up);
        task.join().map(|_| marks(&up.database, "marks"))
    };
    let committed = outcome(&|up| {
        let step = Step::Proposed(up.proposals.lock().unwrap().pop_front().unwrap());
        let index = LogIndex::from(3);
        up.replica
            .entries()
            .append([(EntryId { term: 1, index }, step)])
            .unwrap();
        up.replica.apply(index, &local_effects).unwrap();
    });
    assert_eq!(committed.unwrap(), [0, 1]);
    let displaced = outcome(&|up| {
        let index = append_empty(up.replica.entries(), 2, 3);
        up.replica.apply(index, &local_effects).unwrap();
    });
    assert!(matches!(displaced, Err(Error::Displaced { .. })));
    let abandoned = outcome(&|up| up.replica.abandon());
    assert!(matches!(abandoned, Err(Error::Undecided { .. })));
    let closed = outcome(&|up| up.store.close().unwrap());
    assert!(matches!(closed, Err(Error::Undecided { .. })));
}

/// Regression: it waited for the commits that its own thread had to make.
#[test]
fn a_non_blocking_submit_does_not_wait_for_the_quorum_of_a_full_memtable() {
    let up = single_node(&Arc::new(FaultyFolder::new(1)), 1);
    let submit = |mark| {
        let submitted = up.database.try_submit(false, |plan| transact(plan, mark));
        // This commits nothing, and starts the freeze of a large memtable.
        up.replica.apply(2.into(), &local_effects).unwrap();
        submitted
    };
    let pending = (1..10_000)
        .map_while(|mark| submit(mark).ok())
        .collect::<Vec<_>>();
    let refused = submit(0);
    up.replica.abandon();
    assert!(!pending.is_empty() && matches!(refused, Err(Error::WouldBlock)));
}
