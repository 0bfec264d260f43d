//! Aggregates and explanations of a query by filter over all shards. Its rows pass through the [merge](crate::merge).

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use bonsaidb_core::Result;
use bonsaidb_core::find::Explanation;
use bonsaidb_core::internal::request::page::AsyncPages;
use bonsaidb_core::internal::request::query::{Aggregation, Group, Partial, Projection, Query};
use bonsaidb_core::internal::request::{PAGE_BYTES, Request};
use bonsaidb_core::serialization::from_slice;
use bonsaidb_engine::finish_groups;
use bonsaidb_engine::limits::Budget;

use crate::Shards;
use crate::merge::{Merge, for_shard};

/// Merges the partial aggregates of all shards. It reads each shard once, and so in one snapshot.
pub(crate) async fn aggregate(
    shards: &dyn Shards,
    query: &Query,
    aggregation: &Aggregation,
) -> Result<Vec<Group>> {
    let (mut groups, mut budget) = (BTreeMap::<_, Group>::new(), Budget::RESPONSE);
    let mut add = |group: Group| match groups.entry(group.key.to_vec()) {
        Entry::Vacant(new) => Ok(budget.spend(new.insert(group).bytes())?),
        Entry::Occupied(known) => known.into_mut().merge(group),
    };
    let partial = Aggregation {
        is_partial: true,
        ..aggregation.clone()
    };
    let is_count = aggregation.is_count();
    if is_count || (query.skip == 0 && query.limit.is_none()) {
        let request =
            |number| Request::Aggregate(Box::new(for_shard(query, number)), partial.clone());
        let batches = if aggregation.group_by.is_empty() {
            vec![shards.all()]
        } else {
            shards.batches()
        };
        for batch in batches {
            for response in shards.scatter(batch, request).await? {
                Vec::<Group>::try_from(response)?
                    .into_iter()
                    .try_for_each(&mut add)?;
            }
        }
    } else {
        // Only the merge of the rows tells which of them count.
        let mut query = query.clone();
        query.pauses_at_budget = false;
        let rows = query.select(Projection::Group(Box::new(partial)));
        let mut pages = Merge::begin(shards, rows, PAGE_BYTES).await?;
        while let Some(page) = pages.next_page().await? {
            for row in page.documents {
                from_slice::<Vec<Group>>(&row.contents)?
                    .into_iter()
                    .try_for_each(&mut add)?;
            }
        }
    }
    let mut groups = groups.into_values().collect::<Vec<_>>();
    if is_count
        && let [only] = &mut *groups
        && let [Partial::Count(count)] = &mut *only.results
    {
        *count = within_window(query, *count);
        return Ok(groups);
    }
    let (schematic, query, aggregation) = (
        Arc::clone(shards.schematic()),
        query.clone(),
        aggregation.clone(),
    );
    shards
        .compute(move || Ok(finish_groups(&schematic, &query, &aggregation, groups)?))
        .await
}

/// Returns how many of the shards' rows remain after `skip` and `limit`.
fn within_window(query: &Query, rows: u64) -> u64 {
    rows.saturating_sub(query.skip)
        .min(query.limit.unwrap_or(u64::MAX))
}

/// Returns the distinct plans of the shards, and the sums of their counters.
pub(crate) async fn explain(
    shards: &dyn Shards,
    query: &Query,
    aggregation: Option<&Aggregation>,
) -> Result<Explanation> {
    let (mut whole, mut plans) = (Explanation::default(), BTreeMap::<_, u16>::new());
    let partial = aggregation.map(|whole| Aggregation {
        is_partial: true,
        ..whole.clone()
    });
    let request = |number| Request::Explain(Box::new(for_shard(query, number)), partial.clone());
    for response in shards.scatter(shards.all(), request).await? {
        let mut part = Explanation::try_from(response)?;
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
        None => within_window(query, whole.rows),
        Some(aggregation) if aggregation.group_by.is_empty() => 1,
        Some(aggregation) => aggregate(shards, query, aggregation).await?.len() as u64,
    };
    Ok(whole)
}
