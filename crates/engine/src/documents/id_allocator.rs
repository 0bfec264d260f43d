//! Assigning ids to new documents.
//!
//! The greatest id there ever was in a collection is a row of its own, raised by every
//! transaction that stores a greater one. Above it, this allocator remembers in memory what it
//! has handed out to transactions that are not committed yet, so that concurrent pushes never
//! plan with the same id. Ids of aborted transactions are gaps.
//!
//! Which id comes next is said by the type of the primary key, which a user may have written. It is
//! asked with nothing locked; the ids are taken if no other transaction took some meanwhile.

use std::sync::atomic::{AtomicBool, Ordering};

use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::key::NextValueError;
use bonsaidb_core::schema::NextId;

use crate::Error;
use crate::sync::Latch;
use crate::user_code;

/// How many ids in a row a shard skips. Only a key whose next values repeat gets that far.
const SKIPPED_MAX: usize = 1 << 16;

/// A hash partition of the id space: the ids for which [`DocumentId::shard`] returns `number`.
#[derive(Clone, Copy, Debug)]
pub struct IdPartition {
    /// The number of the partition, from 1 to `count`.
    pub number: u16,
    /// The number of partitions.
    pub count: u16,
}

/// Hands out the ids of one collection.
#[derive(Debug)]
pub struct IdAllocator {
    next_id: NextId,
    /// A shard skips the ids that belong to the others.
    partition: Option<IdPartition>,
    /// The greatest id handed out since the database was opened.
    last: Latch<Option<DocumentId>>,
    /// The greatest id that was planned without a reservation since then.
    unreserved: Latch<Option<DocumentId>>,
    /// Set once the type of the ids has said that it has no next values.
    has_no_next: AtomicBool,
}

/// The ids a transaction may use for a collection, in order. They stay reserved when the
/// transaction has to be planned again.
#[derive(Debug, Default)]
pub struct Reservation {
    ids: Vec<DocumentId>,
    used: usize,
    /// What was handed out before the first of them.
    before: Option<DocumentId>,
}

impl Reservation {
    /// Begins another attempt at the transaction.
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
            partition: None,
            last: Latch::new(None),
            unreserved: Latch::new(None),
            has_no_next: AtomicBool::new(false),
        }
    }

    pub fn in_partition(self, partition: Option<IdPartition>) -> Self {
        Self { partition, ..self }
    }

    /// Whether assigned ids have to be greater than this one: not if none can be assigned, nor if it
    /// is not a primary key. Ids are bytes, and programs may store documents under any.
    pub fn is_followed(&self, id: &DocumentId) -> bool {
        if self.has_no_next.load(Ordering::Relaxed) {
            return false;
        }
        match self.next_value(Some(id.clone())) {
            Err(Error::Core(core::Error::DocumentPush(_, NextValueError::Unsupported))) => {
                self.has_no_next.store(true, Ordering::Relaxed);
                false
            }
            Ok(_) | Err(Error::Core(core::Error::DocumentPush(..))) => true,
            Err(_) => false,
        }
    }

    /// The id after this one, or the first one, whether or not it is in use.
    pub fn id_after(&self, mut id: Option<DocumentId>) -> Result<DocumentId, Error> {
        let Some(IdPartition { number, count }) = self.partition else {
            return self.next_value(id);
        };
        for _ in 0..SKIPPED_MAX {
            let next = self.next_value(id)?;
            if next.shard(count) == number {
                return Ok(next);
            }
            id = Some(next);
        }
        let text = "none of the next values of the primary key belongs to the shard: insert the document with an id";
        Err(core::Error::other("shards", text).into())
    }

    fn next_value(&self, id: Option<DocumentId>) -> Result<DocumentId, Error> {
        user_code::call("finding the next id of a document", || (self.next_id)(id))
    }

    /// Notes a new document's id that does not come from this allocator.
    pub fn record_unreserved(&self, id: &DocumentId) {
        let mut greatest = self.unreserved.lock();
        if greatest.as_ref() < Some(id) {
            *greatest = Some(id.clone());
        }
    }

    /// Returns the next reserved id that no document of this process can have had, also if later pushes have overtaken it.
    pub fn next_reserved(&self, reservation: &mut Reservation) -> Option<DocumentId> {
        reservation.next_above(self.unreserved.lock().as_ref())
    }

    /// Returns the id for the next of `count` pushes: above everything stored or planned so far
    /// (`floor`), and reserved by no other transaction. The ids for the pushes after it are reserved
    /// with it, so that they are consecutive.
    pub fn next(
        &self,
        reservation: &mut Reservation,
        count: usize,
        floor: Option<&DocumentId>,
    ) -> Result<DocumentId, Error> {
        if let Some(id) = reservation.next_above(floor) {
            return Ok(id);
        }
        loop {
            let last = self.last.lock().clone();
            let ids = self.ids_after(last.as_ref().max(floor), count)?;
            if self.reserve(reservation, last, ids) {
                break;
            }
        }
        reservation
            .next_above(floor)
            .ok_or(Error::InternalCommunication)
    }

    /// Reserves `ids`, unless others were handed out since `last` was the greatest.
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
            // Others were handed out since, and must not be again.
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
    ) -> Result<Vec<DocumentId>, Error> {
        let count = count.max(1);
        let mut ids: Vec<DocumentId> = Vec::with_capacity(count);
        while ids.len() < count {
            match self.id_after(ids.last().or(greatest).cloned()) {
                Ok(id) => ids.push(id),
                Err(error) if ids.is_empty() => return Err(error),
                // The pushes that still get an id come first, and so do their errors.
                Err(_) => break,
            }
        }
        Ok(ids)
    }

    /// Takes back the ids of a transaction that failed, unless others were handed out since.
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

    fn next_id(before: Option<DocumentId>) -> Result<DocumentId, core::Error> {
        let before = before.map(|id| id.deserialize::<u64>()).transpose()?;
        Ok(DocumentId::from_u64(before.map_or(0, |id| id + 1)))
    }

    #[test]
    fn what_others_were_given_meanwhile_is_not_given_again() {
        let ids = IdAllocator::new(next_id);
        let id = DocumentId::from_u64;
        let (mut first, mut second) = (Reservation::default(), Reservation::default());
        assert_eq!(ids.next(&mut first, 2, Some(&id(4))).unwrap(), id(5));
        assert_eq!(ids.next(&mut second, 1, Some(&id(4))).unwrap(), id(7));
        // The first has stored a document with an id of its own, and needs another one.
        assert_eq!(ids.next(&mut first, 1, Some(&id(9))).unwrap(), id(10));
        ids.release(first);
        let next = ids.next(&mut Reservation::default(), 1, Some(&id(4)));
        assert_eq!(next.unwrap(), id(8));
    }

    #[test]
    fn ids_of_a_transaction_that_failed_are_given_again_when_nobody_came_between() {
        let ids = IdAllocator::new(next_id);
        let mut failed = Reservation::default();
        ids.next(&mut failed, 3, None).unwrap();
        ids.next(&mut failed, 3, Some(&DocumentId::from_u64(6)))
            .unwrap();
        ids.release(failed);
        let next = ids.next(&mut Reservation::default(), 1, None).unwrap();
        assert_eq!(next, DocumentId::from_u64(0));
    }
    /// The next value of a key was asked for under the lock of the allocator. One that took a lock
    /// of the program, whose holder was storing a document, waited for ever.
    #[test]
    fn others_are_given_ids_while_the_next_one_is_found() {
        static IDS: IdAllocator = IdAllocator::new(after_another_push);
        static IS_PUSHED: AtomicBool = AtomicBool::new(false);

        fn after_another_push(before: Option<DocumentId>) -> Result<DocumentId, core::Error> {
            if !IS_PUSHED.swap(true, Ordering::Relaxed) {
                let other = thread::spawn(|| IDS.next(&mut Reservation::default(), 1, None));
                assert_eq!(other.join().unwrap().unwrap(), DocumentId::from_u64(0));
            }
            next_id(before)
        }

        let next = IDS.next(&mut Reservation::default(), 1, None);
        assert_eq!(next.unwrap(), DocumentId::from_u64(1));
    }
}
