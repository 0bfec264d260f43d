//! The first phase of a full-text search: the sum of all shards' statistics, with which each then scores as one database would.

use std::hash::{BuildHasher, RandomState};

use bonsaidb_core::internal::request::Request;
use bonsaidb_core::internal::request::query::Query;
use bonsaidb_core::internal::request::query::{SearchContext, SearchResults, SearchStatistics};
use bonsaidb_core::{Error, Result};

use crate::Shards;

/// Gives a search its context, unless its token has one.
pub(crate) async fn add_context(shards: &dyn Shards, query: &mut Query) -> Result<()> {
    if let Some(mut search) = query.search.clone()
        && search.context.is_none()
        && query.after.is_empty()
    {
        let pin = RandomState::new().hash_one(());
        let statistics = pin_all(shards, query, pin).await?;
        search.context = Some(SearchContext { pin, statistics });
        query.search = Some(search);
    }
    Ok(())
}

/// Pins a snapshot of each shard, and returns the sum of their statistics.
pub(crate) async fn pin_all(
    shards: &dyn Shards,
    query: &Query,
    pin: u64,
) -> Result<SearchStatistics> {
    let request = |_| Request::PinSearch(Box::new(query.clone()), pin);
    let mut responses = shards.scatter(shards.all(), request).await?;
    let mut sum = SearchStatistics::try_from(responses.swap_remove(0))?;
    for response in responses {
        let part = SearchStatistics::try_from(response)?;
        if part.frequencies.len() != sum.frequencies.len() {
            return Err(Error::unavailable(format!(
                "the shards of database `{}` split the searched text differently: run the same \
                 program on every node",
                shards.name()
            )));
        }
        let totals = [
            (&mut sum.documents, part.documents),
            (&mut sum.words, part.words),
        ];
        for (total, count) in sum
            .frequencies
            .iter_mut()
            .zip(part.frequencies)
            .chain(totals)
        {
            *total = total.saturating_add(count);
        }
    }
    Ok(sum)
}

/// Adds the state of one shard's search to that of the others. The snapshot is pinned only if every shard has it.
pub(crate) fn combine(whole: &mut Option<Box<SearchResults>>, part: Box<SearchResults>) {
    let Some(whole) = whole else {
        *whole = Some(part);
        return;
    };
    whole.is_snapshot_lost |= part.is_snapshot_lost;
    if part.context.pin == 0 {
        whole.context.pin = 0;
    }
}
