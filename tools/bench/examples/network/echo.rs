//! Echo servers for the network benchmark, which measure the overhead of each transport alone.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bonsaidb::client::fabruic::KeyPair;
use futures_util::{SinkExt, StreamExt};
use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use quinn::{ClientConfig, Endpoint, ServerConfig};
use rustls::RootCertStore;
use rustls::crypto::aws_lc_rs::default_provider;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{accept_async, client_async};

use super::cells::{Cell, Contender, Outcome, bytes_of, hexadecimal};

/// About the size of a small document with its envelope.
const MESSAGE: usize = 300;

pub const CONTENDER: Contender = Contender {
    name: "echo",
    serve,
    run_clients,
};

fn serve(runtime: &Runtime, _: &Path, cell: Cell) -> Outcome<String> {
    runtime.block_on(async {
        if cell.transport == "quic" {
            let pair = KeyPair::new_self_signed("localhost");
            let certificates = pair.certificate_chain().iter();
            let certificates = certificates.map(|one| one.as_ref().to_vec().into());
            let tls = rustls::ServerConfig::builder_with_provider(Arc::new(default_provider()))
                .with_protocol_versions(&[&rustls::version::TLS13])?
                .with_no_client_auth()
                .with_single_cert(
                    certificates.collect(),
                    pair.private_key().parse()?.clone_key(),
                )?;
            let server = ServerConfig::with_crypto(Arc::new(QuicServerConfig::try_from(tls)?));
            let endpoint = Endpoint::server(server, ([127, 0, 0, 1], 0).into())?;
            let certificate = hexadecimal(pair.end_entity_certificate().as_ref());
            let address = endpoint.local_addr()?;
            tokio::spawn(async move {
                while let Some(incoming) = endpoint.accept().await {
                    tokio::spawn(async move {
                        let connection = incoming.await?;
                        let (send, receive) = connection.accept_bi().await?;
                        echo_back(receive, send).await
                    });
                }
            });
            return Ok(format!("{address} {certificate}"));
        }
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let _ = stream.set_nodelay(true);
                tokio::spawn(async move {
                    let (mut send, mut receive) = accept_async(stream).await?.split();
                    while let Some(message) = receive.next().await {
                        send.feed(message?).await?;
                        // Batches the messages that are ready.
                        while let Some(Some(message)) = now_or_never(receive.next()).await {
                            send.feed(message?).await?;
                        }
                        send.flush().await?;
                    }
                    Outcome::Ok(())
                });
            }
        });
        Ok(format!("{address} -"))
    })
}

/// Returns a future's output if it is ready.
async fn now_or_never<T>(future: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        done = future => Some(done),
        () = std::future::ready(()) => None,
    }
}

async fn echo_back(
    mut receive: impl AsyncRead + Unpin,
    mut send: impl AsyncWrite + Unpin,
) -> Outcome {
    let mut bytes = vec![0; 64 << 10];
    loop {
        let length = receive.read(&mut bytes).await?;
        if length == 0 {
            return Ok(());
        }
        send.write_all(&bytes[..length]).await?;
    }
}

fn run_clients(
    runtime: &Runtime,
    address: &str,
    cell: Cell,
    completed: &Arc<AtomicU64>,
) -> Outcome {
    let (address, certificate) = address.split_once(' ').ok_or("no certificate")?;
    let address: SocketAddr = address.parse()?;
    let certificate = bytes_of(certificate);
    runtime.block_on(async {
        for _ in 0..cell.connections {
            let completed = Arc::clone(completed);
            if cell.transport == "quic" {
                let mut roots = RootCertStore::empty();
                roots.add(certificate.clone().into())?;
                let tls = rustls::ClientConfig::builder_with_provider(Arc::new(default_provider()))
                    .with_protocol_versions(&[&rustls::version::TLS13])?
                    .with_root_certificates(roots)
                    .with_no_client_auth();
                let client = ClientConfig::new(Arc::new(QuicClientConfig::try_from(tls)?));
                let endpoint = Endpoint::client(([127, 0, 0, 1], 0).into())?;
                let connection = endpoint.connect_with(client, address, "localhost")?.await?;
                let (mut send, mut receive) = connection.open_bi().await?;
                tokio::spawn(async move {
                    let _alive = (endpoint, connection);
                    let message = vec![7; MESSAGE * cell.depth];
                    send.write_all(&message).await?;
                    let mut rest = 0;
                    let mut bytes = vec![0; 64 << 10];
                    while let Some(length) = receive.read(&mut bytes).await? {
                        let messages = (rest + length) / MESSAGE;
                        rest = (rest + length) % MESSAGE;
                        completed.fetch_add(messages as u64, Ordering::Relaxed);
                        if cell.operation == "idle" {
                            std::future::pending::<()>().await;
                        }
                        send.write_all(&message[..messages * MESSAGE]).await?;
                    }
                    Outcome::Ok(())
                });
            } else {
                let stream = TcpStream::connect(address).await?;
                stream.set_nodelay(true)?;
                let (messages, _) = client_async(format!("ws://{address}"), stream).await?;
                let (mut send, mut receive) = messages.split();
                tokio::spawn(async move {
                    let message = Message::binary(vec![7; MESSAGE]);
                    for _ in 0..cell.depth {
                        send.feed(message.clone()).await?;
                    }
                    send.flush().await?;
                    while let Some(received) = receive.next().await {
                        send.feed(received?).await?;
                        completed.fetch_add(1, Ordering::Relaxed);
                        if cell.operation == "idle" {
                            std::future::pending::<()>().await;
                        }
                        while let Some(Some(received)) = now_or_never(receive.next()).await {
                            send.feed(received?).await?;
                            completed.fetch_add(1, Ordering::Relaxed);
                        }
                        send.flush().await?;
                    }
                    Outcome::Ok(())
                });
            }
        }
        Ok(())
    })
}
