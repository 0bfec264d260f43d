//! The `BonsaiDb` adapter of the cluster benchmark: `WebSocket` clients, and writers inside a server.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use bonsaidb::client::{AsyncClient, AsyncRemoteDatabase};
use bonsaidb::core::Error;
use bonsaidb::core::api::Api;
use bonsaidb::core::async_trait::async_trait;
use bonsaidb::core::connection::{AsyncConnection, AsyncStorageConnection};
use bonsaidb::core::schema::Collection;
use bonsaidb::server::api::{Handler, HandlerResult, HandlerSession};
use bonsaidb::server::cluster::Status;
use serde::{Deserialize, Serialize};

use super::measure::{Client, Sample, measure};

use crate::cluster::Server;

/// Documents that are plain bytes.
#[derive(Debug, Collection)]
#[collection(name = "blobs", serialization = None)]
pub struct Blob;

#[derive(Clone)]
pub struct Blobs<Database = AsyncRemoteDatabase>(Database);

impl<Database: AsyncConnection + 'static> Client for Blobs<Database> {
    async fn insert(&mut self, value: Vec<u8>) -> Result<u64> {
        let blobs = self.0.collection::<Blob>();
        Ok(blobs.push_bytes(value).await?.id)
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
    pub writers: usize,
    pub databases: usize,
    pub time: Duration,
    pub process_ids: Vec<u32>,
}

#[async_trait]
impl Handler<Self> for InProcess {
    async fn handle(session: HandlerSession<'_>, request: Self) -> HandlerResult<Self> {
        let mut writers = Vec::new();
        for writer in 0..request.writers {
            let name = name(writer % request.databases);
            writers.push(Blobs(session.server.database::<Blob>(&name).await?));
        }
        let sample = measure(writers, false, request.time, &request.process_ids).await;
        Ok(sample.map_err(|error| Error::other("bench", error))?)
    }
}

/// A request for the cluster status, as one node sees it.
#[derive(Debug, Serialize, Deserialize, Api)]
#[api(name = "status", response = Status)]
pub struct ReadStatus;

#[async_trait]
impl Handler<Self> for ReadStatus {
    async fn handle(session: HandlerSession<'_>, _: Self) -> HandlerResult<Self> {
        let status = async {
            let node = session
                .server
                .node()
                .context("the server is in no cluster")?;
            anyhow::Ok(node.status().await?)
        };
        Ok(status.await.map_err(|error| Error::other("bench", error))?)
    }
}

pub async fn call<A: Api>(server: &Server, request: &A) -> Result<A::Response> {
    Ok(AsyncClient::new(server.url("ws")?)?
        .send_api_request(request)
        .await?)
}

/// Fails unless every node is healthy, and one leads all databases.
pub async fn leader(servers: &[Server]) -> Result<usize> {
    let mut leader = None;
    for (node, server) in servers.iter().enumerate() {
        let status = call(server, &ReadStatus).await?;
        if let Some(problem) = status.problem() {
            bail!("node {node}: {problem}");
        }
        let leads = |name| {
            status
                .leader_of(name)
                .is_some_and(|(id, _)| id == status.node)
        };
        if status.databases().all(leads) {
            leader = Some(node);
        }
    }
    leader.context("no node leads all databases")
}

pub async fn create_databases(server: &Server, count: usize) -> Result<()> {
    let client = AsyncClient::new(server.url("ws")?)?;
    for number in 0..count {
        client.create_database::<Blob>(&name(number), true).await?;
    }
    Ok(())
}

/// The sum of the terms of all groups. Each new leader of a group adds at least one.
pub async fn elections(leader: &Server) -> Result<u64> {
    let status = call(leader, &ReadStatus).await?;
    let terms = status
        .databases()
        .map(|name| Some(status.leader_of(name)?.1.term));
    terms
        .sum::<Option<u64>>()
        .context("a database has no leader")
}

pub async fn open(client: AsyncClient, database: usize) -> Result<Blobs> {
    Ok(Blobs(client.database::<Blob>(&name(database)).await?))
}

fn name(number: usize) -> String {
    format!("bench-{number}")
}
