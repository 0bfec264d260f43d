//! The *spare* follower of a node that leads many busy groups: the peer that quorums have not needed, and that therefore
//! receives its entries in batches.
//!
//! Each append has a fixed cost on both nodes, and writers of different groups cannot share one. The price is latency: a
//! commit that needs the spare after all waits for its next batch. So there is no spare while few groups are busy.

use std::sync::Mutex;
use std::time::Duration;

use tokio::time::Instant;

use crate::{NodeId, lock};

/// The time between two batches.
pub(super) const INTERVAL: Duration = Duration::from_millis(10);
/// The time for which one peer stays the spare. Another may have become slower since.
const PERIOD: Duration = Duration::from_secs(1);
/// The time without a spare between two periods, in which the last one catches up.
const PAUSE: Duration = Duration::from_millis(20);
/// The time for which [`Spare::enable`] holds.
const ENABLED_FOR: Duration = Duration::from_millis(50);

/// All groups of a node have the same spare, so that its batches share packets and syncs.
#[derive(Default)]
pub(crate) struct Spare(Mutex<State>);

#[derive(Default)]
struct State {
    enabled_at: Option<Instant>,
    /// The spare, and the start of its period.
    chosen: Option<(NodeId, Instant)>,
}

impl Spare {
    /// Records that many groups are committing at once.
    pub fn enable(&self) {
        lock(&self.0).enabled_at = Some(Instant::now());
    }

    /// Records that an entry was committed without `follower`. Returns the time of its next batch, if it is the spare.
    pub fn nominate(&self, follower: NodeId) -> Option<Instant> {
        let (mut state, now) = (lock(&self.0), Instant::now());
        state.enabled_at.filter(|at| now < *at + ENABLED_FOR)?;
        state
            .chosen
            .take_if(|(_, begun)| now >= *begun + PERIOD + PAUSE);
        let (spare, begun) = *state.chosen.get_or_insert((follower, now));
        let phase = (now - begun).subsec_nanos() % INTERVAL.subsec_nanos();
        (spare == follower && now < begun + PERIOD)
            .then(|| now + INTERVAL - Duration::from_nanos(phase.into()))
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn one_peer_is_the_spare_for_one_period() {
        let (spare, begun) = (Spare::default(), Instant::now());
        let nominate = |followers: [NodeId; 2]| {
            spare.enable();
            followers.map(|follower| Some((spare.nominate(follower)? - begun).as_millis()))
        };
        assert_eq!(nominate([1, 2]), [Some(10), None]);
        sleep(Duration::from_millis(13)).await;
        assert_eq!(nominate([2, 1]), [None, Some(20)]);
        sleep(PERIOD).await;
        assert_eq!(nominate([1, 2]), [None, None]);
        sleep(PAUSE).await;
        assert_eq!(nominate([2, 1]), [Some(1_043), None]);
        sleep(ENABLED_FOR).await;
        assert_eq!(spare.nominate(2), None);
    }
}
