//! The delay of commit notifications, and of entries for learners and the [`Spare`], while no read waits for them.
//!
//! openraft announces each commit at once, and a follower then applies a few entries at a time. Here the commit index
//! travels with later entries, and at most once in [`ANNOUNCE_INTERVAL`]. A reader on a follower ends all delays.

use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::stream::FusedStream;
use futures_util::{Stream, StreamExt, stream};
use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use tokio::sync::Notify;
use tokio::time::{Instant, Sleep, sleep, timeout_at};

use super::{LogId, Payload, Spare, Types};
use crate::{NodeId, lock};

/// The wait for entries that could share a request. Timers add up to a millisecond.
const LINGER: Duration = Duration::from_millis(2);
/// The least time between two commit indexes for one follower.
const ANNOUNCE_INTERVAL: Duration = Duration::from_millis(20);
/// The time without delays after a follower has requested a read index.
const EXPEDITE_PERIOD: Duration = Duration::from_millis(500);
/// A request with this many entries or bytes is followed by the next at once, so that the spare does not fall behind.
const FULL_ENTRIES: usize = 256;
const FULL_BYTES: usize = 256 << 10;

type Request = AppendEntriesRequest<Types>;

/// The pacing of one group.
#[derive(Default)]
pub(crate) struct Pacing {
    spare: Arc<Spare>,
    is_sole_voter: AtomicBool,
    read_at: Mutex<Option<Instant>>,
    expedited: Notify,
}

impl Pacing {
    pub fn new(spare: Arc<Spare>) -> Self {
        Self {
            spare,
            ..Self::default()
        }
    }

    pub fn set_sole_voter(&self, is_sole_voter: bool) {
        self.is_sole_voter.store(is_sole_voter, Ordering::Relaxed);
    }

    /// Records that a follower has a reader.
    pub fn expedite(&self) {
        *lock(&self.read_at) = Some(Instant::now());
        self.expedited.notify_waiters();
    }

    fn may_delay(&self) -> bool {
        lock(&self.read_at).is_none_or(|at| at.elapsed() > EXPEDITE_PERIOD)
    }

    /// Returns the requests that are sent to one follower.
    pub(super) fn pace(
        self: Arc<Self>,
        follower: Arc<Follower>,
        requests: impl Stream<Item = Request> + Unpin,
    ) -> impl Stream<Item = Request> {
        let pacer = Pacer {
            pacing: self,
            follower,
            is_surplus: false,
            requests: requests.fuse(),
            announced: None,
            held: None,
            timer: Box::pin(sleep(LINGER)),
        };
        stream::unfold(Box::new(pacer), |mut pacer| async {
            Some((pacer.next().await?, pacer))
        })
    }
}

/// The progress of a follower in one session.
pub(super) struct Follower {
    node: NodeId,
    /// `u64::MAX` before the first acknowledgement.
    match_index: AtomicU64,
}

impl Follower {
    pub fn new(node: NodeId) -> Arc<Self> {
        let match_index = u64::MAX.into();
        Arc::new(Self { node, match_index })
    }

    pub fn acknowledge(&self, last: Option<LogId>) {
        self.match_index
            .store(last.map_or(0, |id| id.index), Ordering::Relaxed);
    }

    fn is_behind(&self, committed: Option<LogId>) -> bool {
        committed.is_some_and(|id| id.index > self.match_index.load(Ordering::Relaxed))
    }
}

fn is_full(request: &Request) -> bool {
    let sizes = request.entries.iter().map(|entry| match &entry.payload {
        EntryPayload::Normal(Payload::Logged(set)) => set.bytes(),
        _ => 0,
    });
    sizes.len() >= FULL_ENTRIES || sizes.sum::<usize>() >= FULL_BYTES
}

/// The pacing of one follower.
struct Pacer<S> {
    pacing: Arc<Pacing>,
    requests: S,
    follower: Arc<Follower>,
    /// Whether a quorum has committed an entry without the follower, since the request before the last.
    is_surplus: bool,
    /// The last commit index that was sent, and the earliest time for the next.
    announced: Option<(Option<LogId>, Instant)>,
    /// A request without entries that has a later commit index. It is sent when the timer ends.
    held: Option<Request>,
    timer: Pin<Box<Sleep>>,
}

impl<S: FusedStream<Item = Request> + Unpin> Pacer<S> {
    async fn next(&mut self) -> Option<Request> {
        let pacing = Arc::clone(&self.pacing);
        if pacing.is_sole_voter.load(Ordering::Relaxed) && pacing.may_delay() {
            sleep(LINGER).await;
        }
        let mut expedited = pin!(pacing.expedited.notified());
        if std::mem::take(&mut self.is_surplus)
            && pacing.may_delay()
            && let Some(due) = pacing.spare.nominate(self.follower.node)
        {
            let _ = timeout_at(due, &mut expedited).await;
        }
        while self.held.is_none() || pacing.may_delay() {
            let request = tokio::select! {
                biased;
                request = self.requests.next() => request,
                () = &mut self.timer, if self.held.is_some() => None,
                () = &mut expedited, if self.held.is_some() => None,
            };
            let Some(request) = request else { break };
            self.is_surplus |= self.follower.is_behind(request.leader_commit);
            self.is_surplus &= !is_full(&request);
            if let Some(request) = self.delay_commit(request) {
                return Some(request);
            }
        }
        self.held.take().map(|held| self.announce(held))
    }

    /// Returns the part of a request that is sent now.
    fn delay_commit(&mut self, request: Request) -> Option<Request> {
        let (now, last) = (
            Instant::now(),
            request.entries.last().map(|entry| entry.log_id),
        );
        let Some((announced, due)) = self
            .announced
            .filter(|(_, due)| (last.is_none() || now < *due) && self.pacing.may_delay())
        else {
            return Some(self.announce(request));
        };
        if request.leader_commit > announced {
            if self.held.is_none() {
                self.timer.as_mut().reset(due.max(now) + LINGER);
            }
            self.held = Some(Request {
                prev_log_id: last.or(request.prev_log_id),
                entries: Vec::new(),
                ..request
            });
        }
        last.is_some().then_some(Request {
            leader_commit: announced,
            ..request
        })
    }

    fn announce(&mut self, request: Request) -> Request {
        if self
            .announced
            .is_none_or(|(announced, _)| announced < request.leader_commit)
        {
            self.announced = Some((request.leader_commit, Instant::now() + ANNOUNCE_INTERVAL));
        }
        self.held = None;
        request
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::raft::message::{id_at, position};
    use crate::raft::{RaftEntry, Vote, spare};

    /// The index before the entries, their number, and the commit index.
    type Summary = (u64, u64, u64);

    fn paced(pacing: &Arc<Pacing>, requests: Vec<Summary>) -> impl Stream<Item = Summary> + use<> {
        let id = |index| id_at((1, index));
        let requests = stream::iter(requests).map(move |(previous, count, committed)| Request {
            vote: Vote::new_committed(1, 1),
            prev_log_id: id(previous),
            entries: (1..=count)
                .map(|n| RaftEntry {
                    log_id: id(previous + n).unwrap(),
                    payload: EntryPayload::Blank,
                })
                .collect(),
            leader_commit: id(committed),
        });
        let index = |id: Option<LogId>| position(id.as_ref()).1;
        let follower = Follower::new(2);
        follower.acknowledge(id(1));
        Arc::clone(pacing)
            .pace(follower, requests.chain(stream::pending()))
            .map(move |sent| {
                (
                    index(sent.prev_log_id),
                    sent.entries.len() as u64,
                    index(sent.leader_commit),
                )
            })
    }

    #[tokio::test(start_paused = true)]
    async fn entries_leave_at_once_and_the_last_commit_follows() {
        let (begun, requests) = (
            Instant::now(),
            vec![(1, 1, 1), (2, 0, 2), (2, 2, 2), (4, 1, 4)],
        );
        let mut sent = pin!(paced(&Arc::default(), requests));
        assert_eq!(
            sent.by_ref().take(3).collect::<Vec<_>>().await,
            [(1, 1, 1), (2, 2, 1), (4, 1, 1)]
        );
        assert_eq!(begun.elapsed(), Duration::ZERO);
        assert_eq!(sent.next().await, Some((5, 0, 4)));
        assert_eq!(begun.elapsed(), ANNOUNCE_INTERVAL + LINGER);
    }

    #[tokio::test(start_paused = true)]
    async fn a_reader_releases_a_held_commit() {
        let pacing = Arc::default();
        let mut sent = pin!(paced(&pacing, vec![(1, 1, 1), (2, 0, 2)]));
        assert_eq!(sent.next().await, Some((1, 1, 1)));
        assert_eq!(sent.next().now_or_never(), None);
        pacing.expedite();
        assert_eq!(sent.next().now_or_never(), Some(Some((2, 0, 2))));
    }

    #[tokio::test(start_paused = true)]
    async fn entries_wait_only_for_a_spare_that_the_quorum_has_not_needed() {
        for (is_enabled, count, committed, delay) in [
            (true, 4, 3, spare::INTERVAL),
            (false, 4, 3, Duration::ZERO),
            (true, 4, 1, Duration::ZERO),
            (true, FULL_ENTRIES as u64, 3, Duration::ZERO),
        ] {
            let (pacing, begun) = (Arc::<Pacing>::default(), Instant::now());
            if is_enabled {
                pacing.spare.enable();
            }
            let requests = vec![(1, count, committed), (1 + count, 1, committed)];
            let sent = paced(&pacing, requests.clone()).take(2);
            assert_eq!(sent.collect::<Vec<_>>().await, requests);
            assert_eq!(begun.elapsed(), delay);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_reader_releases_the_entries_of_the_spare() {
        let pacing = Arc::<Pacing>::default();
        pacing.spare.enable();
        let mut sent = pin!(paced(&pacing, vec![(1, 4, 3), (5, 1, 5)]));
        assert_eq!(sent.next().await, Some((1, 4, 3)));
        assert_eq!(sent.next().now_or_never(), None);
        pacing.expedite();
        assert_eq!(sent.next().now_or_never(), Some(Some((5, 1, 5))));
    }
}
