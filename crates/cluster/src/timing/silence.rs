//! The failure detector for whole nodes: the time since each peer has responded. Quiesced groups and nodes without a
//! replica rely on it, since they get no heartbeats of a leader. Requests do not count: their sender may be unable to
//! receive.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::{Clock, TICK, Timing};
use crate::{NodeId, lock};

/// The longest allowance for a peer that is probed seldom. Gossip does so twice a second.
const GRACE_MAX: Duration = Duration::from_millis(300);

/// The last response of each peer.
#[derive(Default)]
pub(super) struct Responses {
    clock: Clock,
    last: BTreeMap<NodeId, Response>,
}

enum Response {
    /// Its arrival, and the time after it that does not count as silence.
    Received(Instant, Duration),
    /// The peer's machine has refused a connection, so its process has ended.
    Refused,
}

impl Responses {
    pub fn record(&mut self, node: NodeId) {
        let now = self.clock.now();
        let grace = match self.last.get(&node) {
            Some(Response::Received(before, _)) => GRACE_MAX.min(now - (*before + TICK)),
            _ => GRACE_MAX,
        };
        self.last.insert(node, Response::Received(now, grace));
    }
}

impl Timing {
    /// Records that this node runs and probes its peers. It is due every [`TICK`].
    pub fn tick(&self) {
        lock(&self.responses).clock.tick();
    }

    pub fn record_refusal(&self, node: NodeId) {
        lock(&self.responses).last.insert(node, Response::Refused);
    }

    /// Records that a peer's process has started, which ends the silence of its predecessor.
    pub fn record_start(&self, node: NodeId) {
        lock(&self.responses).record(node);
    }

    /// The time for which a peer has not responded, if it is known. It is infinite after a refusal.
    pub fn silence_of(&self, node: NodeId) -> Option<Duration> {
        let Responses { clock, last } = &*lock(&self.responses);
        Some(match *last.get(&node).filter(|_| clock.is_ticking())? {
            Response::Received(at, grace) => clock.now() - (at + grace),
            Response::Refused => Duration::MAX,
        })
    }

    /// Whether a peer has not responded for its election timeout.
    pub fn is_silent(&self, node: NodeId) -> bool {
        self.silence_of(node) >= Some(self.timeout_at_delay(self.delay_of(node)))
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_stall_of_this_node_is_not_the_silence_of_a_peer() {
        let timing = Timing::default();
        timing.tick();
        timing.record(1, Duration::ZERO);
        sleep(TICK * 100).await;
        for _ in 0..13 {
            assert!(!timing.is_silent(1));
            timing.tick();
            sleep(TICK).await;
        }
        assert!(timing.is_silent(1) && !timing.is_silent(2));
        timing.record_start(1);
        timing.record_refusal(2);
        assert!(!timing.is_silent(1) && timing.is_silent(2));
    }
}
