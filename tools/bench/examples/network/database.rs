//! The BonsaiDb server and clients of the network benchmark. The parent module supplies `bonsaidb`, so this file
//! compiles against both the current version and 0.5.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::bonsaidb;
use bonsaidb::client::AsyncClient;
use bonsaidb::client::fabruic::Certificate;
use bonsaidb::client::url::Url;
use bonsaidb::core::connection::AsyncStorageConnection;
use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::core::transaction::Transaction;
use bonsaidb::local::config::Builder;
use bonsaidb::server::{BonsaiListenConfig, DefaultPermissions, Server, ServerConfiguration};
use serde::{Deserialize, Serialize};
use tokio::runtime::Runtime;
use tokio::sync::Semaphore;

use super::super::cells::{Cell, Contender, Outcome, bytes_of, hexadecimal};

pub const DOCUMENTS: u64 = 100_000;
const AT_ONCE: u64 = 1_000;
/// Idle clients that connect at a time. A server ends the oldest handshake when there are too many.
const CONNECTING_MAX: usize = 64;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes", core = bonsaidb::core)]
struct Note {
    text: String,
}

fn note() -> Note {
    Note {
        text: "x".repeat(200),
    }
}

pub const fn contender(name: &'static str) -> Contender {
    Contender {
        name,
        serve,
        run_clients,
    }
}

/// Opens a server whose database has all documents.
pub async fn open(folder: &Path) -> Outcome<Server> {
    let configuration = ServerConfiguration::new(folder)
        .server_name("localhost")
        .default_permissions(DefaultPermissions::AllowAll)
        .with_schema::<Note>()?;
    let server = Server::open(configuration).await?;
    if server.certificate_chain().await.is_err() {
        server.install_self_signed_certificate(true).await?;
    }
    let notes = server.create_database::<Note>("notes", true).await?;
    if Note::get_async(&(DOCUMENTS - 1), &notes).await?.is_none() {
        for _ in 0..DOCUMENTS / AT_ONCE {
            let mut transaction = Transaction::new();
            for _ in 0..AT_ONCE {
                note().push_in_transaction(&mut transaction)?;
            }
            transaction.apply_async(&notes).await?;
        }
    }
    Ok(server)
}

fn serve(runtime: &Runtime, folder: &Path, cell: Cell) -> Outcome<String> {
    runtime.block_on(async {
        let server = open(folder).await?;
        let certificate = server
            .certificate_chain()
            .await?
            .into_end_entity_certificate();
        let certificate = hexadecimal(certificate.as_ref());
        let port = std::net::TcpListener::bind("127.0.0.1:0")?
            .local_addr()?
            .port();
        if cell.transport == "quic" {
            let mut listen = BonsaiListenConfig::default();
            listen.address = ([127, 0, 0, 1], port).into();
            tokio::spawn(async move { server.listen_on(listen).await });
        } else {
            let address = ("127.0.0.1", port);
            tokio::spawn(async move { server.listen_for_websockets_on(address, false).await });
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
        Ok(format!("{port} {certificate}"))
    })
}

fn run_clients(
    runtime: &Runtime,
    address: &str,
    cell: Cell,
    completed: &Arc<AtomicU64>,
) -> Outcome {
    let (port, certificate) = address.split_once(' ').ok_or("no certificate")?;
    let certificate = Certificate::from_der(bytes_of(certificate))?;
    let connecting = Arc::new(Semaphore::new(CONNECTING_MAX));
    runtime.block_on(async {
        for _ in 0..cell.connections {
            let client = if cell.transport == "quic" {
                AsyncClient::build(Url::parse(&format!("bonsaidb://localhost:{port}"))?)
                    .with_certificate(certificate.clone())
            } else {
                AsyncClient::build(Url::parse(&format!("ws://127.0.0.1:{port}"))?)
            };
            let notes = client.build()?.database::<Note>("notes").await?;
            for first in 0..cell.depth {
                let (notes, completed) = (notes.clone(), Arc::clone(completed));
                let connecting = Arc::clone(&connecting);
                tokio::spawn(async move {
                    let turn = match cell.operation {
                        "idle" => connecting.acquire().await.ok(),
                        _ => None,
                    };
                    let mut id = first as u64;
                    loop {
                        id = (id + 7_919) % DOCUMENTS;
                        let done = match cell.operation {
                            "get" | "idle" => Note::get_async(&id.max(1), &notes)
                                .await
                                .map(|note| note.is_some()),
                            _ => note()
                                .push_into_async(&notes)
                                .await
                                .map(|_| true)
                                .map_err(|error| error.error),
                        };
                        if !matches!(done, Ok(true)) {
                            eprintln!("{done:?}");
                            return;
                        }
                        completed.fetch_add(1, Ordering::Relaxed);
                        if let Some(turn) = turn {
                            drop(turn);
                            return std::future::pending().await;
                        }
                    }
                });
            }
        }
        Ok(())
    })
}
