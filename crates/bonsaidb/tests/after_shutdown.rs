//! A request after the server has shut down fails with the reason, and does not wait for the request timeout.

use std::net::TcpListener;
use std::time::Duration;

use bonsaidb::client::AsyncClient;
use bonsaidb::client::url::Url;
use bonsaidb::core::connection::AsyncStorageConnection;
use bonsaidb::core::{Error, networking};
use bonsaidb::local::config::Builder;
use bonsaidb::server::{BonsaiListenConfig, DefaultPermissions, Server, ServerConfiguration};
use tokio::task::JoinSet;

async fn round(scheme: &'static str) {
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
    let error = client.list_databases().await.unwrap_err();
    assert!(
        !matches!(error, Error::Networking(networking::Error::RequestTimeout)),
        "{scheme}"
    );
}

/// It is a race, hence the rounds.
#[tokio::test(flavor = "multi_thread")]
async fn the_client_is_told() {
    let rounds = ["bonsaidb", "ws"].repeat(6).into_iter().map(round);
    rounds.collect::<JoinSet<()>>().join_all().await;
}
