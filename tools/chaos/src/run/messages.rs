//! The pub/sub workload and its check: no subscriber gets a message twice, or before an earlier one of its publisher.
//!
//! One client begins on each node, has all addresses, and both publishes and subscribes. So a fault moves a publisher and
//! a subscriber, while others stay.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use bonsaidb::client::{AsyncRemoteDatabase, AsyncRemoteSubscriber};
use bonsaidb::core::connection::AsyncStorageConnection;
use bonsaidb::core::pubsub::{AsyncPubSub, AsyncSubscriber};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::history::History;
use crate::cluster::{RETRY_TIMEOUT, Server, client};
use crate::schema::{DATABASE, Release};

const TOPIC: &str = "numbers";
const INTERVAL: Duration = Duration::from_millis(50);

pub struct Messages {
    /// Whether the faults are over.
    is_ending: Arc<AtomicBool>,
    _publishers: JoinSet<()>,
    subscribers: JoinSet<Result<Counts>>,
}

#[derive(Default)]
struct Counts {
    received: u64,
    /// The numbers that were skipped.
    missing: u64,
    /// The subscriber's own count of its losses.
    lost: u64,
}

impl Messages {
    pub async fn start(servers: &[Server], history: &Arc<History>) -> Result<Self> {
        let (mut subscribers, mut databases) = (JoinSet::new(), Vec::new());
        for (first, scheme) in (0..servers.len()).zip(["ws", "bonsaidb"].into_iter().cycle()) {
            let client = client(
                servers[first..].iter().chain(&servers[..first]),
                scheme,
                RETRY_TIMEOUT,
            )?;
            let database = client.database::<Release<2>>(DATABASE).await?;
            let subscriber = database.create_subscriber().await?;
            subscriber.subscribe_to(&TOPIC).await?;
            subscribers.spawn(receive(subscriber, servers.len(), Arc::clone(history)));
            databases.push(database);
        }
        let is_ending = Arc::default();
        let publishers = databases
            .into_iter()
            .enumerate()
            .map(|(id, database)| publish(database, id, Arc::clone(&is_ending)));
        Ok(Self {
            _publishers: publishers.collect(),
            is_ending,
            subscribers,
        })
    }

    /// Waits until each subscriber has heard each publisher after the last fault.
    pub async fn check(self) -> Result<String> {
        self.is_ending.store(true, Ordering::Relaxed);
        let Ok(results) = timeout(RETRY_TIMEOUT, self.subscribers.join_all()).await else {
            bail!("a subscriber no longer gets the messages of all publishers");
        };
        let counts = results.into_iter().collect::<Result<Vec<_>>>()?;
        let sum = |of: fn(&Counts) -> u64| counts.iter().map(of).sum::<u64>();
        Ok(format!(
            "{} messages arrived once and in order; {} are missing, and `lost()` counts {}",
            sum(|one| one.received),
            sum(|one| one.missing),
            sum(|one| one.lost)
        ))
    }
}

async fn publish(database: AsyncRemoteDatabase, id: usize, is_ending: Arc<AtomicBool>) {
    for number in 0..u64::MAX {
        let message = (id, number, is_ending.load(Ordering::Relaxed));
        let _ = database.publish(&TOPIC, &message).await; // It may arrive, or be missing.
        sleep(INTERVAL).await;
    }
}

async fn receive(
    subscriber: AsyncRemoteSubscriber,
    publishers: usize,
    history: Arc<History>,
) -> Result<Counts> {
    let (mut states, mut counts) = (vec![(0, false); publishers], Counts::default());
    while !states.iter().all(|(_, is_ending)| *is_ending) {
        let message = subscriber.receiver().receive_async().await?;
        let (id, number, is_ending) = message.payload::<(usize, u64, bool)>()?;
        let (next, _) = states[id];
        ensure!(
            number >= next,
            "at {:.1?}, message {number} of publisher {id} arrived after message {}",
            history.now(),
            next - 1
        );
        states[id] = (number + 1, is_ending);
        counts.received += 1;
        counts.missing += number - next;
    }
    counts.lost = subscriber.receiver().lost();
    Ok(counts)
}
