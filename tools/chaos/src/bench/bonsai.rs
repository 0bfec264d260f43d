//! The `BonsaiDb` adapter of the cluster benchmark: `WebSocket` clients, and writers inside a server.

use std::time::Duration;

use anyhow::{Context, Result};
use bonsaidb::client::AsyncClient;
use bonsaidb::core::Error;
use bonsaidb::core::api::Api;
use bonsaidb::core::async_trait::async_trait;
use bonsaidb::core::connection::{AsyncConnection, AsyncStorageConnection};
use bonsaidb::core::schema::Collection;
use bonsaidb::server::api::{Handler, HandlerResult, HandlerSession};
use serde::{Deserialize, Serialize};

use super::measure::{Client, Sample, VALUE_BYTES, measure};
use super::workload::Workload;
use crate::cluster::Server;

/// Documents that are plain bytes.
#[derive(Debug, Collection)]
#[collection(name = "blobs", serialization = None)]
pub struct Blob;

struct Blobs<Database>(Database);

impl<Database: AsyncConnection + 'static> Client for Blobs<Database> {
    async fn insert(&mut self) -> Result<u64> {
        let blobs = self.0.collection::<Blob>();
        Ok(blobs.push_bytes(vec![b'x'; VALUE_BYTES]).await?.id)
    }

    async fn read(&mut self, key: u64) -> Result<()> {
        let blob = self.0.collection::<Blob>().get(&key).await?;
        blob.map(drop).context("a document is missing")
    }
}

/// A request that measures writers inside the server's process.
#[derive(Debug, Serialize, Deserialize, Api)]
#[api(name = "in-process", response = Sample)]
pub struct InProcess {
    writers: usize,
    databases: usize,
    time: Duration,
}

#[async_trait]
impl Handler<Self> for InProcess {
    async fn handle(session: HandlerSession<'_>, request: Self) -> HandlerResult<Self> {
        let mut writers = Vec::new();
        for writer in 0..request.writers {
            let name = name(writer % request.databases);
            writers.push(Blobs(session.server.database::<Blob>(&name).await?));
        }
        let sample = measure(writers, false, request.time).await;
        Ok(sample.map_err(|error| Error::other("bench", error))?)
    }
}

pub async fn create_databases(server: &Server, count: usize) -> Result<()> {
    let client = AsyncClient::new(server.url("ws")?)?;
    for number in 0..count {
        client.create_database::<Blob>(&name(number), true).await?;
    }
    Ok(())
}

pub async fn run(
    server: &Server,
    workload: Workload,
    clients: usize,
    time: Duration,
) -> Result<Sample> {
    let (url, databases) = (server.url("ws")?, workload.databases());
    if workload.is_in_process() {
        let request = InProcess {
            writers: clients,
            databases,
            time,
        };
        return Ok(AsyncClient::new(url)?.send_api_request(&request).await?);
    }
    let mut connections = Vec::new();
    for number in 0..clients {
        let client = AsyncClient::new(url.clone())?;
        connections.push(Blobs(
            client.database::<Blob>(&name(number % databases)).await?,
        ));
    }
    measure(connections, workload.is_reading(), time).await
}

fn name(number: usize) -> String {
    format!("bench-{number}")
}
