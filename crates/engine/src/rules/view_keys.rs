//! The restriction of a view query's keys to a user's scopes, in an index that begins with the scope.

use std::ops::Bound::Unbounded;

use bonsaidb_core::connection::{AccessPolicy, Bound, Range, SerializedQueryKey};
use bonsaidb_core::internal::catalog::index::{Entries, IndexDefinition};
use bonsaidb_core::internal::expr::syntax::DisplayPath;
use bonsaidb_core::internal::request::query::Scopes;
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::{Error, Result};

/// Removes the keys of other scopes from a query. Fails if the view mixes scopes, or if the remaining keys are several ranges.
pub fn confine_view_query(
    query: &mut ViewQuery,
    index: Option<&IndexDefinition>,
    scopes: &Scopes,
) -> Result<()> {
    let scopes = scopes.only().ok_or_else(|| unconfinable_view(query))?;
    let (view, field) = (&query.view, DisplayPath(&scopes.path));
    let begins_with_scope = |index: &&IndexDefinition| {
        index.columns.first().is_some_and(|first| {
            first.path == scopes.path && first.entries == Entries::One && !first.lower
        })
    };
    let index = index.filter(begins_with_scope).ok_or_else(|| {
        Error::unsupported(format!(
            "access rules cannot restrict view `{view}`: use `find`, or an `#[index]` that begins \
             with `{field}`"
        ))
    })?;
    let allowed = scopes
        .keys
        .iter()
        .filter_map(|scope| index.key_range(&[scope], (Unbounded, Unbounded)))
        .collect::<Vec<_>>();
    let mut keys = match query
        .key
        .take()
        .unwrap_or(SerializedQueryKey::Range(Range::default()))
    {
        SerializedQueryKey::Matches(key) => vec![key],
        SerializedQueryKey::Multiple(keys) => keys,
        SerializedQueryKey::Range(wanted) => {
            let wanted = wanted.map(|key| key.0);
            let parts = allowed
                .iter()
                .filter_map(|one| intersect(one, &wanted))
                .collect::<Vec<_>>();
            match &parts[..] {
                [(start, end)] => {
                    query.key = Some(SerializedQueryKey::Range(Range {
                        start: Bound::Included(start.clone().into()),
                        end: end
                            .clone()
                            .map_or(Bound::Unbounded, |end| Bound::Excluded(end.into())),
                    }));
                    Vec::new()
                }
                // With one column, each scope is one key.
                _ if parts.is_empty() || index.columns.len() == 1 => {
                    parts.into_iter().map(|(start, _)| start.into()).collect()
                }
                _ => {
                    return Err(Error::unsupported(format!(
                        "this range of view `{view}` spans several scopes: select one value of \
                         `{field}`, or use `find`"
                    )));
                }
            }
        }
    };
    keys.retain(|key| {
        index.split_key(key).is_some_and(|fields| {
            fields
                .first()
                .is_some_and(|scope| scopes.keys.binary_search(scope).is_ok())
        })
    });
    query.key.get_or_insert(SerializedQueryKey::Multiple(keys));
    // The state of a stale index tells of other users' queries, and may have documents that have left the scope.
    query.access_policy = AccessPolicy::UpdateBefore;
    Ok(())
}

/// Returns the error for a view of documents whose scope alone does not decide who reads them.
pub fn unconfinable_view(query: &ViewQuery) -> Error {
    Error::unsupported(format!(
        "access rules cannot restrict view `{}`: use `find`",
        query.view
    ))
}

/// Returns the half-open intersection of two ranges, unless it is empty.
fn intersect(one: &Range<Vec<u8>>, other: &Range<Vec<u8>>) -> Option<(Vec<u8>, Option<Vec<u8>>)> {
    let successor = |key: &[u8]| [key, &[0]].concat();
    let starts = [one, other].map(|range| match &range.start {
        Bound::Unbounded => Vec::new(),
        Bound::Included(key) => key.clone(),
        Bound::Excluded(key) => successor(key),
    });
    let ends = [one, other].map(|range| match &range.end {
        Bound::Unbounded => None,
        Bound::Included(key) => Some(successor(key)),
        Bound::Excluded(key) => Some(key.clone()),
    });
    let (start, end) = (starts.into_iter().max()?, ends.into_iter().flatten().min());
    end.as_ref()
        .is_none_or(|end| start < *end)
        .then_some((start, end))
}
