//! The long polls of live queries, by the filter that they wait for.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bonsaidb_core::circulate::flume::Sender;
use bonsaidb_core::document::Revision;
use bonsaidb_core::internal::request::change::WatchRequest;
use bonsaidb_core::{Error, Result, serialization};

use crate::sync::Latch;

/// The identity of a collection and a filter: the SHA-256 hash and the length of their serialized form.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FilterHash {
    sha256: [u8; 32],
    pub(super) bytes: usize,
}

impl FilterHash {
    /// Hashes the collection and the filter of a request.
    pub fn of(request: &WatchRequest) -> Result<Self> {
        request.filter.check()?;
        let serialized = serialization::to_vec(&(&request.collection, &request.filter))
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

    const fn waiters(self) -> RangeInclusive<(Self, u64)> {
        (self, 0)..=(self, u64::MAX)
    }
}

/// The waiters of one database. One that is woken polls again.
#[derive(Default)]
pub struct Waiters {
    senders: Latch<BTreeMap<(FilterHash, u64), Sender<()>>>,
    registrations: AtomicU64,
}

/// A waiter, until it is dropped.
pub struct Registration(Arc<Waiters>, (FilterHash, u64));

impl Waiters {
    /// Makes `sender` fire when the version of `filter` may have changed.
    pub fn register(self: &Arc<Self>, filter: FilterHash, sender: Sender<()>) -> Registration {
        let key = (filter, self.registrations.fetch_add(1, Ordering::Relaxed));
        self.senders.lock().insert(key, sender);
        Registration(Arc::clone(self), key)
    }

    /// Returns the number of waits so far: one for each long poll, and one more each time that it is woken.
    pub fn registrations(&self) -> u64 {
        self.registrations.load(Ordering::Relaxed)
    }

    pub(super) fn contains(&self, filter: FilterHash) -> bool {
        self.senders.lock().range(filter.waiters()).next().is_some()
    }

    pub(super) fn wake(&self, filter: FilterHash) {
        for (_, sender) in self.senders.lock().range(filter.waiters()) {
            let _ = sender.try_send(()); // It may have fired already.
        }
    }

    pub(crate) fn wake_all(&self) {
        for sender in self.senders.lock().values() {
            let _ = sender.try_send(());
        }
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.0.senders.lock().remove(&self.1);
    }
}
