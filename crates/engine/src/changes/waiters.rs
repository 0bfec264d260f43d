//! The tasks and threads that wait for an event of a database, by topic.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bonsaidb_core::circulate::flume::Sender;
use bonsaidb_core::document::Revision;
use bonsaidb_core::internal::request::change::Matching;
use bonsaidb_core::{Error, Result, serialization};

use crate::sync::Latch;

/// A kind of event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    /// A commit is visible.
    Commits,
    /// The version of a filter may have changed.
    Filter(FilterHash),
    /// An entry of an unreplicated key-value store has changed.
    Keys,
    /// A transaction has unlocked its keys.
    KeyLocks,
}

impl Topic {
    const fn waiters(self) -> RangeInclusive<(Self, u64)> {
        (self, 0)..=(self, u64::MAX)
    }
}

/// The identity of a collection and a filter: the SHA-256 hash and the length of their serialized form.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FilterHash {
    sha256: [u8; 32],
    pub(super) bytes: usize,
}

impl FilterHash {
    /// Hashes the collection and the filter.
    pub(crate) fn of(documents: &Matching) -> Result<Self> {
        documents.filter.check()?;
        let serialized = serialization::to_vec(&(&documents.collection, &documents.filter))
            .map_err(Error::invalid_request)?;
        Ok(Self {
            sha256: Revision::new(&serialized).sha256,
            bytes: serialized.len(),
        })
    }

    /// Derives a hash for one user.
    #[cfg(feature = "access")]
    pub(crate) fn of_user(mut self, user: u64) -> Self {
        self.sha256 = Revision::new(&[&self.sha256[..], &user.to_be_bytes()].concat()).sha256;
        self
    }
}

/// The waiters of one database. Successive engines share them.
///
/// A waiter registers first and then reads, and an event is visible before it wakes them. So none is missed.
#[derive(Default)]
pub struct Waiters {
    senders: Latch<BTreeMap<(Topic, u64), Sender<()>>>,
    /// Whether there are any, so that a write without waiters takes no latch.
    is_occupied: AtomicBool,
    registrations: AtomicU64,
}

/// A waiter, until it is dropped.
#[must_use]
pub struct Registration(Arc<Waiters>, (Topic, u64));

impl Waiters {
    /// Makes `sender` fire at each event of `topic`.
    pub fn register(self: &Arc<Self>, topic: Topic, sender: Sender<()>) -> Registration {
        let key = (topic, self.registrations.fetch_add(1, Ordering::Relaxed));
        let mut senders = self.senders.lock();
        senders.insert(key, sender);
        self.is_occupied.store(true, Ordering::SeqCst);
        Registration(Arc::clone(self), key)
    }

    /// Returns the number of waits so far: one for each long poll, and one more each time that it is woken.
    pub fn registrations(&self) -> u64 {
        self.registrations.load(Ordering::Relaxed)
    }

    /// Whether nobody waits.
    #[inline]
    pub fn is_empty(&self) -> bool {
        !self.is_occupied.load(Ordering::SeqCst)
    }

    pub(super) fn contains(&self, topic: Topic) -> bool {
        self.senders.lock().range(topic.waiters()).next().is_some()
    }

    pub(crate) fn wake(&self, topic: Topic) {
        if self.is_empty() {
            return;
        }
        for (_, sender) in self.senders.lock().range(topic.waiters()) {
            let _ = sender.try_send(()); // It may have fired already.
        }
    }

    /// Makes all waiters read again, after an event that is no local write.
    pub fn wake_all(&self) {
        for sender in self.senders.lock().values() {
            let _ = sender.try_send(());
        }
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut senders = self.0.senders.lock();
        senders.remove(&self.1);
        self.0
            .is_occupied
            .store(!senders.is_empty(), Ordering::SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::circulate::flume;

    use super::*;

    #[test]
    fn an_event_wakes_only_the_registered_waiters_of_its_topic() {
        let (waiters, (sender, woken)) = (Arc::<Waiters>::default(), flume::bounded(1));
        let registration = waiters.register(Topic::Keys, sender.clone());
        drop(waiters.register(Topic::Commits, sender));
        waiters.wake(Topic::Commits);
        assert!(woken.try_recv().is_err());
        waiters.wake(Topic::Keys);
        assert!(woken.try_recv().is_ok());
        drop(registration);
        assert!(waiters.is_empty());
    }
}
