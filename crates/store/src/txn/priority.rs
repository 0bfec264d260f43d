//! Priority over the other writers of some tables, for a transaction that spans many calls and has lost to them repeatedly.
//!
//! Admission delays a transaction that writes to such a table. It is a lease, not a lock: the holder may wait for the delayed
//! writer, or may vanish.
//!
//! Invariants:
//! 1. Priorities with a common table are granted one at a time, in the order of their requests.
//! 2. The writers that one has delayed go before the next, unless they take longer than [`HANDOVER_MAX`].
//! 3. A holder is never delayed, so two cannot wait for each other.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::Draft;
use crate::ids::TableId;
use crate::sync::lock;

/// The longest time that a new priority waits for delayed writers.
const HANDOVER_MAX: Duration = Duration::from_millis(20);

/// The priorities of one database.
#[derive(Debug, Default)]
pub(crate) struct Priorities {
    /// Whether there is a claim, for the lock-free fast path.
    has_claims: AtomicBool,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    /// In the order of their requests.
    claims: Vec<Claim>,
    last_number: u64,
    /// The number of writers whose delay has ended, and that are not admitted yet.
    resumed: usize,
}

#[derive(Debug)]
struct Claim {
    number: u64,
    tables: Vec<TableId>,
    /// The end of its lease, once it is granted.
    expires: Option<Instant>,
    /// The number of writers that wait for it.
    delayed: usize,
}

/// A [priority](crate::Database::take_priority). It ends when this is dropped, unless it has expired before.
#[derive(Debug)]
pub struct Priority {
    all: Arc<Priorities>,
    number: u64,
    expires: Instant,
}

/// The turn of a writer that was delayed. It ends when this is dropped.
pub(crate) struct Resumed<'a>(&'a Priorities);

impl Priorities {
    /// Waits for its turn, and takes a priority.
    pub(crate) fn take(self: &Arc<Self>, tables: &[TableId], lease: Duration) -> Priority {
        let mut state = lock(&self.state);
        state.last_number += 1;
        let number = state.last_number;
        state.claims.push(Claim {
            number,
            tables: tables.to_vec(),
            expires: None,
            delayed: 0,
        });
        self.has_claims.store(true, Ordering::Release);
        let mut handover = None;
        loop {
            let now = self.remove_expired(&mut state);
            let mut earlier = state.claims.iter().take_while(|one| one.number < number);
            let until = match earlier.find(|one| one.tables.iter().any(|id| tables.contains(id))) {
                Some(other) => other.expires,
                None => match *handover.get_or_insert(now + HANDOVER_MAX) {
                    until if state.resumed > 0 && now < until => Some(until),
                    _ => break,
                },
            };
            state = self.wait(state, until);
        }
        let expires = Instant::now() + lease;
        for own in state.claims.iter_mut().filter(|one| one.number == number) {
            own.expires = Some(expires);
        }
        self.changed.notify_all(); // Later claims can now wait for its expiry.
        Priority {
            all: Arc::clone(self),
            number,
            expires,
        }
    }

    /// Returns the number of the priority that delays a draft.
    #[inline]
    pub(crate) fn delaying(&self, draft: &Draft) -> Option<u64> {
        if !self.has_claims.load(Ordering::Acquire) || draft.has_priority {
            return None;
        }
        let mut state = lock(&self.state);
        self.remove_expired(&mut state);
        let is_written = |table: &TableId| draft.writes.table(*table).is_some();
        let mut granted = state.claims.iter().filter(|one| one.expires.is_some());
        let claim = granted.find(|one| one.tables.iter().any(is_written))?;
        Some(claim.number)
    }

    /// Waits until a priority has ended.
    pub(crate) fn wait_for(&self, number: u64) -> Option<Resumed<'_>> {
        let mut state = lock(&self.state);
        let claim = state.claims.iter_mut().find(|one| one.number == number)?;
        claim.delayed += 1;
        let expires = claim.expires;
        while state.claims.iter().any(|one| one.number == number) {
            state = self.wait(state, expires);
            self.remove_expired(&mut state);
        }
        Some(Resumed(self))
    }

    /// Returns the time that it has used.
    fn remove_expired(&self, state: &mut State) -> Instant {
        let now = Instant::now();
        self.remove(state, |one| one.expires.is_some_and(|end| end <= now));
        now
    }

    fn remove(&self, state: &mut State, has_ended: impl Fn(&Claim) -> bool) {
        while let Some(position) = state.claims.iter().position(&has_ended) {
            state.resumed += state.claims.remove(position).delayed;
            let has_claims = !state.claims.is_empty();
            self.has_claims.store(has_claims, Ordering::Release);
            self.changed.notify_all();
        }
    }

    fn wait<'a>(
        &self,
        state: MutexGuard<'a, State>,
        until: Option<Instant>,
    ) -> MutexGuard<'a, State> {
        let Some(until) = until else {
            return (self.changed.wait(state)).unwrap_or_else(PoisonError::into_inner);
        };
        let left = until.saturating_duration_since(Instant::now());
        let waited = self.changed.wait_timeout(state, left);
        waited.unwrap_or_else(PoisonError::into_inner).0
    }
}

impl Priority {
    /// Whether its lease has not ended.
    pub fn is_held(&self) -> bool {
        Instant::now() < self.expires
    }
}

impl Drop for Priority {
    fn drop(&mut self) {
        let mut state = lock(&self.all.state);
        self.all.remove(&mut state, |one| one.number == self.number);
    }
}

impl Drop for Resumed<'_> {
    fn drop(&mut self) {
        let mut state = lock(&self.0.state);
        state.resumed -= 1;
        if state.resumed == 0 {
            self.0.changed.notify_all();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::txn::WriteKind;
    use crate::write_set::Writes;

    #[test]
    fn it_delays_the_writers_of_its_tables_until_it_ends_or_expires() {
        let (all, [one, other]) = (Arc::new(Priorities::default()), [20, 21].map(TableId::new));
        let draft = |table| {
            let mut writes = Writes::default();
            writes.put(table, b"key", &[]);
            Draft::internal(WriteKind::Transaction, writes, None)
        };
        let first = all.take(&[one], Duration::from_secs(3_600));
        assert_eq!(
            [one, other].map(|table| all.delaying(&draft(table))),
            [Some(1), None]
        );
        let brief = all.take(&[other], Duration::from_millis(5));
        drop(all.wait_for(2));
        assert!(!brief.is_held() && all.delaying(&draft(other)).is_none());
        drop(first);
        assert_eq!(all.delaying(&draft(one)), None);
    }
}
