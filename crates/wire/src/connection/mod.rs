//! One RPC connection as a sans-I/O state machine: it takes received bytes and the time, and yields bytes to send and
//! events. It multiplexes requests with flow control.
//!
//! Long bodies are multiplexed round-robin, one frame each, so that a large response does not delay small ones. Flow
//! control is by *credit*:
//!
//! - A push may start while its id has credit. Each id has a window of [`WINDOW_BYTES`], and the client returns what
//!   its program has consumed. The response itself needs no credit.
//! - All requests of a connection share [`Limits::request_credit`]. The server renews it, unless too many bytes are in
//!   flight. A *large* request needs credit for its first frame only, and then waits to be
//!   [admitted](Connection::admit). Requests of several frames are sent one at a time, so a server buffers at most one.
//!
//! Invariants:
//! 1. No request and no push is sent without credit.
//! 2. An incomplete body never exceeds its declared length, which is within the limit.
//! 3. `outgoing_bytes` is the total length of the bodies that are not completely sent.
//! 4. An id is open from its request to its response. That of a stream stays open until it is cancelled.
//! 5. At a server, `request_credit` never exceeds its limit, and `pending_bytes` is the sum of those of the open ids.

mod incoming;
mod keep_alive;
mod outgoing;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bonsaidb_core::networking::CURRENT_PROTOCOL_VERSION;
use incoming::PartialBody;
use keep_alive::KeepAlive;
use outgoing::{Body, Outgoing};

use crate::frame::{self, FRAME_BYTES_MAX, Kind};

/// The initial push credit of each id, in bytes.
pub const WINDOW_BYTES: usize = 256 << 10;
/// The prefix of a hello.
const VERSION: &[u8] = CURRENT_PROTOCOL_VERSION.as_bytes();

/// The role in a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// It sends requests.
    Client,
    /// It responds to them.
    Server,
}

/// The limits and timeouts of one side. The hello announces the limits to the peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The longest body: of a request at a server, of a response at a client.
    pub body_bytes: u32,
    /// The most requests in flight.
    pub requests: u32,
    /// The flow-control window of requests, in bytes.
    pub request_credit: u32,
    /// The timeout for the hello, for an incomplete frame, and for a blocked write.
    pub io_timeout: Duration,
    /// The idle time after which the peer is pinged.
    pub idle_ping_interval: Duration,
    /// The ping interval while a request is in flight.
    pub busy_ping_interval: Duration,
    /// The timeout of a ping.
    pub ping_timeout: Duration,
}

impl Limits {
    /// Returns the defaults.
    pub const fn new(side: Side) -> Self {
        Self {
            body_bytes: match side {
                Side::Client => 256 << 20,
                Side::Server => 64 << 20,
            },
            requests: 1_024,
            request_credit: 1 << 20,
            io_timeout: Duration::from_secs(20),
            idle_ping_interval: Duration::from_secs(10),
            busy_ping_interval: Duration::from_secs(10),
            ping_timeout: Duration::from_secs(20),
        }
    }

    /// Shortens the heartbeat, for a client that can fail over to another server.
    #[must_use]
    pub const fn with_failover(self) -> Self {
        Self {
            idle_ping_interval: Duration::from_secs(1),
            busy_ping_interval: Duration::from_millis(300),
            ping_timeout: Duration::from_secs(10),
            ..self
        }
    }

    /// Whether a request of this length has to be admitted.
    const fn is_large(&self, length: usize) -> bool {
        length > FRAME_BYTES_MAX && length > self.request_credit as usize / 2
    }
}

/// The random id of a client or of a running server, the same on all its connections.
pub type Identity = [u8; 16];

/// An event of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The peer's hello, with its identity. Requests can now be sent.
    Ready(Identity),
    /// A request, at a server.
    Request(u32, Vec<u8>),
    /// A request of this length waits to be [admitted](Connection::admit), at a server.
    Large(u32, u32),
    /// The client has cancelled a request, or ended a subscriber.
    Cancelled(u32),
    /// There is credit again to [push](Connection::push), at a server.
    Credit(u32),
    /// The send queue is no longer [full](Connection::is_full), at a server.
    Drained,
    /// A response, at a client. For a subscriber, the second one ends it.
    Response(u32, Vec<u8>),
    /// The request has failed.
    Fault(u32, Vec<u8>),
    /// A message for a subscriber, or a page before a response. The client [returns its credit](Connection::return_credit).
    Push(u32, Vec<u8>),
    /// The peer accepts or sends no new requests. Those in flight complete.
    Bye(u16, String),
}

/// A protocol violation or a timeout of the peer, which ends the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Violation(pub &'static str);

/// The reason why a request was not sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refused {
    /// The server's request limit is reached, or not known yet. The request is returned.
    Busy(Vec<u8>),
    /// The request exceeds this limit of the server, in bytes.
    TooLarge(u32),
    /// One side has sent `Bye`.
    Closed,
}

/// The reason why a push was not sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unsent {
    /// There is no credit. The message is returned.
    Full(Vec<u8>),
    /// The client has cancelled the request.
    Gone,
}

/// One side of a connection. Times are durations since an origin of the caller's choice.
#[derive(Debug)]
pub struct Connection {
    side: Side,
    limits: Limits,
    /// The peer's limits, after its hello.
    peer: Option<Limits>,
    /// An incomplete frame.
    received: Vec<u8>,
    /// Bodies whose frames are still arriving.
    partial: BTreeMap<u32, PartialBody>,
    open: BTreeMap<u32, OpenRequest>,
    last_id: u32,
    /// The number of open ids without a response.
    in_flight: u32,
    /// Encoded control frames, which need no credit.
    ready: Vec<u8>,
    /// The round-robin queue of ids with output.
    send_queue: VecDeque<u32>,
    /// The total length of the queued bodies.
    outgoing_bytes: usize,
    /// Whether the server waits for [`Event::Drained`].
    was_full: bool,
    /// The request of several frames that is being sent, at a client.
    long_request: Option<u32>,
    /// The remaining request credit, in bytes.
    request_credit: usize,
    /// The bytes of requests in flight, at a server. Admitted ones do not count.
    pending_bytes: usize,
    events: VecDeque<Event>,
    /// While `pending_bytes` exceeds it, the client gets no credit.
    pending_limit: usize,
    keep_alive: KeepAlive,
    is_closing: bool,
}

/// A request in flight, or a subscriber.
#[derive(Debug)]
#[allow(clippy::struct_excessive_bools)] // they are independent
struct OpenRequest {
    /// Messages may begin while it is above zero. The last one may exceed it.
    credit: isize,
    /// The bytes that the program has consumed since credit was last returned.
    consumed: usize,
    /// Whether pushes follow the response.
    is_stream: bool,
    has_response: bool,
    /// Whether the server waits for credit.
    is_waiting: bool,
    /// Whether the server has admitted the request, at a client.
    is_admitted: bool,
    /// The request's share of the connection's `pending_bytes`.
    pending_bytes: usize,
    outgoing: Outgoing,
}

impl OpenRequest {
    const fn new(is_stream: bool) -> Self {
        Self {
            credit: WINDOW_BYTES.cast_signed(),
            consumed: 0,
            is_stream,
            has_response: false,
            is_waiting: false,
            is_admitted: false,
            pending_bytes: 0,
            outgoing: Outgoing::new(),
        }
    }
}

impl Connection {
    /// Begins a connection at the time `now`, with a hello.
    pub fn new(side: Side, identity: Identity, limits: Limits, now: Duration) -> Self {
        let mut ready = Vec::new();
        let sizes = [limits.body_bytes, limits.requests, limits.request_credit];
        let sizes = sizes.map(u32::to_le_bytes).concat();
        let hello = [VERSION, &identity, &sizes].concat();
        frame::write(&mut ready, Kind::Hello, 0, &hello, &[]);
        Self {
            side,
            limits,
            peer: None,
            received: Vec::new(),
            partial: BTreeMap::new(),
            open: BTreeMap::new(),
            in_flight: 0,
            last_id: 0,
            ready,
            send_queue: VecDeque::new(),
            outgoing_bytes: 0,
            was_full: false,
            long_request: None,
            request_credit: match side {
                Side::Client => 0, // The server's hello sets it.
                Side::Server => limits.request_credit as usize,
            },
            pending_bytes: 0,
            pending_limit: incoming::PENDING_BYTES_MAX,
            events: VecDeque::new(),
            keep_alive: KeepAlive::new(limits, now),
            is_closing: false,
        }
    }

    /// Returns the next event.
    pub fn event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    /// Ends an id. Returns whether it was open.
    fn close(&mut self, id: u32) -> bool {
        self.release(id);
        self.long_request.take_if(|long| *long == id);
        let closed = self.open.remove(&id);
        let unsent = closed.iter().flat_map(|open| &open.outgoing);
        let unsent = unsent.map(Body::len).sum::<usize>();
        self.record_dequeued(unsent);
        if closed.as_ref().is_some_and(|open| !open.has_response) {
            self.in_flight -= 1;
        }
        closed.is_some()
    }

    /// Records the last frame of a response, sent or received.
    fn end_response(&mut self, id: u32, has_failed: bool) {
        match self.open.get_mut(&id) {
            // A second response ends a subscriber.
            Some(open) if open.is_stream && !open.has_response && !has_failed => {
                open.has_response = true;
                self.in_flight -= 1;
                self.release(id);
            }
            _ => _ = self.close(id),
        }
    }

    /// Grants the peer more credit.
    fn grant_credit(&mut self, id: u32, credit: usize) {
        let credit = u32::try_from(credit).unwrap_or(u32::MAX).to_le_bytes();
        frame::write(&mut self.ready, Kind::Credit, id, &credit, &[]);
    }

    /// Announces a graceful close, with a code and a reason.
    pub fn bye(&mut self, code: u16, text: &str) {
        self.is_closing = true;
        let text = &text.as_bytes()[..text.len().min(1_000)];
        frame::write(&mut self.ready, Kind::Bye, 0, &code.to_le_bytes(), text);
    }

    /// Returns whether a side has sent `Bye`, and no request or output remains.
    #[must_use]
    pub fn is_done(&self) -> bool {
        let is_sent = self.ready.is_empty() && self.send_queue.is_empty();
        self.is_closing && is_sent && self.in_flight == 0
    }

    /// Returns the time of the next [`tick`](Self::tick).
    pub fn deadline(&self) -> Duration {
        self.keep_alive.deadline(self.in_flight > 0)
    }

    /// Returns the time of the last ping, if nothing has arrived since.
    pub const fn pinged_at(&self) -> Option<Duration> {
        self.keep_alive.pinged_at
    }

    /// Pings an idle peer.
    ///
    /// # Errors
    ///
    /// [`Violation`] on a timeout.
    pub fn tick(&mut self, now: Duration) -> Result<(), Violation> {
        if self.keep_alive.tick(now, self.in_flight > 0)? {
            frame::write(&mut self.ready, Kind::Ping, 0, &[], &[]);
        }
        Ok(())
    }

    /// Tests the invariants, in debug builds.
    fn check(&self) {
        if cfg!(debug_assertions) {
            let bodies = self.open.values().flat_map(|open| &open.outgoing);
            assert_eq!(bodies.map(Body::len).sum::<usize>(), self.outgoing_bytes);
            let pending = self.open.values().map(|open| open.pending_bytes);
            assert_eq!(pending.sum::<usize>(), self.pending_bytes);
            let credit_max = self.limits.request_credit as usize;
            assert!(self.side == Side::Client || self.request_credit <= credit_max);
            for partial in self.partial.values() {
                assert!(partial.is_within(self.limits.body_bytes as usize));
            }
        }
    }
}

const SHORT_FRAME: Violation = Violation("a frame is too short");
