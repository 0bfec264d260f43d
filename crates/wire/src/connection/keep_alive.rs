//! Keep-alive: ping an idle peer, and close the connection on timeout.

use std::time::Duration;

use super::{Limits, Violation};

#[derive(Debug)]
pub(super) struct KeepAlive {
    limits: Limits,
    /// Whether the hello has arrived.
    is_ready: bool,
    received_at: Duration,
    /// The start of the incomplete frame.
    frame_started_at: Option<Duration>,
    /// The time of the unanswered ping.
    pub pinged_at: Option<Duration>,
}

impl KeepAlive {
    pub const fn new(limits: Limits, now: Duration) -> Self {
        Self {
            limits,
            is_ready: false,
            received_at: now,
            frame_started_at: None,
            pinged_at: None,
        }
    }

    /// Records the hello.
    pub const fn ready(&mut self) {
        self.is_ready = true;
    }

    /// Records received bytes: whether they completed a frame, and whether they began another.
    pub fn record_received(&mut self, now: Duration, has_ended: bool, has_begun: bool) {
        (self.received_at, self.pinged_at) = (now, None);
        let since = self.frame_started_at.filter(|_| !has_ended).unwrap_or(now);
        self.frame_started_at = has_begun.then_some(since);
    }

    /// Returns the time of the next [`tick`](Self::tick).
    pub fn deadline(&self, is_waiting: bool) -> Duration {
        let io_timeout = self.limits.io_timeout;
        let next = match self.pinged_at {
            _ if !self.is_ready => self.received_at + io_timeout,
            Some(pinged) => pinged + self.limits.ping_timeout,
            None if is_waiting => self.received_at + self.limits.busy_ping_interval,
            None => self.received_at + self.limits.idle_ping_interval,
        };
        let begun = self.frame_started_at.map(|begun| begun + io_timeout);
        begun.map_or(next, |begun| begun.min(next))
    }

    /// Returns whether to send a ping.
    pub fn tick(&mut self, now: Duration, is_waiting: bool) -> Result<bool, Violation> {
        if now < self.deadline(is_waiting) {
            return Ok(false);
        }
        let is_expired = |begun| now >= begun + self.limits.io_timeout;
        if !self.is_ready {
            return Err(Violation("the handshake timed out"));
        }
        if self.frame_started_at.is_some_and(is_expired) {
            return Err(Violation("receiving a frame timed out"));
        }
        if self.pinged_at.is_some() {
            return Err(Violation("keep-alive timed out"));
        }
        self.pinged_at = Some(now);
        Ok(true)
    }
}
