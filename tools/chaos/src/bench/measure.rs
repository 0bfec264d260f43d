//! Closed-loop measurement: each client sends its next request after the last response.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;

use crate::cluster::cpu_time;

/// The size of a document, and of a value in etcd.
pub const VALUE_BYTES: usize = 200;

/// Random bytes, so that compression helps neither system.
pub fn value(bytes: usize) -> Vec<u8> {
    let mut value = vec![0; bytes];
    fastrand::fill(&mut value);
    value
}

/// A client of the system that is measured.
pub trait Client: Send + 'static {
    /// Commits a new value, and returns its key.
    fn insert(&mut self, value: Vec<u8>) -> impl Future<Output = Result<u64>> + Send;

    /// Reads a value, and fails if it is missing.
    fn read(&mut self, key: u64) -> impl Future<Output = Result<()>> + Send;
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Sample {
    pub per_second: f64,
    pub p50_ms: f64,
    pub p99_ms: f64,
    /// The processor time of all servers for one request.
    pub cpu_us: f64,
}

impl Sample {
    pub fn new(mut latencies: Vec<Duration>, time: Duration, cpu: Duration) -> Result<Self> {
        ensure!(!latencies.is_empty(), "nothing was measured");
        latencies.sort_unstable();
        let percentile = |rank: usize| latencies[latencies.len() * rank / 100].as_secs_f64() * 1e3;
        let count = f64::from(u32::try_from(latencies.len())?);
        Ok(Self {
            per_second: count / time.as_secs_f64(),
            p50_ms: percentile(50),
            p99_ms: percentile(99),
            cpu_us: cpu.as_secs_f64() * 1e6 / count,
        })
    }

    /// The median of each figure.
    pub fn median(samples: &[Self]) -> Self {
        let median = |figure: fn(&Self) -> f64| {
            let mut all = samples.iter().map(figure).collect::<Vec<_>>();
            all.sort_by(f64::total_cmp);
            all[(all.len() - 1) / 2].midpoint(all[all.len() / 2])
        };
        Self {
            per_second: median(|sample| sample.per_second),
            p50_ms: median(|sample| sample.p50_ms),
            p99_ms: median(|sample| sample.p99_ms),
            cpu_us: median(|sample| sample.cpu_us),
        }
    }
}

pub async fn measure(
    clients: Vec<impl Client>,
    is_reading: bool,
    time: Duration,
    process_ids: &[u32],
) -> Result<Sample> {
    // The first request connects, and is not measured.
    let ready = clients.into_iter().map(|mut client| async move {
        anyhow::Ok((client.insert(value(VALUE_BYTES)).await?, client))
    });
    let ready = ready.collect::<JoinSet<_>>().join_all().await;
    let (cpu_before, begin) = (cpu_time(process_ids)?, Instant::now());
    let tasks = ready.into_iter().map(|ready| async move {
        let (key, mut client) = ready?;
        let mut latencies = Vec::new();
        while begin.elapsed() < time {
            let sent_at = Instant::now();
            if is_reading {
                client.read(key).await?;
            } else {
                client.insert(value(VALUE_BYTES)).await?;
            }
            latencies.push(sent_at.elapsed());
        }
        anyhow::Ok(latencies)
    });
    let latencies = tasks.collect::<JoinSet<_>>().join_all().await;
    let time = begin.elapsed();
    Sample::new(
        latencies.into_iter().collect::<Result<Vec<_>>>()?.concat(),
        time,
        cpu_time(process_ids)?.saturating_sub(cpu_before),
    )
}
