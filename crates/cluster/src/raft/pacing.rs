//! Fewer and larger messages to followers, where no reader and no commit waits for them.
//!
//! The library tells of each commit at once, and the next entries then wait behind that message. It also sends a replica that has no vote
//! every entry by itself. Both wait for a moment here, unless followers have readers.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, sleep, timeout};

use super::Types;
use crate::lock;

/// For how long a message may wait. Timers add up to a millisecond.
const LINGER: Duration = Duration::from_millis(2);
/// For how long none does after a follower has asked for a read index.
const EXPEDITE_PERIOD: Duration = Duration::from_millis(500);

type Request = AppendEntriesRequest<Types>;

#[derive(Default)]
pub(crate) struct Pacing {
    is_sole_voter: AtomicBool,
    read_at: Mutex<Option<Instant>>,
}

impl Pacing {
    pub fn set_sole_voter(&self, is_sole_voter: bool) {
        self.is_sole_voter.store(is_sole_voter, Ordering::Relaxed);
    }

    /// Takes note that a follower has a reader.
    pub fn expedite(&self) {
        *lock(&self.read_at) = Some(Instant::now());
    }

    fn may_linger(&self) -> bool {
        lock(&self.read_at).is_none_or(|at| at.elapsed() > EXPEDITE_PERIOD)
    }

    /// Returns the requests that are sent to one follower.
    pub(super) fn pace(
        self: Arc<Self>,
        requests: impl Stream<Item = Request> + Unpin,
    ) -> impl Stream<Item = Request> {
        stream::unfold((self, requests.fuse()), |(pacing, mut requests)| async {
            if pacing.is_sole_voter.load(Ordering::Relaxed) && pacing.may_linger() {
                sleep(LINGER).await;
            }
            let mut request = requests.next().await?;
            // The next request goes on from the same entry, and tells of the commit as well.
            if request.entries.is_empty()
                && pacing.may_linger()
                && let Ok(Some(next)) = timeout(LINGER, requests.next()).await
            {
                request = next;
            }
            Some((request, (pacing, requests)))
        })
    }
}
