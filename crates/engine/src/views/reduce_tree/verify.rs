//! The integrity check of a reduce tree (a view's stored partial aggregates), which recomputes it from the index
//! entries with one node of each level in memory.

use bonsaidb_store::Read;

use crate::Result;
use crate::views::reduce_tree::approx_eq::approx_eq;
use crate::views::reduce_tree::build::{Row, TreeBuilder};
use crate::views::reduce_tree::maintain::TreeMaintainer;
use crate::views::reduce_tree::record::{META, Record};

impl TreeMaintainer<'_> {
    /// Whether the tree matches the entries. A stale or dirty tree passes, because the next reduce updates it.
    pub fn verify(&self, reader: &dyn Read) -> Result<bool> {
        if self.dirty_log.tables.reduce_tree == crate::tables::ABSENT {
            return Ok(true); // A node makes its own tables when it opens the database.
        }
        let rows = self.rows(reader);
        let Some(meta) = rows.meta()? else {
            return Ok(true);
        };
        if !self.is_current(reader, &meta)? {
            return Ok(true);
        }
        let (mut count, mut are_same) = (0_u64, true);
        let mut sink = |(row, record): Row| {
            count += 1;
            let stored = rows.record(&row)?;
            are_same &= stored.is_some_and(|stored| is_same(&stored, &record));
            Ok(())
        };
        let root = TreeBuilder {
            shape: &meta.shape,
            reducer: self.reducer,
            sink: &mut sink,
        }
        .run(&rows)?;
        let is_root = match (&root, &meta.root) {
            (Some(root), Some(stored)) => is_same(stored, root),
            (root, stored) => root.is_some() == stored.is_some(),
        };
        let mut nodes = reader.range_from(rows.tables.reduce_tree, &[META[0] + 1])?;
        let stored = nodes.try_fold(0, |count, node| node.map(|_| count + 1))?;
        Ok(are_same && is_root && stored == count)
    }
}

/// Whether two records are equal, up to the float rounding of another build.
fn is_same(one: &Record, other: &Record) -> bool {
    (one.height, one.count) == (other.height, other.count)
        && match (&one.value, &other.value) {
            (Some(one), Some(other)) => approx_eq(one, other, &[], &[]),
            (one, other) => one.is_some() == other.is_some(),
        }
}
