//! A test that the scan for salvaging a corrupt B+ tree terminates on a crafted file whose pages share their children.

use super::*;
use crate::btree::page::offset_of;
use crate::fs::{Folder, MemoryFolder, OpenMode};

/// The pages have valid checksums and share their children, which gives 100^20 paths.
#[test]
fn shared_child_pages_are_visited_once() {
    let file = MemoryFolder::new().open("f", OpenMode::Create).unwrap();
    let (mut page, mut root) = (Vec::new(), None);
    Leaf::write(
        &[(b"a", crate::rows::checksum(b"a", b"c"), b"b")],
        &mut page,
    );
    for block in 1..=21 {
        let at = *root.insert(PageRef {
            block,
            blocks: 1,
            checksum: checksum(&page),
        });
        page.resize(BLOCK_BYTES, 0);
        file.write(offset_of(block), &std::mem::take(&mut page))
            .unwrap();
        Branch::write(
            &(1..=100).map(|key| (at, vec![key])).collect::<Vec<_>>(),
            &mut page,
        );
    }
    file.write(
        0,
        &Header::new()
            .with_spare(&Commit {
                root,
                ..Commit::default()
            })
            .flipped()
            .0,
    )
    .unwrap();

    let scan = Scan::new(&*file, 0).unwrap();
    let (mut damaged, mut lost) = (0, 0);
    let take = &mut |found: Finding<'_>| {
        match found {
            Finding::Row(..) => panic!("there is none"),
            Finding::Damaged(key) => damaged += usize::from(key == b"a"),
            Finding::Lost(..) => lost += 1,
        }
        Ok::<_, ()>(())
    };
    scan.rows(take).unwrap();
    assert_eq!(damaged, 1);
    assert!(lost > 0);
}
