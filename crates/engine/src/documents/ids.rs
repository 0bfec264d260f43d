//! The ids of new documents in one collection, while a transaction is planned.
//!
//! The next id is the one after the greatest there ever was. Where that is the last possible one, ids go on
//! [below it](super::free_ids).

use std::ops::{Bound, ControlFlow};

use bonsaidb_core::document::DocumentId;
use bonsaidb_store::{Direction, Plan, Read};

use super::Collection;
use super::free_ids::{FreeIdCursor, Gap};
use super::id_allocator::Reservation;
use crate::Error;

#[derive(Default)]
pub(crate) struct IdAssigner {
    reservation: Reservation,
    /// How many documents are pushed without an id.
    pub pushes: usize,
    /// How many of them have one by now.
    pushed: usize,
    /// Whether an earlier plan has assigned ids.
    is_retry: bool,
    attempt: Attempt,
}

/// What is known of one plan.
#[derive(Default)]
struct Attempt {
    /// The greatest that was stored when the plan began, once that was read.
    stored: Option<DocumentId>,
    is_stored_read: bool,
    /// The greatest that the plan has given to a document.
    greatest: Option<DocumentId>,
    /// The longest gap, once a document may have made a longer one.
    gap: Option<Gap>,
    /// The last id that was assigned below the greatest one, if any was.
    cursor: Option<FreeIdCursor>,
}

impl IdAssigner {
    /// Begins another plan.
    pub fn rewind(&mut self) {
        self.reservation.rewind();
        self.is_retry |= self.pushed > 0;
        self.pushed = 0;
        self.attempt = Attempt::default();
    }

    /// Gives back what was reserved for a transaction that failed.
    pub fn release(self, collection: &Collection) {
        collection.ids.release(self.reservation);
    }

    /// The id for the next push.
    pub fn next(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &Collection,
        is_replicated: bool,
    ) -> Result<DocumentId, Error> {
        if self.pushed == 0 {
            // No id is taken out of a gap that comes to be meanwhile: it would be assigned twice.
            plan.guard(collection.meta, &collection.gap_key);
        }
        let count = self.pushes.saturating_sub(self.pushed);
        let greatest = self.attempt.greatest_ever(plan, collection)?;
        // A retry keeps its ids, so that it leaves no gap. Another leader may have assigned them.
        let kept = (self.is_retry && !is_replicated)
            .then(|| collection.ids.next_reserved(&mut self.reservation));
        let next = kept.flatten().map_or_else(
            || collection.ids.next(&mut self.reservation, count, greatest),
            Ok,
        );
        let id = match next {
            Ok(id) => {
                self.attempt.greatest = self.attempt.greatest.take().max(Some(id.clone()));
                id
            }
            Err(error) if error.is_last_id() => {
                let free = self.attempt.next_free(plan, collection)?;
                free.inspect(|id| collection.ids.record_unreserved(id))
                    .ok_or(error)?
            }
            Err(error) => return Err(error),
        };
        self.pushed += 1;
        Ok(id)
    }

    /// Takes note of a new document's id.
    pub fn note(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &Collection,
        id: &DocumentId,
    ) -> Result<(), Error> {
        let attempt = &mut self.attempt;
        if attempt.greatest.as_ref() != Some(id) {
            collection.ids.record_unreserved(id);
        }
        if attempt.greatest.as_ref() >= Some(id) || !collection.ids.is_followed(id) {
            return Ok(());
        }
        let greatest = attempt.greatest_ever(plan, collection)?.cloned();
        if greatest.as_ref() < Some(id) {
            attempt.record_gap(plan, collection, greatest.as_ref(), id)?;
            attempt.greatest = Some(id.clone());
        }
        Ok(())
    }

    /// Plans what is stored of the ids themselves.
    pub fn finish(&self, plan: &mut Plan<'_>, collection: &Collection) {
        if let Some(greatest) = &self.attempt.greatest {
            let key = collection.greatest_id_key.clone();
            plan.raise(collection.meta, key, greatest.to_vec());
        }
        if let Some(cursor) = &self.attempt.cursor {
            cursor.store(plan, collection);
        }
    }
}

impl Attempt {
    /// The greatest id there ever was.
    fn greatest_ever(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &Collection,
    ) -> Result<Option<&DocumentId>, Error> {
        if !self.is_stored_read {
            let stored = plan.get_to_raise(collection.meta, &collection.greatest_id_key)?;
            self.stored = match stored {
                Some(id) => Some(DocumentId::try_from(&id[..])?),
                None => last_followed(plan, collection)?,
            };
            self.is_stored_read = true;
        }
        Ok(self.greatest.as_ref().max(self.stored.as_ref()))
    }

    /// Takes note of the gap between the greatest id so far and a greater one, if it is the longest.
    fn record_gap(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &Collection,
        greatest: Option<&DocumentId>,
        id: &DocumentId,
    ) -> Result<(), Error> {
        let Some(gap) = Gap::new(collection, greatest, id) else {
            return Ok(());
        };
        let longest = match &mut self.gap {
            Some(longest) => longest,
            None => self.gap.insert(Gap::read(plan, collection)?),
        };
        if gap.is_longer_than(longest) {
            // Other transactions may be taking ids out of it.
            plan.guard(collection.meta, &collection.greatest_id_key);
            plan.guard(collection.meta, &collection.gap_key);
            gap.store(plan, collection);
            *longest = gap;
        }
        Ok(())
    }

    /// The next free id below the greatest one.
    fn next_free(
        &mut self,
        plan: &Plan<'_>,
        collection: &Collection,
    ) -> Result<Option<DocumentId>, Error> {
        let cursor = match &mut self.cursor {
            Some(cursor) => cursor,
            None => self.cursor.insert(FreeIdCursor::read(plan, collection)?),
        };
        cursor.advance(plan, collection)
    }
}

/// The id of the last document, if new ones follow it. The greatest id is noted with the first document, but may be lost with a damaged file.
fn last_followed(plan: &Plan<'_>, collection: &Collection) -> Result<Option<DocumentId>, Error> {
    let all = (Bound::Unbounded, Bound::Unbounded);
    let mut last = None;
    let mut rows = plan.range(collection.documents, all, Direction::Descending)?;
    rows.visit_all(|id, _| {
        last = Some(DocumentId::try_from(id)?);
        Ok::<_, Error>(ControlFlow::Break(()))
    })?;
    Ok(last.filter(|id| collection.ids.is_followed(id)))
}
