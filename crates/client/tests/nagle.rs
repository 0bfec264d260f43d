//! A regression test of WebSocket latency on a host web server that does not set `TCP_NODELAY`. Nagle's algorithm and
//! delayed ACKs held each short message back for 40 ms.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request};
use axum::routing::any;
use bonsaidb_client::AsyncClient;
use bonsaidb_client::url::Url;
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::pubsub::{AsyncPubSub, AsyncSubscriber};
use bonsaidb_local::config::Builder;
use bonsaidb_server::{Server, ServerConfiguration};
use tokio::net::TcpListener;

#[tokio::test]
async fn messages_are_not_held_back() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = ServerConfiguration::new(folder.path())
        .memory_only()
        .default_permissions(Permissions::allow_all())
        .with_schema::<()>()
        .unwrap();
    let server = Server::open(configuration).await.unwrap();
    server.create_database::<()>("talk", false).await.unwrap();
    let websocket = move |ConnectInfo(peer): ConnectInfo<SocketAddr>, request: Request| async move {
        server.upgrade_websocket::<_, Body>(peer, request)
    };
    let router = Router::new().route("/", any(websocket));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = Url::parse(&format!("ws://{}/", listener.local_addr().unwrap())).unwrap();
    let router = router.into_make_service_with_connect_info::<SocketAddr>();
    tokio::spawn(async move { axum::serve(listener, router).await });

    let client = AsyncClient::new(url).unwrap();
    let database = client.database::<()>("talk").await.unwrap();
    let subscriber = database.create_subscriber().await.unwrap();
    subscriber.subscribe_to(&"t").await.unwrap();
    let mut late = 0;
    for number in 0..200 {
        let started = Instant::now();
        database.publish(&"t", &number).await.unwrap();
        subscriber.receiver().receive_async().await.unwrap();
        late += u32::from(started.elapsed() > Duration::from_millis(30));
    }
    assert!(late < 75, "{late} of 200 messages were late");
}
