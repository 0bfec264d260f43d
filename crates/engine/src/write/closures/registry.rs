//! [`Registry`]: the attempts of one database between their requests.
//!
//! A caller in this process owns its attempt, within its [`AttemptId`]. The others' are kept here, under a lease that each request
//! renews. A request takes its attempt out of its slot, so that user code runs under no lock.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Once};
use std::time::Duration;

use bonsaidb_core::internal::request::write::reads::AttemptId;

use super::attempt::Attempt;
use super::contention::ContentionManager;
use super::priority::{Caller, Failures, Shares};
use crate::alarm::{Alarm, now};
use crate::jobs::Jobs;
use crate::sync::Latch;

/// The time without a request after which an attempt is dropped.
const IDLE_MAX: Duration = Duration::from_secs(60);
/// The longest life of an attempt, whose snapshot keeps space from being reused.
const LIFETIME_MAX: Duration = Duration::from_secs(60 * 60);
/// The most attempts of one user, and of one under access rules. A further one displaces the one that has been idle longest.
const OWN_MAX: usize = 1_024;
const RESTRICTED_OWN_MAX: usize = 64;

type Slot = Latch<State>;

#[derive(Default)]
enum State {
    /// A request has the attempt, or it has ended.
    #[default]
    Empty,
    Idle(Box<Attempt>),
    /// Its commit has failed.
    Failed(Caller, Failures),
}

struct Leased {
    slot: Arc<Slot>,
    used: Duration,
    ends: Duration,
}

type Leases = Latch<BTreeMap<[u64; 3], Leased>>;

pub(in crate::write) struct Registry {
    /// By key, which begins with the owner.
    leased: Arc<Leases>,
    /// The memory of all of these.
    pub(super) bytes: Arc<AtomicUsize>,
    pub(super) shares: Shares,
    pub(super) contention: ContentionManager,
    alarm: Arc<Alarm>,
    alarm_start: Once,
}

/// An attempt that is in use. It returns to its slot when this is dropped.
pub(super) struct Borrowed {
    slot: Arc<Slot>,
    attempt: Option<Box<Attempt>>,
}

impl Registry {
    pub fn new(jobs: Arc<Jobs>) -> Self {
        Self {
            leased: Arc::default(),
            bytes: Arc::default(),
            shares: Shares::default(),
            contention: ContentionManager::default(),
            alarm: Alarm::new(jobs),
            alarm_start: Once::new(),
        }
    }

    pub(super) fn insert(&self, attempt: Box<Attempt>) -> AttemptId {
        let (mut id, caller, slot) = (attempt.id(), attempt.caller, Arc::<Slot>::default());
        *slot.lock() = State::Idle(attempt);
        if caller.is_local {
            id.state = Some(slot);
            return id;
        }
        let (used, owner) = (now(), id.key[0]);
        let limit = if caller.is_restricted {
            RESTRICTED_OWN_MAX
        } else {
            OWN_MAX
        };
        let mut leased = self.leased.lock();
        let own = leased.range([owner, 0, 0]..=[owner, u64::MAX, u64::MAX]);
        let is_full = leased.len() >= limit && own.clone().count() >= limit;
        let oldest = is_full.then(|| own.min_by_key(|(_, one)| one.used).map(|(key, _)| *key));
        let displaced = oldest.flatten().and_then(|key| leased.remove(&key));
        let ends = used + LIFETIME_MAX;
        leased.insert(id.key, Leased { slot, used, ends });
        drop(leased);
        drop(displaced); // Dropping a snapshot can be slow.
        self.alarm_start.call_once(|| {
            let leased = Arc::downgrade(&self.leased);
            let task = move || expire(&*leased.upgrade()?, now());
            self.alarm.start(Arc::new(task));
        });
        self.alarm.request(used + IDLE_MAX);
        id
    }

    /// Returns the slot of an attempt, and renews its lease.
    fn slot(&self, id: &AttemptId) -> Option<Arc<Slot>> {
        if let Some(state) = &id.state {
            return Arc::clone(state).downcast().ok();
        }
        let mut leased = self.leased.lock();
        let found = leased.get_mut(&id.key)?;
        found.used = now();
        Some(Arc::clone(&found.slot))
    }

    /// Returns an attempt, unless it has ended or another request has it.
    pub(super) fn borrow(&self, id: &AttemptId) -> Option<Borrowed> {
        let slot = self.slot(id)?;
        let mut state = slot.lock();
        match std::mem::take(&mut *state) {
            State::Idle(attempt) => {
                drop(state);
                let attempt = Some(attempt);
                Some(Borrowed { slot, attempt })
            }
            other => {
                *state = other;
                None
            }
        }
    }

    /// Ends an attempt, and returns whether its snapshot is known to be durable.
    pub fn remove(&self, id: &AttemptId) -> bool {
        let state = self.slot(id).map(|slot| std::mem::take(&mut *slot.lock()));
        if id.state.is_none() {
            self.leased.lock().remove(&id.key);
        }
        matches!(state, Some(State::Idle(attempt)) if attempt.is_durable())
    }

    /// Ends an attempt whose commit has failed. What the next one needs to know of it stays.
    pub fn fail(&self, id: &AttemptId) {
        if let Some(mut borrowed) = self.borrow(id)
            && let Some(attempt) = borrowed.attempt.take()
        {
            let failed = State::Failed(attempt.caller, attempt.into_failures(&self.contention));
            *borrowed.slot.lock() = failed;
        }
    }

    /// Returns the failures up to a failed attempt of this caller.
    pub(super) fn failures(&self, id: &AttemptId, caller: Caller) -> Failures {
        let failures = self.slot(id).and_then(|slot| match &*slot.lock() {
            State::Failed(own, failures) if *own == caller => Some(failures.clone()),
            _ => None,
        });
        failures.unwrap_or_default()
    }

    /// Drops all attempts of other processes. Their snapshots would keep the files open.
    pub fn clear(&self) {
        let all = std::mem::take(&mut *self.leased.lock());
        drop(all);
    }
}

/// Drops the attempts whose leases have ended, and returns the end of the next one.
fn expire(leased: &Leases, now: Duration) -> Option<Duration> {
    let end = |one: &Leased| one.ends.min(one.used + IDLE_MAX);
    let mut all = leased.lock();
    let (ended, kept): (BTreeMap<_, _>, _) =
        (std::mem::take(&mut *all).into_iter()).partition(|(_, one)| end(one) <= now);
    *all = kept;
    let next = all.values().map(end).min();
    drop(all);
    drop(ended);
    next
}

impl Deref for Borrowed {
    type Target = Attempt;

    fn deref(&self) -> &Attempt {
        (self.attempt.as_deref()).expect("only its last use takes the attempt")
    }
}

impl DerefMut for Borrowed {
    fn deref_mut(&mut self) -> &mut Attempt {
        (self.attempt.as_deref_mut()).expect("only its last use takes the attempt")
    }
}

impl Drop for Borrowed {
    fn drop(&mut self) {
        if let Some(attempt) = self.attempt.take() {
            *self.slot.lock() = State::Idle(attempt);
        }
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::document::DocumentId;
    use bonsaidb_core::internal::request::write::reads::{self, ClosureRead, Read};
    use bonsaidb_core::internal::support::one_or_many::OneOrMany::One;
    use bonsaidb_core::schema::Collection;
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::sync::WaitPolicy;
    use crate::testing::TestDatabase;

    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    struct Note(u32);

    /// Returns a read of a user in another process.
    fn request(owner: u64, attempt: reads::Attempt) -> ClosureRead {
        ClosureRead {
            attempt,
            read: Read::Documents(One((Note::collection_name(), DocumentId::from_u64(1)))),
            owner: Some(owner),
            is_local: false,
        }
    }

    fn read(
        db: &TestDatabase,
        owner: u64,
        attempt: reads::Attempt,
    ) -> crate::Result<Option<AttemptId>> {
        let result = (db.writer).read(&request(owner, attempt), None, WaitPolicy::Block);
        result.map(|result| result.attempt)
    }

    fn begin(db: &TestDatabase, owner: u64) -> AttemptId {
        read(db, owner, reads::Attempt::Begin(None))
            .unwrap()
            .unwrap()
    }

    fn goes_on(db: &TestDatabase, owner: u64, id: &AttemptId, number: u64) -> bool {
        read(db, owner, reads::Attempt::Continue(id.clone(), number)).is_ok()
    }

    #[test]
    fn a_vanished_caller_holds_nothing_beyond_its_lease() {
        let db = TestDatabase::open::<Note>();
        let (id, leased) = (begin(&db, 1), &db.writer.attempts.leased);
        assert!(expire(leased, now() + IDLE_MAX / 2).is_some());
        assert!(goes_on(&db, 1, &id, 1));
        assert_eq!(expire(leased, now() + IDLE_MAX), None);
        assert!(!goes_on(&db, 1, &id, 2));
    }

    #[test]
    fn an_attempt_serves_neither_another_user_nor_a_delayed_read() {
        let db = TestDatabase::open::<Note>();
        let id = begin(&db, 1);
        assert!(goes_on(&db, 1, &id, 2));
        assert!(!goes_on(&db, 2, &id, 3) && !goes_on(&db, 1, &id, 1));
        assert!(goes_on(&db, 1, &id, 2));
    }

    /// Lets so many attempts conflict, and returns the last.
    fn failed(db: &TestDatabase, count: usize) -> Option<AttemptId> {
        (0..count).fold(None, |last, _| {
            let id = read(db, 1, reads::Attempt::Begin(last)).unwrap();
            id.inspect(|id| db.writer.attempts.fail(id))
        })
    }

    #[test]
    fn after_conflicts_a_closure_waits_for_its_turn_unless_it_is_read_only() {
        let db = TestDatabase::open::<Note>();
        let begins_at_once = |attempt| {
            let read = db
                .writer
                .read(&request(2, attempt), None, WaitPolicy::Inline);
            read.map(|one| db.writer.attempts.remove(&one.attempt.unwrap()))
                .is_ok()
        };
        begin(&db, 1);
        assert!(begins_at_once(reads::Attempt::Begin(None)));
        failed(&db, 2);
        let running = begin(&db, 1);
        assert!(!begins_at_once(reads::Attempt::Begin(None)));
        assert!(begins_at_once(reads::Attempt::BeginReadOnly));
        db.writer.attempts.remove(&running);
        assert!(begins_at_once(reads::Attempt::Begin(None)));
    }

    #[test]
    fn a_failed_first_read_does_not_forfeit_priority() {
        let db = TestDatabase::open::<Note>();
        let next = reads::Attempt::Begin(failed(&db, 3));
        let mut invalid = request(1, next.clone());
        let unknown = "private.unknown".parse().unwrap();
        invalid.read = Read::Documents(One((unknown, DocumentId::default())));
        assert!(db.writer.read(&invalid, None, WaitPolicy::Block).is_err());
        // Only an attempt with priority has to leave an async task.
        let retried = db.writer.read(&request(1, next), None, WaitPolicy::Inline);
        assert!(retried.is_err());
    }

    #[test]
    fn a_user_displaces_only_own_attempts() {
        let db = TestDatabase::open::<Note>();
        let other = begin(&db, 2);
        let own = (0..OWN_MAX + 5).map(|_| begin(&db, 1)).collect::<Vec<_>>();
        assert_eq!(
            own.iter().filter(|id| goes_on(&db, 1, id, 1)).count(),
            OWN_MAX
        );
        assert!(goes_on(&db, 2, &other, 1));
    }
}
