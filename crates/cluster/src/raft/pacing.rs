//! The delay and batching of Raft append requests while no read or commit waits for them.
//!
//! openraft announces each commit at once, which delays the next entries. It also sends entries to learners one by one.
//! Both kinds of request linger here, unless followers have readers.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, sleep, timeout};

use super::Types;
use crate::lock;

/// The longest delay of a request. Timers add up to a millisecond.
const LINGER: Duration = Duration::from_millis(2);
/// The time without lingering after a follower has requested a read index.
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

    /// Records that a follower has a reader.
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
            // The next request continues from the same entry, and also carries the commit index.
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
