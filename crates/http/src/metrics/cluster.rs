//! The Prometheus metrics of a cluster, such as leadership, node liveness and replication lag. Each node reports its
//! view of all nodes.

use bonsaidb_server::cluster::{Node, NodeId};

use super::exposition::{Exposition, Kind, Metric};

super::metrics! {
    HAS_LEADER Gauge "cluster_has_leader" "Whether this node reaches a leader: 1 or 0";
    IS_LEADER Gauge "cluster_is_leader" "Whether this node is the leader: 1 or 0";
    VOTERS Gauge "cluster_voters" "The number of voting nodes";
    EPOCH Gauge "cluster_epoch" "The number of forced failovers";
    LEADER_CHANGES Counter "cluster_leader_changes_total"
        "Leader changes that this node has seen, over all its databases";
    ELECTION_TIMEOUT Gauge "cluster_election_timeout_seconds"
        "The effective election timeout of this node, for its slowest peer";
    ROUND_TRIP Gauge "cluster_round_trip_seconds"
        "The round trip from this node to its most distant peer";
    UP Gauge "cluster_node_up" "Whether a node is reachable from this one: 1 or 0";
    LAG Gauge "cluster_node_lag_entries" "Committed entries that a node lacks";
    BYTES Gauge "cluster_node_bytes" "The size of the replicas of a node";
    LEADERS Gauge "cluster_node_leaders" "The number of databases for which a node is the leader";
    REFUSED Counter "cluster_writes_refused_total"
        "Writes that this node has refused because their database was overloaded";
    STEPS Gauge "cluster_steps" "The number of databases and nodes being reconfigured";
    WITHOUT_QUORUM Gauge "cluster_databases_without_quorum"
        "The number of databases that reject writes because nodes are down";
}

/// The metrics for a caller whose login cannot be checked. They tell no more than `/readyz`, which needs none.
pub(crate) fn public_text(node: &Node) -> String {
    let mut text = Exposition::default();
    text.begin(HAS_LEADER)
        .add(&[], u8::from(node.leader().is_some()));
    text.into_text()
        + "# This node cannot check logins now. The address of `serve --metrics` has all metrics.\n"
}

pub(crate) fn text(node: &Node) -> String {
    let status = &node.last_status();
    let mut text = Exposition::default();
    text.begin(HAS_LEADER)
        .add(&[], u8::from(status.leader.is_some()));
    text.begin(IS_LEADER)
        .add(&[], u8::from(status.leader == Some(status.node)));
    text.begin(VOTERS).add(&[], status.voters.len());
    text.begin(EPOCH).add(&[], status.epoch);
    text.begin(REFUSED).add(&[], node.writes_refused());
    if let Some(own) = status.nodes.get(&status.node) {
        text.begin(LEADER_CHANGES).add(&[], own.leader_changes);
        text.begin(ELECTION_TIMEOUT)
            .add(&[], own.election_timeout.as_secs_f64());
    }
    text.begin(ROUND_TRIP)
        .add(&[], status.round_trip().as_secs_f64());
    text.begin(STEPS).add(&[], status.steps().len());
    let stalled = status.databases().filter(|name| !status.has_quorum(name));
    text.begin(WITHOUT_QUORUM).add(&[], stalled.count());
    let mut per_node = |metric, value: &dyn Fn(NodeId) -> Option<u64>| {
        let mut samples = text.begin(metric);
        for (id, node) in &status.nodes {
            if let Some(value) = value(*id) {
                samples.add(
                    &[("node", &format!("{id:016x}")), ("address", &node.address)],
                    value,
                );
            }
        }
    };
    per_node(UP, &|node| Some(status.nodes.get(&node)?.is_up.into()));
    per_node(LAG, &|node| status.lag(node));
    per_node(BYTES, &|node| Some(status.nodes.get(&node)?.load().bytes));
    per_node(LEADERS, &|node| {
        // A quiesced leader does not notice the loss of its quorum.
        let node = status.nodes.get(&node)?;
        let led = node
            .replicas
            .iter()
            .filter(|(name, replica)| node.is_up && replica.is_leading && status.has_quorum(name));
        Some(led.count() as u64)
    });
    text.into_text()
}
