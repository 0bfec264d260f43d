//! Tests of saved positions and open handles after a change of the leader, a forced failover or a restore.

use std::time::Duration;

use bonsaidb_cluster::Mode;
use bonsaidb_core::Error;
use bonsaidb_core::connection::{ChangesError, Connection};
use bonsaidb_core::find::{Find, Findable};
use bonsaidb_core::internal::request::Service;
use bonsaidb_core::internal::request::change::{Change, ChangeRequest};
use bonsaidb_core::pubsub::{PubSub, Subscriber};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::RestoreOptions;
use tempfile::tempdir;

use crate::machines::{Machine, Note, cluster, note, run, until, wait};

/// Returns the last transaction, and the token after the first note.
fn position(machine: &Machine) -> (u64, String) {
    let notes = machine.notes();
    let token = Note::find(&notes).page(1, None).unwrap().next.unwrap();
    (notes.last_transaction_id().unwrap().unwrap(), token)
}

/// Checks a position from the time of two notes.
#[track_caller]
fn expect_added(machine: &Machine, (id, token): &(u64, String), added: usize) {
    let notes = machine.notes();
    assert_eq!(
        Note::find(&notes).page(99, token).unwrap().items.len(),
        1 + added
    );
    let feed = notes.call(ChangeRequest::transactions(*id, None).into());
    let feed = Change::try_from(feed.unwrap()).unwrap();
    feed.check(*id).unwrap();
    assert_eq!(feed.executed.len(), added);
}

/// Regression: the new leader reused the ids of the lost transactions, so a feed skipped as many of its own.
#[test]
fn a_forced_failover_invalidates_the_lost_positions() {
    let ([mut old, mut new], backups) = (cluster(Mode::Leader), tempdir().unwrap());
    old.push(0..2);
    new.expect(0..2);
    let shared = position(&old);
    new.kill();
    old.push([100, 101]);
    let (lost, token) = position(&old);
    old.series(&backups).add().unwrap();
    old.kill();
    new.start().unwrap();
    run(new.node().force_failover()).unwrap();
    new.push(2..6);
    old.start().unwrap();
    until(|| old.status().leader == Some(new.node().id()));
    new.wait_converged();

    for machine in [&new, &old] {
        machine.expect(0..6);
        expect_added(machine, &shared, 4);
        let notes = machine.notes();
        let next = notes.changes_after(lost).next_change();
        assert!(
            matches!(next, Err(ChangesError::OtherHistory { .. })),
            "{next:?}"
        );
        assert!(matches!(
            Note::find(&notes).page(1, &token),
            Err(Error::Expired(_))
        ));
    }
    old.series(&backups).add().unwrap();
    let restored = Machine::new();
    restored.series(&backups).restore().unwrap();
    restored.expect(0..6);
}

#[test]
fn positions_outlast_a_leader_and_handles_outlast_a_restore() {
    let (machines, backup) = (cluster::<3>(Mode::Quorum), tempdir().unwrap());
    let [first, second, _] = &machines;
    first.move_notes(&[first]);
    first.push(0..2);
    first.storage.backup(backup.path()).unwrap();
    let saved = position(first);
    first.move_notes(&[second]);
    first.push([2]);
    expect_added(first, &saved, 1);

    let handles = machines.each_ref().map(Machine::notes);
    let subscriber = handles[1].create_subscriber().unwrap();
    subscriber.subscribe_to(&"topic").unwrap();
    std::thread::scope(|scope| {
        for notes in &handles {
            let mut live = Note::find(notes).watch_with(Find::count);
            assert_eq!(live.next().unwrap().unwrap(), 3);
            // An error that ends the query would repeat until `wait` fails.
            scope.spawn(
                move || while wait(|| live.next_timeout(Duration::from_secs(60))).unwrap() != 2 {},
            );
        }
        let options = RestoreOptions::default().only("notes").replace();
        first.storage.restore_with(backup.path(), &options).unwrap();
    });
    for (notes, number) in handles.iter().zip(2..) {
        // The id of the replaced note stays used.
        assert!(note(number).push_into(notes).unwrap().header.id > 3);
    }
    second.expect(0..5);
    handles[0].publish(&"topic", &()).unwrap();
    subscriber.receiver().receive().unwrap();
}
