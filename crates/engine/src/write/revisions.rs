//! The stored row that a write replaces: reading it into the read set, and checking and advancing its revision.

use bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::internal::error::display;
use bonsaidb_store::Plan;

use super::collection::CollectionPlanner;
use crate::documents::{Collection, packed};
use crate::{Error, Result};

impl CollectionPlanner<'_> {
    /// Returns whether a document is stored, but has expired.
    #[inline]
    pub fn is_expired(&self, plan: &Plan<'_>, id: &[u8]) -> Result<bool> {
        let Some(deferred) = &self.deferred else {
            return Ok(false);
        };
        deferred
            .expired(plan, self.collection)?
            .map_or(Ok(false), |expired| expired.contains(plan, id))
    }

    /// Reads a document row, and adds it to the read set.
    pub(super) fn read_row(&self, plan: &mut Plan<'_>, id: &DocumentId) -> Result<Option<Vec<u8>>> {
        Ok(plan.get_guarded(self.collection.documents, id)?)
    }

    /// Like `read_row`, but an absent or expired document is an error.
    pub fn read_existing(&self, plan: &mut Plan<'_>, id: &DocumentId) -> Result<Vec<u8>> {
        let is_live = !self.is_expired(plan, id)?;
        self.read_row(plan, id)?
            .filter(|_| is_live)
            .ok_or_else(|| not_found(self.collection, id))
    }

    /// Reads the row that a write replaces. If the write expects a revision, the document must have it.
    #[inline]
    pub fn read_replaced(
        &self,
        plan: &mut Plan<'_>,
        id: &DocumentId,
        expected: Option<&Revision>,
    ) -> Result<Option<Vec<u8>>> {
        let Some(expected) = expected else {
            return self.read_row(plan, id);
        };
        let stored = self.read_existing(plan, id)?;
        self.check_revision(plan, id, &stored, expected)?;
        Ok(Some(stored))
    }

    /// Fails with a conflict unless the row `stored` has the expected revision.
    pub(super) fn check_revision(
        &self,
        plan: &Plan<'_>,
        id: &DocumentId,
        stored: &[u8],
        expected: &Revision,
    ) -> Result<()> {
        let revision = || packed::revision(plan, &self.collection.packing, stored, id);
        // That saves the hash of a small document.
        if self.is_validated && packed::counter(stored) == Some(expected.id) {
            debug_assert_eq!(revision()?, *expected);
            Ok(())
        } else if revision()? == *expected {
            Ok(())
        } else {
            Err(self.conflict(plan, id.clone(), stored)?)
        }
    }

    /// Returns the error for a row that a write has not expected.
    pub(super) fn conflict(&self, plan: &Plan<'_>, id: DocumentId, stored: &[u8]) -> Result<Error> {
        self.context.store.count_conflict();
        let header = packed::header(plan, &self.collection.packing, stored, id)?;
        let collection = self.collection.name.clone();
        Ok(core::Error::DocumentConflict(collection, Box::new(header)).into())
    }
}

pub(super) fn not_found(collection: &Collection, id: &DocumentId) -> Error {
    core::Error::DocumentNotFound(collection.name.clone(), Box::new(id.clone())).into()
}

/// Returns the revision after `found`, for contents whose first revision would be `first`.
pub(super) fn next_revision(id: &DocumentId, found: Revision, first: Revision) -> Result<Revision> {
    // The two greatest numbers are markers in view entries.
    let next = found.id.saturating_add(1);
    if next >= u32::MAX - 1 {
        let text = format!("document {} has no next revision", display::Id(id));
        return Err(core::Error::limit_exceeded(text).into());
    }
    Ok(Revision { id: next, ..first })
}
