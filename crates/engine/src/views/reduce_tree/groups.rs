//! Grouping by the leading fields of a view's keys: a skip scan finds each group with one seek, and the tree of partial
//! aggregates reduces it.

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{Bound, Range, Sort};
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::internal::value::prefix_end;
use bonsaidb_core::schema::view::map::MappedSerializedValue;

use super::Reader;
use super::rows::view_key;
use super::values::Results;
use crate::Result;
use crate::documents::direction;
use crate::limits::Budget;
use crate::views::entry::EntryRange;

impl Reader<'_> {
    /// Reduces each group of matching keys that agree in their first `level` fields, in query order.
    pub fn reduce_by_first_fields(
        &self,
        query: &ViewQuery,
        level: u8,
        mut budget: Budget,
    ) -> Result<Vec<MappedSerializedValue>> {
        let layout = self.reducer.view.key_layout();
        let selected = EntryRange::all_of(query.key.as_ref());
        let mut unread = selected.clone();
        if matches!(query.order, Sort::Ascending) {
            unread.reverse();
        }
        let (mut groups, mut rest) = (Vec::new(), EntryRange::default());
        while query
            .limit
            .is_none_or(|limit| groups.len() < limit as usize)
            && let Some(next) = unread.last()
        {
            let first = intersection(next, &rest)
                .map(|next| self.first_key_in(&next, direction(query.order)));
            let Some(first) = first.transpose()?.flatten() else {
                unread.pop();
                continue;
            };
            let key = view_key(&first)?;
            let group = with_prefix(layout.first_fields(&key, level)?);
            let value = self.reduce_within(&group, &selected)?.into();
            let reduced = MappedSerializedValue { key, value };
            budget.spend(size_of_val(&reduced) + reduced.key.len() + reduced.value.len())?;
            groups.push(reduced);
            match (query.order, group.end) {
                (Sort::Ascending, Some(end)) => rest.start = end,
                (Sort::Ascending, None) => break,
                (Sort::Descending, _) => rest.end = Some(group.start),
            }
        }
        Ok(groups)
    }

    /// Reduces the entries of one range.
    pub fn reduce_range(&self, range: &EntryRange) -> Result<Vec<u8>> {
        self.reduce_within(range, &[EntryRange::default()])
    }

    /// Reduces the entries of `group` that lie in the ascending ranges `selected`.
    fn reduce_within(&self, group: &EntryRange, selected: &[EntryRange]) -> Result<Vec<u8>> {
        let is_before =
            |range: &EntryRange| range.end.as_ref().is_some_and(|end| *end <= group.start);
        let ranges = &selected[selected.partition_point(is_before)..];
        let mut results = Results::new(self.reducer);
        for range in ranges.iter().map_while(|range| intersection(range, group)) {
            self.push_range(&range, &mut results)?;
        }
        results.finish()
    }
}

fn with_prefix(prefix: &[u8]) -> EntryRange {
    EntryRange::of_range(&Range {
        start: Bound::Included(prefix.into()),
        end: prefix_end(prefix).map_or(Bound::Unbounded, |end| Bound::Excluded(Bytes(end))),
    })
}

fn intersection(one: &EntryRange, other: &EntryRange) -> Option<EntryRange> {
    Some(one.intersection(other)).filter(|both| !both.is_empty())
}
