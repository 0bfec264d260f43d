//! Closed-loop clients that count failed requests and continue.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::bench::deployment::Connection;
use crate::bench::measure::{Client, VALUE_BYTES, value};
use crate::cluster::RETRY_TIMEOUT;

/// The time under load before a fault.
pub const WARM_UP: Duration = Duration::from_secs(2);
/// The pause of a client after a failed request.
const BACKOFF: Duration = Duration::from_millis(50);

#[derive(Clone, Copy)]
pub enum Operation {
    /// Insert this number of bytes.
    Write(usize),
    /// Read this key.
    Read(u64),
}

impl Operation {
    pub const WRITE: Self = Self::Write(VALUE_BYTES);

    /// Inserts a value, and returns the read of it.
    pub async fn prepare_read(mut client: Connection) -> Result<Self> {
        Ok(Self::Read(client.insert(value(VALUE_BYTES)).await?))
    }

    pub async fn send(self, client: &mut Connection) -> Result<()> {
        match self {
            Self::Write(bytes) => timeout(RETRY_TIMEOUT, client.insert(value(bytes)))
                .await?
                .map(drop),
            Self::Read(key) => timeout(RETRY_TIMEOUT, client.read(key)).await?,
        }
    }
}

struct Response {
    at: Instant,
    latency: Duration,
    error: Option<String>,
}

/// Running clients. Dropping it aborts them.
#[derive(Default)]
pub struct Traffic {
    is_stopped: Arc<AtomicBool>,
    clients: JoinSet<Vec<Response>>,
}

impl Traffic {
    /// Has each client repeat an operation. Each sends it at least once, however late its task starts.
    pub fn with(
        mut self,
        clients: impl IntoIterator<Item = Connection>,
        operation: Operation,
    ) -> Self {
        for mut client in clients {
            let is_stopped = Arc::clone(&self.is_stopped);
            self.clients.spawn(async move {
                let mut responses = Vec::new();
                while responses.is_empty() || !is_stopped.load(Ordering::Relaxed) {
                    let sent_at = Instant::now();
                    let result = operation.send(&mut client).await;
                    responses.push(Response {
                        at: Instant::now(),
                        latency: sent_at.elapsed(),
                        error: result.as_ref().err().map(ToString::to_string),
                    });
                    if result.is_err() {
                        sleep(BACKOFF).await;
                    }
                }
                responses
            });
        }
        self
    }

    /// Stops the clients at `begin + time`, waits for their last requests, and counts the responses since `begin`.
    pub async fn finish(self, begin: Instant, time: Duration) -> Tally {
        sleep(time.saturating_sub(begin.elapsed())).await;
        self.is_stopped.store(true, Ordering::Relaxed);
        let responses = self.clients.join_all().await.into_iter().flatten();
        Tally::new(responses.collect(), begin, begin + time)
    }
}

#[derive(Default)]
pub struct Tally {
    pub acknowledged: usize,
    /// The number of failed requests with each message.
    pub errors: BTreeMap<String, usize>,
    /// Of the acknowledged requests.
    pub p99: Duration,
    /// The longest time without any acknowledgement that begins before the clients stop.
    pub longest_pause: Duration,
}

impl Tally {
    fn new(mut responses: Vec<Response>, begin: Instant, end: Instant) -> Self {
        responses.retain(|response| response.at >= begin);
        responses.sort_unstable_by_key(|response| response.at);
        let (mut tally, mut latencies, mut acknowledged_at) = (Self::default(), Vec::new(), begin);
        for response in responses {
            if acknowledged_at < end {
                tally.longest_pause = tally.longest_pause.max(response.at - acknowledged_at);
            }
            if let Some(error) = response.error {
                *tally.errors.entry(error).or_default() += 1;
            } else {
                acknowledged_at = response.at;
                latencies.push(response.latency);
            }
        }
        latencies.sort_unstable();
        tally.acknowledged = latencies.len();
        tally.p99 = latencies
            .get(latencies.len() * 99 / 100)
            .copied()
            .unwrap_or_default();
        tally
    }

    pub fn failed(&self) -> usize {
        self.errors.values().sum()
    }

    /// Prints the most frequent errors to standard error.
    pub fn print_errors(&self) {
        let mut errors = Vec::from_iter(&self.errors);
        errors.sort_by_key(|(_, count)| **count);
        for (error, count) in errors.iter().rev().take(3) {
            eprintln!("  {count} times: {error}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_request_does_not_end_a_pause() {
        let begin = Instant::now();
        let at = |seconds| begin + Duration::from_secs(seconds);
        let responses =
            [(1, false), (3, true), (6, false), (20, true)].map(|(seconds, has_failed)| Response {
                at: at(seconds),
                latency: Duration::ZERO,
                error: has_failed.then(String::new),
            });
        let tally = Tally::new(responses.into(), begin, at(5));
        assert_eq!((tally.acknowledged, tally.failed()), (2, 2));
        assert_eq!(tally.longest_pause, Duration::from_secs(5));
    }
}
