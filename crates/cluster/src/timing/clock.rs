//! A clock that stands still while this node is stalled. The messages of that time may wait unread, so it must not
//! count as the silence of a peer.

use std::time::Duration;

use tokio::time::Instant;

use super::TICK;

/// Its owner ticks it every [`TICK`]. A late tick reveals a stall.
#[derive(Default)]
pub(crate) struct Clock {
    /// The real time of the last tick.
    ticked_at: Option<Instant>,
    stalled: Duration,
}

impl Clock {
    pub fn now(&self) -> Instant {
        let now = Instant::now();
        now - self.stalled - self.stall(now)
    }

    /// Records that this node runs.
    pub fn tick(&mut self) {
        let now = Instant::now();
        self.stalled += self.stall(now);
        self.ticked_at = Some(now);
    }

    /// Announces a pause of the ticks, which is no stall.
    pub fn stop_ticking(&mut self) {
        self.ticked_at = None;
    }

    pub fn is_ticking(&self) -> bool {
        self.ticked_at.is_some()
    }

    /// The time by which the next tick is overdue.
    fn stall(&self, now: Instant) -> Duration {
        self.ticked_at
            .map_or(Duration::ZERO, |at| now - (at + TICK * 2))
    }
}
