//! A fast path for the stored aggregates of lazily updated count-only indexes. It adds deltas to the counts instead of
//! recomputing them, so a change to a key with many entries reads none of them.
//!
//! Invariants:
//! 1. A heavy key has no inner tree. Its record has the exact count, because it is written together with the entries.
//! 2. Each node has the sum of its children.
//!
//! A key that is or becomes light goes to the dirty log, as in any tree.

use std::ops::Bound;

use bonsaidb_store::{Direction, Plan, Read, TableId};

use super::rows::read_meta;
use crate::Result;
use crate::views::entry::key_part;
use crate::views::reduce_tree::record::{META, Meta, Record, Scope};
use crate::views::reduce_tree::rows::damaged;
use crate::views::reduce_tree::{DirtyLog, Tracking};

/// Count deltas, by terminated key or node start.
#[derive(Default)]
pub struct Counts(Vec<(Vec<u8>, i64)>);

/// The serialized `Count`.
pub(super) fn value(count: u64) -> Option<Vec<u8>> {
    bonsaidb_pot::to_vec(&count).ok()
}

fn with_delta(record: &Record, delta: i64) -> Result<Record> {
    let count = record.count.checked_add_signed(delta).ok_or_else(damaged)?;
    Ok(Record {
        height: record.height,
        count,
        value: value(count),
    })
}

impl Counts {
    pub fn add(&mut self, entry: &[u8], delta: i64) {
        self.0
            .extend(key_part(entry).map(|key| (key.to_vec(), delta)));
    }

    /// Applies the deltas. Returns the number of keys that went to the dirty log instead.
    pub fn apply(
        mut self,
        plan: &mut Plan<'_>,
        dirty_log: DirtyLog,
        tracking: Tracking,
    ) -> Result<u64> {
        if self.0.is_empty() {
            return Ok(0);
        }
        let tables = dirty_log.tables;
        let meta = read_meta(plan, tables)?.ok_or_else(damaged)?;
        let (mut changed, mut dirty_count) = (Self::default(), 0);
        self.0.sort_unstable();
        for same in self.0.chunk_by_mut(|one, next| one.0 == next.0) {
            let key = std::mem::take(&mut same[0].0);
            let delta = same.iter().map(|(_, delta)| delta).sum();
            let row = Scope::outer().row(1, &key);
            let stored = plan.get(tables.reduce_tree, &row)?;
            let stored = stored.map(|bytes| Record::decode(&bytes).ok_or_else(damaged));
            if let Some(mut stored) = stored.transpose()?.filter(Record::is_heavy) {
                let record = with_delta(&stored, delta)?;
                if record.count >= meta.shape.heavy_min {
                    plan.put(tables.reduce_tree, row, record.encode());
                    changed.0.push((key, delta));
                    continue;
                }
                // Without a value, it differs from any recomputed record.
                (stored.height, stored.value) = (0, None);
                plan.put(tables.reduce_tree, row, stored.encode());
            }
            dirty_log.record(plan, tracking, &key);
            dirty_count += 1;
        }
        changed.propagate(plan, tables.reduce_tree, meta)?;
        Ok(dirty_count)
    }

    /// Carries the changes of level 1, which ascend, up to the root.
    fn propagate(mut self, plan: &mut Plan<'_>, table: TableId, meta: Meta) -> Result<()> {
        let (Some(root), outer) = (&meta.root, Scope::outer()) else {
            return Ok(());
        };
        for level in 2..root.height {
            let mut above = Vec::new();
            while let Some((last, _)) = self.0.last() {
                let range = (
                    Bound::Included(&[level][..]),
                    Bound::Included(&outer.row(level, last)[..]),
                );
                let (row, stored) = plan
                    .range(table, range, Direction::Descending)?
                    .next()
                    .ok_or_else(damaged)??;
                let start = outer.item(&row).to_vec();
                let first = self.0.partition_point(|(item, _)| *item < start);
                let delta = self.0.drain(first..).map(|(_, delta)| delta).sum();
                if delta != 0 {
                    let stored = Record::decode(&stored).ok_or_else(damaged)?;
                    plan.put(table, row, with_delta(&stored, delta)?.encode());
                    above.push((start, delta));
                }
            }
            above.reverse();
            self.0 = above;
        }
        let delta = self.0.iter().map(|(_, delta)| delta).sum();
        if delta != 0 {
            let root = Some(with_delta(root, delta)?);
            plan.put(table, META.to_vec(), Meta { root, ..meta }.encode());
        }
        Ok(())
    }
}
