//! The gaps in the transaction ids of a database, by which it recognizes the ids of another history.
//!
//! The first transaction of each opening, and of each term of a leader, jumps to the clock. So if a database goes back
//! to an older state, the ids that it has lost end up in a gap, or after its newest one.
//!
//! Each gap is the key of a row of the meta table. The rows are never trimmed, since page tokens do not expire.

use std::ops::{Bound, ControlFlow};

use bonsaidb_store::{Direction, Plan, Read, Snapshot, TableId, continue_if};
use serde::{Deserialize, Serialize};

use super::record::damaged;
use crate::tables::{ABSENT, META_TABLE, replicated_table};
use crate::{Error, Result};

/// The key prefix. [`Gap::base`] and [`Gap::last`] follow, each 8 bytes big-endian.
pub(super) const PREFIX: &[u8] = b"gap/";

/// A jump of the transaction ids. Both ends are valid positions, and stand for the same state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// The id of the transaction before the gap.
    pub last: u64,
    /// One less than the id of the transaction after it.
    pub base: u64,
}

impl Gap {
    /// Whether an id was skipped.
    pub const fn contains(self, id: u64) -> bool {
        self.last < id && id < self.base
    }

    fn key(self) -> Vec<u8> {
        [PREFIX, &self.base.to_be_bytes(), &self.last.to_be_bytes()].concat()
    }

    fn decode(key: &[u8]) -> Option<Self> {
        let (base, last) = key.strip_prefix(PREFIX)?.split_first_chunk()?;
        let (base, last) = (
            u64::from_be_bytes(*base),
            u64::from_be_bytes(last.try_into().ok()?),
        );
        (last < base).then_some(Self { last, base })
    }
}

/// Visits the gaps that end after `id`.
fn visit(
    reader: &dyn Read,
    meta: TableId,
    id: u64,
    direction: Direction,
    visitor: &mut dyn FnMut(Gap) -> ControlFlow<()>,
) -> Result<()> {
    if meta == ABSENT {
        return Ok(());
    }
    let [start, end] = [id, u64::MAX].map(|base| {
        Gap {
            last: u64::MAX,
            base,
        }
        .key()
    });
    let range = (Bound::Included(&start[..]), Bound::Included(&end[..]));
    let mut rows = reader.range(meta, range, direction)?;
    rows.visit_all(|key, _| Ok::<_, Error>(visitor(Gap::decode(key).ok_or_else(damaged)?)))
}

/// Returns the id of the transaction that follows `id`, or `None` if `id` is in a gap.
pub(super) fn next_id(reader: &dyn Read, meta: TableId, id: u64) -> Result<Option<u64>> {
    let mut base = Some(id);
    visit(reader, meta, id, Direction::Ascending, &mut |gap| {
        if gap.last <= id {
            base = (gap.last == id).then_some(gap.base);
        }
        ControlFlow::Break(())
    })?;
    Ok(base.map(|base| base.saturating_add(1)))
}

/// Returns the gaps that end after `id`, oldest first.
pub fn after(reader: &dyn Read, meta: TableId, id: u64) -> Result<Vec<Gap>> {
    let mut gaps = Vec::new();
    visit(reader, meta, id, Direction::Ascending, &mut |gap| {
        gaps.push(gap);
        ControlFlow::Continue(())
    })?;
    Ok(gaps)
}

/// Counts the transactions after `id`, including trimmed ones.
pub fn count_after(snapshot: &Snapshot, id: u64) -> Result<u64> {
    let gaps = after(snapshot, replicated_table(snapshot, META_TABLE), id)?;
    let skipped = gaps.iter().map(|gap| gap.base - gap.last.max(id));
    Ok(skipped.fold(
        snapshot.sequence().as_u64().saturating_sub(id),
        u64::saturating_sub,
    ))
}

/// Returns the id at which the last `count` transactions begin.
pub(crate) fn start_of_last(snapshot: &Snapshot, meta: TableId, count: u64) -> Result<u64> {
    let mut first = (snapshot.sequence().as_u64() + 1).saturating_sub(count);
    visit(snapshot, meta, 0, Direction::Descending, &mut |gap| {
        let is_spanned = first <= gap.base;
        if is_spanned {
            first = first.saturating_sub(gap.base - gap.last);
        }
        continue_if(is_spanned)
    })?;
    Ok(first)
}

/// Turns all ids before the newest transaction into one gap, after a loss of data that no transaction has recorded.
pub fn discard_history(plan: &mut Plan<'_>, meta: TableId) -> Result<()> {
    for gap in after(plan, meta, 0)? {
        plan.delete(meta, gap.key());
    }
    let (last, base) = (
        super::epoch::read(plan, meta)?,
        plan.sequence().as_u64().saturating_sub(1),
    );
    if last < base {
        plan.put(meta, Gap { last, base }.key(), Vec::new());
    }
    Ok(())
}
