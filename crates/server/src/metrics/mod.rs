//! Server metrics: requests, their durations, and connections.
//!
//! A request is [begun](Metrics::begin) where it is carried out, and counts when it has ended. Labels are words of ours, such as the
//! names of operations: never what clients write, so there is a bounded number of them.

#[cfg(all(feature = "cluster", feature = "http"))]
pub(crate) mod cluster;
mod exposition;
mod labels;
mod slow;
#[cfg(feature = "gateway")]
mod status;
mod text;

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::{Duration, Instant};

use bonsaidb_core::Error;
use bonsaidb_local::statistics::Logins;
use bonsaidb_local::statistics::{Durations, Histogram};
use bonsaidb_wire::Fault;

#[cfg(feature = "http")]
pub(crate) use self::exposition::CONTENT_TYPE;
use self::labels::Labels;
use self::slow::SlowRequests;
pub(crate) use self::slow::{SLOW_THRESHOLD, SlowRequest};
use crate::Transport;
use crate::sync::lock;

/// How requests come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Protocol {
    Quic,
    /// By a file of this machine.
    Socket,
    #[cfg(feature = "websockets")]
    WebSocket,
    /// One by one, in JSON.
    Http,
}

impl Protocol {
    const ALL: &[Self] = &[
        Self::Quic,
        Self::Socket,
        #[cfg(feature = "websockets")]
        Self::WebSocket,
        Self::Http,
    ];

    /// How a client is connected. Those by a socket have no port.
    pub const fn of(transport: Transport, address: &SocketAddr) -> Self {
        match transport {
            Transport::Bonsai if address.port() == 0 => Self::Socket,
            Transport::Bonsai => Self::Quic,
            #[cfg(feature = "websockets")]
            Transport::WebSocket => Self::WebSocket,
        }
    }

    pub const fn label(self) -> &'static str {
        match self {
            Self::Quic => "quic",
            Self::Socket => "socket",
            #[cfg(feature = "websockets")]
            Self::WebSocket => "websocket",
            Self::Http => "http",
        }
    }
}

/// What a request came to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It was carried out.
    Ok,
    /// It cannot be carried out: a mistake of the client, or what it relied on has changed.
    Refused,
    /// The server is at fault.
    Failed,
    /// The client did not wait for it.
    Cancelled,
}

impl Outcome {
    pub const ALL: [Self; 4] = [Self::Ok, Self::Refused, Self::Failed, Self::Cancelled];

    /// What a status of HTTP says.
    pub const fn of_status(status: u16) -> Self {
        match status {
            ..400 => Self::Ok,
            400..500 => Self::Refused,
            _ => Self::Failed,
        }
    }

    /// Classifies an error: the server's failure, or the refusal of a faulty request.
    const fn of_error(error: &Error) -> Self {
        match error {
            Error::DiskFull(_)
            | Error::Internal(_)
            | Error::Networking(_)
            | Error::Other { .. }
            | Error::Storage { .. }
            | Error::Unavailable(_)
            | Error::UserCode(_) => Self::Failed,
            _ => Self::Refused,
        }
    }

    pub const fn label(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Refused => "refused",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
        }
    }
}

impl<T> From<&Result<T, Error>> for Outcome {
    fn from(result: &Result<T, Error>) -> Self {
        result.as_ref().err().map_or(Self::Ok, Self::of_error)
    }
}

impl<T> From<&Result<T, Fault>> for Outcome {
    fn from(result: &Result<T, Fault>) -> Self {
        match result
            .as_ref()
            .map_err(|fault| fault.clone().into_api_error())
        {
            Ok(_) => Self::Ok,
            Err(Ok(_)) => Self::Refused,
            Err(Err(fault)) => Self::of_error(&fault.into()),
        }
    }
}

/// The counters of a server.
#[derive(Debug)]
pub struct Metrics {
    begun: Instant,
    requests: RwLock<HashMap<(Protocol, &'static str), Arc<Series>>>,
    connections: [AtomicU64; Protocol::ALL.len()],

    labels: Mutex<Labels>,
    slow: SlowRequests,
}

/// The requests of one kind.
#[derive(Debug, Default)]
struct Series {
    results: [AtomicU64; Outcome::ALL.len()],
    durations: Histogram,
}

/// What was counted of the requests of one kind.
#[derive(Debug)]
pub struct Requests {
    pub protocol: Protocol,
    pub operation: &'static str,
    /// How many there were, in the order of [`Outcome::ALL`].
    pub results: [u64; Outcome::ALL.len()],
    pub durations: Durations,
}

impl Default for Metrics {
    fn default() -> Self {
        Self {
            begun: Instant::now(),
            requests: RwLock::default(),
            connections: Default::default(),

            labels: Mutex::default(),
            slow: SlowRequests::default(),
        }
    }
}

impl Metrics {
    /// Begins to carry out a request. It counts when it has [ended](RequestTimer::end), and as cancelled if that is dropped before.
    pub fn begin(&self, protocol: Protocol, operation: &'static str) -> RequestTimer {
        RequestTimer {
            series: self.series(protocol, operation),
            since: Instant::now(),
            outcome: Outcome::Cancelled,
        }
    }

    fn series(&self, protocol: Protocol, operation: &'static str) -> Arc<Series> {
        let key = (protocol, operation);
        let known = self.requests.read().unwrap_or_else(PoisonError::into_inner);
        if let Some(series) = known.get(&key) {
            return Arc::clone(series);
        }
        drop(known);
        let mut known = self
            .requests
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        Arc::clone(known.entry(key).or_default())
    }

    /// Returns what was counted of each kind of requests, in order.
    pub fn requests(&self) -> Vec<Requests> {
        let known = self.requests.read().unwrap_or_else(PoisonError::into_inner);
        let requests = known
            .iter()
            .map(|(&(protocol, operation), series)| Requests {
                protocol,
                operation,
                results: read_all(&series.results),
                durations: series.durations.read(),
            });
        let mut requests = requests.collect::<Vec<_>>();
        requests.sort_unstable_by_key(|one| (one.protocol, one.operation));
        requests
    }

    /// Takes note of a connection until the answer is dropped.
    pub fn connect(self: &Arc<Self>, protocol: Protocol) -> ConnectionGauge {
        self.connections[index(protocol)].fetch_add(1, Ordering::Relaxed);
        ConnectionGauge(Arc::clone(self), protocol)
    }

    /// Returns how many connections there are of each kind.
    pub fn connections(&self) -> impl Iterator<Item = (Protocol, u64)> {
        Protocol::ALL
            .iter()
            .copied()
            .zip(read_all(&self.connections))
    }

    /// Takes note of a request that took long.
    pub fn add_slow(&self, request: SlowRequest) {
        self.slow.add(request);
    }

    /// Returns the last requests that took long, the slowest first.
    pub fn slowest(&self) -> Vec<SlowRequest> {
        self.slow.slowest()
    }

    fn labels(&self) -> MutexGuard<'_, Labels> {
        lock(&self.labels)
    }
}

/// Returns the counts of logins by their labels.
fn labelled(logins: Logins) -> [(&'static str, u64); 3] {
    [
        (Outcome::Ok, logins.ok),
        (Outcome::Refused, logins.refused),
        (Outcome::Failed, logins.failed),
    ]
    .map(|(outcome, count)| (outcome.label(), count))
}

fn index(protocol: Protocol) -> usize {
    let found = Protocol::ALL.iter().position(|one| *one == protocol);
    found.unwrap_or_default()
}

fn read_all<const N: usize>(counters: &[AtomicU64; N]) -> [u64; N] {
    counters
        .each_ref()
        .map(|count| count.load(Ordering::Relaxed))
}

/// A request that is being carried out.
#[derive(Debug)]
#[must_use = "it counts as cancelled"]
pub struct RequestTimer {
    series: Arc<Series>,
    since: Instant,
    outcome: Outcome,
}

impl RequestTimer {
    /// Counts the request. Returns how long it took, if that was [long](SLOW_THRESHOLD).
    pub fn end(mut self, outcome: impl Into<Outcome>) -> Option<Duration> {
        self.outcome = outcome.into();
        Some(self.since.elapsed()).filter(|time| *time > SLOW_THRESHOLD)
    }
}

impl Drop for RequestTimer {
    fn drop(&mut self) {
        self.series.results[self.outcome as usize].fetch_add(1, Ordering::Relaxed);
        self.series.durations.record(self.since.elapsed());
    }
}

/// A connection, as long as this is there.
#[derive(Debug)]
pub struct ConnectionGauge(Arc<Metrics>, Protocol);

impl Drop for ConnectionGauge {
    fn drop(&mut self) {
        self.0.connections[index(self.1)].fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_count_when_they_have_ended() {
        let metrics = Metrics::default();
        let begun = metrics.begin(Protocol::Http, "GET /db");
        let counted = || metrics.requests().pop().unwrap();
        assert_eq!(counted().results, [0; 4]);
        begun.end(Outcome::of_status(200));
        metrics
            .begin(Protocol::Http, "GET /db")
            .end(Outcome::Failed);
        drop(metrics.begin(Protocol::Http, "GET /db"));
        assert_eq!(counted().results, [1, 0, 1, 1]);
        assert_eq!(counted().durations.count(), 3);
        metrics.begin(Protocol::Quic, "GET /db").end(Outcome::Ok);
        assert_eq!(metrics.requests().len(), 2);
    }

    #[test]
    fn connections_count_as_long_as_they_are_there() {
        let metrics = Arc::<Metrics>::default();
        let count = || metrics.connections().map(|(_, count)| count).sum::<u64>();
        let connected = metrics.connect(Protocol::Http);
        assert_eq!(count(), 1);
        drop(connected);
        assert_eq!(count(), 0);
    }

    #[test]
    fn only_what_the_server_could_not_do_has_failed() {
        let of = |error: Error| Outcome::from(&Err::<(), _>(error));
        assert_eq!(of(Error::CollectionNotFound), Outcome::Refused);
        assert_eq!(of(Error::DiskFull(String::new())), Outcome::Failed);
        assert_eq!(of(Error::other("view", "it panicked")), Outcome::Failed);
        assert_eq!(Outcome::from(&Ok::<_, Error>(())), Outcome::Ok);
    }
}
