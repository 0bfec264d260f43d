//! The test of a document against the scopes that access rules allow. A query needs it only where no index entry tells the scope.

use std::collections::BTreeMap;

use bonsaidb_core::internal::expr::evaluate::{Contents, Evaluator, Predicate};
use bonsaidb_core::internal::expr::syntax::{Filter, Join, Joined, Path};
use bonsaidb_core::internal::request::query::{JoinedScopes, ParentLookup, Query, Scopes, Yields};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::{Read, Snapshot};

use super::bind::{BoundQuery, conjuncts};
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

/// The way in which a request reaches the documents of a collection.
#[derive(Clone, Copy)]
#[cfg_attr(not(feature = "access"), allow(dead_code))]
pub(crate) enum Reach<'a> {
    Query(&'a Query),
    /// By their ids, and as the referrers by these fields.
    Joined(&'a CollectionName, &'a [&'a Path]),
}

impl<'a> Reach<'a> {
    pub const fn collection(self) -> &'a CollectionName {
        match self {
            Self::Query(query) => &query.collection,
            Self::Joined(name, _) => name,
        }
    }
}

/// Gives a query the scopes of its collection, of those that it joins, and of their parents. All documents of one that the rules deny
/// are hidden.
pub(crate) fn confine(
    query: &mut Query,
    yields: Yields<'_>,
    scopes: &dyn Fn(Reach<'_>) -> Result<Option<Box<Scopes>>>,
) -> Result<()> {
    query.scopes = scopes(Reach::Query(query))?;
    let (parts, mut pending) = ((&*query, &yields), BTreeMap::<_, Vec<_>>::new());
    parts.visit_joins(&mut |join| {
        let fields = pending.entry(join.collection().clone()).or_default();
        if let Join::Referrers(referrers, _) = join {
            fields.push(&referrers.field);
        }
    });
    if let Some(parent) = parent_lookup(query) {
        pending.entry(parent.collection.clone()).or_default();
    }
    let mut joined = JoinedScopes::new();
    while let Some((name, fields)) = pending.pop_first() {
        let found = match scopes(Reach::Joined(&name, &fields)) {
            Err(Error::Core(bonsaidb_core::Error::PermissionDenied(_))) => Some(Box::default()),
            found => found?,
        };
        if let Some(parent) = found.as_ref().and_then(|scopes| scopes.parent.as_ref())
            && joined.iter().all(|(known, _)| *known != parent.collection)
        {
            pending.entry(parent.collection.clone()).or_default();
        }
        joined.extend(found.map(|scopes| (name, scopes)));
    }
    query.joined_scopes = joined;
    Ok(())
}

/// Returns the test of each document's parent, if the scopes of a query list no parents. It runs as a join.
#[inline]
pub(crate) fn parent_lookup(query: &Query) -> Option<&ParentLookup> {
    query.scopes.as_ref()?.parent.as_ref()
}

/// Returns the collections in which a query or its joins look up parents.
pub(super) fn parent_collections(query: &Query) -> impl Iterator<Item = &CollectionName> {
    all_of(query).filter_map(|scopes| Some(&scopes.parent.as_ref()?.collection))
}

/// Returns the scopes of a query, and of its joins.
pub(crate) fn all_of(query: &Query) -> impl Iterator<Item = &Scopes> {
    query
        .scopes
        .as_deref()
        .into_iter()
        .chain(query.joined_scopes.iter().map(|(_, scopes)| &**scopes))
}

/// Returns the snapshot that the scopes bind a query to.
#[cfg(any(feature = "access", feature = "search"))]
pub(super) fn held_snapshot<T: Clone + 'static>(query: &Query) -> Option<T> {
    all_of(query).find_map(|scopes| scopes.snapshot.0.as_ref()?.downcast_ref().cloned())
}

/// Binds a filter, behind the condition of its scopes. That is a test of one field, or else a disjunction of the branches that may
/// have matches, each narrowed by the filter.
pub(super) fn bind(
    evaluator: &Evaluator,
    scopes: &Scopes,
    filter: &Filter,
) -> bonsaidb_core::Result<Predicate> {
    filter.check()?;
    if scopes.parent.is_some() {
        // Any index will do, since the scan drops the entries of hidden documents.
        let any = Predicate::Or(vec![Predicate::And(Vec::new())]);
        return Ok(any.and(evaluator.predicate(filter)?));
    }
    if let Some(only) = scopes.only() {
        return evaluator.predicate(&Filter::And(vec![only.filter(), filter.clone()]));
    }
    let (filter, mut branches) = (evaluator.predicate(filter)?, Vec::new());
    for (tests, branch) in scopes.branches.iter().zip(scopes.filters()) {
        let branch = evaluator.predicate(&branch)?;
        let has_all = filter.implies(&branch);
        let shared = conjuncts(&filter).iter().filter(|one| match one {
            Predicate::Ranges(test) => {
                !test.is_each() && tests.iter().any(|own| own.path == test.path())
            }
            _ => false,
        });
        match shared.cloned().fold(branch, Predicate::and) {
            Predicate::Or(none) if none.is_empty() => {}
            branch if has_all => {
                branches = vec![branch];
                break;
            }
            branch => branches.push(branch),
        }
    }
    Ok(match &branches[..] {
        [Predicate::Ranges(_)] if scopes.partitions.is_none() => branches.remove(0).and(filter),
        _ => Predicate::Or(branches).and(filter),
    })
}

/// Returns the keys to which a predicate restricts a field, if they are a list.
#[cfg(feature = "access")]
pub(crate) fn points_of<'p>(
    predicate: &'p Predicate,
    field: &[bonsaidb_core::internal::expr::syntax::Segment],
) -> Option<Vec<&'p Vec<u8>>> {
    conjuncts(predicate).iter().find_map(|one| match one {
        Predicate::Ranges(test) if !test.is_each() && test.path() == field => test
            .ranges()
            .iter()
            .map(super::access_path::point)
            .collect(),
        _ => None,
    })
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
