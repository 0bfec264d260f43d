//! Tests that protocol violations and client failures do not affect other connections.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::time::Duration;

use bonsaidb_client::AsyncClient;
use bonsaidb_client::url::Url;
use bonsaidb_core as core;
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_local::argon2::ParamsBuilder;
use bonsaidb_local::config::ArgonParams;
use bonsaidb_server::Server;
use bonsaidb_testkit::ports::free_address;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::timeout;

use crate::remote::{TestTransport, permissive_configuration, start_listener};

/// Listens with and without encryption, and by QUIC.
async fn listen_on_all_transports(server: &Server) -> [SocketAddr; 3] {
    server.install_self_signed_certificate(true).await.unwrap();
    let [plain, secure, quic] = [free_address(), free_address(), free_address()];
    for (address, with_tls) in [(plain, false), (secure, true)] {
        let server = server.clone();
        tokio::spawn(async move { server.listen_for_websockets_on(address, with_tls).await });
        while TcpStream::connect(address).await.is_err() {
            tokio::task::yield_now().await;
        }
    }
    let server = server.clone();
    tokio::spawn(async move { server.listen_on(quic).await });
    [plain, secure, quic]
}

#[tokio::test]
async fn garbage_on_any_port_does_not_affect_other_clients() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::open(permissive_configuration(&folder))
        .await
        .unwrap();
    let [plain, secure, quic] = listen_on_all_transports(&server).await;
    let client_hello = b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03";
    let http = b"GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n";
    for garbage in [
        &b"\0\xff\0\xff"[..],
        client_hello,
        http,
        b"\r\n\r\n",
        &vec![0; 100_000],
    ] {
        for address in [plain, secure] {
            let mut stream = TcpStream::connect(address).await.unwrap();
            let _ = stream.write_all(garbage).await; // It may be closed before the end.
            drop(stream);
        }
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let datagram = &garbage[..garbage.len().min(1_200)];
        socket.send_to(datagram, quic).await.unwrap();
    }
    // A plain HTTP request from a browser.
    let mut browser = TcpStream::connect(plain).await.unwrap();
    browser
        .write_all(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
        .await
        .unwrap();
    let mut page = Vec::new();
    let end = timeout(Duration::from_secs(30), browser.read_to_end(&mut page));
    let _ = end.await.expect("the server ends the connection");
    for transport in [TestTransport::Quic, TestTransport::WebSocket] {
        let client = start_listener(&server, transport).await.build().unwrap();
        client.list_databases().await.unwrap();
    }
}

/// Counts the open files of this process, on Linux only.
fn open_files() -> usize {
    std::fs::read_dir("/proc/self/fd").map_or(0, Iterator::count)
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "counts open files in /proc")]
fn idle_connections_do_not_lock_out_other_clients() {
    #[tokio::main(flavor = "current_thread")]
    async fn test() {
        let folder = tempfile::tempdir().unwrap();
        let server = Server::open(permissive_configuration(&folder))
            .await
            .unwrap();
        let [plain, ..] = listen_on_all_transports(&server).await;
        let url = Url::parse(&format!("ws://{plain}")).unwrap();
        let before = open_files();
        let mut silent = Vec::new();
        for _ in 0..3_000 {
            // Fewer connections suffice if the file limit is low.
            match timeout(Duration::from_secs(10), TcpStream::connect(plain)).await {
                Ok(Ok(stream)) => silent.push(stream),
                _ => break,
            }
        }
        silent.truncate(silent.len() - 100);
        let client = AsyncClient::new(url).unwrap();
        client.list_databases().await.unwrap();
        let of_server = open_files() - before.min(open_files());
        assert!(
            of_server < silent.len() + 1_200,
            "{of_server} with {}",
            silent.len()
        );
    }
    bonsaidb_testkit::process::isolated(test);
}

#[tokio::test]
#[ignore = "slow: hashes many passwords"]
async fn a_login_flood_does_not_delay_authenticated_clients() {
    let folder = tempfile::tempdir().unwrap();
    let mut configuration = permissive_configuration(&folder);
    let mut slow = ParamsBuilder::new();
    slow.m_cost(4_096).t_cost(2).p_cost(1);
    configuration.storage.argon.params = ArgonParams::Params(slow);
    let server = Server::open(configuration).await.unwrap();
    for number in 0..50 {
        server.create_user(&format!("user{number}")).await.unwrap();
    }
    server
        .set_user_password("user0", "right".into())
        .await
        .unwrap();
    let client = start_listener(&server, TestTransport::Pipe)
        .await
        .build()
        .unwrap();
    let flood = (0..200).map(|number| {
        let client = client.clone();
        tokio::spawn(async move {
            let name = format!("user{}", number % 50);
            client
                .authenticate_with_password(name.as_str(), "wrong".into())
                .await
        })
    });
    let flood = flood.collect::<Vec<_>>();
    tokio::task::yield_now().await;
    let other = start_listener(&server, TestTransport::Pipe)
        .await
        .build()
        .unwrap();
    for _ in 0..10 {
        other.list_databases().await.unwrap();
    }
    assert!(flood.iter().any(|login| !login.is_finished()));
    for login in flood {
        login.await.unwrap().unwrap_err();
    }
}

#[tokio::test]
async fn the_client_falls_back_to_the_next_address() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::open(permissive_configuration(&folder))
        .await
        .unwrap();
    let [plain, ..] = listen_on_all_transports(&server).await;
    let refusing = Url::parse(&format!("ws://{}", free_address())).unwrap();
    // This listener accepts connections, and never responds.
    let silent = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let mute = Url::parse(&format!("ws://{}", silent.local_addr().unwrap())).unwrap();
    let client = AsyncClient::build(refusing.clone())
        .with_url(mute.clone())
        .with_url(Url::parse(&format!("ws://{plain}")).unwrap())
        .build()
        .unwrap();
    client.list_databases().await.unwrap();

    let client = AsyncClient::build(mute).with_connect_timeout(Duration::from_millis(50));
    let error = client.build().unwrap().list_databases().await.unwrap_err();
    let expected = core::networking::Error::ConnectTimeout;
    assert_eq!(
        error.to_string(),
        core::Error::Networking(expected).to_string()
    );
}

/// Regression: with equal timeouts, as by default, an unsent request reported an unknown outcome.
#[tokio::test]
async fn a_timeout_while_connecting_is_reported_as_such() {
    let silent = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let mute = Url::parse(&format!("ws://{}", silent.local_addr().unwrap())).unwrap();
    let time = Duration::from_millis(20);
    let expected = core::networking::Error::ConnectTimeout;
    // Either timer may be the first.
    for _ in 0..20 {
        let client = AsyncClient::build(mute.clone()).with_connect_timeout(time);
        let client = client.with_request_timeout(time).build().unwrap();
        let error = client.list_databases().await.unwrap_err();
        assert_eq!(error.to_string(), expected.to_string());
    }
}

/// More clients than the server's handshake limit, as when all reconnect after a restart.
#[tokio::test]
async fn many_clients_connect_concurrently() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::open(permissive_configuration(&folder))
        .await
        .unwrap();
    let clients = (0..2_500).map(|_| {
        let server = server.clone();
        tokio::spawn(async move {
            let client = start_listener(&server, TestTransport::Pipe)
                .await
                .build()
                .unwrap();
            client.list_databases().await.map(|_| client)
        })
    });
    let mut connected = Vec::new();
    for client in clients.collect::<Vec<_>>() {
        connected.push(client.await.unwrap().unwrap());
    }
    assert_eq!(server.connected_clients().len(), connected.len());
}
