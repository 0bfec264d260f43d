//! Denial-of-service tests: the server survives hostile and slow clients, and keeps serving others.

use std::net::{Ipv4Addr, SocketAddr};
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{AsyncStorageConnection, HasSession};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::internal::request::{Request, StorageRequest};
use bonsaidb_core::keyvalue::KeyTransaction;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_local::config::Builder;
use bonsaidb_server::{Server, ServerConfiguration, Transport};
use bonsaidb_wire::{Control, Envelope, Fault, Login, decode, encode};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::time::{sleep, timeout};

const HELLO: u8 = 0;
const REQUEST: u8 = 2;
const RESPONSE: u8 = 3;
const FAULT: u8 = 4;
const PING: u8 = 8;
const BYE: u8 = 10;

/// A client that sends raw frames.
struct RawClient(DuplexStream);

fn frame(length: usize, kind: u8, id: u32, body: &[u8]) -> Vec<u8> {
    let [l0, l1, l2, _] = u32::try_from(length).unwrap().to_le_bytes();
    [&[l0, l1, l2, kind], &id.to_le_bytes()[..], body].concat()
}

fn request(session: u64, operation: &Control) -> Vec<u8> {
    encode(&Envelope {
        session,
        ..Envelope::new(None, &encode(operation).unwrap())
    })
    .unwrap()
}

impl RawClient {
    fn connect(server: &Server) -> Self {
        Self::connect_from(server, Ipv4Addr::LOCALHOST)
    }

    fn connect_from(server: &Server, address: Ipv4Addr) -> Self {
        let (near, far) = tokio::io::duplex(100_000);
        let server = server.clone();
        let address = SocketAddr::from((address, 0));
        tokio::spawn(async move { server.serve(far, address, Transport::Bonsai).await });
        Self(near)
    }

    async fn handshake(server: &Server) -> Self {
        Self::handshake_from(server, Ipv4Addr::LOCALHOST).await
    }

    async fn handshake_from(server: &Server, address: Ipv4Addr) -> Self {
        static LAST: AtomicU64 = AtomicU64::new(0);
        let mut raw = Self::connect_from(server, address);
        let sizes = [16_u32 << 20, 100, 0].map(u32::to_le_bytes).concat();
        let identity = [LAST.fetch_add(1, Ordering::Relaxed).to_le_bytes(), [7; 8]].concat();
        let hello = [b"bonsaidb.10", &identity[..], &sizes].concat();
        raw.send(HELLO, 0, &hello).await;
        assert_eq!(raw.receive().await.unwrap().0, HELLO);
        raw
    }

    async fn send(&mut self, kind: u8, id: u32, body: &[u8]) {
        // It may be closed.
        let _ = self.0.write_all(&frame(body.len(), kind, id, body)).await;
    }

    /// Returns the next frame, or nothing if the server has closed the connection.
    async fn receive(&mut self) -> Option<(u8, u32, Vec<u8>)> {
        let mut header = [0; 8];
        let read = timeout(Duration::from_secs(60), self.0.read_exact(&mut header));
        read.await.expect("the server says something").ok()?;
        let [l0, l1, l2, kind, i0, i1, i2, i3] = header;
        let mut body = vec![0; u32::from_le_bytes([l0, l1, l2, 0]) as usize];
        self.0.read_exact(&mut body).await.ok()?;
        Some((kind, u32::from_le_bytes([i0, i1, i2, i3]), body))
    }

    /// Sends a request, and returns the frame kind of the response.
    async fn call(&mut self, session: u64, operation: &Control) -> u8 {
        self.send(REQUEST, 1, &request(session, operation)).await;
        loop {
            match self.receive().await.unwrap().0 {
                PING => {}
                kind => return kind,
            }
        }
    }
}

async fn server(permissions: Permissions) -> Server {
    let configuration = ServerConfiguration::default().memory_only();
    let folder = tempfile::tempdir().unwrap();
    let configuration = configuration.path(folder.path().join("server"));
    Server::open(configuration.default_permissions(permissions))
        .await
        .unwrap()
}

async fn assert_serving(server: &Server) {
    let mut client = RawClient::handshake(server).await;
    assert_eq!(
        client
            .call(0, &Control::Storage(StorageRequest::ListDatabases))
            .await,
        RESPONSE
    );
}

#[tokio::test]
async fn a_protocol_violation_closes_only_its_connection() {
    let server = server(Permissions::allow_all()).await;
    let long = (65_537, REQUEST, 1);
    let unknown_kind = (0, 11, 1);
    let of_the_other_side = (0, RESPONSE, 1);
    let second_hello = (0, HELLO, 0);
    let id_zero = (0, REQUEST, 0);
    for (length, kind, id) in [long, unknown_kind, of_the_other_side, second_hello, id_zero] {
        let mut raw = RawClient::handshake(&server).await;
        raw.0
            .write_all(&frame(length, kind, id, &[]))
            .await
            .unwrap();
        assert_eq!(raw.receive().await, None, "{kind}");
        assert_serving(&server).await;
    }
    let mut raw = RawClient::connect(&server);
    raw.0.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
    while raw.receive().await.is_some() {}
    assert_serving(&server).await;
}

#[tokio::test]
async fn a_malformed_request_fails_without_closing_the_connection() {
    let server = server(Permissions::allow_all()).await;
    let mut raw = RawClient::handshake(&server).await;
    for body in [&b""[..], &[0xff; 30], &[0; 30], b"nonsense"] {
        raw.send(REQUEST, 1, body).await;
        assert_eq!(raw.receive().await.unwrap().0, FAULT);
    }
    assert_eq!(
        raw.call(0, &Control::Storage(StorageRequest::ListDatabases))
            .await,
        RESPONSE
    );
}

#[tokio::test]
async fn session_numbers_are_local_to_a_connection() {
    let connect = Statement::for_any().allowing(&BonsaiAction::Server(ServerAction::Connect));
    let server = server(Permissions::from(connect)).await;
    let mut raw = RawClient::handshake(&server).await;
    for session in [0, 1, 2, u64::MAX] {
        assert_eq!(
            raw.call(session, &Control::Storage(StorageRequest::ListDatabases))
                .await,
            FAULT
        );
    }
    for secret in [[0; 16], [1; 16]] {
        assert_eq!(
            raw.call(0, &Control::Login(Login::Resume(secret))).await,
            FAULT
        );
    }
}

#[tokio::test]
async fn a_denied_connection_is_closed_with_the_reason() {
    let server = server(Permissions::default()).await;
    let mut raw = RawClient::handshake(&server).await;
    let (kind, _, text) = raw.receive().await.unwrap();
    assert_eq!(kind, BYE);
    let text = String::from_utf8_lossy(&text[2..]).into_owned();
    assert!(text.contains("default_permissions"), "{text}");
    assert_eq!(raw.receive().await, None);
}

/// The clock is paused, so the test does not wait.
#[tokio::test]
async fn an_idle_client_times_out() {
    let server = server(Permissions::allow_all()).await;
    tokio::time::pause();
    let count = || server.connected_clients().len();
    let silent = RawClient::connect(&server);
    let mut started = RawClient::handshake(&server).await;
    let header = frame(100, REQUEST, 1, &[]);
    started.0.write_all(&header).await.unwrap();
    let deaf = RawClient::handshake(&server).await;
    assert_eq!(count(), 3);
    sleep(Duration::from_secs(25)).await;
    assert_eq!(count(), 1); // It was pinged.
    sleep(Duration::from_secs(10)).await;
    assert_eq!(count(), 0);
    drop((silent, started, deaf));
}

#[tokio::test]
async fn the_oldest_connections_without_a_hello_are_evicted() {
    let server = server(Permissions::allow_all()).await;
    let handshake = RawClient::handshake(&server).await;
    let mut silent = Vec::new();
    for _ in 0..1_500 {
        silent.push(RawClient::connect(&server));
        tokio::task::yield_now().await;
    }
    assert_serving(&server).await;
    let left = server.connected_clients().len();
    assert!((1_000..1_030).contains(&left), "{left}");
    drop((handshake, silent));
}

#[tokio::test]
async fn a_client_that_floods_and_never_reads_is_disconnected() {
    let server = server(Permissions::allow_all()).await;
    let mut deaf = RawClient::handshake(&server).await;
    let body = request(0, &Control::Storage(StorageRequest::ListDatabases));
    let mut is_cut_off = false;
    for id in 1..20_000 {
        let frame = frame(body.len(), REQUEST, id, &body);
        is_cut_off = timeout(Duration::from_secs(60), deaf.0.write_all(&frame))
            .await
            .expect("it is read or cut off")
            .is_err();
        if is_cut_off {
            break;
        }
    }
    assert!(is_cut_off);
    assert_serving(&server).await;
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note {
    text: String,
}

/// Of 500 responses of 2 MB each, only a few are built before the client reads.
#[test]
fn unread_responses_cause_back_pressure() {
    #[tokio::main(flavor = "current_thread")]
    async fn test() {
        let server = server(Permissions::allow_all()).await;
        server.as_blocking().register_schema::<Note>().unwrap();
        let notes = server.create_database::<Note>("notes", true).await.unwrap();
        let text = "x".repeat(2 << 20);
        Note { text }.push_into_async(&notes).await.unwrap();
        // The anonymous clients of one address share a quota, and wait together.
        let mut deaf = RawClient::handshake_from(&server, Ipv4Addr::new(192, 0, 2, 1)).await;
        let get = encode(&Request::Get(
            Note::collection_name(),
            DocumentId::from_u64(1),
        ))
        .unwrap();
        let get = encode(&Envelope::new(Some("notes"), &get)).unwrap();
        for id in 1..=500 {
            deaf.send(REQUEST, id, &get).await;
        }
        sleep(Duration::from_secs(1)).await;
        assert_serving(&server).await;
        let memory = resident_bytes();
        // The responses have 1,000 MiB. The quotas allow 128 MiB of them unsent, and 32 reads with two copies each.
        assert!(memory < 400 << 20, "{memory}");
        // All responses arrive once the client reads.
        let mut answered = 0;
        while answered < 500 {
            let (kind, ..) = deaf.receive().await.unwrap();
            answered += usize::from(kind == RESPONSE);
            if kind == RESPONSE {
                deaf.send(PING, 0, &[]).await; // A silent client times out.
            }
        }
    }
    bonsaidb_testkit::process::isolated(test);
}

/// Returns this process's resident memory, on Linux only.
fn resident_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kibibytes = line.and_then(|line| line.trim().strip_suffix("kB"));
    kibibytes.map_or(0, |kibibytes| {
        kibibytes.trim().parse::<u64>().unwrap() << 10
    })
}

#[tokio::test]
async fn the_server_handle_has_all_permissions() {
    let server = server(Permissions::default()).await;
    assert!(server.session().is_none());
    assert!(server.list_databases().await.unwrap().len() > 1);
}

fn only_connect() -> Permissions {
    Statement::for_any()
        .allowing(&BonsaiAction::Server(ServerAction::Connect))
        .into()
}

#[tokio::test]
async fn without_rights_malformed_and_empty_requests_are_refused_like_others() {
    let server = server(only_connect()).await;
    let mut raw = RawClient::handshake(&server).await;
    let empty = Request::Write(Write::with_keys(Transaction::new(), KeyTransaction::new()));
    for operation in [vec![0xff; 9], encode(&empty).unwrap()] {
        let request = Envelope::new(Some("_admin"), &operation);
        raw.send(REQUEST, 1, &encode(&request).unwrap()).await;
        let (_, _, fault) = raw.receive().await.unwrap();
        let error = Error::from(decode::<Fault>(&fault).unwrap());
        assert!(matches!(error, Error::PermissionDenied(_)), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stalled_large_request_closes_its_connection() {
    const PART: u8 = 1;
    let server = server(only_connect()).await;
    let mut raw = RawClient::handshake(&server).await;
    raw.send(PART, 1, &(1_u32 << 20).to_le_bytes()).await;
    for seconds in 0.. {
        assert!(seconds < 60, "pings keep the connection");
        sleep(Duration::from_secs(1)).await;
        raw.send(PING, 0, &[]).await;
        if raw.receive().await.is_none() {
            assert!(seconds > 20, "{seconds}");
            break;
        }
    }
}

/// A document whose validation panics past the guard around user code: the payload panics again when that guard drops it.
#[derive(Debug, Serialize, Collection)]
#[collection(name = "panicking")]
struct Panicking(String);

impl<'de> Deserialize<'de> for Panicking {
    fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct Payload;
        impl Drop for Payload {
            fn drop(&mut self) {
                resume_unwind(Box::new(()));
            }
        }
        match String::deserialize(from)? {
            text if text.is_empty() => Ok(Self(text)),
            _ => resume_unwind(Box::new(Payload)),
        }
    }
}

/// Inserts a [`Panicking`] of `length` bytes between two valid documents, on one connection.
async fn assert_panic_fails_one_request(length: usize) {
    let folder = tempfile::tempdir().unwrap();
    let configuration = ServerConfiguration::new(folder.path())
        .default_permissions(Permissions::allow_all())
        .with_schema::<Panicking>();
    let server = Server::open(configuration.unwrap()).await.unwrap();
    let database = server
        .create_database::<Panicking>("a", false)
        .await
        .unwrap();
    let mut raw = RawClient::handshake(&server).await;
    for (length, expected) in [(0, RESPONSE), (length, FAULT), (0, RESPONSE)] {
        let mut transaction = Transaction::new();
        Panicking("x".repeat(length))
            .push_in_transaction(&mut transaction)
            .unwrap();
        let operation = encode(&Request::write(transaction)).unwrap();
        let request = encode(&Envelope::new(Some("a"), &operation)).unwrap();
        raw.send(REQUEST, 1, &request).await;
        let (kind, _, body) = raw.receive().await.expect("the connection stays open");
        assert_eq!(kind, expected);
        if kind == FAULT {
            let text = decode::<Fault>(&body).unwrap().text;
            assert!(text.contains("the operation has panicked"), "{text}");
        }
    }
    assert_eq!(Panicking::all_async(&database).count().await.unwrap(), 2);
}

#[tokio::test]
async fn a_panic_in_a_pipelined_request_fails_only_that_request() {
    assert_panic_fails_one_request(1).await;
}

#[tokio::test]
async fn a_panic_in_a_long_request_fails_only_that_request() {
    assert_panic_fails_one_request(8 << 10).await;
}
