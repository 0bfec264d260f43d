//! Range counts in O(log n), as in an order-statistic tree: every node of a reduce tree has the number of its entries.

use std::ops::ControlFlow;

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_store::Direction;

use super::Reader;
use super::mask::Mask;
use super::record::{Record, Scope};
use super::rows::{damaged, key_part, view_key};
use crate::tables::continue_if;
use crate::views::entry::EntryRange;
use crate::{Error, Result};

/// The number of entries below which counting them is faster than descending the tree twice.
const SCANNED_MAX: u64 = 16;

impl Reader<'_> {
    /// Returns the number of entries in a range.
    pub fn count(&self, range: &EntryRange) -> Result<u64> {
        let root = self.meta.as_ref().and_then(|meta| meta.root.as_ref());
        let mut count = 0;
        self.visit_unmasked(range, Direction::Ascending, &mut |_| {
            count += 1;
            Ok(continue_if(root.is_none() || count < SCANNED_MAX))
        })?;
        let (Some(root), SCANNED_MAX) = (root, count) else {
            return Ok(count);
        };
        let masked = match &self.mask {
            Some(Mask::Entries(entries)) => entries.range::<[u8], _>(range.bounds()).count() as u64,
            _ => 0,
        };
        let end = range
            .end
            .as_ref()
            .map_or(Ok(root.count), |end| self.rank(root, end))?;
        end.checked_sub(self.rank(root, &range.start)?.saturating_add(masked))
            .ok_or_else(damaged)
    }

    /// Returns the view key of the first entry in a direction.
    pub fn first_key(&self, range: &EntryRange, direction: Direction) -> Result<Option<Bytes>> {
        let mut first = None;
        self.visit_unmasked(range, direction, &mut |entry| {
            first = Some(view_key(key_part(entry)?)?);
            Ok(ControlFlow::Break(()))
        })?;
        Ok(first)
    }

    /// Returns the number of entries before a bound, which lies between keys.
    fn rank(&self, root: &Record, bound: &[u8]) -> Result<u64> {
        let (outer, mut start, mut before) = (Scope::outer(), Vec::new(), 0_u64);
        for level in (1..root.height.max(2)).rev() {
            // Only the last node that starts before the bound can reach beyond it.
            let mut last = None;
            for node in self.rows.nodes(&outer, level, &start, Some(bound))? {
                before = before
                    .saturating_add(last.replace(node?).map_or(0, |(_, record)| record.count));
            }
            match last {
                None => return Ok(before),
                Some((_, record)) if record.is_heavy() => {
                    return Ok(before.saturating_add(record.count));
                }
                Some((row, _)) => start = outer.item(&row).to_vec(),
            }
        }
        self.rows.entries(&start, Some(bound))?.visit(|_, _| {
            before = before.saturating_add(1);
            Ok::<_, Error>(ControlFlow::Continue(()))
        })?;
        Ok(before)
    }

    fn visit_unmasked(
        &self,
        range: &EntryRange,
        direction: Direction,
        each: &mut dyn FnMut(&[u8]) -> Result<ControlFlow<()>>,
    ) -> Result<()> {
        let mut entries =
            self.rows
                .reader
                .range(self.rows.tables.entries, range.bounds(), direction)?;
        entries.visit(|entry, stored| match &self.mask {
            Some(mask) if mask.contains(self.rows.layout, entry, stored)? => {
                Ok(ControlFlow::Continue(()))
            }
            _ => each(entry),
        })
    }
}
