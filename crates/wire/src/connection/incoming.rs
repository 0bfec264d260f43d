//! The receive path of a connection: it parses and validates frames, and reassembles them into messages.

use std::time::Duration;

use super::{Connection, Event, Limits, OpenRequest, SHORT_FRAME, Side, VERSION, Violation};
use crate::frame::{self, FRAME_BYTES_MAX, Frame, Kind};

/// With more bytes of requests in flight, the client gets no credit.
pub(super) const PENDING_BYTES_MAX: usize = 16 << 20;
/// With a longer backlog of control frames and responses, the peer counts as not reading.
const BACKLOG_MAX: usize = 1 << 20;

/// A body whose frames are still arriving.
#[derive(Debug)]
pub(super) struct PartialBody {
    length: usize,
    pub body: Vec<u8>,
    /// Whether it is an admitted large request, whose remaining frames need no credit.
    is_admitted: bool,
}

impl Connection {
    /// Returns the bytes buffered for incomplete frames and bodies.
    #[doc(hidden)] // for tests
    pub fn held_bytes(&self) -> usize {
        let partial = self.partial.values().map(|one| one.body.len());
        self.received.len() + partial.sum::<usize>()
    }

    /// Processes received bytes, which may be split anywhere.
    ///
    /// # Errors
    ///
    /// [`Violation`]: the connection is to be closed.
    pub fn receive(&mut self, bytes: &[u8], now: Duration) -> Result<(), Violation> {
        let used = if self.received.is_empty() {
            // Frames mostly arrive whole, and are parsed in place.
            let used = self.handle_frames(bytes)?;
            self.received.extend_from_slice(&bytes[used..]);
            used
        } else {
            let mut received = std::mem::take(&mut self.received);
            received.extend_from_slice(bytes);
            let used = self.handle_frames(&received)?;
            received.drain(..used);
            if !received.is_empty() {
                self.received = received;
            }
            used
        };
        self.keep_alive
            .record_received(now, used > 0, !self.received.is_empty());
        self.check();
        Ok(())
    }

    fn handle_frames(&mut self, bytes: &[u8]) -> Result<usize, Violation> {
        let mut used = 0;
        while let Some((frame, length)) = frame::read(&bytes[used..]).map_err(Violation)? {
            used += length;
            self.handle_frame(frame)?;
        }
        Ok(used)
    }

    fn handle_frame(&mut self, Frame { kind, id, body }: Frame<'_>) -> Result<(), Violation> {
        let Some(kind) = kind else {
            return Ok(());
        };
        if (kind == Kind::Hello) == self.peer.is_some() {
            return Err(Violation("unexpected hello frame"));
        }
        if self.ready.len() + self.send_queue.len() > BACKLOG_MAX {
            return Err(Violation("the peer keeps sending without reading"));
        }
        match (kind, self.side) {
            (Kind::Hello, _) => self.handle_hello(body),
            (Kind::Part, Side::Server) => self.handle_request_part(id, body),
            (Kind::Request, Side::Server) => self.handle_request(id, body),
            (Kind::Cancel, Side::Server) => {
                let was_partial = self.partial.remove(&id).is_some();
                if self.close(id) || was_partial {
                    self.events.push_back(Event::Cancelled(id));
                }
                Ok(())
            }
            (Kind::Part, Side::Client) => self.handle_part(id, body),
            (Kind::Response | Kind::Fault | Kind::Push, Side::Client) => {
                self.handle_last(kind, id, body)
            }
            (Kind::Credit, _) => self.handle_credit(id, body),
            (Kind::Ping, _) => {
                frame::write(&mut self.ready, Kind::Pong, id, &[], &[]);
                Ok(())
            }
            (Kind::Pong, _) => Ok(()),
            (Kind::Bye, _) => {
                let (code, text) = body.split_first_chunk().ok_or(SHORT_FRAME)?;
                let text = String::from_utf8_lossy(text).into_owned();
                self.is_closing = true;
                self.events
                    .push_back(Event::Bye(u16::from_le_bytes(*code), text));
                Ok(())
            }
            (Kind::Request | Kind::Response | Kind::Fault | Kind::Cancel | Kind::Push, _) => Err(
                Violation("the peer sent a frame that its role does not allow"),
            ),
        }
    }

    fn handle_hello(&mut self, body: &[u8]) -> Result<(), Violation> {
        let hello = body.strip_prefix(VERSION);
        let hello = hello.ok_or(Violation("protocol mismatch"))?;
        let (identity, hello) = hello.split_first_chunk::<16>().ok_or(SHORT_FRAME)?;
        // Fields of later versions are ignored.
        let (sizes, _) = hello.split_first_chunk::<12>().ok_or(SHORT_FRAME)?;
        let size = |at: usize| {
            let bytes = [sizes[at], sizes[at + 1], sizes[at + 2], sizes[at + 3]];
            u32::from_le_bytes(bytes)
        };
        let peer = Limits {
            body_bytes: size(0),
            requests: size(4),
            request_credit: size(8),
            ..self.limits
        };
        self.peer = Some(peer);
        if self.side == Side::Client {
            self.request_credit = peer.request_credit as usize;
        }
        self.keep_alive.ready();
        self.events.push_back(Event::Ready(*identity));
        Ok(())
    }

    fn handle_request_part(&mut self, id: u32, part: &[u8]) -> Result<(), Violation> {
        self.charge_credit(id, part.len())?;
        self.renew_credit();
        if let Some(partial) = self.partial.get_mut(&id) {
            return partial.add(part);
        }
        if !self.partial.is_empty() {
            return Err(Violation(
                "a large request began before the previous one was complete",
            ));
        }
        self.check_new(id)?;
        let (partial, length) = PartialBody::begin(part)?;
        if length > self.limits.body_bytes {
            return Err(Violation("a request is too long"));
        }
        self.partial.insert(id, partial);
        if self.limits.is_large(length as usize) {
            self.events.push_back(Event::Large(id, length));
        }
        Ok(())
    }

    fn handle_request(&mut self, id: u32, last: &[u8]) -> Result<(), Violation> {
        self.charge_credit(id, last.len())?;
        self.check_new(id)?;
        let partial = self.partial.remove(&id);
        let body = partial.map_or_else(|| Ok(last.to_vec()), |one| one.end(last))?;
        let mut open = OpenRequest::new(false);
        if !self.limits.is_large(body.len()) {
            open.pending_bytes = body.len();
            self.pending_bytes += body.len();
        }
        self.open.insert(id, open);
        self.in_flight += 1;
        self.events.push_back(Event::Request(id, body));
        self.renew_credit();
        Ok(())
    }

    /// Charges a frame of a request to the credit, unless the request was admitted.
    fn charge_credit(&mut self, id: u32, bytes: usize) -> Result<(), Violation> {
        match self.partial.get(&id) {
            Some(partial) if partial.is_admitted => {}
            Some(partial) if self.limits.is_large(partial.length) => return Err(CREDIT_EXCEEDED),
            _ => {
                self.request_credit = self
                    .request_credit
                    .checked_sub(bytes)
                    .ok_or(CREDIT_EXCEEDED)?;
            }
        }
        Ok(())
    }

    /// Fails if a request cannot have this id, or there are too many.
    fn check_new(&self, id: u32) -> Result<(), Violation> {
        if id == 0 || self.open.contains_key(&id) {
            return Err(Violation("an id is in use"));
        }
        if self.in_flight >= self.limits.requests {
            return Err(Violation("there are more requests than were allowed"));
        }
        Ok(())
    }

    /// Replenishes the request credit when half of it is used, or less than a frame is left.
    fn renew_credit(&mut self) {
        let used = self.limits.request_credit as usize - self.request_credit;
        let is_low = self.request_credit <= used || self.request_credit < FRAME_BYTES_MAX;
        if is_low && used > 0 && self.pending_bytes <= self.pending_limit {
            self.request_credit += used;
            self.grant_credit(0, used);
        }
    }

    /// Sets a server's limit on the bytes of requests in flight, up to 16 MiB. Returns whether credit is now waiting to
    /// be sent.
    pub fn limit_pending(&mut self, bytes: usize) -> bool {
        let (before, credit) = (self.pending_limit, self.request_credit);
        self.pending_limit = bytes.min(PENDING_BYTES_MAX);
        if self.pending_limit > before && self.pending_bytes > before {
            self.renew_credit();
        }
        self.request_credit > credit
    }

    /// Records that a request is no longer in flight.
    pub(super) fn release(&mut self, id: u32) {
        if let Some(open) = self.open.get_mut(&id)
            && open.pending_bytes > 0
        {
            self.pending_bytes -= std::mem::take(&mut open.pending_bytes);
            self.renew_credit();
        }
    }

    /// Admits the rest of a [large](Event::Large) request, once the server has reserved its memory. Returns false if it
    /// was cancelled.
    pub fn admit(&mut self, id: u32, length: u32) -> bool {
        let partial = self.partial.get_mut(&id);
        let Some(partial) = partial.filter(|one| !one.is_admitted && one.length == length as usize)
        else {
            return false;
        };
        partial.is_admitted = true;
        let rest = partial.length - partial.body.len();
        self.grant_credit(id, rest);
        true
    }

    /// Returns the first bytes of a [large](Event::Large) request that waits to be admitted.
    pub fn prefix(&self, id: u32) -> Option<&[u8]> {
        let partial = self.partial.get(&id)?;
        (self.limits.is_large(partial.length) && !partial.is_admitted).then_some(&partial.body)
    }

    /// Fails a [large](Event::Large) request instead of admitting it, so that its rest is never sent.
    pub fn refuse(&mut self, id: u32, mut fault: Vec<u8>) {
        if self.prefix(id).is_some() {
            self.partial.remove(&id);
            fault.truncate(FRAME_BYTES_MAX);
            frame::write(&mut self.ready, Kind::Fault, id, &[], &fault);
        }
    }

    /// Handles a part of a response or a push.
    fn handle_part(&mut self, id: u32, part: &[u8]) -> Result<(), Violation> {
        if !self.open.contains_key(&id) {
            return Ok(()); // It was cancelled meanwhile.
        }
        if let Some(partial) = self.partial.get_mut(&id) {
            return partial.add(part);
        }
        let (partial, length) = PartialBody::begin(part)?;
        if length > self.limits.body_bytes {
            return Err(Violation("a response is too long"));
        }
        self.partial.insert(id, partial);
        Ok(())
    }

    /// Handles the last frame of a response or a push.
    fn handle_last(&mut self, kind: Kind, id: u32, last: &[u8]) -> Result<(), Violation> {
        let Some(open) = self.open.get_mut(&id) else {
            return Ok(()); // It was cancelled meanwhile.
        };
        let partial = self.partial.remove(&id);
        let body = partial.map_or_else(|| Ok(last.to_vec()), |body| body.end(last))?;
        let event = match kind {
            Kind::Push if open.credit <= 0 => return Err(CREDIT_EXCEEDED),
            Kind::Push => {
                open.credit -= body.len().cast_signed();
                Event::Push(id, body)
            }
            Kind::Fault => Event::Fault(id, body),
            _ => Event::Response(id, body),
        };
        if kind != Kind::Push {
            self.end_response(id, kind == Kind::Fault);
        }
        self.events.push_back(event);
        Ok(())
    }

    fn handle_credit(&mut self, id: u32, body: &[u8]) -> Result<(), Violation> {
        let (credit, _) = body.split_first_chunk().ok_or(SHORT_FRAME)?;
        let credit = u32::from_le_bytes(*credit) as usize;
        if self.side == Side::Client && id == 0 {
            self.request_credit = self.request_credit.saturating_add(credit);
        } else if let Some(open) = self.open.get_mut(&id) {
            if self.side == Side::Client {
                open.is_admitted = true;
                return Ok(());
            }
            open.credit = open.credit.saturating_add(credit.cast_signed());
            if open.credit > 0 && std::mem::take(&mut open.is_waiting) {
                self.events.push_back(Event::Credit(id));
            }
        }
        Ok(())
    }
}

impl PartialBody {
    /// Begins a body with its first part, which starts with the total length.
    fn begin(part: &[u8]) -> Result<(Self, u32), Violation> {
        let (length, part) = part.split_first_chunk().ok_or(SHORT_FRAME)?;
        let length = u32::from_le_bytes(*length);
        let mut partial = Self {
            length: length as usize,
            body: Vec::new(),
            is_admitted: false,
        };
        partial.add(part)?;
        Ok((partial, length))
    }

    fn add(&mut self, part: &[u8]) -> Result<(), Violation> {
        if self.body.len() + part.len() > self.length {
            return Err(Violation("a body is longer than its declared length"));
        }
        self.body.extend_from_slice(part);
        Ok(())
    }

    fn end(mut self, last: &[u8]) -> Result<Vec<u8>, Violation> {
        self.add(last)?;
        if self.body.len() < self.length {
            return Err(Violation("a body is shorter than its declared length"));
        }
        Ok(self.body)
    }

    /// Invariant 2.
    pub fn is_within(&self, limit: usize) -> bool {
        self.body.len() <= self.length && self.length <= limit
    }
}

const CREDIT_EXCEEDED: Violation = Violation("the peer exceeded its flow-control credit");
