//! Shard pruning for writes by filter: the one shard that has all documents which a filter can match.

use std::collections::BTreeSet;
use std::ops::Bound::Included;

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::expr::evaluate::{KeyRange, Predicate};
use bonsaidb_core::internal::expr::syntax::Segment;
use bonsaidb_core::internal::request::Request;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::request::query::{Projection, Query};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::{Error, Result};
use bonsaidb_engine::user_code;

use crate::Shards;

/// Returns the shard of the ids that a query names, or `None` if it matches nothing. Fails if it may match in several shards.
///
/// `collection` is that of the operation, for which the session is authorized.
pub(crate) async fn shard_of_query(
    shards: &dyn Shards,
    collection: &CollectionName,
    query: &Query,
) -> Result<Option<u16>> {
    let (by_id, by_natural_id) = user_code::call("binding a filter", || {
        let evaluator = shards.schematic().evaluator(collection)?;
        let predicate = evaluator.predicate(&query.filter)?;
        let only_shard = |natural_id: Option<&[Segment]>| {
            possible_shards(&predicate, natural_id, shards.count()).filter(|all| all.len() <= 1)
        };
        let natural_id = evaluator.natural_id();
        Ok::<_, Error>((only_shard(None), only_shard(natural_id.as_deref())))
    })?;
    if let Some(only) = by_id {
        return Ok(only.first().copied());
    }
    if let Some(only) = by_natural_id
        && !matches_elsewhere(shards, collection, query, &only).await?
    {
        return Ok(only.first().copied());
    }
    Err(Error::unsupported(format!(
        "deleting or updating by filter is one transaction, and the shards of database `{}` \
         cannot commit together: name one id in the filter, or use `non_atomic()`",
        shards.name()
    )))
}

/// Returns the shards of the ids that a predicate allows, or `None` if it does not list them.
fn possible_shards(
    predicate: &Predicate,
    natural_id: Option<&[Segment]>,
    count: u16,
) -> Option<BTreeSet<u16>> {
    let of_operand = |one: &Predicate| possible_shards(one, natural_id, count);
    let of_range = |range: &KeyRange| match range {
        (Included(first), Included(last)) if first == last => {
            Some(DocumentId::try_from(&first[..]).ok()?.shard(count))
        }
        _ => None,
    };
    match predicate {
        Predicate::And(all) => all
            .iter()
            .filter_map(of_operand)
            .reduce(|one, other| &one & &other),
        Predicate::Or(all) => all.iter().try_fold(BTreeSet::<u16>::new(), |known, one| {
            Some(&known | &of_operand(one)?)
        }),
        Predicate::Ranges(test)
            if !test.is_each()
                && (test.path() == [Segment::Id] || natural_id == Some(test.path())) =>
        {
            test.ranges().iter().map(of_range).collect()
        }
        _ => None,
    }
}

/// Whether a shard other than the `expected` ones has a match.
///
/// In a document that predates `#[natural_id]`, the field may differ from the id. Only its shard knows that. A shard without such
/// documents answers by a lookup of the id, and no write adds one.
async fn matches_elsewhere(
    shards: &dyn Shards,
    collection: &CollectionName,
    query: &Query,
    expected: &BTreeSet<u16>,
) -> Result<bool> {
    let mut probe = Query::new(collection.clone()).and(query.filter.clone());
    probe.limit = Some(1);
    probe.scan_budget = query.scan_budget;
    probe.skip_unreadable = query.skip_unreadable;
    let (request, mut calls) = (
        Request::Select(probe.select(Projection::Headers)),
        Vec::new(),
    );
    for number in shards.all() {
        if !expected.contains(&number) {
            calls.push(shards.call(number, request.clone()));
        }
    }
    for response in shards.gather(calls).await? {
        if !Page::try_from(response)?.documents.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}
