//! Tests of load shedding in a cluster, for Rust clients, HTTP and embedded writers.

use std::task::{Context, Waker};
use std::time::Duration;

use bonsaidb::client::AsyncClient;
use bonsaidb::core::Error;
use bonsaidb::core::connection::AsyncStorageConnection;
use bonsaidb::core::keyvalue::AsyncKeyValue;
use bonsaidb::core::pubsub::AsyncPubSub;
use tokio::task::JoinSet;

use crate::cluster_clients::{TestNode, wait_until};

#[tokio::test(flavor = "multi_thread")]
async fn clients_are_refused_while_embedded_writers_wait() {
    let node = TestNode::new(None).await;
    let local = node.server().database::<()>("test").await.unwrap();
    // Each write stays pending, since nothing polls it again.
    let (mut pending, mut count) = (Vec::new(), 0_u64);
    while node.node().check_load("test").is_ok() {
        let local = local.clone();
        let mut write =
            Box::pin(async move { local.increment_key_by("count", 1_u64).await.unwrap() });
        if write
            .as_mut()
            .poll(&mut Context::from_waker(Waker::noop()))
            .is_pending()
        {
            pending.push(write);
        }
        count += 1;
        assert!(count < 100_000, "nothing is refused");
        tokio::task::yield_now().await;
    }

    let response = node.request("DELETE", "/api/db/test/kv/count").await;
    assert!(
        response.starts_with("HTTP/1.1 503") && response.contains("retry-after: 1\r"),
        "{response}"
    );
    let metrics = node.request("GET", "/metrics").await;
    assert!(
        metrics.contains("cluster_writes_refused_total 2\n"),
        "{metrics}"
    );
    let mut client = AsyncClient::new(node.url()).unwrap();
    let remote = client.database::<()>("test").await.unwrap();
    client.create_user("ada").await.unwrap();
    remote.get_key("count").await.unwrap();
    remote.publish(&"topic", &()).await.unwrap();
    client.set_request_timeout(Duration::from_millis(100));
    let hasty = client.database::<()>("test").await.unwrap();
    wait_until(async || {
        matches!(
            hasty.delete_key("count").await,
            Err(Error::Overloaded { .. })
        )
    })
    .await;

    let refused = node.node().writes_refused();
    let drain = async {
        wait_until(async || node.node().writes_refused() > refused).await;
        JoinSet::from_iter(pending).join_all().await;
    };
    tokio::join!(remote.increment_key_by("count", 1_u64), drain)
        .0
        .unwrap();
    assert_eq!(
        remote.get_key("count").into_u64().await.unwrap(),
        Some(count + 1)
    );
}
