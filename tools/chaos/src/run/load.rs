//! The load generator of the fault tests: one client pinned to each node, and two with all addresses.
//!
//! 1. Clients send new requests while earlier ones wait. A leader whose lease has lapsed therefore meets new writes.
//! 2. Reads do not wait for writes, so a partitioned node still receives reads.
//! 3. An object takes few writes before the next one replaces it. That keeps each history short enough to check.
//! 4. A read through a random node follows each write at once. It finds a node that is stale for only a moment.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Result;
use bonsaidb::client::AsyncRemoteDatabase;
use bonsaidb::core::connection::{AsyncStorageConnection, ReadLevel};
use fastrand::Rng;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::client::Client;
use super::history::{History, Kind, Object};
use crate::cluster::{RETRY_TIMEOUT, Server, client};
use crate::schema::{DATABASE, Release};

/// The number of active objects of each kind.
const OBJECTS: u64 = 4;
const WRITES_PER_OBJECT: u64 = 16;
/// Longer than a pause, so that a node responds to requests from before it.
const PINNED_TIMEOUT: Duration = Duration::from_secs(5);

/// The limit keeps the history of an unresponsive node short enough to check.
const PROBES_PER_NODE: u8 = 8;

pub struct Load {
    progress: Arc<Progress>,
    tasks: JoinSet<()>,
}

#[derive(Default)]
struct Progress {
    /// The number of started writes of each kind.
    writes: [AtomicU64; Kind::ALL.len()],
    is_stopped: AtomicBool,
    /// For each node, the client that reads after writes. It never writes, so it has no bookmark that hides a stale read.
    probes: Vec<(Client, Arc<Semaphore>)>,
}

impl Progress {
    /// Starts a read, unless too many wait at that node. The writer does not wait for it.
    fn probe(&self, node: usize, object: Object) {
        let (client, permits) = self.probes[node].clone();
        if let Ok(permit) = permits.try_acquire_owned() {
            tokio::spawn(async move {
                client.read(object).await;
                drop(permit);
            });
        }
    }
}

impl Load {
    pub async fn start(
        servers: &[Server],
        history: &Arc<History>,
        staleness: Option<Duration>,
        mut random: Rng,
    ) -> Result<Self> {
        let client = client(servers, "ws", RETRY_TIMEOUT)?;
        client.create_database::<Release<2>>(DATABASE, true).await?;
        let mut progress = Progress::default();
        for node in 0..servers.len() {
            let mut database = connect(&servers[node..=node], "ws", PINNED_TIMEOUT).await?;
            if let Some(staleness) = staleness {
                database = database.with_read_level(ReadLevel::Within(staleness));
            }
            let client = Client {
                pinned: Some(node),
                database,
                history: Arc::clone(history),
            };
            progress
                .probes
                .push((client, Arc::new(Semaphore::new(PROBES_PER_NODE.into()))));
        }
        let mut load = Self {
            progress: Arc::new(progress),
            tasks: JoinSet::new(),
        };
        let pinned = (0..servers.len()).map(|node| (Some(node), "ws"));
        for (pinned, scheme) in pinned.chain([(None, "ws"), (None, "bonsaidb")]) {
            let database = match pinned {
                Some(node) => connect(&servers[node..=node], scheme, PINNED_TIMEOUT).await?,
                None => connect(servers, scheme, RETRY_TIMEOUT).await?,
            };
            let client = Client {
                pinned,
                database,
                history: Arc::clone(history),
            };
            for is_writer in [false, true] {
                let progress = Arc::clone(&load.progress);
                load.tasks
                    .spawn(send(client.clone(), is_writer, progress, random.fork()));
            }
        }
        Ok(load)
    }

    /// Sends no more requests, and waits for those under way.
    pub async fn stop(self) {
        self.progress.is_stopped.store(true, Ordering::Relaxed);
        self.tasks.join_all().await;
        for (_, permits) in &self.progress.probes {
            drop(permits.acquire_many(PROBES_PER_NODE.into()).await);
        }
    }
}

/// Opens the database with a new client that knows these servers.
pub async fn connect(
    servers: &[Server],
    scheme: &str,
    timeout: Duration,
) -> Result<AsyncRemoteDatabase> {
    let client = client(servers, scheme, timeout)?;
    Ok(client.database::<Release<2>>(DATABASE).await?)
}

async fn send(client: Client, is_writer: bool, progress: Arc<Progress>, mut random: Rng) {
    let mut waiting = JoinSet::new();
    while !progress.is_stopped.load(Ordering::Relaxed) {
        while let Some(ended) = waiting.try_join_next() {
            ended.expect("no request panics");
        }
        let pause_ms = random.u64(..50) + 50 * waiting.len() as u64;
        let kind = random.usize(..Kind::ALL.len());
        let (writes, kind) = (&progress.writes[kind], Kind::ALL[kind]);
        let client = client.clone();
        if is_writer {
            let (key, slot) = key_and_slot(writes.fetch_add(1, Ordering::Relaxed));
            let (progress, node) = (Arc::clone(&progress), random.usize(..progress.probes.len()));
            waiting.spawn(async move {
                client.write(Object { kind, key }, slot).await;
                progress.probe(node, Object { kind, key });
            });
        } else {
            let age = random.u64(1..=OBJECTS);
            let (key, _) = key_and_slot(writes.load(Ordering::Relaxed).saturating_sub(age));
            waiting.spawn(async move { client.read(Object { kind, key }).await });
        }
        sleep(Duration::from_millis(pause_ms)).await;
    }
    waiting.join_all().await;
}

/// The key that a write goes to, and its number among the writes to that key. Writes come in pairs, so that some conflict.
fn key_and_slot(write: u64) -> (u64, u64) {
    let pair = write / 2;
    let number = pair / OBJECTS * 2 + write % 2;
    let key = number / WRITES_PER_OBJECT * OBJECTS + pair % OBJECTS;
    (key, number % WRITES_PER_OBJECT)
}
