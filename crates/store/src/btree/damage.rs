//! The damaged pages that reads and commits have met in one file, and the search for their key ranges.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Mutex;

use super::Tree;
use super::page::{PageRef, is_within};
use crate::error::Result;
use crate::ids::TableId;
use crate::rows::{KeyRange, split_row_key};
use crate::sync::lock;

/// The most pages that are remembered.
const PAGES_MAX: usize = 1_024;

/// The pages by their first block, each with whether it is known to be beyond repair.
#[derive(Default)]
pub(super) struct DamagedPages(Mutex<BTreeMap<u64, (PageRef, bool)>>);

impl DamagedPages {
    /// Returns whether the page is new.
    pub fn add(&self, at: PageRef) -> bool {
        let mut pages = lock(&self.0);
        let is_new =
            pages.len() < PAGES_MAX && pages.get(&at.block).is_none_or(|(known, _)| *known != at);
        if is_new {
            pages.insert(at.block, (at, false));
        }
        is_new
    }
}

/// The row keys of a damaged page, and of all pages below it.
#[derive(Debug)]
pub(crate) struct DamagedRange {
    at: PageRef,
    lower: Option<Vec<u8>>,
    upper: Option<Vec<u8>>,
}

impl DamagedRange {
    pub fn is_same_page(&self, other: &Self) -> bool {
        self.at == other.at
    }

    pub fn keys(&self) -> KeyRange<'_> {
        (
            self.lower
                .as_deref()
                .map_or(Bound::Unbounded, Bound::Excluded),
            self.upper
                .as_deref()
                .map_or(Bound::Unbounded, Bound::Included),
        )
    }

    pub fn contains(&self, row_key: &[u8]) -> bool {
        is_within(row_key, (self.lower.as_deref(), self.upper.as_deref()))
    }

    /// Returns whether a table may have rows in it.
    pub fn touches(&self, table: TableId) -> bool {
        let table_of = |fence: &Option<Vec<u8>>| Some(split_row_key(fence.as_deref()?)?.0);
        table_of(&self.lower).is_none_or(|first| first <= table)
            && table_of(&self.upper).is_none_or(|last| table <= last)
    }
}

impl Tree {
    /// Locates the damaged pages that were met, except for those beyond repair. This must be the newest tree. If there
    /// are any, it reads all branches.
    pub(crate) fn damaged_ranges(&self) -> Result<Vec<DamagedRange>> {
        let (mut wanted, mut found) = (lock(&self.file.damaged.0).clone(), Vec::new());
        wanted.retain(|_, (_, is_final)| !*is_final);
        if wanted.is_empty() {
            return Ok(found);
        }
        self.visit_bottom_up(&mut |at, (lower, upper), _| {
            if wanted.get(&at.block) == Some(&(at, false)) {
                wanted.remove(&at.block);
                let [lower, upper] = [lower, upper].map(|fence| fence.map(<[u8]>::to_vec));
                found.push(DamagedRange { at, lower, upper });
            }
            false
        })?;
        // The others have been replaced.
        lock(&self.file.damaged.0).retain(|block, page| wanted.get(block) != Some(page));
        Ok(found)
    }

    /// Records that a page is beyond repair, so that it is not searched for again.
    pub(crate) fn mark_unrepairable(&self, range: &DamagedRange) {
        lock(&self.file.damaged.0).insert(range.at.block, (range.at, true));
    }

    /// Returns whether any page is beyond repair.
    pub(crate) fn has_unrepairable_page(&self) -> bool {
        lock(&self.file.damaged.0)
            .values()
            .any(|(_, is_final)| *is_final)
    }
}
