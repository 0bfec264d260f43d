//! The online repair of a damaged page whose rows the caller can rebuild.
//!
//! Every read and every checkpoint that needs the page fails, so its key range is frozen in the file, and later
//! changes of it are in the memtables. The rows that the range has in *any* later snapshot can therefore replace it.

use std::collections::BTreeMap;

use bonsaidb_collections::IteratorExt;

use crate::btree::DamagedRange;
use crate::error::Result;
use crate::ids::TableId;
use crate::instance::Instance;
use crate::metadata::partial_row;
use crate::rows::{Row, to_row_key};

/// A page that a read or a checkpoint has found damaged; see [`Database::damaged_pages`](crate::Database::damaged_pages).
#[derive(Debug)]
pub struct DamagedPage {
    range: DamagedRange,
    is_derived: bool,
    /// The rows of its replacement.
    rows: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl DamagedPage {
    /// Returns whether it can only have rows of node-local, [packed](crate::Options::packed_tables) or dropped tables.
    pub const fn is_derived(&self) -> bool {
        self.is_derived
    }

    /// Returns whether it may have rows of a table.
    pub fn touches(&self, table: TableId) -> bool {
        self.range.touches(table)
    }

    /// Adds a row to its replacement, if the key belongs there.
    pub fn put(&mut self, table: TableId, key: &[u8], value: Vec<u8>) {
        let row_key = to_row_key(table, key);
        if self.range.contains(&row_key) {
            self.rows.insert(row_key, value);
        }
    }
}

pub(crate) fn damaged_pages(inner: &Instance) -> Result<Vec<DamagedPage>> {
    let Some(published) = inner.pipeline.published(false)? else {
        return Ok(Vec::new());
    };
    let tree = published.stored.tree()?;
    let pages = tree.damaged_ranges()?.into_iter().map(|range| {
        let is_derived = inner.checkpointer.is_derived(&range);
        if !is_derived {
            tree.mark_unrepairable(&range);
        }
        DamagedPage {
            range,
            is_derived,
            rows: BTreeMap::new(),
        }
    });
    Ok(pages.collect_vec())
}

pub(crate) fn replace(inner: &Instance, page: &DamagedPage) -> Result<()> {
    inner.check_write()?;
    let (checkpointer, _file_lock) = (&inner.checkpointer, inner.file.lock_file()?);
    inner.pipeline.check_usable()?;
    // The replacement is right only together with the writes so far.
    let records = inner.pipeline.last_published().progress.records;
    inner.pipeline.sync()?;
    let btree = &inner.pipeline.last_published().stored.btree;
    // Its fences widen when a neighbour is emptied.
    let mut ranges = btree.tree()?.damaged_ranges()?.into_iter();
    if let Some(range) = ranges.find(|range| page.is_derived && range.is_same_page(&page.range)) {
        if checkpointer.raft_log.get().is_none() {
            let mark = partial_row(records);
            checkpointer.publish_tree(
                checkpointer.commit(btree, |packed| btree.write_packed(&mark, packed))?,
                btree,
            );
        }
        let rows = page
            .rows
            .iter()
            .map(|(row_key, value)| Row { row_key, value });
        let tree =
            checkpointer.commit(btree, |packed| btree.replace([range.keys()], rows, packed))?;
        checkpointer.publish_tree(tree, btree);
    }
    checkpointer.request_checkpoint();
    checkpointer.start_checkpoint();
    inner.sweeper.start();
    Ok(())
}
