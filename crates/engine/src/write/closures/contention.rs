//! Contention management: closures that begin with the same read take turns while they conflict with each other.
//!
//! This is adaptive transaction scheduling (Yoo and Lee, SPAA 2008). An attempt that waits before its snapshot does the work once, and
//! one that runs at once would often do it twice. A turn is only a hint, since every commit is validated.
//!
//! Invariants:
//! 1. The turns of a queue are given in the order of their requests.
//! 2. A turn that outlasts its [`LEASE`] ends all turns of its queue. So callers that are slow, or vanish, delay the others once.
//! 3. Nobody waits longer than [`WAIT_MAX`].

use std::collections::VecDeque;
use std::hash::BuildHasher;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Condvar, OnceLock};
use std::time::{Duration, Instant};

use bonsaidb_core::internal::request::write::reads::Read;
use foldhash::quality::FixedState;

use super::priority::Caller;
use crate::sync::Latch;

/// The number of queues, among which the first reads are hashed.
const QUEUES: usize = 256;
/// The heat that a conflict adds. Each attempt takes 1 away, so one conflict in this many attempts keeps a queue in use.
const CONFLICT_HEAT: u32 = 16;
const HEAT_MAX: u32 = 16 * CONFLICT_HEAT;
const LEASE: Duration = Duration::from_millis(20);
const WAIT_MAX: Duration = Duration::from_millis(250);
/// The most attempts that wait in this process. Each blocks a thread, of which Tokio has 512.
const WAITING_MAX: usize = 128;

static WAITING: AtomicUsize = AtomicUsize::new(0);

/// The queues of one database. They are allocated at its first conflict.
#[derive(Default)]
pub(super) struct ContentionManager(OnceLock<Box<[Arc<Queue>]>>);

/// The number of a queue.
#[derive(Clone, Copy)]
pub(super) struct QueueId(usize);

type Queue = Latch<State>;

#[derive(Default)]
struct State {
    heat: u32,
    /// The first has the turn. Each has its own condition, so that a handover wakes one thread.
    attempts: VecDeque<Arc<Condvar>>,
    /// The end of that turn.
    expires: Option<Instant>,
}

/// A place in a queue. It is given up when this is dropped.
pub(super) struct Turn {
    queue: Arc<Queue>,
    own: Arc<Condvar>,
}

/// The turn is another attempt's.
pub(super) struct Busy;

impl QueueId {
    /// Returns the queue of the attempts that begin with this read, if they may wait. All queries of a collection have one.
    pub fn of(first: &Read, caller: Caller) -> Option<Self> {
        let id = match first {
            // A wait would tell of the writes of other users, and could stall them.
            _ if caller.is_restricted => return None,
            Read::Documents(keys) => keys.first().map(|(_, id)| id),
            // A query would wait in one of the server's workers.
            _ if !caller.is_local => return None,
            Read::Query(_) | Read::NewIds(..) => None,
        };
        let hash = FixedState::default().hash_one((first.collection(), id));
        Some(Self(usize::from(hash.to_le_bytes()[0]) % QUEUES))
    }
}

impl ContentionManager {
    /// Counts the conflict of an attempt.
    pub fn record_conflict(&self, id: QueueId) {
        let queues = (self.0).get_or_init(|| (0..QUEUES).map(|_| Arc::default()).collect());
        let mut state = queues[id.0].lock();
        state.heat = HEAT_MAX.min(state.heat + CONFLICT_HEAT);
    }

    /// Waits for a turn, if the recent attempts of the queue have conflicted. Fails instead of waiting, unless it `may_wait`.
    pub fn take(&self, id: QueueId, may_wait: bool) -> Result<Option<Turn>, Busy> {
        let Some(queue) = self.0.get().map(|queues| &queues[id.0]) else {
            return Ok(None);
        };
        let mut state = queue.lock();
        let is_hot = state.heat > CONFLICT_HEAT && WAITING.load(Relaxed) < WAITING_MAX;
        if is_hot && !may_wait && !state.attempts.is_empty() {
            return Err(Busy);
        }
        state.heat = state.heat.saturating_sub(1);
        if !is_hot {
            return Ok(None);
        }
        let (own, mut now) = (Arc::new(Condvar::new()), Instant::now());
        let deadline = now + WAIT_MAX;
        state.attempts.push_back(Arc::clone(&own));
        state.expires.get_or_insert(now + LEASE);
        WAITING.fetch_add(1, Relaxed);
        loop {
            match (state.position(&own), state.expires) {
                (None | Some(0), _) | (_, None) => break,
                (Some(position), _) if now >= deadline => state.remove(position),
                (_, Some(expires)) if now >= expires => {
                    for ended in std::mem::take(&mut *state).attempts {
                        ended.notify_one();
                    }
                }
                (_, Some(expires)) => {
                    state = state.wait_for(&own, Some(expires.min(deadline) - now));
                    now = Instant::now();
                }
            }
        }
        WAITING.fetch_sub(1, Relaxed);
        let queue = Arc::clone(queue);
        Ok(Some(Turn { queue, own }))
    }
}

impl State {
    fn position(&self, own: &Arc<Condvar>) -> Option<usize> {
        self.attempts.iter().position(|one| Arc::ptr_eq(one, own))
    }

    fn remove(&mut self, position: usize) {
        self.attempts.remove(position);
        if position == 0 {
            let next = self.attempts.front().inspect(|next| next.notify_one());
            self.expires = next.map(|_| Instant::now() + LEASE);
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut state = self.queue.lock();
        if let Some(position) = state.position(&self.own) {
            state.remove(position);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: QueueId = QueueId(7);

    fn hot() -> ContentionManager {
        let contention = ContentionManager::default();
        (0..2).for_each(|_| contention.record_conflict(ID));
        contention
    }

    #[test]
    fn only_frequent_conflicts_make_attempts_take_turns() {
        let contention = ContentionManager::default();
        contention.record_conflict(ID);
        assert!(matches!(contention.take(ID, false), Ok(None)));
        let contention = hot();
        let first = contention.take(ID, false);
        assert!(matches!(first, Ok(Some(_))) && contention.take(ID, false).is_err());
        assert!(matches!(contention.take(QueueId(8), false), Ok(None)));
        drop(first);
        let taken = (0..100).filter(|_| matches!(contention.take(ID, false), Ok(Some(_))));
        assert_eq!(taken.count(), 15);
    }

    #[test]
    fn a_turn_that_is_kept_ends_all_turns_until_the_next_conflicts() {
        let contention = hot();
        let (kept, _released) = (contention.take(ID, true), contention.take(ID, true));
        assert!(matches!(contention.take(ID, false), Ok(None)));
        (0..2).for_each(|_| contention.record_conflict(ID));
        let next = contention.take(ID, false);
        drop(kept);
        assert!(contention.take(ID, false).is_err());
        drop(next);
        assert!(matches!(contention.take(ID, false), Ok(Some(_))));
    }
}
