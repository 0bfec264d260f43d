//! The batching of a group's linearizable reads into *rounds*, each of which fetches one read index.
//!
//! Invariant: a reader joins only a round that has not begun.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::{SetOnce, oneshot};
use tokio::time::{Instant, sleep_until};

use crate::lock;
use crate::ticker::Ticker;

/// Rounds overlap once a read index takes this long. Below it, larger batches save more than the wait costs.
const OVERLAP_FROM: Duration = Duration::from_millis(2);
/// The number of overlapping rounds that begin within one round trip.
const OVERLAP: u32 = 32;

/// Whether a round has succeeded. Setting it wakes all readers of the round.
type Outcome = Arc<SetOnce<bool>>;

#[derive(Default)]
pub(crate) struct ReadBarrier(Mutex<State>);

#[derive(Default)]
struct State {
    /// This node has every write that was acknowledged before this time.
    confirmed_at: Option<Instant>,
    /// The round that readers join.
    next: Option<Outcome>,
    /// The start of the latest round, and a channel that closes once it has its read index.
    latest: Option<(Instant, oneshot::Receiver<()>)>,
    /// The time that the last read index took.
    round_trip: Duration,
}

/// A round that has begun. It fails if it is dropped unconfirmed.
pub(crate) struct Round<'a> {
    barrier: &'a ReadBarrier,
    outcome: Outcome,
    begun: Instant,
    in_flight: Option<oneshot::Sender<()>>,
}

impl ReadBarrier {
    pub fn confirmed_at(&self) -> Option<Instant> {
        lock(&self.0).confirmed_at
    }

    /// Waits for the next round, and returns whether it has succeeded. Its first reader calls `schedule`, which must
    /// have another task [`begin`](Self::begin) it: no reader may depend on the polling of another.
    pub async fn join(&self, schedule: impl FnOnce()) -> bool {
        let (is_first, outcome) = {
            let next = &mut lock(&self.0).next;
            (next.is_none(), Arc::clone(next.get_or_insert_default()))
        };
        if is_first {
            schedule();
        }
        *outcome.wait().await
    }

    /// Begins the next round once the one before has its read index, or sooner on a slow network.
    pub async fn begin(&self, ticker: &Ticker) -> Round<'_> {
        let (latest, round_trip) = {
            let mut state = lock(&self.0);
            (state.latest.take(), state.round_trip)
        };
        if let Some((begun, answered)) = latest {
            let spaced = async { sleep_until(begun + round_trip / OVERLAP).await };
            tokio::select! {
                biased;
                _ = answered => {}
                () = spaced, if round_trip >= OVERLAP_FROM => {}
                _ = ticker.tick() => {}
            }
        }
        let (in_flight, answered) = oneshot::channel();
        let (mut state, begun) = (lock(&self.0), Instant::now());
        state.latest = Some((begun, answered));
        Round {
            barrier: self,
            outcome: state.next.take().unwrap_or_default(),
            begun,
            in_flight: Some(in_flight),
        }
    }
}

impl Round<'_> {
    /// Whether all its readers have given up.
    pub fn is_abandoned(&self) -> bool {
        Arc::strong_count(&self.outcome) == 1
    }

    /// Records that the read index has arrived, which lets the next round begin.
    pub fn set_answered(&mut self) {
        lock(&self.barrier.0).round_trip = self.begun.elapsed();
        self.in_flight = None;
    }

    /// Releases the readers, once the read index is applied.
    pub fn confirm(self) {
        let mut state = lock(&self.barrier.0);
        state.confirmed_at = state.confirmed_at.max(Some(self.begun));
        drop(state);
        let _ = self.outcome.set(true);
    }
}

impl Drop for Round<'_> {
    fn drop(&mut self) {
        let _ = self.outcome.set(false);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn readers_share_only_a_round_that_has_not_begun() {
        let (barrier, ticker) = (ReadBarrier::default(), Ticker::start());
        let scheduled = std::cell::Cell::new(0);
        let join = || {
            let mut reader = Box::pin(barrier.join(|| scheduled.set(scheduled.get() + 1)));
            assert_eq!(reader.as_mut().now_or_never(), None);
            reader
        };
        let early = [join(), join()];
        let round = barrier.begin(&ticker).await;
        let mut late = join();
        assert_eq!(scheduled.get(), 2);
        round.confirm();
        assert_eq!(early.map(FutureExt::now_or_never), [Some(true); 2]);
        assert_eq!(late.as_mut().now_or_never(), None);
        drop(barrier.begin(&ticker).await);
        assert!(!late.await);
    }

    #[tokio::test(start_paused = true)]
    async fn rounds_overlap_on_a_slow_network_and_may_end_in_any_order() {
        let (barrier, ticker) = (ReadBarrier::default(), Ticker::start());
        let mut first = barrier.begin(&ticker).await;
        sleep(Duration::from_millis(40)).await;
        first.set_answered();
        let (second, third) = (barrier.begin(&ticker).await, barrier.begin(&ticker).await);
        assert!(second.begun.elapsed() <= Duration::from_millis(2));
        third.confirm();
        first.confirm();
        assert_eq!(barrier.confirmed_at(), Some(Instant::now()));
    }
}
