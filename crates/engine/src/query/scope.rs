//! The test of a document against the scopes that access rules allow. A query needs it only where no index entry tells the scope.

use bonsaidb_core::internal::expr::evaluate::{Contents, Evaluator, Predicate};
use bonsaidb_core::internal::expr::syntax::{Joined, Segment};
use bonsaidb_core::internal::request::query::{Query, Scopes, Yields};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::{Read, Snapshot};

use super::bind::BoundQuery;
use super::rows::Stored;
use crate::documents::{Collection, packed};
use crate::{Error, Result, user_code};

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

/// Gives a query the scopes of its collection, and of those that it joins. All documents of one that the rules deny are hidden.
pub(crate) fn confine(
    query: &mut Query,
    yields: Yields<'_>,
    scopes: &dyn Fn(&CollectionName) -> Result<Option<Box<Scopes>>>,
) -> Result<()> {
    query.scopes = scopes(&query.collection)?;
    query.joined_scopes.clear();
    for relation in (&*query, &yields).relations() {
        let found = match scopes(&relation.collection) {
            Err(Error::Core(bonsaidb_core::Error::PermissionDenied(_))) => Some(Box::new(Scopes {
                path: vec![Segment::Id],
                keys: Vec::new(),
            })),
            found => found?,
        };
        query
            .joined_scopes
            .extend(found.map(|scopes| (relation.collection, scopes)));
    }
    Ok(())
}

/// Tests the scope of a document, also of one that does not decode. Returns `None` if that field cannot be read either.
pub(crate) fn is_in_scope(
    evaluator: &mut Evaluator,
    scope: &Predicate,
    id: &[u8],
    contents: &[u8],
) -> Option<bool> {
    const WHAT: &str = "the scope of a document";
    let decoded = user_code::call(WHAT, || {
        evaluator.row(id, Contents::Plain(contents)).matches(scope)
    });
    decoded.ok().or_else(|| {
        user_code::call(WHAT, || {
            Ok::<_, bonsaidb_core::Error>(evaluator.salvage_match(scope, contents))
        })
        .ok()?
    })
}

/// Returns the error for a document that may belong to any scope, and so cannot be named.
pub(crate) fn unknown_scope(collection: &CollectionName) -> Error {
    bonsaidb_core::Error::serialization(format_args!(
        "the scope of a document of `{collection}` cannot be read: an operator can find it with \
         `verify`"
    ))
    .into()
}

#[cfg(test)]
mod tests;
