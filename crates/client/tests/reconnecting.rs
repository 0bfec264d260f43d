//! Tests of client retries after a lost connection: reads complete, writes apply once, and sessions resume.

use std::io;
use std::net::Ipv4Addr;
use std::pin::Pin;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;

use bonsaidb_client::internal::{Connect, Stream};
use bonsaidb_client::{Async, AsyncClient, Builder, Error};
use bonsaidb_core as core;
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::connection::{
    AsyncConnection, AsyncStorageConnection, HasSession, StorageConnection,
};
use bonsaidb_core::find::{AsyncFind, Findable};
use bonsaidb_core::internal::expr::syntax::Filter;
use bonsaidb_core::internal::typed::FilterWatch;
use bonsaidb_core::keyvalue::AsyncKeyValue;
use bonsaidb_core::networking;
use bonsaidb_core::pubsub::{AsyncPubSub, AsyncSubscriber};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::config::Builder as _;
use bonsaidb_server::{ConnectedClient, Server, Transport};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf};

#[derive(Clone, Debug, Serialize, Deserialize, Collection, PartialEq)]
#[collection(name = "notes")]
struct Note {
    text: String,
}

/// A transport that cuts the connection after a set number of bytes in either direction.
#[derive(Clone, Debug)]
struct FlakyTransport {
    server: Arc<Mutex<Option<Server>>>,
    /// The number of bytes until the next cut. A negative number means no limit.
    left: Arc<AtomicI64>,
}

struct FlakyStream(DuplexStream, Arc<AtomicI64>);

impl FlakyStream {
    /// Counts bytes against the limit. Returns false once, when the connection is cut.
    fn pass(&self, bytes: usize) -> bool {
        let bytes = i64::try_from(bytes).unwrap();
        let before = self.1.load(Ordering::SeqCst);
        if before < 0 {
            return true;
        }
        let after = if before >= bytes { before - bytes } else { -1 };
        self.1.store(after, Ordering::SeqCst);
        after >= 0
    }
}

fn cut() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionReset, "the network is cut")
}

impl AsyncRead for FlakyStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        // Forward single bytes, so that the cut can follow any byte.
        let mut byte = [0];
        let mut one = ReadBuf::new(&mut byte);
        let read = Pin::new(&mut self.0).poll_read(context, &mut one);
        if read.is_ready() && !one.filled().is_empty() {
            if !self.pass(1) {
                return Poll::Ready(Err(cut()));
            }
            buffer.put_slice(one.filled());
        }
        read
    }
}

impl AsyncWrite for FlakyStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.0).poll_write(context, &bytes[..1]);
        match written {
            Poll::Ready(Ok(_)) if !self.pass(1) => Poll::Ready(Err(cut())),
            written => written,
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}

#[async_trait]
impl Connect for FlakyTransport {
    async fn connect(&self) -> Result<Box<dyn Stream>, Error> {
        let server = self.server.lock().unwrap().clone();
        let down = || networking::Error::Connect("the server is down".to_owned());
        let server = server.ok_or_else(down)?;
        let (near, far) = tokio::io::duplex(1_000);
        let address = (Ipv4Addr::LOCALHOST, 0).into();
        tokio::spawn(async move { server.serve(far, address, Transport::Bonsai).await });
        Ok(Box::new(FlakyStream(near, Arc::clone(&self.left))))
    }
}

struct FlakyNetwork {
    folder: tempfile::TempDir,
    transport: FlakyTransport,
}

impl FlakyNetwork {
    async fn new() -> (Self, AsyncClient) {
        let net = Self {
            folder: tempfile::tempdir().unwrap(),
            transport: FlakyTransport {
                server: Arc::default(),
                left: Arc::new(AtomicI64::new(-1)),
            },
        };
        let server = net.start().await;
        server.create_database::<Note>("notes", true).await.unwrap();
        let client = Builder::<Async>::over(Arc::new(net.transport.clone()))
            .build()
            .unwrap();
        (net, client)
    }

    async fn start(&self) -> Server {
        let configuration = crate::remote::permissive_configuration(&self.folder)
            .with_schema::<Note>()
            .unwrap();
        let server = Server::open(configuration).await.unwrap();
        *self.transport.server.lock().unwrap() = Some(server.clone());
        server
    }

    fn cut_after(&self, bytes: i64) {
        self.transport.left.store(bytes, Ordering::SeqCst);
    }

    async fn is_cut(&self) {
        while self.transport.left.load(Ordering::SeqCst) >= 0 {
            tokio::task::yield_now().await;
        }
    }

    fn is_uncut(&self) -> bool {
        self.transport.left.swap(-1, Ordering::SeqCst) >= 0
    }
}

/// The connection is cut at each byte that a push, a count and a read take, hello included.
#[tokio::test]
async fn a_write_applies_once_after_a_disconnect_at_any_byte() {
    let (net, client) = FlakyNetwork::new().await;
    let db = client.database::<Note>("notes").await.unwrap();
    let mut done = 0;
    for bytes in 0.. {
        // Every second round uses an established connection.
        if bytes % 2 == 0 {
            db.collection::<Note>().all().count().await.unwrap();
        }
        net.cut_after(bytes);
        let text = format!("cut after {bytes} bytes");
        let note = Note { text }.push_into_async(&db).await.unwrap();
        let count = db.increment_key_by("count", 1_u64).await.unwrap();
        done += 1;
        assert_eq!(note.header.id, done, "cut after {bytes} bytes");
        assert_eq!(count, done, "cut after {bytes} bytes");
        let found = Note::get_async(&done, &db).await.unwrap();
        assert_eq!(found, Some(note), "cut after {bytes} bytes");
        if net.is_uncut() {
            break;
        }
    }
    assert!(done > 300, "{done}");
    assert_eq!(Note::all_async(&db).await.unwrap().len() as u64, done);
}

#[tokio::test]
async fn a_session_resumes_on_a_new_connection() {
    let (net, client) = FlakyNetwork::new().await;
    client.create_user("ada").await.unwrap();
    client
        .set_user_password("ada", "secret".into())
        .await
        .unwrap();
    let ada = client
        .authenticate_with_password("ada", "secret".into())
        .await
        .unwrap();
    let server = net.transport.server.lock().unwrap().clone().unwrap();
    let identities = || {
        let clients = server.connected_clients();
        let sessions = clients
            .iter()
            .flat_map(ConnectedClient::all_sessions::<Vec<_>>);
        sessions
            .filter(|session| session.identity().is_some())
            .count()
    };
    for _ in 0..3 {
        net.cut_after(0);
        // Ada may do nothing, which only the server knows.
        let denied = ada.list_databases().await.unwrap_err();
        assert!(
            matches!(denied, core::Error::PermissionDenied(_)),
            "{denied}"
        );
        assert!(ada.session().unwrap().identity().is_some());
        assert_eq!(identities(), 1);
    }
    drop(ada);
    client.list_databases().await.unwrap();
    assert_eq!(identities(), 0);
}

#[tokio::test]
async fn without_resumption_a_lost_session_becomes_anonymous() {
    let (net, _) = FlakyNetwork::new().await;
    let client = Builder::<Async>::over(Arc::new(net.transport.clone()));
    let client = client.resume_sessions(false).build().unwrap();
    client.create_user("ada").await.unwrap();
    let ada = core::admin::User::assume_identity_async("ada", &client)
        .await
        .unwrap();
    assert!(ada.session().unwrap().identity().is_some());
    assert!(ada.list_databases().await.is_err());
    net.cut_after(0);
    // Here, clients may do everything without a login.
    ada.list_databases().await.unwrap();
    assert!(ada.session().is_none());
}

/// The stream's snapshot is lost with the connection, so the program must decide whether to resume.
#[tokio::test]
async fn a_disconnected_stream_fails_and_has_a_continuation_token() {
    let (net, client) = FlakyNetwork::new().await;
    let db = client.database::<Note>("notes").await.unwrap();
    let notes = (0..1_000).map(|_| Note {
        text: "n".repeat(1_000),
    });
    let notes = notes.collect::<Vec<_>>();
    Note::push_all_async(notes, &db).await.unwrap();
    // A cut before the first page causes a retry.
    net.cut_after(30_000);
    let mut notes = Note::all_async(&db).stream().await.unwrap();
    assert!(!net.is_uncut());
    net.cut_after(0);
    let (mut ids, mut errors) = (Vec::new(), 0);
    loop {
        match notes.next().await {
            Some(Ok(note)) => ids.push(note.header.id),
            Some(Err(error)) => {
                let lost = core::Error::Networking(networking::Error::Disconnected);
                assert_eq!(error.to_string(), lost.to_string());
                errors += 1;
                assert!(notes.next().await.is_none());
                let rest = Note::all_async(&db).after(&notes.token());
                notes = rest.stream().await.unwrap();
            }
            None => break,
        }
    }
    assert_eq!(errors, 1);
    assert!(ids.into_iter().eq(1..=1_000));
}

#[tokio::test]
async fn subscribers_are_notified_of_a_disconnect() {
    let (net, client) = FlakyNetwork::new().await;
    let db = client.database::<Note>("notes").await.unwrap();
    let subscriber = db.create_subscriber().await.unwrap();
    subscriber.subscribe_to(&"topic").await.unwrap();
    db.publish(&"topic", &1_u32).await.unwrap();
    let message = subscriber.receiver().receive_async().await.unwrap();
    assert_eq!(message.payload::<u32>().unwrap(), 1);
    net.cut_after(0);
    db.publish(&"topic", &2_u32).await.unwrap();
    assert!(subscriber.receiver().receive_async().await.is_err());
    let lost = subscriber.subscribe_to(&"other").await.unwrap_err();
    let disconnected = networking::Error::Disconnected;
    assert_eq!(
        lost.to_string(),
        core::Error::Networking(disconnected).to_string()
    );
}

/// Cuts at each byte, and restarts the server before the client retries.
#[tokio::test]
async fn a_transaction_applies_once_across_a_server_restart() {
    let (net, client) = FlakyNetwork::new().await;
    let db = client.database::<Note>("notes").await.unwrap();
    let mut done = 0;
    for bytes in (0..).step_by(7) {
        db.collection::<Note>().all().count().await.unwrap();
        net.cut_after(bytes);
        let text = format!("cut after {bytes} bytes");
        let pushed = Note { text }.push_into_async(&db);
        tokio::pin!(pushed);
        let note = tokio::select! {
            note = &mut pushed => note,
            () = net.is_cut() => {
                let server = net.transport.server.lock().unwrap().take().unwrap();
                server.shutdown(None).await.unwrap();
                drop(server);
                let _running = net.start().await;
                pushed.await
            }
        };
        done += 1;
        assert_eq!(note.unwrap().header.id, done, "cut after {bytes} bytes");
        if net.is_uncut() {
            break;
        }
    }
    assert!(done > 20, "{done}");
    assert_eq!(Note::all_async(&db).await.unwrap().len() as u64, done);
}

/// A refused connection would tell the program that nothing was sent.
#[tokio::test]
async fn a_lost_write_has_an_unknown_outcome_if_the_server_stays_down() {
    let (net, mut client) = FlakyNetwork::new().await;
    client.list_databases().await.unwrap();
    client.set_request_timeout(Duration::from_secs(4));
    let db = client.database::<Note>("notes").await.unwrap();
    let _unreachable = net.transport.server.lock().unwrap().take();
    net.cut_after(0);
    let lost = db.increment_key_by("count", 1_u64).await.unwrap_err();
    assert!(lost.to_string().contains("is not known"), "{lost}");
    let unsent = db.increment_key_by("count", 1_u64).await.unwrap_err();
    assert!(unsent.to_string().contains("is down"), "{unsent}");
}

/// A killed server sends no close frame. Without a reset from its successor, the client would wait for half a minute.
#[test]
fn a_client_detects_the_restart_of_a_killed_server_at_once() {
    let folder = tempfile::tempdir().unwrap();
    let address = bonsaidb_testkit::ports::free_address();
    let start = || {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let chain = runtime.block_on(async {
            let server = Server::open(crate::remote::permissive_configuration(&folder))
                .await
                .unwrap();
            if server.certificate_chain().await.is_err() {
                server.install_self_signed_certificate(true).await.unwrap();
            }
            let chain = server.certificate_chain().await.unwrap();
            tokio::spawn(async move { server.listen_on(address).await });
            chain
        });
        (runtime, chain.into_end_entity_certificate())
    };
    let (first, certificate) = start();
    let url = bonsaidb_client::url::Url::parse(&format!("bonsaidb://{address}")).unwrap();
    let client = bonsaidb_client::BlockingClient::build(url)
        .with_certificate(certificate)
        .with_request_timeout(Duration::from_secs(15));
    let client = client.build().unwrap();
    client.list_databases().unwrap();
    first.shutdown_background();
    let (_second, _) = start();
    client.list_databases().unwrap();
}

#[tokio::test]
async fn a_session_survives_a_server_restart() {
    let (net, client) = FlakyNetwork::new().await;
    client.create_user("ada").await.unwrap();
    let ada = core::admin::User::assume_identity_async("ada", &client)
        .await
        .unwrap();
    let server = net.transport.server.lock().unwrap().take().unwrap();
    server.shutdown(None).await.unwrap();
    drop(server);
    let server = net.start().await;
    assert!(matches!(
        ada.list_databases().await,
        Err(core::Error::PermissionDenied(_))
    ));
    let sessions = server.connected_clients()[0].all_sessions::<Vec<_>>();
    assert!(sessions.iter().any(|session| session.identity().is_some()));
    // Without the user there is no session.
    client.delete_user("ada").await.unwrap();
    net.cut_after(0);
    ada.list_databases().await.unwrap();
    assert!(ada.session().is_none());
}

#[test]
fn a_client_that_outlives_its_runtime_has_errors() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let client = runtime.block_on(async {
        let server = Server::open(crate::remote::permissive_configuration(&folder))
            .await
            .unwrap();
        let client = crate::remote::start_listener(&server, crate::remote::TestTransport::Pipe)
            .await
            .build()
            .unwrap();
        client.list_databases().await.unwrap();
        client
    });
    drop(runtime);
    let client = bonsaidb_client::BlockingClient::from(client);
    for _ in 0..2 {
        let error = client.list_databases().unwrap_err().to_string();
        assert!(error.contains("runtime"), "{error}");
    }
}

#[tokio::test]
async fn dropping_the_last_server_handle_disconnects_clients() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::open(crate::remote::permissive_configuration(&folder))
        .await
        .unwrap();
    let (near, far) = tokio::io::duplex(1_000);
    let listening = server.clone();
    let address = (Ipv4Addr::LOCALHOST, 0).into();
    let serving = async move { listening.serve(far, address, Transport::Bonsai).await };
    let serving = tokio::spawn(serving);
    drop(server);
    serving.abort();
    let _ = serving.await;
    let _again = Server::open(crate::remote::permissive_configuration(&folder))
        .await
        .unwrap();
    drop(near);
}

/// Regression: a session outlived its token and its password, on its connection and on the next one.
#[tokio::test]
async fn a_session_with_a_revoked_token_or_password_does_not_resume() {
    let (net, client) = FlakyNetwork::new().await;
    let server = net.transport.server.lock().unwrap().clone().unwrap();
    let created = server.create_first_administrator("ada", "secret".into());
    created.await.unwrap();
    let admin = client.admin().await;
    let ada = core::connection::IdentityReference::user("ada").unwrap();
    let token = core::admin::AuthenticationToken::create_async(ada, &admin);
    let token = token.await.unwrap();
    let by_token = client.authenticate_with_token(token.header.id, &token.contents.token);
    let by_password = client.authenticate_with_password("ada", "secret".into());
    let sessions = [by_token.await.unwrap(), by_password.await.unwrap()];
    net.cut_after(0);
    for session in &sessions {
        session.list_databases().await.unwrap();
        assert!(session.session().is_some());
    }
    token.delete_async(&admin).await.unwrap();
    let changed = client.set_user_password("ada", "another".into());
    changed.await.unwrap();
    for session in &sessions {
        let denied = session.list_databases().await;
        assert!(matches!(denied, Err(core::Error::PermissionDenied(_))));
    }
    net.cut_after(0);
    for session in &sessions {
        // Here, clients may do everything without a login.
        session.list_databases().await.unwrap();
        assert!(session.session().is_none());
    }
}

#[tokio::test]
async fn a_live_query_misses_nothing_after_a_disconnect_at_any_byte() {
    let (net, client) = FlakyNetwork::new().await;
    let db = client.database::<Note>("notes").await.unwrap();
    let server = net.transport.server.lock().unwrap().clone().unwrap();
    let local = server.database::<Note>("notes").await.unwrap();
    let mut live = Note::find_async(&db).watch_with(AsyncFind::count);
    for bytes in 0.. {
        Note {
            text: String::new(),
        }
        .push_into_async(&local)
        .await
        .unwrap();
        net.cut_after(bytes);
        assert_eq!(
            live.next().await.unwrap().unwrap(),
            bytes.unsigned_abs() + 1
        );
        if net.is_uncut() {
            assert!(bytes > 50, "{bytes}");
            break;
        }
    }
}

#[tokio::test]
async fn a_waiting_live_query_outlasts_the_request_timeout_and_a_restart() {
    let (net, _) = FlakyNetwork::new().await;
    let client = Builder::<Async>::over(Arc::new(net.transport.clone()))
        .with_request_timeout(Duration::from_secs(3));
    let db = client
        .build()
        .unwrap()
        .database::<Note>("notes")
        .await
        .unwrap();
    let mut live = Note::find_async(&db).watch();
    live.next().await.unwrap().unwrap();
    assert!(
        tokio::time::timeout(Duration::from_secs(4), live.next())
            .await
            .is_err()
    );
    let restart = async {
        let server = net.transport.server.lock().unwrap().take().unwrap();
        server
            .shutdown(Some(Duration::from_secs(30)))
            .await
            .unwrap();
        drop(server);
        // The start is a part of the outage, which has to be shorter than the request timeout.
        let outage = tokio::time::sleep(Duration::from_secs(2));
        let server = net.start().await;
        let hidden = net.transport.server.lock().unwrap().take();
        outage.await;
        *net.transport.server.lock().unwrap() = hidden;
        let local = server.database::<Note>("notes").await.unwrap();
        Note {
            text: String::new(),
        }
        .push_into_async(&local)
        .await
        .unwrap();
    };
    tokio::join!(restart, async {
        while live.next().await.unwrap().unwrap().is_empty() {}
    });
}

#[tokio::test]
async fn live_queries_leave_room_for_other_requests() {
    let (_net, client) = FlakyNetwork::new().await;
    let db = client.database::<Note>("notes").await.unwrap();
    let mut listeners = tokio::task::JoinSet::new();
    for db in vec![db.clone(); 1_001] {
        let mut watch = FilterWatch::new(Note::collection_name(), Filter::TRUE);
        listeners.spawn(async move {
            watch.changed_async(&db, Duration::MAX).await?;
            watch.changed_async(&db, Duration::MAX).await
        });
    }
    let refused = listeners.join_next().await.unwrap().unwrap();
    assert!(
        matches!(refused, Err(core::Error::LimitExceeded(_))),
        "{refused:?}"
    );
    assert_eq!(Note::all_async(&db).count().await.unwrap(), 0);
}

/// In a cluster, the query in between may have read a node that lagged behind the version.
#[tokio::test]
async fn a_watch_reports_a_change_after_reads_went_to_another_server_and_back() {
    let ((net, client), (other, _)) = (FlakyNetwork::new().await, FlakyNetwork::new().await);
    let db = client.database::<Note>("notes").await.unwrap();
    let mut watch = FilterWatch::new(Note::collection_name(), Filter::TRUE);
    assert!(watch.changed_async(&db, Duration::ZERO).await.unwrap());
    for _ in 0..2 {
        std::mem::swap(
            &mut *net.transport.server.lock().unwrap(),
            &mut *other.transport.server.lock().unwrap(),
        );
        net.cut_after(0);
        Note::find_async(&db).count().await.unwrap();
    }
    assert!(watch.changed_async(&db, Duration::ZERO).await.unwrap());
    assert!(!watch.changed_async(&db, Duration::ZERO).await.unwrap());
}
