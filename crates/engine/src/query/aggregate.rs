//! Aggregation over documents: the scan that fills the [groups](super::groups) of a query.

use bonsaidb_core::internal::request::query::Group;
#[cfg(feature = "search")]
use bonsaidb_core::internal::request::query::Partial;

use super::groups::{Groups, Inputs};
use super::matches::Matches;
use super::parallel_scan::consume;
use super::prepared::Execution;
use super::rows::Counters;
use crate::Result;
use crate::tables::continue_if;

/// Aggregates the matching documents.
pub(super) fn aggregate(execution: &Execution<'_>) -> Result<(Vec<Group>, Counters)> {
    let (aggregation, limit) = (execution.aggregation()?, execution.bound.query.limit);
    #[cfg(feature = "search")]
    if let Some(search) = &execution.sources.search
        && let Some((count, counters)) = search.count(execution)?
    {
        let functions = aggregation.aggregates.iter().map(|(function, _)| function);
        let mut group = Group::empty(&[], &[], functions)?;
        group.results.fill(Partial::Count(count));
        return Ok((vec![group], counters));
    }
    let inputs = Inputs::of(aggregation);
    let wanted = inputs.wanted();
    let mut matches = Matches::open(execution, wanted)?;
    let fill = |matches: &mut Matches| {
        let (mut groups, mut remaining) = (
            Groups::new(execution, aggregation)?,
            limit.unwrap_or(u64::MAX),
        );
        matches.visit(execution, wanted, remaining, &mut |id, row| {
            groups.add(id, row)?;
            remaining -= 1;
            Ok(continue_if(remaining > 0))
        })?;
        Ok(groups)
    };
    let groups = consume(
        execution,
        &mut matches,
        limit.is_none(),
        &fill,
        Groups::absorb,
    )?;
    matches.reader.counters.has_spilled_groups = groups.has_spilled();
    Ok((groups.finish()?, matches.reader.counters))
}
