//! Tests of a client with several cluster nodes: consistent responses from all nodes, and failover between them.

use std::time::Duration;

use bonsaidb::client::url::Url;
use bonsaidb::client::{ApiCallback, AsyncClient};
use bonsaidb::core::api::Api;
use bonsaidb::core::async_trait::async_trait;
use bonsaidb::core::connection::{
    AsyncStorageConnection, HasSession, IdentityReference, ReadLevel,
};
use bonsaidb::core::keyvalue::AsyncKeyValue;
use bonsaidb::core::permissions::Permissions;
use bonsaidb::core::pubsub::{AsyncPubSub, AsyncSubscriber};
use bonsaidb::http::HttpExt;
use bonsaidb::local::Storage;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use bonsaidb::server::api::{Handler, HandlerResult, HandlerSession};
use bonsaidb::server::cluster::{Mode, Node};
use bonsaidb::server::{Server, ServerConfiguration};
use bonsaidb_testkit::ports::free_address;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::sleep;

/// Increments a counter, and broadcasts it.
#[derive(Serialize, Deserialize, Debug, Api)]
#[api(name = "count", response = u64)]
struct Count;

#[async_trait]
impl Handler<Count> for Count {
    async fn handle(session: HandlerSession<'_>, _: Count) -> HandlerResult<Count> {
        let database = session.server.database::<()>("test").await?;
        let count = database.increment_key_by("count", 1_u64).await?;
        session.server.broadcast::<Count>(&count);
        Ok(count)
    }
}

pub struct TestNode {
    server: Option<Server>,
    address: String,
    folder: TempDir,
    configure: Configure,
}

type Configure = fn(ServerConfiguration) -> ServerConfiguration;

pub async fn wait_until(mut is_so: impl AsyncFnMut() -> bool) {
    for _ in 0..1_200 {
        if is_so().await {
            return;
        }
        sleep(Duration::from_millis(50)).await;
    }
    panic!("it has not happened");
}

impl TestNode {
    pub async fn new(host: Option<&Self>) -> Self {
        Self::with(host, |configuration| configuration).await
    }

    pub async fn with(host: Option<&Self>, configure: Configure) -> Self {
        let free = || free_address().to_string();
        let folder = tempfile::tempdir().unwrap();
        if let Some(host) = host.map(Self::node) {
            let storage = Storage::open(StorageConfiguration::new(folder.path())).unwrap();
            let node =
                Node::join(&storage, &free(), &host.address(), &host.invite().unwrap()).await;
            node.unwrap().stop().await;
            storage.close().unwrap();
        }
        let machine = Self::alone(folder, configure).await;
        if host.is_none() {
            machine.server().init_cluster(&free()).await.unwrap();
        }
        wait_until(async || machine.node().status().await.unwrap().problem().is_none()).await;
        machine
    }

    /// Starts a server, and neither creates nor joins a cluster.
    pub async fn alone(folder: TempDir, configure: Configure) -> Self {
        let address = free_address().to_string();
        let mut machine = Self {
            server: None,
            address,
            folder,
            configure,
        };
        machine.start().await;
        machine
    }

    pub async fn start(&mut self) {
        let configuration = ServerConfiguration::new(self.folder.path())
            .default_permissions(Permissions::allow_all())
            .authenticated_permissions(Permissions::allow_all());
        let configuration = configuration
            .with_schema::<()>()
            .and_then(Builder::with_schema::<crate::remote_transfer::Farm>)
            .and_then(Builder::with_schema::<crate::remote_transfer::Note>)
            .unwrap()
            .with_api::<Count, Count>();
        let server = Server::open((self.configure)(configuration.unwrap()))
            .await
            .unwrap();
        server.create_database::<()>("test", true).await.unwrap();
        let (listener, address) = (server.clone(), self.address.clone());
        tokio::spawn(async move { listener.listen_for_tcp_on(address, listener.http()).await });
        wait_until(async || TcpStream::connect(&self.address).await.is_ok()).await;
        self.server = Some(server);
    }

    pub async fn stop(&mut self) {
        self.server.take().unwrap().close().await.unwrap();
    }

    pub fn server(&self) -> &Server {
        self.server.as_ref().unwrap()
    }

    pub fn node(&self) -> &Node {
        self.server().node().unwrap()
    }

    pub fn url(&self) -> Url {
        format!("ws://{}", self.address).parse().unwrap()
    }

    async fn get(&self, path: &str) -> String {
        self.request("GET", path).await
    }

    pub async fn request(&self, method: &str, path: &str) -> String {
        let mut stream = TcpStream::connect(&self.address).await.unwrap();
        let request =
            format!("{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        response
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_keeps_its_session_and_subscriber_after_failover() {
    let mut first = TestNode::new(None).await;
    let (second, third) = (
        TestNode::new(Some(&first)).await,
        TestNode::new(Some(&first)).await,
    );
    let client = AsyncClient::build(first.url())
        .with_url(second.url())
        .build()
        .unwrap();
    client.create_user("ada").await.unwrap();
    let ada = client
        .assume_identity(IdentityReference::user("ada").unwrap())
        .await
        .unwrap();
    let database = ada.database::<()>("test").await.unwrap();
    let subscriber = database.create_subscriber().await.unwrap();
    subscriber.subscribe_to(&"topic").await.unwrap();
    let count = async {
        for expected in 1..=100 {
            assert_eq!(
                database.increment_key_by("count", 1_u64).await.unwrap(),
                expected
            );
        }
    };
    tokio::join!(count, first.stop());
    assert!(ada.session().is_some());
    let elsewhere = third.server().database::<()>("test").await.unwrap();
    wait_until(async || {
        elsewhere.publish(&"topic", &()).await.unwrap();
        subscriber.receiver().try_receive().is_ok()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_serves_apis_json_and_metrics() {
    let mut leader = TestNode::new(None).await;
    let replica = TestNode::new(Some(&leader)).await;
    let (sender, mut pushed) = tokio::sync::mpsc::unbounded_channel();
    let callback =
        ApiCallback::<Count>::new(move |count| std::future::ready(_ = sender.send(count)));
    let listener = AsyncClient::build(leader.url())
        .with_api_callback(callback)
        .build()
        .unwrap();
    listener.list_databases().await.unwrap();
    let client = AsyncClient::new(replica.url()).unwrap();
    assert_eq!(client.send_api_request(&Count).await.unwrap(), 1);
    assert_eq!(pushed.recv().await, Some(1));

    assert!(
        replica
            .get("/api/status")
            .await
            .contains("learner, this node")
    );
    assert!(
        replica
            .get("/api/db/test/kv/count")
            .await
            .starts_with("HTTP/1.1 200")
    );
    let metrics = replica.get("/metrics").await;
    let names = metrics.lines().filter_map(|line| {
        line.strip_prefix("# TYPE bonsaidb_cluster_")?
            .split(' ')
            .next()
    });
    let documented = |name: &&str| {
        include_str!("../../../docs/operations/cluster.md")
            .contains(&format!("`bonsaidb_cluster_{name}`"))
    };
    assert_eq!(names.filter(documented).count(), 14, "{metrics}");

    leader.stop().await;
    wait_until(async || replica.get("/readyz").await.starts_with("HTTP/1.1 503")).await;
    let database = client.database::<()>("test").await.unwrap();
    assert_eq!(database.get_key("count").into_u64().await.unwrap(), Some(1));
    let current = database.with_read_level(ReadLevel::Current);
    assert!(current.get_key("count").await.unwrap_err().is_unavailable());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for the timeouts of a real cluster"]
async fn a_client_of_the_new_epoch_does_not_write_to_the_old_leader() {
    let mut old = TestNode::new(None).await;
    let mut new = TestNode::new(Some(&old)).await;
    let client = AsyncClient::build(old.url())
        .with_url(new.url())
        .build()
        .unwrap();
    let database = client.database::<()>("test").await.unwrap();
    old.stop().await;
    new.node().force_failover().await.unwrap();
    database.set_key("key", &1).await.unwrap();
    new.stop().await;
    old.start().await;
    let refused = database.set_key("key", &2).await.unwrap_err();
    assert!(refused.to_string().contains("failover"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_follows_an_automatic_failover() {
    let mut old = TestNode::new(None).await;
    let new = TestNode::new(Some(&old)).await;
    let mut settings = old.node().last_status().settings;
    settings.failover_after = Some(Duration::from_secs(1));
    old.node().configure(settings).await.unwrap();
    wait_until(async || new.node().last_status().settings.failover_after.is_some()).await;
    let client = AsyncClient::build(old.url())
        .with_url(new.url())
        .build()
        .unwrap();
    let database = client.database::<()>("test").await.unwrap();
    database.set_key("key", &1).await.unwrap();
    old.stop().await;
    wait_until(async || database.set_key("key", &2).await.is_ok()).await;
    wait_until(async || new.node().is_leading()).await; // The database may have its leader first.
}

/// Regression: the server read its certificate without a leader, and exited with that error.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for the timeouts of a real cluster"]
async fn a_server_that_begins_to_listen_without_a_leader_waits_for_one() {
    let first = TestNode::new(None).await;
    let mut others = [
        TestNode::new(Some(&first)).await,
        TestNode::new(Some(&first)).await,
    ];
    let server = first.server();
    first.node().set_mode(Mode::Quorum).await.unwrap();
    server.install_self_signed_certificate(false).await.unwrap();
    let chain = server.certificate_chain().await.unwrap();
    for other in &mut others {
        other.stop().await;
    }
    wait_until(async || server.certificate_chain().await.is_err()).await;

    let port = free_address().port();
    let listener = server.clone();
    let listening = tokio::spawn(async move { listener.listen_on(port).await });
    for _ in 0..2 {
        assert!(server.certificate_chain().await.is_err());
    }
    assert!(!listening.is_finished(), "{:?}", listening.await);

    others[0].start().await;
    let url = format!("bonsaidb://localhost:{port}").parse().unwrap();
    let client = AsyncClient::build(url).with_certificate(chain.end_entity_certificate().clone());
    let client = client.build().unwrap();
    wait_until(async || client.list_databases().await.is_ok()).await;

    first.node().stop().await;
    let error = server.listen_on(0).await.unwrap_err().to_string();
    assert!(error.contains("stopped"), "{error}");
}
