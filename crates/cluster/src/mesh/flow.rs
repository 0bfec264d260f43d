//! The two message queues of a multiplexed stream, with credit-based flow control.
//!
//! A message of any size may begin while the window has room. The window starts at [`WINDOW_BYTES_MIN`], and grows by
//! what the receiver consumes, up to [`WINDOW_BYTES_MAX`]. What exceeds the minimum is *borrowed* from a budget that
//! the streams of a connection share. So one busy stream fills a long link, and stalled streams hold little memory and
//! block no others.

use std::collections::VecDeque;
use std::io;
use std::mem::take;

use super::frame::{self, BODY_BYTES_MAX, Kind, violation};

pub(super) const WINDOW_BYTES_MIN: usize = 256 << 10;
/// 40 MiB/s at a round trip of 400 ms, which is more than the default buffers of TCP allow.
pub(super) const WINDOW_BYTES_MAX: usize = 16 << 20;
pub(super) const BORROWED_BYTES_MAX: usize = 64 << 20;

/// The credit that a message takes. An empty one needs memory too.
const fn cost(message: &[u8]) -> usize {
    message.len() + 64
}

#[derive(Default)]
pub(super) struct Outgoing {
    messages: VecDeque<Vec<u8>>,
    /// The part of the first message that is framed already.
    framed_bytes: usize,
    /// The credit that the receiver has not returned.
    in_flight_bytes: usize,
    growth_bytes: usize,
}

impl Outgoing {
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    pub fn queued_bytes(&self) -> usize {
        self.messages.iter().map(Vec::len).sum()
    }

    pub const fn borrowed_bytes(&self) -> usize {
        self.in_flight_bytes.saturating_sub(WINDOW_BYTES_MIN)
    }

    pub const fn has_room(&self, may_borrow: bool) -> bool {
        self.in_flight_bytes < WINDOW_BYTES_MIN + if may_borrow { self.growth_bytes } else { 0 }
    }

    pub fn push(&mut self, message: Vec<u8>) {
        self.in_flight_bytes += cost(&message);
        self.messages.push_back(message);
    }

    pub fn add_credit(&mut self, bytes: u64) {
        let bytes = usize::try_from(bytes)
            .unwrap_or(usize::MAX)
            .min(self.in_flight_bytes);
        self.in_flight_bytes -= bytes;
        self.growth_bytes = (self.growth_bytes + bytes).min(WINDOW_BYTES_MAX - WINDOW_BYTES_MIN);
    }

    /// Appends the next frame to `to`, if there is one.
    pub fn transmit(&mut self, stream: u64, to: &mut Vec<u8>) {
        let Some(message) = self.messages.front() else {
            return;
        };
        let rest = &message[self.framed_bytes..];
        if rest.len() > BODY_BYTES_MAX {
            frame::write(to, Kind::Part, stream, &rest[..BODY_BYTES_MAX]);
            self.framed_bytes += BODY_BYTES_MAX;
        } else {
            frame::write(to, Kind::Message, stream, rest);
            self.framed_bytes = 0;
            self.messages.pop_front();
        }
    }
}

#[derive(Default)]
pub(super) struct Incoming {
    messages: VecDeque<Vec<u8>>,
    partial: Vec<u8>,
    /// The cost of `messages`.
    queued_bytes: usize,
    /// The credit that is not returned yet.
    consumed_bytes: usize,
}

impl Incoming {
    /// Adds a part to the incomplete message. The stream may hold `bytes_max` in all.
    pub fn extend(&mut self, part: &[u8], bytes_max: usize) -> io::Result<()> {
        // Two messages may exceed the window: one that began within it, and the last of the stream.
        let newest = self.messages.back().map_or(0, |message| cost(message));
        if self.queued_bytes - newest >= WINDOW_BYTES_MAX
            || self.queued_bytes + self.partial.len() + part.len() > bytes_max
        {
            return Err(violation("a stream exceeds its window"));
        }
        self.partial.extend_from_slice(part);
        Ok(())
    }

    pub fn end_message(&mut self) {
        self.queued_bytes += cost(&self.partial);
        self.messages.push_back(take(&mut self.partial));
    }

    pub fn pop(&mut self) -> Option<Vec<u8>> {
        let message = self.messages.pop_front()?;
        self.queued_bytes -= cost(&message);
        self.consumed_bytes += cost(&message);
        Some(message)
    }

    /// Returns the consumed credit, once it is worth a frame.
    pub fn take_credit(&mut self) -> Option<u64> {
        (self.consumed_bytes >= WINDOW_BYTES_MIN / 2).then(|| take(&mut self.consumed_bytes) as u64)
    }
}
