//! A simulation test of pipelined replication.

use std::time::Duration;

use super::cluster::Cluster;
use super::runtime::simulate;

#[test]
fn a_write_does_not_wait_for_the_round_trip_of_an_earlier_one() {
    simulate(1, async {
        let mut cluster = Cluster::start(|node| node.sync_time = Duration::from_millis(1)).await;
        cluster.load(3, 1).await;
        cluster.network.links().latency = Duration::from_millis(100);
        let before = cluster.history.acknowledged.len();
        for _ in 0..6 {
            cluster.write(1);
            cluster.pass(Duration::from_millis(15)).await;
        }
        assert_eq!(cluster.history.acknowledged.len(), before);
        cluster.pass(Duration::from_millis(200)).await;
        assert_eq!(cluster.history.acknowledged.len(), before + 6);
        cluster.finish().await;
    });
}
