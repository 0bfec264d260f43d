//! Tests of an application's background tasks, on one server and in a cluster.

use std::process::Command;

use super::node::{Node, wait};
use super::probe::probe;

fn runs_task(node: &Node) -> bool {
    node.server.is_some() && node.home.path().join("running").exists()
}

/// Waits until exactly one node runs the task, and returns its position.
#[track_caller]
fn sole_runner(nodes: &[Node]) -> usize {
    wait(|| {
        let mut runners = (0..nodes.len()).filter(|index| runs_task(&nodes[*index]));
        runners.next().filter(|_| runners.next().is_none())
    })
}

fn signal(node: &Node, name: &str) {
    let kill = format!("kill -{name} {}", node.server.as_ref().unwrap().id());
    assert!(
        Command::new("sh")
            .args(["-c", &kill])
            .status()
            .unwrap()
            .success()
    );
}

#[test]
fn a_task_restarts_after_failures_and_ends_with_the_server() {
    let mut node = Node::serving(probe());
    // The command runs through the server.
    assert!(wait(|| node.run("kv get flaky").ok()).contains("attempt 3"));
    assert!(node.log().contains("the second attempt") && runs_task(&node));
    signal(&node, "TERM");
    assert!(wait(|| node.server.as_mut()?.try_wait().unwrap()).success());
    assert!(!runs_task(&node));
}

#[test]
#[ignore = "slow: waits for the timeouts of a real cluster"]
fn a_task_follows_the_leader() {
    let mut nodes = Node::serving(probe()).into_cluster();
    assert!(
        nodes
            .iter()
            .all(|node| node.home.path().join("started").exists())
    );
    let paused = sole_runner(&nodes);
    nodes.swap(0, paused);
    signal(&nodes[0], "STOP");
    sole_runner(&nodes[1..]);
    // The deposed leader cancels its instance.
    signal(&nodes[0], "CONT");
    nodes[sole_runner(&nodes)].kill();

    // So does a leader that has lost its quorum.
    let last = sole_runner(&nodes);
    nodes.swap(0, last);
    nodes[1..].iter_mut().for_each(Node::kill);
    wait(|| (!runs_task(&nodes[0])).then_some(()));
}
