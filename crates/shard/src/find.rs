//! Aggregates and explanations of a query by filter over all shards. Its rows pass through the [merge](crate::merge).

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use bonsaidb_core::Result;
use bonsaidb_core::connection::AsyncPages;
use bonsaidb_core::find::{Aggregation, Explanation, Group, Projection, Query};
use bonsaidb_core::request::{PAGE_BYTES, Request};
use bonsaidb_engine::limits::Budget;

use crate::Shards;
use crate::merge::{Merge, for_shard};

/// Merges the partial aggregates of all shards.
pub(crate) async fn aggregate(
    shards: &dyn Shards,
    query: &Query,
    aggregation: &Aggregation,
) -> Result<Vec<Group>> {
    let (mut groups, mut budget) = (BTreeMap::<_, Group>::new(), Budget::RESPONSE);
    for (number, part) in (1..).zip(split(shards, query).await?) {
        let request = Request::Aggregate(Box::new(part), aggregation.clone());
        for group in Vec::<Group>::try_from(shards.call(number, request).await?)? {
            match groups.entry(group.key.to_vec()) {
                Entry::Vacant(new) => budget.spend(new.insert(group).bytes())?,
                Entry::Occupied(known) => known.into_mut().merge(group)?,
            }
        }
    }
    Ok(groups.into_values().collect())
}

/// Returns the query for each shard's part of the rows. With `skip` or `limit`, it first merges the rows to find these parts.
async fn split(shards: &dyn Shards, query: &Query) -> Result<Vec<Query>> {
    let mut parts = (1..=shards.count())
        .map(|number| for_shard(query, number))
        .collect::<Vec<_>>();
    if query.skip == 0 && query.limit.is_none() {
        return Ok(parts);
    }
    let (mut all, mut seen) = (for_shard(query, 1), 0);
    (all.limit, all.pauses_at_budget) = (all.limit.or(Some(query.skip)), false);
    for part in &mut parts {
        part.limit = part.limit.and(Some(0));
    }
    let mut pages = Merge::begin(shards, all.select(Projection::Headers), PAGE_BYTES).await?;
    while let Some(page) = pages.next_page().await? {
        for document in page.documents {
            let part = &mut parts[usize::from(document.header.id.shard(shards.count())) - 1];
            match &mut part.limit {
                Some(limit) if seen >= query.skip => *limit += 1,
                _ => part.skip += 1,
            }
            seen += 1;
        }
    }
    Ok(parts)
}

/// Returns the distinct plans of the shards, and the sums of their counters.
pub(crate) async fn explain(
    shards: &dyn Shards,
    query: &Query,
    aggregation: Option<&Aggregation>,
) -> Result<Explanation> {
    let (mut whole, mut plans) = (Explanation::default(), BTreeMap::<_, u16>::new());
    for number in 1..=shards.count() {
        let request = Request::Explain(Box::new(for_shard(query, number)), aggregation.cloned());
        let mut part = Explanation::try_from(shards.call(number, request).await?)?;
        *plans.entry(part.steps).or_default() += 1;
        part.indexes.retain(|index| !whole.indexes.contains(index));
        whole.indexes.extend(part.indexes);
        whole.is_scan |= part.is_scan;
        whole.sort = whole.sort.max(part.sort);
        whole.entries_read += part.entries_read;
        whole.documents_read += part.documents_read;
        whole.rows += part.rows;
        whole.suggestion = whole.suggestion.or(part.suggestion);
    }
    for (steps, count) in plans {
        whole.steps.extend(
            steps
                .iter()
                .map(|step| format!("on {count} of {} shards: {step}", shards.count())),
        );
    }
    whole
        .steps
        .push("merge the results of the shards".to_owned());
    whole.rows = match aggregation {
        None => whole
            .rows
            .saturating_sub(query.skip)
            .min(query.limit.unwrap_or(u64::MAX)),
        Some(aggregation) if aggregation.group_by.is_empty() => 1,
        Some(aggregation) => aggregate(shards, query, aggregation).await?.len() as u64,
    };
    Ok(whole)
}
