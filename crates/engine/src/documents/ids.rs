//! Auto-increment ids within a transaction: it assigns them to new documents, and updates the collection's stored
//! high-water mark.
//!
//! A new id follows the high-water mark, or fills a [gap](super::free_ids) once no greater id exists.

use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_store::{ALL_KEYS, Direction, Plan, Read};

use super::free_ids::{FreeIdCursor, Gap};
use super::id_allocator::Reservation;
use super::{Collection, IdShare};
use crate::Result;

#[derive(Default)]
pub(crate) struct IdAssigner {
    reservation: Reservation,
    /// The number of insertions without an id.
    pub pushes: usize,
    /// The number of ids assigned in this attempt.
    pushed: usize,
    /// Whether an earlier plan has assigned ids.
    is_retry: bool,
    /// The share of the reserved ids.
    share: IdShare,
    attempt: Attempt,
}

/// The state of one attempt.
#[derive(Default)]
struct Attempt {
    /// The stored high-water mark, once it is read.
    stored: Option<DocumentId>,
    is_stored_read: bool,
    /// The greatest id that this attempt has inserted.
    greatest: Option<DocumentId>,
    /// The longest gap, once a document may have made a longer one.
    gap: Option<Gap>,
    /// The last id that was assigned below the greatest one, if any was.
    cursor: Option<FreeIdCursor>,
}

impl IdAssigner {
    /// Starts another attempt.
    pub fn rewind(&mut self) {
        self.reservation.rewind();
        self.is_retry |= self.pushed > 0;
        self.pushed = 0;
        self.attempt = Attempt::default();
    }

    /// Releases the ids of a failed transaction.
    pub fn release(self, collection: &Collection) {
        collection.ids.release(self.reservation);
    }

    /// The id for the next push. A replicated database passes the function that returns its share.
    pub fn next(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &Collection,
        replicated: Option<impl FnOnce() -> Result<IdShare>>,
    ) -> Result<DocumentId> {
        if collection.generates_ids {
            return collection.ids.id_after(None, IdShare::All);
        }
        let is_replicated = replicated.is_some();
        if self.pushed == 0 {
            if let Some(share) = replicated {
                self.set_share(collection, share()?)?;
            }
            // Conflict with a concurrent new gap, whose ids would otherwise be assigned twice.
            plan.guard(collection.meta, &collection.gap_key);
        }
        let count = self.pushes.saturating_sub(self.pushed);
        let greatest = self.attempt.high_water_mark(plan, collection)?;
        // A retry keeps its ids to leave no gap, except under replication, where another leader may have assigned them.
        let reserved = (self.is_retry && !is_replicated)
            .then(|| collection.ids.next_reserved(&mut self.reservation));
        let next = reserved.flatten().map_or_else(
            || {
                collection
                    .ids
                    .next(&mut self.reservation, count, self.share, greatest)
            },
            Ok,
        );
        let id = match next {
            Ok(id) => {
                self.attempt.greatest = self.attempt.greatest.take().max(Some(id.clone()));
                id
            }
            // The fallback may repeat ids, and the small share of a fork would reach it early.
            Err(error) if error.is_id_exhausted() && !self.share.is_fork() => {
                let free = self.attempt.next_free(plan, collection, self.share)?;
                free.inspect(|id| collection.ids.record_unreserved(id))
                    .ok_or(error)?
            }
            Err(error) => return Err(error),
        };
        self.pushed += 1;
        Ok(id)
    }

    fn set_share(&mut self, collection: &Collection, share: IdShare) -> Result<()> {
        if !collection.ids.can_assign(share)? {
            let text = format!(
                "collection `{}` assigns no ids after a forced failover, since the old leader may \
                 have assigned any value of its primary key: insert the document with an id, or \
                 use a key such as `u64`",
                collection.name
            );
            return Err(core::Error::unsupported(text).into());
        }
        if std::mem::replace(&mut self.share, share) != share {
            self.reservation = Reservation::default();
        }
        Ok(())
    }

    /// Records the id of a new document.
    pub fn record_insert(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &Collection,
        id: &DocumentId,
    ) -> Result<()> {
        if collection.generates_ids {
            return Ok(());
        }
        let attempt = &mut self.attempt;
        if attempt.greatest.as_ref() != Some(id) {
            collection.ids.record_unreserved(id);
        }
        if attempt.greatest.as_ref() >= Some(id) || !collection.ids.is_sequential(id) {
            return Ok(());
        }
        let greatest = attempt.high_water_mark(plan, collection)?.cloned();
        if greatest.as_ref() < Some(id) {
            attempt.record_gap(plan, collection, greatest.as_ref(), id)?;
            attempt.greatest = Some(id.clone());
        }
        Ok(())
    }

    /// Plans the updates of the id counters.
    pub fn finish(&self, plan: &mut Plan<'_>, collection: &Collection) {
        if let Some(greatest) = &self.attempt.greatest {
            let key = collection.greatest_id_key.clone();
            plan.merge_max(collection.meta, key, greatest.to_vec());
        }
        if let Some(cursor) = &self.attempt.cursor {
            cursor.store(plan, collection);
        }
    }
}

impl Attempt {
    /// Returns the high-water mark.
    fn high_water_mark(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &Collection,
    ) -> Result<Option<&DocumentId>> {
        if !self.is_stored_read {
            let stored = plan.get_for_max_merge(collection.meta, &collection.greatest_id_key)?;
            self.stored = match stored {
                Some(id) => Some(DocumentId::try_from(&id[..])?),
                None => last_sequential_id(plan, collection)?,
            };
            self.is_stored_read = true;
        }
        Ok(self.greatest.as_ref().max(self.stored.as_ref()))
    }

    /// Stores the gap between `greatest` and `id` if it is the longest so far.
    fn record_gap(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &Collection,
        greatest: Option<&DocumentId>,
        id: &DocumentId,
    ) -> Result<()> {
        let Some(gap) = Gap::new(collection, greatest, id) else {
            return Ok(());
        };
        let longest = match &mut self.gap {
            Some(longest) => longest,
            None => self.gap.insert(Gap::read(plan, collection)?),
        };
        if gap.is_longer_than(longest) {
            // Conflict with transactions that assign ids within the gap.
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
        share: IdShare,
    ) -> Result<Option<DocumentId>> {
        let cursor = match &mut self.cursor {
            Some(cursor) => cursor,
            None => self.cursor.insert(FreeIdCursor::read(plan, collection)?),
        };
        cursor.advance(plan, collection, share)
    }
}

/// Returns the last document's id, as the fallback for a high-water mark that was lost to damage.
fn last_sequential_id(plan: &Plan<'_>, collection: &Collection) -> Result<Option<DocumentId>> {
    let rows = plan.range(collection.documents, ALL_KEYS, Direction::Descending)?;
    let last = rows.keys(1)?.pop();
    let last = last.as_deref().map(DocumentId::try_from).transpose()?;
    Ok(last.filter(|id| collection.ids.is_sequential(id)))
}
