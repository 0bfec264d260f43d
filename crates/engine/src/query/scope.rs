//! The test of a document against the scopes of a query. It is needed only where no index entry tells the scope.

use bonsaidb_store::{Read, Snapshot};

use super::bind::BoundQuery;
use super::rows::Stored;
use crate::documents::{Collection, packed};
use crate::scope::{is_in_scope, unknown_scope};
use crate::{Error, Result};

/// The scopes of a query, in one snapshot. Its work is not charged to the query, since it depends on other scopes.
pub(super) struct ScopeTest<'a> {
    pub bound: &'a BoundQuery,
    pub collection: &'a Collection,
    pub snapshot: &'a Snapshot,
}

impl ScopeTest<'_> {
    /// Whether the query may see a stored document.
    pub fn admits_id(&self, id: &[u8]) -> Result<bool> {
        if !self.bound.is_scoped() {
            return Ok(true);
        }
        match self
            .snapshot
            .get(self.collection.documents, id)
            .map_err(Error::from)
        {
            Ok(Some(row)) => self.admits(id, Stored::Row(&row)),
            Ok(None) => Ok(false),
            Err(error) if error.is_damaged_data() => self.test(id, &[]),
            Err(error) => Err(error),
        }
    }

    /// Whether the query may see a document. Fails if its scope cannot be read, since the result might then be incomplete.
    pub fn admits(&self, id: &[u8], stored: Stored<'_>) -> Result<bool> {
        match stored {
            _ if !self.bound.is_scoped() => Ok(true),
            Stored::Overlay(document) => self.test(id, &document.contents),
            Stored::Row(row) => {
                match packed::document(self.snapshot, &self.collection.packing, row, id.try_into()?)
                {
                    Err(error) if error.is_damaged_data() => self.test(id, &[]),
                    document => self.test(id, &document?.contents),
                }
            }
        }
    }

    fn test(&self, id: &[u8], contents: &[u8]) -> Result<bool> {
        let Some(scope) = self.bound.scope() else {
            return Ok(true);
        };
        is_in_scope(&mut self.bound.evaluator.clone(), scope, id, contents)
            .or_else(|| self.bound.query.skip_unreadable.then_some(false))
            .ok_or_else(|| unknown_scope(&self.collection.name))
    }
}

#[cfg(test)]
mod tests;
