//! Tests of the test kit's simulated disk: which writes survive a power loss.

use std::collections::BTreeSet;

use bonsaidb_store::{Folder, OpenMode};
use bonsaidb_testkit::disk::*;

/// Returns all states that a power loss can leave of a three-sector file with one rewritten sector.
fn found_after_loss(synced: bool) -> BTreeSet<Vec<u8>> {
    (0..400)
        .map(|seed| {
            let folder = FaultyFolder::new(0);
            let file = folder.open("f", OpenMode::Create).unwrap();
            folder.sync("").unwrap();
            file.write(0, &[1; 3 * SECTOR_BYTES]).unwrap();
            file.sync().unwrap();
            file.write(0, &[2; 3 * SECTOR_BYTES]).unwrap();
            file.write(0, &[3; SECTOR_BYTES]).unwrap();
            if synced {
                file.sync().unwrap();
            }
            let content = folder.restart(seed).content("f").unwrap();
            content
                .chunks(SECTOR_BYTES)
                .map(|sector| {
                    assert!(sector.iter().all(|byte| *byte == sector[0]));
                    sector[0]
                })
                .collect()
        })
        .collect()
}

#[test]
fn synced_writes_survive_with_any_subset_of_pending_ones() {
    let synced: Vec<_> = found_after_loss(true).into_iter().collect();
    assert_eq!(synced, [vec![3, 2, 2]]);
    let pending = found_after_loss(false);
    for first in 1..=3 {
        for rest in [[1, 1], [1, 2], [2, 1], [2, 2]] {
            assert!(pending.contains(&[&[first], &rest[..]].concat()));
        }
    }
}

#[test]
fn names_are_durable_only_after_their_folder_is_synced() {
    let found = |synced: bool| -> BTreeSet<Vec<String>> {
        (0..50)
            .map(|seed| {
                let folder = FaultyFolder::new(0);
                folder.open("d/old", OpenMode::Create).unwrap();
                folder.sync("d").unwrap();
                folder.open("d/new", OpenMode::Create).unwrap();
                folder.rename("d/new", "d/old").unwrap();
                if synced {
                    folder.sync("d").unwrap();
                }
                folder.restart(seed).files()
            })
            .collect()
    };
    assert_eq!(found(true).len(), 1);
    assert_eq!(found(false).len(), 2);
}

#[test]
fn a_failed_sync_drops_its_pending_writes() {
    let lost = (0..20).any(|seed| {
        let folder = FaultyFolder::new(seed);
        let file = folder.open("f", OpenMode::Create).unwrap();
        folder.sync("").unwrap();
        file.write(0, &[1; 10]).unwrap();
        folder.set_faults(Faults {
            error_at_call: Some(1),
            ..Faults::default()
        });
        file.sync().unwrap_err();
        file.sync().unwrap();
        folder.restart(seed).content("f").unwrap().is_empty()
    });
    assert!(lost);
}
