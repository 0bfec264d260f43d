//! The multiplexer: many ordered message streams on one byte stream, as a state machine without I/O.
//!
//! Only the dialer opens streams. A stream's header travels with its first message, so opening costs no round trip.
//! Streams with output take turns, one frame each.
//!
//! Invariants, which [`Multiplexer::update`] maintains:
//! 1. A stream stays in the table until its handle is dropped and it has nothing to send.
//! 2. A stream with output is in `send_queue`, once.
//! 3. `borrowed_bytes` is the sum over all streams.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::io::{self, ErrorKind};
use std::mem::{replace, take};
use std::task::{Poll, Waker};

use super::flow::{BORROWED_BYTES_MAX, Incoming, Outgoing};
use super::frame::{self, BODY_BYTES_MAX, Frame, Kind, violation};

/// The most streams of a connection, including cancelled calls whose handlers still run. Further ones fail.
pub(super) const STREAMS_MAX: usize = 10_000;
/// Bounds the replies that queue for a peer that does not read.
const CONTROL_BYTES_MAX: usize = 1 << 20;
/// The listener sends a pong after this much unanswered input, since a ping may wait behind it on a slow link.
const UNANSWERED_BYTES_MAX: usize = 32 << 10;

/// What the peer may send.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Limits {
    streams: usize,
    stream_bytes: usize,
}

impl Limits {
    /// Members limit requests where they accept them from clients.
    pub const MEMBER: Self = Self {
        streams: STREAMS_MAX,
        stream_bytes: usize::MAX,
    };
    pub const NON_MEMBER: Self = Self {
        streams: 1,
        stream_bytes: 4 << 10,
    };
    pub const LISTENER: Self = Self {
        streams: 0,
        ..Self::MEMBER
    };
}

#[derive(Default)]
struct StreamState {
    /// Present until the dialer has sent it, or the listener has the first message.
    header: Option<Vec<u8>>,
    outgoing: Outgoing,
    incoming: Incoming,
    sender: Option<Waker>,
    receiver: Option<Waker>,
    is_queued: bool,
    is_dropped: bool,
    /// Whether either side has sent [`Kind::End`].
    is_ended: bool,
}

pub(super) struct Multiplexer {
    peer: Limits,
    streams: BTreeMap<u64, StreamState>,
    last_id: u64,
    send_queue: VecDeque<u64>,
    /// Encoded frames that need no credit.
    control: Vec<u8>,
    borrowed_bytes: usize,
    unanswered_bytes: usize,
    is_closed: bool,
    /// The tasks that can proceed. The owner wakes them outside of its lock.
    pub woken: Vec<Waker>,
}

impl Multiplexer {
    pub const fn new(peer: Limits) -> Self {
        Self {
            peer,
            streams: BTreeMap::new(),
            last_id: 0,
            send_queue: VecDeque::new(),
            control: Vec::new(),
            borrowed_bytes: 0,
            unanswered_bytes: 0,
            is_closed: false,
            woken: Vec::new(),
        }
    }

    fn is_dialer(&self) -> bool {
        self.peer == Limits::LISTENER
    }

    /// Changes a stream, if it exists, and restores the invariants.
    fn update<T>(&mut self, id: u64, change: impl FnOnce(&mut StreamState) -> T) -> Option<T> {
        let stream = self.streams.get_mut(&id)?;
        self.borrowed_bytes -= stream.outgoing.borrowed_bytes();
        let result = change(stream);
        if stream.is_ended || self.is_closed {
            stream.outgoing = Outgoing::default();
            self.woken.extend(
                stream
                    .sender
                    .take()
                    .into_iter()
                    .chain(stream.receiver.take()),
            );
            if stream.is_dropped {
                self.streams.remove(&id);
            }
            return Some(result);
        }
        self.borrowed_bytes += stream.outgoing.borrowed_bytes();
        if let Some(credit) = stream.incoming.take_credit() {
            frame::write(&mut self.control, Kind::Credit, id, &credit.to_le_bytes());
        }
        let has_output = stream.is_dropped || !stream.outgoing.is_empty();
        if has_output && !replace(&mut stream.is_queued, true) {
            self.send_queue.push_back(id);
        }
        Some(result)
    }

    /// Opens a stream, and returns its id.
    pub fn open(&mut self, header: Vec<u8>) -> io::Result<u64> {
        if self.streams.len() >= STREAMS_MAX {
            return Err(io::Error::other("too many streams to this node are open"));
        }
        self.last_id += 1;
        self.streams.entry(self.last_id).or_default().header = Some(header);
        Ok(self.last_id)
    }

    /// Takes and queues the message, once the stream's window has room.
    pub fn poll_send(
        &mut self,
        id: u64,
        message: &mut Vec<u8>,
        waker: &Waker,
    ) -> Poll<io::Result<()>> {
        let (is_closed, may_borrow) = (self.is_closed, self.borrowed_bytes < BORROWED_BYTES_MAX);
        let sent = self.update(id, |stream| {
            if is_closed || stream.is_ended {
                None
            } else if stream.outgoing.has_room(may_borrow) {
                stream.outgoing.push(take(message));
                Some(Poll::Ready(Ok(())))
            } else {
                stream.sender = Some(waker.clone());
                Some(Poll::Pending)
            }
        });
        sent.flatten()
            .unwrap_or(Poll::Ready(Err(ErrorKind::BrokenPipe.into())))
    }

    /// Returns the next message, or `None` if the peer has ended the stream.
    pub fn poll_receive(&mut self, id: u64, waker: &Waker) -> Poll<io::Result<Option<Vec<u8>>>> {
        let is_closed = self.is_closed;
        let received = self.update(id, |stream| match stream.incoming.pop() {
            None if stream.is_ended => Poll::Ready(Ok(None)),
            None if is_closed => Poll::Ready(Err(ErrorKind::ConnectionReset.into())),
            None => {
                stream.receiver = Some(waker.clone());
                Poll::Pending
            }
            message => Poll::Ready(Ok(message)),
        });
        received.unwrap_or(Poll::Ready(Ok(None)))
    }

    /// Records that the handle of a stream is dropped. Its `last` message needs no credit.
    pub fn release(&mut self, id: u64, last: Option<Vec<u8>>) {
        let is_dialer = self.is_dialer();
        self.update(id, |stream| {
            // Otherwise the retries of a large request would pile up on a slow link.
            if is_dialer && stream.outgoing.queued_bytes() > BODY_BYTES_MAX {
                stream.outgoing = Outgoing::default();
            }
            if let Some(last) = last {
                stream.outgoing.push(last);
            }
            (stream.is_dropped, stream.incoming) = (true, Incoming::default());
        });
    }

    pub fn ping(&mut self) {
        frame::write(&mut self.control, Kind::Ping, 0, &[]);
    }

    /// Fails all streams. Messages that have arrived can still be received.
    pub fn close(&mut self) {
        self.is_closed = true;
        for id in self.streams.keys().copied().collect::<Vec<_>>() {
            self.update(id, |_| ());
        }
    }

    pub const fn is_closed(&self) -> bool {
        self.is_closed
    }

    pub fn has_output(&self) -> bool {
        !self.control.is_empty() || !self.send_queue.is_empty()
    }

    /// Whether there is output, and no other stream that could add to it.
    pub fn has_lone_output(&self) -> bool {
        self.streams.len() == 1 && self.has_output()
    }

    /// Appends frames to `to`, until it has `bytes` or nothing is left.
    pub fn transmit(&mut self, to: &mut Vec<u8>, bytes: usize) {
        let is_dialer = self.is_dialer();
        self.unanswered_bytes = 0;
        to.append(&mut self.control);
        while to.len() < bytes
            && let Some(id) = self.send_queue.pop_front()
        {
            self.update(id, |stream| {
                stream.is_queued = false;
                if is_dialer && let Some(header) = stream.header.take() {
                    frame::write(to, Kind::Open, id, &header);
                }
                stream.outgoing.transmit(id, to);
                if stream.is_dropped && stream.outgoing.is_empty() {
                    frame::write(to, Kind::End, id, &[]);
                    stream.is_ended = true;
                }
            });
        }
    }

    /// Consumes the complete frames of `input`. Adds the id and the header of each new stream to `opened`, once its
    /// first message has arrived.
    pub fn receive(
        &mut self,
        input: &mut Vec<u8>,
        opened: &mut Vec<(u64, Vec<u8>)>,
    ) -> io::Result<()> {
        let mut rest = &input[..];
        while let Some(frame) = frame::read(&mut rest)? {
            let header = self.receive_frame(&frame)?;
            opened.extend(header.map(|header| (frame.stream, header)));
        }
        let consumed = input.len() - rest.len();
        input.drain(..consumed);
        if !self.is_dialer() && !self.has_output() {
            self.unanswered_bytes += consumed;
            if self.unanswered_bytes > UNANSWERED_BYTES_MAX {
                frame::write(&mut self.control, Kind::Pong, 0, &[]);
            }
        }
        if self.control.len() > CONTROL_BYTES_MAX {
            return Err(violation("the peer is not reading"));
        }
        Ok(())
    }

    /// Ignores frames of unknown streams, which have crossed the end of their stream.
    fn receive_frame(&mut self, frame: &Frame<'_>) -> io::Result<Option<Vec<u8>>> {
        let id = frame.stream;
        let is_unsent = |stream: &StreamState| stream.header.is_some();
        if self.is_dialer() && self.streams.get(&id).is_some_and(is_unsent) {
            return Err(violation("a frame precedes the opening of its stream"));
        }
        match frame.kind {
            Kind::Open if self.streams.len() >= self.peer.streams => {
                frame::write(&mut self.control, Kind::End, id, &[]);
            }
            Kind::Open => match self.streams.entry(id) {
                Entry::Vacant(entry) => {
                    entry.insert(StreamState::default()).header = Some(frame.body.to_vec());
                }
                Entry::Occupied(_) => return Err(violation("a stream is opened twice")),
            },
            Kind::Part | Kind::Message => {
                if let Some(stream) = self.streams.get_mut(&id)
                    && !stream.is_dropped
                {
                    stream.incoming.extend(frame.body, self.peer.stream_bytes)?;
                    if frame.kind == Kind::Message {
                        stream.incoming.end_message();
                        self.woken.extend(stream.receiver.take());
                        return Ok(stream.header.take());
                    }
                }
            }
            Kind::Credit => {
                let credit = frame
                    .body
                    .try_into()
                    .map_err(|_| violation("a credit has 8 bytes"))?;
                let sender = self.update(id, |stream| {
                    stream.outgoing.add_credit(u64::from_le_bytes(credit));
                    stream.sender.take()
                });
                self.woken.extend(sender.flatten());
            }
            Kind::End => {
                self.update(id, |stream| {
                    stream.is_ended = true;
                    stream.is_dropped |= stream.header.is_some(); // It never had a handle.
                });
            }
            Kind::Ping => frame::write(&mut self.control, Kind::Pong, 0, &[]),
            Kind::Pong => {}
        }
        Ok(None)
    }
}
