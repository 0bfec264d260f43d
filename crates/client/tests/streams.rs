//! Tests of flow control and cancellation of streamed query results over a network.

use std::io;
use std::net::Ipv4Addr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};

use bonsaidb_client::internal::{Connect, Stream};
use bonsaidb_client::{Async, Builder, Error};
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_local::config::Builder as _;
use bonsaidb_server::{Server, Transport};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note {
    text: String,
}

/// A transport that counts the bytes from the server.
#[derive(Clone, Debug)]
struct Counting(Server, Arc<AtomicUsize>);

struct Counted(DuplexStream, Arc<AtomicUsize>);

#[async_trait]
impl Connect for Counting {
    async fn connect(&self) -> Result<Box<dyn Stream>, Error> {
        let (near, far) = tokio::io::duplex(10_000);
        let server = self.0.clone();
        let address = (Ipv4Addr::LOCALHOST, 0).into();
        tokio::spawn(async move { server.serve(far, address, Transport::Bonsai).await });
        Ok(Box::new(Counted(near, Arc::clone(&self.1))))
    }
}

impl AsyncRead for Counted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.0).poll_read(context, buffer);
        let bytes = buffer.filled().len() - before;
        self.1.fetch_add(bytes, Ordering::SeqCst);
        read
    }
}

impl AsyncWrite for Counted {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}

const COUNT: usize = 4_000;
const BYTES: usize = 1_000;
/// The maximum read-ahead: a request's credit, the page that exceeds it, and the page that the program holds.
const AHEAD: usize = (256 + 3 * 64) << 10;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_reader_causes_back_pressure() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = crate::remote::permissive_configuration(&folder)
        .with_schema::<Note>()
        .unwrap();
    let server = Server::open(configuration).await.unwrap();
    let here = server.create_database::<Note>("notes", true).await.unwrap();
    let mut notes = Transaction::new();
    for _ in 0..COUNT {
        let text = "n".repeat(BYTES);
        Note { text }.push_in_transaction(&mut notes).unwrap();
    }
    notes.apply_async(&here).await.unwrap();
    let received = Arc::new(AtomicUsize::new(0));
    let transport = Counting(server, Arc::clone(&received));
    let client = Builder::<Async>::over(Arc::new(transport)).build().unwrap();
    let there = client.database::<Note>("notes").await.unwrap();

    // Other requests complete meanwhile, and give the server time to exceed the credit.
    let others = async || {
        for id in 1..=300 {
            assert!(Note::get_async(&id, &there).await.unwrap().is_some());
        }
        300 * (BYTES + 200)
    };
    let mut notes = Note::all_async(&there).stream().await.unwrap();
    let mut answered = 0;
    for taken in 1..=COUNT {
        assert!(notes.next().await.unwrap().is_ok());
        if taken % 1_000 == 10 {
            answered += others().await;
        }
        let received = received.load(Ordering::SeqCst);
        let expected = answered + taken * (BYTES + 100) + AHEAD;
        assert!(received < expected, "{received} bytes for {taken} notes");
    }
    assert!(notes.next().await.is_none());

    let before = received.load(Ordering::SeqCst);
    let mut given_up = Note::all_async(&there).stream().await.unwrap();
    assert!(given_up.next().await.unwrap().is_ok());
    drop(given_up);
    let answered = others().await + others().await;
    let received = received.load(Ordering::SeqCst) - before;
    assert!(received < answered + AHEAD, "{received} bytes");
}

/// Regression: the stream ended at a damaged document, and its token resumed at the same one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stream_continues_after_a_damaged_document() {
    let folder = tempfile::tempdir().unwrap();
    let open = async || {
        let configuration = crate::remote::permissive_configuration(&folder)
            .with_schema::<Note>()
            .unwrap();
        Server::open(configuration).await.unwrap()
    };
    let server = open().await;
    let here = server.create_database::<Note>("notes", true).await.unwrap();
    let notes = (1..=300).map(|number| Note {
        text: format!(
            "note {number:03} {}",
            "n".repeat(if number == 142 { 100_000 } else { BYTES })
        ),
    });
    Note::push_all_async(notes.collect::<Vec<_>>(), &here)
        .await
        .unwrap();
    drop((here, server));

    // Opening waits until the storage is closed.
    drop(open().await);
    let file = folder.path().join("server/notes/data.btree");
    let mut bytes = std::fs::read(&file).unwrap();
    for at in 0..bytes.len() {
        if bytes[at..].starts_with(b"note 142 ") {
            bytes[at] = b'N';
        }
    }
    std::fs::write(&file, bytes).unwrap();

    let server = open().await;
    let client = crate::remote::start_listener(&server, crate::remote::TestTransport::Pipe).await;
    let client = client.build().unwrap();
    let there = client.database::<Note>("notes").await.unwrap();
    let mut notes = Note::all_async(&there).stream().await.unwrap();
    for id in 1..=300 {
        let note = notes.next().await.unwrap();
        if id == 142 {
            let error = note.unwrap_err().to_string();
            assert!(error.contains("document 142 of `private.notes`"), "{error}");
        } else {
            assert_eq!(note.unwrap().header.id, id);
        }
    }
    assert!(notes.next().await.is_none());
    let migrated = Note::migrate_async(&there).run().await.unwrap();
    assert_eq!((migrated.current, migrated.unreadable), (299, 1));
}
