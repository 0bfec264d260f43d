//! The protocol as a state machine: bytes and times in, bytes and events out. It knows no socket, no clock and no runtime,
//! so every transport that carries bytes in order can drive it, and tests do by hand.
//!
//! Bodies that take several frames are sent in turn, one frame of each, so that a large answer does not keep the small
//! ones waiting. How much may be on its way is agreed on beforehand, as *credit*:
//!
//! - Messages for a subscriber, and the parts of an answer that comes in pages, begin while there is credit. Each id has
//!   [`WINDOW_BYTES`] of it, and the client gives back what its program has taken. An answer itself needs none.
//! - All requests of a connection share [`Limits::request_credit`]. The server renews it, unless too many bytes of requests wait
//!   for their answers. A *large* request needs it for its first frame only: then it waits for the server to
//!   [admit](Connection::admit) it. Requests of several frames come one after the other, so a server keeps one of them at most.
//!
//! Invariants:
//! 1. No request and no message is sent for which there is no credit.
//! 2. Of a body that is not whole yet, no more is kept than its length, which is within the limit.
//! 3. `outgoing_bytes` is the length of all bodies that were not sent whole yet.
//! 4. An id is open from its request to its answer, and if it is kept, until it is cancelled.
//! 5. At a server, `request_credit` never exceeds its limit, and `pending_bytes` is the sum of those of the open ids.

mod incoming;
mod outgoing;
mod silence;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bonsaidb_core::networking::CURRENT_PROTOCOL_VERSION;
use incoming::Unfinished;
use outgoing::{Body, Outgoing};
use silence::Silence;

use crate::frame::{self, FRAME_BYTES_MAX, Kind};

/// The credit that the messages of each id begin with.
pub const WINDOW_BYTES: usize = 256 << 10;
/// What a hello begins with.
const VERSION: &[u8] = CURRENT_PROTOCOL_VERSION.as_bytes();

/// Which side of a connection this is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// It sends requests.
    Client,
    /// It answers them.
    Server,
}

/// What one side takes. The other side learns it from the hello.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The longest body: of a request at a server, of an answer at a client.
    pub body_bytes: u32,
    /// How many requests may be open.
    pub requests: u32,
    /// How many bytes of requests may be on their way before there is more credit.
    pub request_credit: u32,
    /// For how long the hello may take, and a frame that was begun.
    pub patience: Duration,
    /// After how long without a sound the other side is asked for one.
    pub quiet: Duration,
    /// The same while an answer is awaited.
    pub quiet_waiting: Duration,
    /// For how long the other side may take to make a sound.
    pub sound: Duration,
}

impl Limits {
    /// What a side takes unless it is told otherwise.
    #[must_use]
    pub const fn new(side: Side) -> Self {
        Self {
            body_bytes: match side {
                Side::Client => 256 << 20,
                Side::Server => 64 << 20,
            },
            requests: 1_024,
            request_credit: 1 << 20,
            patience: Duration::from_secs(20),
            quiet: Duration::from_secs(10),
            quiet_waiting: Duration::from_secs(10),
            sound: Duration::from_secs(20),
        }
    }

    /// The same for a side that has another one to turn to when this one is gone.
    #[must_use]
    pub const fn with_others(self) -> Self {
        Self {
            quiet: Duration::from_secs(1),
            quiet_waiting: Duration::from_millis(300),
            sound: Duration::from_millis(1_500),
            ..self
        }
    }

    /// Whether a request of this length has to be admitted.
    const fn is_large(&self, length: usize) -> bool {
        length > FRAME_BYTES_MAX && length > self.request_credit as usize / 2
    }
}

/// Who a side is: a random number, the same for all connections of a client, or of a running server.
pub type Identity = [u8; 16];

/// What has come from the other side.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The hello, and whose it is: requests can be sent.
    Ready(Identity),
    /// A request, at a server.
    Request(u32, Vec<u8>),
    /// A request of this length waits to be [admitted](Connection::admit), at a server.
    Large(u32, u32),
    /// The client does not want the answer any more, or ends a subscriber.
    Cancelled(u32),
    /// There is credit again to [push](Connection::push), at a server.
    Room(u32),
    /// What waits to be sent is not [too much](Connection::is_full) any more, at a server.
    Drained,
    /// An answer, at a client. For a subscriber, the second one ends it.
    Answer(u32, Vec<u8>),
    /// The request has failed.
    Fault(u32, Vec<u8>),
    /// A message for a subscriber, or a part of an answer before its end. The program [takes](Connection::taken) it.
    Push(u32, Vec<u8>),
    /// The other side takes no new requests, or sends none. Open ones are answered.
    Bye(u16, String),
}

/// What the other side did that ends the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Violation(pub &'static str);

/// Why a request was not sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refused {
    /// As many are open as the server takes, or it has not said how many yet. This is the request.
    Busy(Vec<u8>),
    /// The server takes no request as long as this one. This is what it takes.
    TooLarge(u32),
    /// One of the sides has said goodbye.
    Closed,
}

/// Why a message was not sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unsent {
    /// There is no credit. This is the message.
    Full(Vec<u8>),
    /// The client does not want it any more.
    Gone,
}

/// One side of a connection. Times are counted from any moment that the caller likes.
#[derive(Debug)]
pub struct Connection {
    side: Side,
    limits: Limits,
    /// What the other side takes, once it has said hello.
    peer: Option<Limits>,
    /// The beginning of a frame.
    received: Vec<u8>,
    /// Bodies of which frames are missing.
    unfinished: BTreeMap<u32, Unfinished>,
    open: BTreeMap<u32, Open>,
    last_id: u32,
    /// How many of these wait for an answer.
    unanswered: u32,
    /// What is ready to go, and needs no credit.
    ready: Vec<u8>,
    /// The ids that have something to send, one frame after the other.
    turns: VecDeque<u32>,
    /// How many bytes of bodies wait to be sent.
    outgoing_bytes: usize,
    /// Whether the server wants to hear when they are fewer.
    was_full: bool,
    /// The request of several frames that is being sent, at a client.
    long_request: Option<u32>,
    /// How many bytes of requests may be sent, or may come.
    request_credit: usize,
    /// How many bytes of requests wait for their answers, at a server. Large ones do not count: they were admitted.
    pending_bytes: usize,
    events: VecDeque<Event>,
    /// While `pending_bytes` exceeds it, the client gets no credit.
    pending_limit: usize,
    silence: Silence,
    is_closing: bool,
}

/// A request that is not answered yet, or a subscriber.
#[derive(Debug)]
#[allow(clippy::struct_excessive_bools)] // they are independent
struct Open {
    /// Messages may begin while it is above zero. The last one may exceed it.
    credit: isize,
    /// How many bytes the program has taken since credit was last given back.
    taken: usize,
    /// Whether messages come under the id after the answer.
    is_kept: bool,
    is_answered: bool,
    /// Whether the server wants to hear when there is credit.
    is_waiting: bool,
    /// Whether the server has admitted the request, at a client.
    is_admitted: bool,
    /// What the request counts for in `pending_bytes` of the connection.
    pending_bytes: usize,
    outgoing: Outgoing,
}

impl Open {
    const fn new(is_kept: bool) -> Self {
        Self {
            credit: WINDOW_BYTES.cast_signed(),
            taken: 0,
            is_kept,
            is_answered: false,
            is_waiting: false,
            is_admitted: false,
            pending_bytes: 0,
            outgoing: Outgoing::new(),
        }
    }
}

impl Connection {
    /// Begins a connection at the time `now`, with a hello.
    #[must_use]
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
            unfinished: BTreeMap::new(),
            open: BTreeMap::new(),
            unanswered: 0,
            last_id: 0,
            ready,
            turns: VecDeque::new(),
            outgoing_bytes: 0,
            was_full: false,
            long_request: None,
            request_credit: match side {
                Side::Client => 0, // The server says it.
                Side::Server => limits.request_credit as usize,
            },
            pending_bytes: 0,
            pending_limit: incoming::PENDING_BYTES_MAX,
            events: VecDeque::new(),
            silence: Silence::new(limits, now),
            is_closing: false,
        }
    }

    /// Returns what has come next.
    pub fn event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    /// Ends an id. Returns whether it was open.
    fn close(&mut self, id: u32) -> bool {
        self.release(id);
        let closed = self.open.remove(&id);
        let unsent = closed.iter().flat_map(|open| &open.outgoing);
        let unsent = unsent.map(Body::len).sum::<usize>();
        self.note_gone(unsent);
        if closed.as_ref().is_some_and(|open| !open.is_answered) {
            self.unanswered -= 1;
        }
        closed.is_some()
    }

    /// Takes note of the last frame of an answer, sent or received.
    fn end_answer(&mut self, id: u32, has_failed: bool) {
        match self.open.get_mut(&id) {
            // A second answer ends a subscriber.
            Some(open) if open.is_kept && !open.is_answered && !has_failed => {
                open.is_answered = true;
                self.unanswered -= 1;
                self.release(id);
            }
            _ => _ = self.close(id),
        }
    }

    /// Tells the other side that it may send so much more.
    fn give(&mut self, id: u32, credit: usize) {
        let credit = u32::try_from(credit).unwrap_or(u32::MAX).to_le_bytes();
        frame::write(&mut self.ready, Kind::Credit, id, &credit, &[]);
    }

    /// Says that there will be no new requests, and why.
    pub fn bye(&mut self, code: u16, text: &str) {
        self.is_closing = true;
        let text = &text.as_bytes()[..text.len().min(1_000)];
        frame::write(&mut self.ready, Kind::Bye, 0, &code.to_le_bytes(), text);
    }

    /// Returns whether one of the sides has said goodbye, and nothing is open or to be sent any more.
    #[must_use]
    pub fn is_done(&self) -> bool {
        let is_sent = self.ready.is_empty() && self.turns.is_empty();
        self.is_closing && is_sent && self.unanswered == 0
    }

    /// Returns when [`tick`](Self::tick) is to be called, if nothing comes before.
    #[must_use]
    pub fn deadline(&self) -> Duration {
        self.silence.deadline(self.unanswered > 0)
    }

    /// Asks the other side for a sound if there was none for long.
    ///
    /// # Errors
    ///
    /// [`Violation`] if something takes too long.
    pub fn tick(&mut self, now: Duration) -> Result<(), Violation> {
        if self.silence.tick(now, self.unanswered > 0)? {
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
            for unfinished in self.unfinished.values() {
                assert!(unfinished.is_within(self.limits.body_bytes as usize));
            }
        }
    }
}

const SHORT: Violation = Violation("a frame is too short");
