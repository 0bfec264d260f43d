//! Server metrics: requests, their durations, and connections.
//!
//! A request is counted when its [timer](Metrics::begin) ends. Labels are static strings and never client input, so
//! their cardinality is bounded.

mod slow;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, RwLock};
use std::time::{Duration, Instant};

use bonsaidb_core::Error;
use bonsaidb_engine::sync::{read, write};
use bonsaidb_local::statistics::Histogram;
use bonsaidb_wire::Fault;

pub use self::slow::SlowRequest;
use self::slow::{SLOW_THRESHOLD, SlowRequests};
use crate::Transport;

/// The protocol of a request or connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Protocol {
    Quic,
    /// A Unix socket.
    Socket,
    #[cfg(feature = "websockets")]
    WebSocket,
    /// The JSON API.
    Http,
}

impl Protocol {
    /// In the order of the discriminants.
    const ALL: &[Self] = &[
        Self::Quic,
        Self::Socket,
        #[cfg(feature = "websockets")]
        Self::WebSocket,
        Self::Http,
    ];

    /// Returns the protocol of a client. Clients of a Unix socket have port 0.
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

/// The result label of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The request succeeded.
    Ok,
    /// A client error or a conflict.
    Refused,
    /// A server error.
    Failed,
    /// The client cancelled the request or disconnected.
    Cancelled,
}

impl Outcome {
    pub const ALL: [Self; 4] = [Self::Ok, Self::Refused, Self::Failed, Self::Cancelled];

    /// Classifies an HTTP status.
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
            | Error::Panicked { .. }
            | Error::StepFailed(_)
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
    pub started: Instant,
    requests: RwLock<BTreeMap<(Protocol, &'static str), Arc<Series>>>,
    connections: [AtomicU64; Protocol::ALL.len()],

    pub slow: SlowRequests,
}

/// The counters for one protocol and operation.
#[derive(Debug, Default)]
pub struct Series {
    results: [AtomicU64; Outcome::ALL.len()],
    pub durations: Histogram,
}

impl Series {
    /// Returns the request counts, in the order of [`Outcome::ALL`].
    pub fn results(&self) -> [u64; Outcome::ALL.len()] {
        read_all(&self.results)
    }
}

impl Default for Metrics {
    fn default() -> Self {
        Self {
            started: Instant::now(),
            requests: RwLock::default(),
            connections: Default::default(),

            slow: SlowRequests::default(),
        }
    }
}

impl Metrics {
    /// Starts timing a request. It counts as cancelled if the timer is dropped before its [end](RequestTimer::end).
    pub fn begin(&self, protocol: Protocol, operation: &'static str) -> RequestTimer {
        self.begin_at(Instant::now(), protocol, operation)
    }

    /// Like [`begin`](Self::begin), for a request that started at `since`.
    pub fn begin_at(
        &self,
        since: Instant,
        protocol: Protocol,
        operation: &'static str,
    ) -> RequestTimer {
        RequestTimer {
            operation,
            series: self.series(protocol, operation),
            since,
            outcome: Outcome::Cancelled,
        }
    }

    fn series(&self, protocol: Protocol, operation: &'static str) -> Arc<Series> {
        let key = (protocol, operation);
        if let Some(series) = read(&self.requests).get(&key) {
            return Arc::clone(series);
        }
        Arc::clone(write(&self.requests).entry(key).or_default())
    }

    /// Returns the request counters, sorted by protocol and operation.
    pub fn requests(&self) -> BTreeMap<(Protocol, &'static str), Arc<Series>> {
        read(&self.requests).clone()
    }

    /// Counts a connection until the guard is dropped.
    pub fn connect(self: &Arc<Self>, protocol: Protocol) -> ConnectionGauge {
        self.connections[protocol as usize].fetch_add(1, Ordering::Relaxed);
        ConnectionGauge(Arc::clone(self), protocol)
    }

    /// Returns the number of connections for each protocol.
    pub fn connections(&self) -> impl Iterator<Item = (Protocol, u64)> {
        Protocol::ALL
            .iter()
            .copied()
            .zip(read_all(&self.connections))
    }
}

fn read_all<const N: usize>(counters: &[AtomicU64; N]) -> [u64; N] {
    counters
        .each_ref()
        .map(|count| count.load(Ordering::Relaxed))
}

/// The timer of a request in flight.
#[derive(Debug)]
#[must_use = "it counts as cancelled"]
pub struct RequestTimer {
    pub operation: &'static str,
    series: Arc<Series>,
    since: Instant,
    outcome: Outcome,
}

impl RequestTimer {
    /// Counts the request. Returns its duration if that exceeds [`SLOW_THRESHOLD`].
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

/// A guard that counts an open connection.
#[derive(Debug)]
pub struct ConnectionGauge(Arc<Metrics>, Protocol);

impl Drop for ConnectionGauge {
    fn drop(&mut self) {
        self.0.connections[self.1 as usize].fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_count_when_they_have_ended() {
        let metrics = Metrics::default();
        let started = metrics.begin(Protocol::Http, "GET /db");
        let counted = || metrics.requests().pop_last().unwrap().1;
        assert_eq!(counted().results(), [0; 4]);
        started.end(Outcome::of_status(200));
        metrics
            .begin(Protocol::Http, "GET /db")
            .end(Outcome::Failed);
        drop(metrics.begin(Protocol::Http, "GET /db"));
        assert_eq!(counted().results(), [1, 0, 1, 1]);
        assert_eq!(counted().durations.read().count(), 3);
        metrics.begin(Protocol::Quic, "GET /db").end(Outcome::Ok);
        assert_eq!(metrics.requests().len(), 2);
    }

    #[test]
    fn connections_are_counted_while_open() {
        let metrics = Arc::<Metrics>::default();
        let count = || metrics.connections().map(|(_, count)| count).sum::<u64>();
        let connected = metrics.connect(Protocol::Http);
        assert_eq!(count(), 1);
        drop(connected);
        assert_eq!(count(), 0);
    }

    #[test]
    fn only_server_errors_count_as_failures() {
        let of = |error: Error| Outcome::from(&Err::<(), _>(Fault::from(error)));
        assert_eq!(of(Error::CollectionNotFound), Outcome::Refused);
        assert_eq!(of(Error::DiskFull(String::new())), Outcome::Failed);
        assert_eq!(of(Error::other("view", "it panicked")), Outcome::Failed);
        assert_eq!(Outcome::from(&Ok::<_, Fault>(())), Outcome::Ok);
    }
}
