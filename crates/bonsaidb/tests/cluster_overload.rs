//! Tests of load shedding in a cluster, for Rust clients, HTTP and embedded writers.

use std::task::{Context, Waker};
use std::time::Duration;

use bonsaidb::client::AsyncClient;
use bonsaidb::core::Error;
use bonsaidb::core::connection::AsyncStorageConnection;
use bonsaidb::core::keyvalue::AsyncKeyValue;
use bonsaidb::core::pubsub::AsyncPubSub;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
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

#[tokio::test(flavor = "multi_thread")]
async fn a_large_write_is_refused_before_it_is_sent() {
    static VALUE: [u8; 4 << 20] = [0; _];
    let node = TestNode::new(None).await;
    let local = node.server().database::<()>("test").await.unwrap();
    let mut pending = Vec::new();
    while node.node().check_load("test").is_ok() {
        let mut write = Box::pin(async { local.set_binary_key("old", &VALUE).await });
        let _ = write.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        pending.push(write);
        assert!(pending.len() < 100, "nothing is refused");
    }

    // An HTTP client reads the response only after it has sent the body.
    let address = node.url().authority().to_owned();
    let mut http = TcpStream::connect(&address).await.unwrap();
    let head = format!(
        "PUT /api/db/test/kv/new HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n\r\n",
        VALUE.len()
    );
    http.write_all(&[head.as_bytes(), &VALUE].concat())
        .await
        .unwrap();
    let mut status = [0; 12];
    http.read_exact(&mut status).await.unwrap();
    assert_eq!(&status, b"HTTP/1.1 503");

    // The proxy passes fewer bytes than two whole attempts have.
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
