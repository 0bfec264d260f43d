//! Tests of live queries on leaders, on followers, and on nodes without a replica.

use std::time::{Duration, Instant};

use bonsaidb_cluster::Mode;
use bonsaidb_core::find::{Find, Findable};
use bonsaidb_core::internal::expr::syntax::Filter;
use bonsaidb_core::internal::typed::FilterWatch;
use bonsaidb_core::schema::Collection;

use crate::machines::{Machine, Note, cluster, run, until};

#[test]
fn every_node_follows_a_database_that_moves() {
    let machines = cluster::<3>(Mode::Quorum);
    let [first, second, third] = &machines;
    let handles = machines.each_ref().map(Machine::notes);
    let mut lives = handles.each_ref().map(|notes| {
        Note::find(notes)
            .filter(|n| n.parity.eq(1))
            .watch_with(Find::count)
    });
    let mut round = |count: u64, event: &dyn Fn()| {
        // Shorter than the interval at which a node without a replica renews its subscriptions.
        let limit = Duration::from_secs(20);
        let written = std::thread::scope(|scope| {
            for live in &mut lives {
                scope.spawn(
                    move || while live.next_timeout(limit * 4).unwrap().unwrap() != count {},
                );
            }
            std::thread::sleep(Duration::from_millis(200));
            event();
            first.push([2 * count + 1]);
            Instant::now()
        });
        assert!(written.elapsed() < limit);
        for live in &mut lives {
            live.next_timeout(Duration::ZERO).unwrap();
        }
        first.push([2 * count]);
        for live in &mut lives {
            assert_eq!(live.next_timeout(Duration::from_millis(100)).unwrap(), None);
        }
    };
    round(1, &|| ());
    round(2, &|| {
        first.move_notes(&[second]);
        until(|| !first.has("notes") && !third.has("notes"));
    });
    round(3, &|| ());
    round(4, &|| {
        first.move_notes(&[third]);
        until(|| !second.has("notes"));
    });
    round(5, &|| ());
}

/// The query in between may have read a replica that lagged behind the version.
#[test]
fn a_watch_reports_a_change_after_reads_went_to_another_replica_and_back() {
    let machines = cluster::<3>(Mode::Quorum);
    let [first, second, _] = &machines;
    let move_away = || {
        first.move_notes(&[first]);
        until(|| !second.has("notes"));
    };
    move_away();
    let notes = second.notes();
    let mut watch = FilterWatch::new(Note::collection_name(), Filter::TRUE);
    while watch.changed(&notes, Duration::ZERO).unwrap() {}
    first.move_notes(&[first, second]);
    until(|| second.has("notes"));
    run(second.node().wait_for_data()).unwrap();
    Note::find(&notes).count().unwrap();
    move_away();
    assert!(watch.changed(&notes, Duration::ZERO).unwrap());
    assert!(!watch.changed(&notes, Duration::ZERO).unwrap());
}
