//! Tests that a client request after server shutdown fails at once with the cause, instead of timing out.

use std::net::TcpListener;
use std::time::Duration;

use bonsaidb::client::AsyncClient;
use bonsaidb::client::url::Url;
use bonsaidb::core::connection::AsyncStorageConnection;
use bonsaidb::core::{Error, networking};
use bonsaidb::local::config::Builder;
use bonsaidb::server::{BonsaiListenConfig, DefaultPermissions, Server, ServerConfiguration};
use tokio::task::JoinSet;

async fn round(scheme: &'static str, delay: u64) {
    let configuration = ServerConfiguration::default().memory_only();
    let server = Server::open(configuration.default_permissions(DefaultPermissions::AllowAll))
        .await
        .unwrap();
    server.install_self_signed_certificate(false).await.unwrap();
    let certificate = server
        .certificate_chain()
        .await
        .unwrap()
        .into_end_entity_certificate();
    let address = TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    let listening = server.clone();
    let listening = tokio::spawn(async move {
        if scheme == "ws" {
            return listening.listen_for_websockets_on(address, false).await;
        }
        let mut listen = BonsaiListenConfig::from(address.port());
        listen.address = address;
        listening.listen_on(listen).await
    });
    let url = Url::parse(&format!("{scheme}://localhost:{}", address.port())).unwrap();
    let client = AsyncClient::build(url).with_certificate(certificate);
    let client = client
        .with_request_timeout(Duration::from_secs(8))
        .build()
        .unwrap();
    while client.list_databases().await.is_err() {
        if listening.is_finished() {
            return; // Another test has taken the port.
        }
    }
    server.shutdown(None).await.unwrap();
    tokio::time::sleep(Duration::from_millis(delay)).await;
    for request in 1..=2 {
        let error = client.list_databases().await.unwrap_err();
        let has_waited = matches!(error, Error::Networking(networking::Error::RequestTimeout));
        assert!(!has_waited, "{scheme}, request {request}");
    }
}

/// It is a race, hence the rounds.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_after_shutdown_fails_at_once() {
    let rounds = [("bonsaidb", 0), ("bonsaidb", 50), ("ws", 0), ("ws", 50)].repeat(3);
    let rounds = rounds
        .into_iter()
        .map(|(scheme, delay)| round(scheme, delay));
    rounds.collect::<JoinSet<()>>().join_all().await;
}
