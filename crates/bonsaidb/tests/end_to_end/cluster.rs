//! The test of a three-node cluster of the `bonsaidb` binary.

use bonsaidb::core::connection::StorageConnection;
use bonsaidb_testkit::ports::free_address;

use crate::machine::{Machine, output, wait};

/// Waits until `cluster status` succeeds, and returns what it prints.
fn converged(machine: &Machine) -> String {
    wait(|| output(&mut machine.command("cluster status")))
}

#[test]
fn three_nodes_survive_the_loss_of_their_leader() {
    let mut nodes = [Machine::with_long_path(), Machine::new(), Machine::new()];
    let [first, others @ ..] = &mut nodes;
    first.serve();
    let token = first.create_administrator();
    first.run(&format!("cluster init {}", free_address()));
    for node in others {
        let printed = first.run("cluster add");
        let join = printed
            .lines()
            .find(|line| line.contains("cluster join"))
            .unwrap();
        node.run(&format!("{join} --reached-at {}", free_address()));
        node.serve();
        converged(first);
    }
    let status = converged(first);
    assert!(
        status.starts_with("Mode quorum") && status.matches("127.0.0.1:").count() == 3,
        "{status}"
    );

    let leader = wait(|| {
        let leader = nodes
            .iter()
            .position(|node| converged(node).contains("leader, this node"));
        leader.ok_or_else(|| "no node leads".to_owned())
    });
    nodes.swap(0, leader);
    let [leader, second, third] = &mut nodes;
    second.log_in("ws", &token).create_user("before").unwrap();
    leader.kill();
    third
        .log_in("bonsaidb", &token)
        .create_user("meanwhile")
        .unwrap();
    let degraded = output(&mut second.command("cluster status")).unwrap_err();
    assert!(degraded.contains("Mode quorum"), "{degraded}");

    leader.serve();
    for node in &nodes {
        converged(node);
        node.expect_users(&["ada", "before", "meanwhile"]);
    }
}
