//! Tests of leader transfers, replication mode changes and membership changes under load.

use bonsaidb_cluster::{Error, Mode};

use crate::machines::{Machine, cluster, run};

#[test]
fn two_nodes_switch_over_without_a_failed_write() {
    let [first, second] = cluster(Mode::Leader);
    let count = first.under_load(|| {
        for next in [&second, &first, &second] {
            run(first.node().promote(next.node().id())).unwrap();
            assert_eq!(next.status().voters, [next.node().id()].into());
        }
    });
    second.expect(0..count);
    assert!(matches!(
        run(first.node().set_mode(Mode::Quorum)),
        Err(Error::Refused(_))
    ));
}

#[test]
fn modes_change_without_a_failed_write() {
    let [first, second, third] = cluster(Mode::Quorum);
    let count = second.under_load(|| {
        for (mode, voters) in [(Mode::Leader, 1), (Mode::Quorum, 3)].repeat(2) {
            run(third.node().set_mode(mode)).unwrap();
            assert_eq!(
                third.status().leader_of("notes").unwrap().1.voters.len(),
                voters
            );
        }
    });
    first.expect(0..count);
}

#[test]
fn writes_through_a_follower_continue_when_the_leader_is_killed() {
    let [mut first, second, third] = cluster(Mode::Quorum);
    let count = second.under_load(|| {
        third.push([1 << 40]);
        first.kill();
        third.push([1 << 41]);
        first.start().unwrap();
    });
    first.expect((0..count).chain([1 << 40, 1 << 41]));
}

#[test]
fn a_node_is_replaced_without_leaving_the_quorum() {
    let [first, second, mut third] = cluster(Mode::Quorum);
    first.push(0..5);
    let lost = third.node().id();
    third.kill();
    run(second.node().remove(lost)).unwrap();
    assert_eq!(first.status().voters.len(), 2);
    let fourth = Machine::new().join(&second);
    fourth.wait_converged();
    assert_eq!(fourth.status().voters.len(), 3);
    fourth.expect(0..5);
    match third.start() {
        Ok(()) => run(third.node().removed()),
        Err(error) => assert!(matches!(error, Error::Removed), "{error}"),
    }
}
