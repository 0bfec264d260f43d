//! The send path of an RPC connection: it splits requests, responses and server pushes into frames, and interleaves
//! them round-robin.

use std::collections::VecDeque;

use super::{Connection, Event, OpenRequest, Refused, Side, Unsent, WINDOW_BYTES};
use crate::frame::{self, FRAME_BYTES_MAX, Kind};

/// The most bytes that are framed at once, which bounds the cost of a peer that does not read.
const TRANSMIT_BYTES: usize = 256 << 10;

/// With more queued output, a server starts no further requests of the client.
const OUTGOING_BYTES_MAX: usize = 16 << 20;

/// A body that is being sent.
#[derive(Debug)]
pub(super) struct Body {
    kind: Kind,
    bytes: Vec<u8>,
    sent: usize,
}

impl Body {
    pub const fn len(&self) -> usize {
        self.bytes.len()
    }
}

impl Connection {
    /// Returns whether a server's send queue is full. [`Event::Drained`](super::Event::Drained) follows when it is not.
    pub fn is_full(&mut self) -> bool {
        self.was_full |= self.outgoing_bytes > OUTGOING_BYTES_MAX;
        self.was_full
    }

    /// Returns the total length of the queued bodies, in bytes.
    pub const fn unsent_bytes(&self) -> usize {
        self.outgoing_bytes
    }

    /// Returns whether a [message](Self::push) would have to wait, at a server. Then
    /// [`Event::Credit`](super::Event::Credit) signals new credit.
    pub fn lacks_credit(&mut self, id: u32) -> bool {
        self.open.get_mut(&id).is_some_and(|open| {
            open.is_waiting |= open.credit <= 0;
            open.credit <= 0
        })
    }

    /// Records bytes that have left the send queue.
    pub(super) fn record_dequeued(&mut self, bytes: usize) {
        self.outgoing_bytes -= bytes;
        if self.was_full && self.outgoing_bytes <= OUTGOING_BYTES_MAX / 2 {
            self.was_full = false;
            self.events.push_back(Event::Drained);
        }
    }

    /// Sends a request, at a client, and returns its id. If it `is_stream`, the id stays open for pushes after the
    /// response, until it is [cancelled](Self::cancel).
    ///
    /// # Errors
    ///
    /// [`Refused`].
    pub fn request(&mut self, body: Vec<u8>, is_stream: bool) -> Result<u32, Refused> {
        if self.is_closing {
            return Err(Refused::Closed);
        }
        let Some(peer) = self.peer else {
            return Err(Refused::Busy(body));
        };
        if body.len() > peer.body_bytes as usize {
            return Err(Refused::TooLarge(peer.body_bytes));
        }
        if self.in_flight >= peer.requests {
            return Err(Refused::Busy(body));
        }
        loop {
            self.last_id = self.last_id.wrapping_add(1);
            if self.last_id != 0 && !self.open.contains_key(&self.last_id) {
                break;
            }
        }
        let id = self.last_id;
        self.open.insert(id, OpenRequest::new(is_stream));
        self.in_flight += 1;
        self.send(Kind::Request, id, body);
        Ok(id)
    }

    /// Cancels a request or ends a subscriber, at a client.
    pub fn cancel(&mut self, id: u32) {
        self.partial.remove(&id);
        let request = self.open.get(&id).map(|open| open.outgoing.front());
        // An unsent request needs no cancel frame.
        let is_known = request.is_some_and(|request| request.is_none_or(|body| body.sent > 0));
        if self.close(id) && is_known {
            frame::write(&mut self.ready, Kind::Cancel, id, &[], &[]);
        }
    }

    /// Returns the credit of a [push](super::Event::Push) that the program has consumed, at a client.
    pub fn return_credit(&mut self, id: u32, bytes: usize) {
        let Some(open) = self.open.get_mut(&id) else {
            return;
        };
        open.consumed += bytes;
        if open.consumed >= WINDOW_BYTES / 2 {
            let credit = std::mem::take(&mut open.consumed);
            open.credit += credit.cast_signed();
            self.grant_credit(id, credit);
        }
    }

    /// Responds to a request, at a server, or ends a subscriber. If it `is_stream`, pushes can follow. The body must be
    /// within the client's [limit](Self::response_bytes_max).
    pub fn respond(&mut self, id: u32, body: Vec<u8>, is_stream: bool) {
        if let Some(open) = self.open.get_mut(&id) {
            open.is_stream = is_stream;
            self.send(Kind::Response, id, body);
        }
    }

    /// Returns the client's limit on a response or a push, in bytes.
    pub fn response_bytes_max(&self) -> usize {
        self.peer.map_or(0, |peer| peer.body_bytes as usize)
    }

    /// Responds with an error, at a server. It is truncated to one frame.
    pub fn fault(&mut self, id: u32, mut body: Vec<u8>) {
        if self.open.contains_key(&id) {
            body.truncate(FRAME_BYTES_MAX);
            self.send(Kind::Fault, id, body);
        }
    }

    /// Pushes a message to a subscriber, or a page before a response, at a server.
    ///
    /// # Errors
    ///
    /// [`Unsent::Full`] if there is no credit: [`Event::Credit`](super::Event::Credit) signals new credit.
    pub fn push(&mut self, id: u32, message: Vec<u8>) -> Result<(), Unsent> {
        let open = self.open.get_mut(&id).ok_or(Unsent::Gone)?;
        if open.credit <= 0 {
            open.is_waiting = true;
            return Err(Unsent::Full(message));
        }
        open.credit -= message.len().cast_signed();
        self.send(Kind::Push, id, message);
        Ok(())
    }

    fn send(&mut self, kind: Kind, id: u32, bytes: Vec<u8>) {
        if let Some(open) = self.open.get_mut(&id) {
            if open.outgoing.is_empty() {
                self.send_queue.push_back(id);
            }
            let sent = 0;
            self.outgoing_bytes += bytes.len();
            open.outgoing.push_back(Body { kind, bytes, sent });
        }
    }

    /// Appends to `to` the control frames, and one frame of each id with output.
    pub fn transmit(&mut self, to: &mut Vec<u8>) {
        to.append(&mut self.ready);
        for _ in 0..self.send_queue.len() {
            if to.len() >= TRANSMIT_BYTES {
                break;
            }
            if let Some(id) = self.send_queue.pop_front()
                && self.transmit_frame(id, to)
            {
                self.send_queue.push_back(id);
            }
        }
        self.check();
    }

    /// Writes a frame of the next body of an id, if there is credit. Returns whether there is more.
    fn transmit_frame(&mut self, id: u32, to: &mut Vec<u8>) -> bool {
        let Some(open) = self.open.get_mut(&id) else {
            return false;
        };
        let Some(body) = open.outgoing.front_mut() else {
            return false;
        };
        let rest = &body.bytes[body.sent..];
        let is_long = body.bytes.len() > FRAME_BYTES_MAX;
        if self.side == Side::Client {
            let is_large = self.peer.is_some_and(|peer| peer.is_large(body.len()));
            let cost = match (is_large && body.sent > 0, open.is_admitted) {
                (false, _) => rest.len().min(FRAME_BYTES_MAX),
                (true, true) => 0,
                (true, false) => return true,
            };
            // Long requests go one at a time, so that each can complete.
            let may_send = !is_long || self.long_request.is_none_or(|long| long == id);
            if !may_send || self.request_credit < cost {
                return true;
            }
            self.request_credit -= cost;
            if is_long {
                self.long_request = (rest.len() > FRAME_BYTES_MAX).then_some(id);
            }
        }
        if rest.len() > FRAME_BYTES_MAX {
            let length = u32::try_from(body.bytes.len()).unwrap_or(u32::MAX);
            let length = length.to_le_bytes();
            let begin = if body.sent == 0 { &length[..] } else { &[] };
            let part = FRAME_BYTES_MAX - begin.len();
            frame::write(to, Kind::Part, id, begin, &rest[..part]);
            body.sent += part;
            return true;
        }
        frame::write(to, body.kind, id, &[], rest);
        let (kind, length) = (body.kind, body.len());
        open.outgoing.pop_front();
        let has_more = !open.outgoing.is_empty();
        self.record_dequeued(length);
        if matches!(kind, Kind::Response | Kind::Fault) {
            self.end_response(id, kind == Kind::Fault);
        }
        has_more
    }
}

/// The queued bodies of an id.
pub(super) type Outgoing = VecDeque<Body>;
