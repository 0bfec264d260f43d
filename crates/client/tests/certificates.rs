//! Tests of the client's verification of TLS server certificates.

use crate::remote::{TestTransport, permissive_configuration, start_listener};
use bonsaidb_client::fabruic::KeyPair;
use bonsaidb_client::url::Url;
use bonsaidb_client::{AsyncClient, Error};
use bonsaidb_core as core;
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_server::Server;
use bonsaidb_testkit::ports::free_address;
use bonsaidb_testkit::process;
use data_encoding::BASE64;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

fn is_quic_error(error: &core::Error) -> bool {
    matches!(error, core::Error::Other { origin, .. } if origin == "quic")
}

/// As in a folder that was restored from a backup.
#[tokio::test]
async fn a_missing_file_of_a_self_signed_certificate_is_written_at_opening() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::open(permissive_configuration(&folder))
        .await
        .unwrap();
    server.install_self_signed_certificate(false).await.unwrap();
    let path = server.pinned_certificate_path();
    let pinned = std::fs::read(&path).unwrap();
    server.shutdown(None).await.unwrap();
    drop(server);
    std::fs::remove_file(&path).unwrap();

    let _server = Server::open(permissive_configuration(&folder))
        .await
        .unwrap();
    assert_eq!(std::fs::read(&path).unwrap(), pinned);
}

#[tokio::test]
async fn only_the_pinned_certificate_is_trusted() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::open(permissive_configuration(&folder))
        .await
        .unwrap();
    let missing = server.certificate_chain().await.unwrap_err();
    assert!(
        missing
            .to_string()
            .contains("install_self_signed_certificate"),
        "{missing}"
    );
    let refused = server.listen_on(1).await.unwrap_err();
    assert!(refused.to_string().contains("certificate"), "{refused}");

    let client = start_listener(&server, TestTransport::Quic).await;
    let client = client.build().unwrap();
    client.list_databases().await.unwrap();
    let again = server.install_self_signed_certificate(false).await;
    assert!(again.unwrap_err().to_string().contains("already"));

    // The file is for clients on this machine.
    let pinned = std::fs::read(server.pinned_certificate_path()).unwrap();
    let first = server
        .certificate_chain()
        .await
        .unwrap()
        .into_end_entity_certificate();
    assert_eq!(first.as_ref(), pinned);

    let other = KeyPair::new_self_signed("other")
        .end_entity_certificate()
        .clone();
    let client = start_listener(&server, TestTransport::Quic)
        .await
        .with_certificate(other);
    let error = client.build().unwrap().list_databases().await.unwrap_err();
    assert!(is_quic_error(&error), "{error:?}");
    assert!(error.to_string().contains("not the pinned one"), "{error}");

    // New handshakes use the new certificate at once.
    server.install_self_signed_certificate(true).await.unwrap();
    let client = start_listener(&server, TestTransport::Quic).await;
    let outdated = start_listener(&server, TestTransport::Quic)
        .await
        .with_certificate(first);
    client.build().unwrap().list_databases().await.unwrap();
    outdated
        .build()
        .unwrap()
        .list_databases()
        .await
        .unwrap_err();
}

#[tokio::test]
async fn a_certificate_needs_its_key() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::open(permissive_configuration(&folder))
        .await
        .unwrap();
    let (mine, other) = (KeyPair::new_self_signed("a"), KeyPair::new_self_signed("a"));
    let (chain, key) = mine.parts();
    let refused = server.install_certificate(chain, other.private_key()).await;
    assert!(matches!(
        refused,
        Err(bonsaidb_server::Error::TlsSigningError)
    ));
    assert!(server.certificate_chain().await.is_err());
    server.install_certificate(chain, key).await.unwrap();
    assert_eq!(server.certificate_chain().await.unwrap(), *chain);
}

#[tokio::test]
async fn a_protocol_version_mismatch_is_reported() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::open(permissive_configuration(&folder))
        .await
        .unwrap();
    let client = start_listener(&server, TestTransport::WebSocket).await;
    let address = format!("{client:?}");
    let address = address
        .split("ws://")
        .nth(1)
        .unwrap()
        .split('/')
        .next()
        .unwrap();
    let mut stream = TcpStream::connect(address).await.unwrap();
    let request = "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: \
                   websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: \
                   dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: bonsaidb.0\r\n\r\n";
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = vec![0; 12];
    stream.read_exact(&mut response).await.unwrap();
    assert_eq!(response, b"HTTP/1.1 406");
}

#[tokio::test]
async fn connection_errors_name_the_address() {
    for (url, part) in [
        ("http://localhost", "`http:`"),
        ("bonsaidb:///path", "no host"),
        ("ftp://a", "`ftp:`"),
    ] {
        let error = AsyncClient::new(Url::parse(url).unwrap()).unwrap_err();
        assert!(matches!(error, Error::InvalidUrl(_)));
        assert!(error.to_string().contains(part), "{error}");
    }
    let address = free_address();
    let client = AsyncClient::new(Url::parse(&format!("ws://{address}")).unwrap()).unwrap();
    let refused = client.list_databases().await.unwrap_err();
    assert!(refused.to_string().contains("refused"), "{refused}");
}

/// Each process loads its root certificates once. This variable makes the test run as a client process with other
/// roots.
const CLIENT_OF: &str = "BONSAIDB_TEST_CLIENT_OF";

#[tokio::test]
async fn system_roots_are_trusted_without_a_pinned_certificate() {
    if let Ok(url) = std::env::var(CLIENT_OF) {
        let client = AsyncClient::new(Url::parse(&url).unwrap()).unwrap();
        client.list_databases().await.unwrap();
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let configuration = permissive_configuration(&folder).server_name("localhost");
    let server = Server::open(configuration).await.unwrap();
    server.install_self_signed_certificate(true).await.unwrap();
    let chain = server.certificate_chain().await.unwrap();
    let authorities = folder.path().join("authorities.pem");
    let certificate = BASE64.encode(chain.end_entity_certificate().as_ref());
    let pem = format!("-----BEGIN CERTIFICATE-----\n{certificate}\n-----END CERTIFICATE-----\n");
    std::fs::write(&authorities, pem).unwrap();
    let address = free_address();
    let listening = server.clone();
    tokio::spawn(async move { listening.listen_on(address).await.unwrap() });
    let secure = server.clone();
    tokio::spawn(async move { secure.listen_for_websockets_on(address, true).await });
    while TcpStream::connect(address).await.is_err() {
        tokio::task::yield_now().await;
    }
    for scheme in ["bonsaidb", "wss"] {
        for (trusted, name) in [
            (true, "localhost"),
            (false, "localhost"),
            (true, "127.0.0.1"),
        ] {
            let url = format!("{scheme}://{name}:{}", address.port());
            let mut client = process::this_test();
            client.env(CLIENT_OF, &url);
            if trusted {
                client.env("SSL_CERT_FILE", &authorities);
            }
            let result = tokio::task::spawn_blocking(move || process::run(&mut client));
            let result = result.await.unwrap();
            let is_right = trusted && name == "localhost";
            assert_eq!(result.is_ok(), is_right, "{url} {trusted} {result:?}");
        }
    }
}
