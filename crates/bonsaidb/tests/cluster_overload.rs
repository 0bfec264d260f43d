//! Tests of load shedding in a cluster, for Rust clients, HTTP and embedded writers.

use std::task::{Context, Waker};
use std::time::Duration;

use bonsaidb::client::AsyncClient;
use bonsaidb::client::url::Url;
use bonsaidb::core::Error;
use bonsaidb::core::connection::AsyncStorageConnection;
use bonsaidb::core::keyvalue::AsyncKeyValue;
use bonsaidb::core::pubsub::AsyncPubSub;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::cluster_clients::{TestNode, wait_until};

static VALUE: [u8; 4 << 20] = [0; _];

/// Returns the status of a write with a body of `bytes`. Like most clients, it reads only after it has sent all.
async fn delete_by_http(url: Url, bytes: usize) -> String {
    let mut http = TcpStream::connect(url.authority()).await.unwrap();
    let head = format!(
        "DELETE /api/db/test/kv/new HTTP/1.1\r\nHost: localhost\r\nContent-Length: {bytes}\r\n\r\n"
    );
    http.write_all(&[head.as_bytes(), &VALUE[..bytes]].concat())
        .await
        .unwrap();
    let mut status = [0; 12];
    http.read_exact(&mut status).await.unwrap();
    String::from_utf8_lossy(&status[9..]).into_owned()
}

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

#[tokio::test(flavor = "multi_thread")]
async fn a_large_write_is_refused_before_it_is_sent() {
    let node = TestNode::new(None).await;
    let local = node.server().database::<()>("test").await.unwrap();
    let mut pending = Vec::new();
    while node.node().check_load("test").is_ok() {
        let mut write = Box::pin(async { local.set_binary_key("old", &VALUE).await });
        let _ = write.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        pending.push(write);
        assert!(pending.len() < 100, "nothing is refused");
    }

    assert_eq!(delete_by_http(node.url(), VALUE.len()).await, "503");

    // The proxy passes fewer bytes than two whole attempts have.
    let address = node.url().authority().to_owned();
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("ws://{}", proxy.local_addr().unwrap());
    tokio::spawn(async move {
        let (requests, responses) = proxy.accept().await?.0.into_split();
        let mut client = tokio::io::join(requests.take(8 << 20), responses);
        tokio::io::copy_bidirectional(&mut client, &mut TcpStream::connect(address).await?).await
    });
    let client = AsyncClient::new(url.parse().unwrap()).unwrap();
    let remote = client.database::<()>("test").await.unwrap();
    remote
        .publish_bytes(Vec::new(), vec![0; 600_000])
        .await
        .unwrap();
    let refused = node.node().writes_refused();
    let drain = async {
        wait_until(async || node.node().writes_refused() > refused + 1).await;
        drop(pending);
        Ok(())
    };
    tokio::try_join!(remote.set_binary_key("new", &VALUE), drain).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn http_writes_that_wait_for_a_worker_count_as_load() {
    let node = TestNode::new(None).await;
    let local = node.server().database::<()>("test").await.unwrap();
    let mut pending = Vec::new();
    // One fewer than the limit.
    for _ in 0..15 {
        let mut write = Box::pin(async { local.set_binary_key("old", &VALUE).await });
        local.get_key("other").await.unwrap(); // The write must not wait for the lease.
        let _ = write.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        pending.push(write);
    }
    node.node().check_load("test").unwrap();
    let mut writes: JoinSet<_> = (0..60)
        .map(|_| delete_by_http(node.url(), 1_000_000))
        .collect();
    assert_eq!(writes.join_next().await.unwrap().unwrap(), "503");
    drop(pending);
    writes.join_all().await;
    wait_until(async || node.node().check_load("test").is_ok()).await;
}
