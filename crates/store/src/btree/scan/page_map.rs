//! A test helper that lists the offset and kind of each page in a B+ tree file, so that corruption tests can target
//! them.

use super::Scan;
use crate::btree::page::{BLOCK_BYTES, BRANCH, Branch, FREE_LIST, PACKED};

/// A page of a file.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PageLocation {
    pub(crate) kind: &'static str,
    pub(crate) offset: usize,
    pub(crate) bytes: usize,
}

impl Scan<'_> {
    /// Returns all live pages.
    pub(crate) fn page_map(&self) -> Vec<PageLocation> {
        let commit = self.commit.unwrap();
        let (mut pending, mut page_map) = (
            vec![commit.root.unwrap(), commit.free_list.unwrap()],
            Vec::new(),
        );
        while let Some(at) = pending.pop() {
            let page = self.read(at.block, at.blocks).unwrap();
            let kind = match page[0] {
                BRANCH => {
                    let branch = Branch::new(&page);
                    pending.extend(
                        (0..=branch.separators)
                            .rev()
                            .map(|index| branch.child(index))
                            .filter(|child| !child.is_empty()),
                    );
                    "branch"
                }
                FREE_LIST => "free list",
                PACKED => "packed",
                _ if crate::btree::leaf::Leaf::new(&page).len == 1 => "long value",
                _ => "leaf",
            };
            page_map.push(PageLocation {
                kind,
                offset: usize::try_from(at.block).unwrap() * BLOCK_BYTES,
                bytes: page.len(),
            });
        }
        page_map
    }
}
