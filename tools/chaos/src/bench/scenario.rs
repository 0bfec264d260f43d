//! The harness of long-running benchmarks: the cluster, its clients, and verifiable documents.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bonsaidb::client::{AsyncClient, AsyncRemoteDatabase};
use bonsaidb::core::connection::AsyncConnection;
use tokio::task::JoinSet;

use super::Blob;
use crate::cluster::{self, Cluster, Network, RETRY_TIMEOUT, Server};

/// The timeout for a node to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(600);

/// Forms a cluster and measures it.
pub fn with_cluster(
    folder: &Path,
    nodes: u8,
    measure: impl FnOnce(&mut Cluster) -> Result<()>,
) -> Result<()> {
    with_servers(folder, nodes, None, |cluster| {
        cluster.form()?;
        measure(cluster)
    })
}

/// Provides servers that do not run yet. After a failure their logs stay, but not their data.
pub fn with_servers(
    folder: &Path,
    nodes: u8,
    network: Option<Network>,
    measure: impl FnOnce(&mut Cluster) -> Result<()>,
) -> Result<()> {
    if cfg!(debug_assertions) {
        println!("This build is not optimized: use --release for figures.");
    }
    let folder = tempfile::TempDir::with_prefix_in("bonsaidb-bench-", folder)?;
    let mut cluster = Cluster::new(folder.path(), nodes, network)?;
    let measured = measure(&mut cluster);
    for server in &mut cluster.servers {
        server.kill()?;
        let _ = std::fs::remove_dir_all(&server.folder); // It may never have started.
    }
    measured.with_context(|| format!("logs are in {}", folder.keep().display()))
}

/// Waits until `cluster status` succeeds on every node, also if that takes minutes. Returns the leader.
pub fn wait_until_caught_up(cluster: &mut Cluster) -> Result<usize> {
    let begin = Instant::now();
    loop {
        match cluster.wait_until_healthy() {
            Err(error) if begin.elapsed() < CATCH_UP_TIMEOUT => {
                eprintln!("still waiting: {error:#}");
            }
            result => return result,
        }
        cluster
            .servers
            .iter_mut()
            .try_for_each(Server::check_alive)?;
    }
}

/// A client that knows all nodes, and begins with this one.
pub fn client(cluster: &Cluster, node: usize) -> Result<AsyncClient> {
    cluster::client(cluster.servers_from(node), "ws", RETRY_TIMEOUT)
}

/// Runs requests, `concurrency` at a time. The responses are unordered.
pub async fn concurrently<T: Send + 'static>(
    concurrency: usize,
    requests: impl Iterator<Item = impl Future<Output = Result<T>> + Send + 'static>,
) -> Result<Vec<T>> {
    let (mut running, mut responses) = (JoinSet::new(), Vec::new());
    for request in requests {
        running.spawn(request);
        if running.len() == concurrency
            && let Some(response) = running.join_next().await
        {
            responses.push(response??);
        }
    }
    while let Some(response) = running.join_next().await {
        responses.push(response??);
    }
    Ok(responses)
}

/// An acknowledged document of random bytes.
#[derive(Clone, Copy)]
pub struct Document {
    id: u64,
    seed: u64,
    bytes: usize,
}

impl Document {
    pub async fn insert(database: AsyncRemoteDatabase, bytes: usize) -> Result<Self> {
        let seed = fastrand::u64(..);
        let id = database
            .collection::<Blob>()
            .push_bytes(contents(seed, bytes))
            .await?
            .id;
        Ok(Self { id, seed, bytes })
    }

    /// Fails if it is missing or differs.
    pub async fn check(self, database: AsyncRemoteDatabase) -> Result<()> {
        let Self { id, seed, bytes } = self;
        let found = database.collection::<Blob>().get(&id).await?;
        let found = found.with_context(|| format!("document {id} is missing"))?;
        ensure!(
            found.contents[..] == contents(seed, bytes),
            "document {id} differs"
        );
        Ok(())
    }
}

fn contents(seed: u64, bytes: usize) -> Vec<u8> {
    let mut contents = vec![0; bytes];
    fastrand::Rng::with_seed(seed).fill(&mut contents);
    contents
}
