//! The in-memory allocator of auto-increment document ids, which reserves distinct ids for concurrent transactions.
//!
//! A row stores each collection's greatest id ever. Above that high-water mark, the allocator reserves ids for
//! uncommitted transactions, so that concurrent pushes never conflict. Aborted transactions may leave gaps.
//!
//! The successor of an id comes from the key type, which may be user code. It runs without a lock, and the reservation
//! is then a compare-and-swap.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::NextId;
use bonsaidb_core::key::NextValueError;

use super::id_share::{IdShare, IntegerKey};
use crate::sync::Latch;
use crate::user_code;
use crate::{Error, Result};

/// The most consecutive ids that a filter may reject. Only a key type whose values cycle reaches this.
const SKIPPED_MAX: usize = 1 << 16;

/// A predicate that accepts the ids which a database may assign.
pub type IdFilter = Arc<dyn Fn(&DocumentId) -> bool + Send + Sync>;

/// The id allocator of one collection.
pub struct IdAllocator {
    next_id: NextId,
    /// The allocator skips the ids that this rejects.
    filter: Option<IdFilter>,
    /// The greatest id reserved since opening.
    last: Latch<Option<DocumentId>>,
    /// The greatest id that was planned without a reservation since then.
    unreserved: Latch<Option<DocumentId>>,
    /// Set once the key type is known to have no successors.
    has_no_successors: AtomicBool,
    /// The encoding of the key type if it is an integer, once a cluster has needed it.
    integer_key: OnceLock<Option<IntegerKey>>,
}

core::internal::debug_fields!(self => IdAllocator { last: self.last });

/// The ids reserved for one transaction and collection, in order. They stay reserved across retries.
#[derive(Debug, Default)]
pub struct Reservation {
    ids: Vec<DocumentId>,
    used: usize,
    /// The allocator's greatest id before this reservation.
    before: Option<DocumentId>,
}

impl Reservation {
    /// Restarts for another attempt of the transaction.
    pub fn rewind(&mut self) {
        self.used = 0;
    }

    fn next_above(&mut self, floor: Option<&DocumentId>) -> Option<DocumentId> {
        while let Some(id) = self.ids.get(self.used) {
            self.used += 1;
            if floor.is_none_or(|floor| id > floor) {
                return Some(id.clone());
            }
        }
        None
    }
}

impl IdAllocator {
    pub const fn new(next_id: NextId) -> Self {
        Self {
            next_id,
            filter: None,
            last: Latch::new(None),
            unreserved: Latch::new(None),
            has_no_successors: AtomicBool::new(false),
            integer_key: OnceLock::new(),
        }
    }

    pub fn with_filter(self, filter: Option<IdFilter>) -> Self {
        Self { filter, ..self }
    }

    /// Whether `id` raises the high-water mark. It does not if the key type has no successors, or if `id` does not
    /// decode: programs may store documents under any bytes.
    pub fn is_sequential(&self, id: &DocumentId) -> bool {
        if self.has_no_successors.load(Ordering::Relaxed) {
            return false;
        }
        match self.next_value(Some(id.clone())) {
            Err(Error::Core(core::Error::DocumentPush(_, NextValueError::Unsupported))) => {
                self.has_no_successors.store(true, Ordering::Relaxed);
                false
            }
            Ok(_) | Err(Error::Core(core::Error::DocumentPush(..))) => true,
            Err(_) => false,
        }
    }

    /// Returns the next id of `share` that the filter accepts, or the first one, whether or not it is in use.
    pub fn id_after(&self, mut id: Option<DocumentId>, share: IdShare) -> Result<DocumentId> {
        if self.filter.is_none() && share == IdShare::All {
            return self.next_value(id);
        }
        let key = self.integer_key(share)?;
        for _ in 0..SKIPPED_MAX {
            let next = self.next_value(id)?;
            let before_run = match key.and_then(|key| Some((key, key.decode(&next)?))) {
                Some((key, number)) => match share.distance(number, key.period()) {
                    Some(0) => None,
                    Some(distance) => key
                        .encode(number.saturating_add(distance - 1))
                        .or(Some(next.clone())),
                    None => break,
                },
                None if share.is_fork() => break,
                None => None,
            };
            if before_run.is_none() && self.filter.as_ref().is_none_or(|accepts| accepts(&next)) {
                return Ok(next);
            }
            id = before_run.or(Some(next));
        }
        let text = "this database may assign none of the next values of the primary key: insert \
                    the document with an id";
        Err(core::Error::unsupported(text).into())
    }

    /// Whether `share` has any ids of this key type.
    pub fn can_assign(&self, share: IdShare) -> Result<bool> {
        let has_ids = |key: IntegerKey| share.distance(0, key.period()).is_some();
        Ok(!share.is_fork() || self.integer_key(share)?.is_some_and(has_ids))
    }

    fn integer_key(&self, share: IdShare) -> Result<Option<IntegerKey>> {
        if share == IdShare::All {
            return Ok(None);
        }
        if let Some(key) = self.integer_key.get() {
            return Ok(*key);
        }
        let key = match self.next_value(None) {
            Ok(first) => IntegerKey::detect(&first, |id| self.next_value(Some(id)).ok()),
            Err(error) if share.is_fork() => return Err(error),
            Err(_) => None, // A type without a first value may still have successors.
        };
        Ok(*self.integer_key.get_or_init(|| key))
    }

    fn next_value(&self, id: Option<DocumentId>) -> Result<DocumentId> {
        user_code::call("finding the next id of a document", || (self.next_id)(id))
    }

    /// Whether `id`, or a greater one, has been reserved since opening.
    #[cfg(feature = "access")]
    pub fn has_reached(&self, id: &DocumentId) -> bool {
        self.last.lock().as_ref() >= Some(id)
    }

    /// Records the id of a new document that this allocator did not assign.
    pub fn record_unreserved(&self, id: &DocumentId) {
        let mut greatest = self.unreserved.lock();
        if greatest.as_ref() < Some(id) {
            *greatest = Some(id.clone());
        }
    }

    /// Returns the next reserved id above all unreserved ones, even if later pushes have overtaken it.
    pub fn next_reserved(&self, reservation: &mut Reservation) -> Option<DocumentId> {
        reservation.next_above(self.unreserved.lock().as_ref())
    }

    /// Returns an unused id above `floor`, the greatest stored or planned id. Reserves `count` ids at once, so that the
    /// pushes of a transaction are consecutive.
    pub fn next(
        &self,
        reservation: &mut Reservation,
        count: usize,
        share: IdShare,
        floor: Option<&DocumentId>,
    ) -> Result<DocumentId> {
        if let Some(id) = reservation.next_above(floor) {
            return Ok(id);
        }
        loop {
            let last = self.last.lock().clone();
            let ids = self.ids_after(last.as_ref().max(floor), count, share)?;
            if self.reserve(reservation, last, ids) {
                break;
            }
        }
        reservation
            .next_above(floor)
            .ok_or(Error::InternalCommunication)
    }

    /// Reserves `ids` if `last` is still the greatest reserved id.
    fn reserve(
        &self,
        reservation: &mut Reservation,
        last: Option<DocumentId>,
        ids: Vec<DocumentId>,
    ) -> bool {
        let mut now = self.last.lock();
        if *now != last {
            return false;
        }
        *now = ids.last().cloned();
        if reservation.ids.is_empty() || reservation.ids.last() != last.as_ref() {
            // Other transactions reserved ids in between, which a release must not free.
            reservation.before = last;
        }
        reservation.ids = ids;
        reservation.used = 0;
        true
    }

    /// Up to `count` ids, and at least one.
    fn ids_after(
        &self,
        greatest: Option<&DocumentId>,
        count: usize,
        share: IdShare,
    ) -> Result<Vec<DocumentId>> {
        let count = count.max(1);
        let mut ids: Vec<DocumentId> = Vec::with_capacity(count);
        while ids.len() < count {
            match self.id_after(ids.last().or(greatest).cloned(), share) {
                Ok(id) => ids.push(id),
                Err(error) if ids.is_empty() => return Err(error),
                // Earlier pushes report their own errors first.
                Err(_) => break,
            }
        }
        Ok(ids)
    }

    /// Releases the ids of a failed transaction, unless greater ones have been reserved since.
    pub fn release(&self, reservation: Reservation) {
        let mut last = self.last.lock();
        if last.as_ref() == reservation.ids.last() && !reservation.ids.is_empty() {
            *last = reservation.before;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    fn next_id(before: Option<DocumentId>) -> core::Result<DocumentId> {
        let before = before.map(|id| id.deserialize::<u64>()).transpose()?;
        Ok(DocumentId::from_u64(before.map_or(0, |id| id + 1)))
    }

    #[test]
    fn a_release_keeps_the_ids_of_other_transactions_reserved() {
        let ids = IdAllocator::new(next_id);
        let id = DocumentId::from_u64;
        let (mut first, mut second) = (Reservation::default(), Reservation::default());
        assert_eq!(
            ids.next(&mut first, 2, IdShare::All, Some(&id(4))).unwrap(),
            id(5)
        );
        assert_eq!(
            ids.next(&mut second, 1, IdShare::All, Some(&id(4)))
                .unwrap(),
            id(7)
        );
        // The first transaction has stored an explicit id, and needs a greater one.
        assert_eq!(
            ids.next(&mut first, 1, IdShare::All, Some(&id(9))).unwrap(),
            id(10)
        );
        ids.release(first);
        let next = ids.next(&mut Reservation::default(), 1, IdShare::All, Some(&id(4)));
        assert_eq!(next.unwrap(), id(8));
    }

    #[test]
    fn the_latest_reservation_is_reused_after_a_failure() {
        let ids = IdAllocator::new(next_id);
        let mut failed = Reservation::default();
        ids.next(&mut failed, 3, IdShare::All, None).unwrap();
        ids.next(&mut failed, 3, IdShare::All, Some(&DocumentId::from_u64(6)))
            .unwrap();
        ids.release(failed);
        let next = ids
            .next(&mut Reservation::default(), 1, IdShare::All, None)
            .unwrap();
        assert_eq!(next, DocumentId::from_u64(0));
    }
    /// Regression: `next_value` ran under the allocator's lock, and deadlocked with a lock of the program.
    #[test]
    fn next_value_runs_without_the_lock() {
        static IDS: IdAllocator = IdAllocator::new(after_another_push);
        static IS_PUSHED: AtomicBool = AtomicBool::new(false);

        fn after_another_push(before: Option<DocumentId>) -> core::Result<DocumentId> {
            if !IS_PUSHED.swap(true, Ordering::Relaxed) {
                let other =
                    thread::spawn(|| IDS.next(&mut Reservation::default(), 1, IdShare::All, None));
                assert_eq!(other.join().unwrap().unwrap(), DocumentId::from_u64(0));
            }
            next_id(before)
        }

        let next = IDS.next(&mut Reservation::default(), 1, IdShare::All, None);
        assert_eq!(next.unwrap(), DocumentId::from_u64(1));
    }
}
