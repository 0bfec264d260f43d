//! Group commit for the proposals of all Raft groups of a node.
//!
//! On a local network, a commit mostly waits for processors and disks. So proposals that arrive during one *round* of
//! replication leave together in the next, and share its packets, syncs and wake-ups. A lone writer never waits, and
//! distant or slow groups hold up no round: their proposals are pipelined.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use crate::lock;
use crate::raft::Spare;

/// The time after its start at which a round delays no proposal any more.
pub(super) const ROUND_MAX: Duration = Duration::from_millis(5);
/// A round of this many groups enables the [`Spare`].
const MANY_GROUPS: usize = 4;

#[derive(Default)]
pub(crate) struct Rounds {
    current: Mutex<Option<Arc<Round>>>,
    pub(super) spare: Arc<Spare>,
}

struct Round {
    deadline: Instant,
    /// The number of batches that are not decided.
    batches: AtomicUsize,
    ended: Notify,
}

/// A batch of a round. Dropping it means that the batch is decided.
pub(super) struct Batch(Arc<Round>);

impl Round {
    fn is_running(&self) -> bool {
        self.batches.load(Ordering::Acquire) > 0 && Instant::now() < self.deadline
    }
}

impl Rounds {
    /// Waits for the end of the running round, and joins the next.
    pub(super) async fn join(&self) -> Batch {
        let current = lock(&self.current).clone();
        if let Some(round) = current {
            let ended = round.ended.notified();
            if round.is_running() {
                let _ = timeout_at(round.deadline, ended).await;
            }
        }
        let mut current = lock(&self.current);
        current.take_if(|round| !round.is_running());
        let round = current.get_or_insert_with(|| {
            Arc::new(Round {
                deadline: Instant::now() + ROUND_MAX,
                batches: 0.into(),
                ended: Notify::new(),
            })
        });
        if round.batches.fetch_add(1, Ordering::AcqRel) + 1 == MANY_GROUPS {
            self.spare.enable();
        }
        Batch(Arc::clone(round))
    }
}

impl Drop for Batch {
    fn drop(&mut self) {
        if self.0.batches.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.0.ended.notify_waiters();
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn waiting_groups_leave_together_when_a_round_ends() {
        let (rounds, begun) = (Rounds::default(), Instant::now());
        let first = rounds.join().await;
        let commit = async {
            sleep(Duration::from_millis(1)).await;
            drop(first);
        };
        let (second, third, ()) = tokio::join!(rounds.join(), rounds.join(), commit);
        assert!(Arc::ptr_eq(&second.0, &third.0));
        assert_eq!(begun.elapsed(), Duration::from_millis(1));
    }

    #[tokio::test(start_paused = true)]
    async fn a_group_without_a_quorum_delays_the_others_once() {
        let (rounds, begun) = (Rounds::default(), Instant::now());
        let _stalled = rounds.join().await;
        for _ in 0..10 {
            rounds.join().await;
        }
        assert_eq!(begun.elapsed(), ROUND_MAX);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_round_of_many_groups_enables_the_spare() {
        for groups in [MANY_GROUPS - 1, MANY_GROUPS] {
            let rounds = Rounds::default();
            let _running = rounds.join().await;
            futures_util::future::join_all((0..groups).map(|_| rounds.join())).await;
            assert_eq!(rounds.spare.nominate(1).is_some(), groups == MANY_GROUPS);
        }
    }
}
