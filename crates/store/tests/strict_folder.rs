//! The strict file system enforces each of its rules.

use std::io::{self, ErrorKind};

use bonsaidb_store::OpenMode::{Create, LockExclusive, LockShared, Read, Write};
use bonsaidb_store::{Folder, MemoryFolder};
use bonsaidb_testkit::disk::FaultyFolder;
use bonsaidb_testkit::strict::{Sharing, StrictFolder};

/// Returns a folder with the files `d/a` and `d/b`, and its disk.
fn fixture() -> (StrictFolder, FaultyFolder) {
    let disk = FaultyFolder::new(0);
    disk.create_folder("d").unwrap();
    disk.set_content("d/a", vec![1]);
    disk.set_content("d/b", vec![2]);
    (StrictFolder::new(disk.clone()).without_retries(), disk)
}

#[track_caller]
fn assert_busy<T>(result: io::Result<T>) {
    assert_eq!(
        result.map(drop).unwrap_err().kind(),
        ErrorKind::ResourceBusy
    );
}

#[test]
fn locks_are_mandatory() {
    let (folder, _) = fixture();
    let other = folder.open("d/a", Write).unwrap();
    for mode in [LockShared, LockExclusive] {
        let lock = folder.open("d/a", mode).unwrap();
        lock.read(0, &mut [0]).unwrap();
        assert_eq!(other.read(0, &mut [0]).is_ok(), mode == LockShared);
        assert_busy(other.write(0, &[0]));
        assert_busy(folder.remove("d/a"));
    }
    other.write(0, &[0]).unwrap();
}

#[test]
fn names_are_folded_and_keep_their_first_spelling() {
    let (folder, disk) = fixture();
    for path in ["D/A", "D/\u{c9}", "d/e\u{301}"] {
        folder.open(path, Create).unwrap();
    }
    assert_eq!(disk.files(), ["d/a", "d/b", "d/\u{c9}"]);
}

#[test]
fn the_names_that_windows_forbids_are_refused() {
    let (folder, _) = fixture();
    for path in [
        "nul",
        "d/Com1.txt",
        "aux/a",
        "a.",
        "a ",
        "a?",
        "a:b",
        "a\\b",
        "../a",
        "/a",
    ] {
        let results = [
            folder.open(path, Create).map(drop),
            folder.create_folder(path),
            folder.rename("d/a", path),
        ];
        for result in results {
            assert_eq!(result.unwrap_err().kind(), ErrorKind::InvalidFilename);
        }
    }
}

#[test]
fn an_open_file_can_be_renamed_but_not_replaced() {
    let (folder, _) = fixture();
    let file = folder.open("d/a", Read).unwrap();
    assert_busy(folder.rename("d/b", "d/a"));
    assert_busy(folder.open("d/a", Create));
    assert_busy(folder.rename("d", "e"));
    folder.rename("d/a", "d/c").unwrap();
    assert_busy(folder.rename("d/b", "d/c"));
    drop(file);
    folder.rename("d/b", "d/c").unwrap();
}

#[test]
fn a_delete_waits_for_the_last_handle() {
    let (folder, disk) = fixture();
    let file = folder.open("d/a", Read).unwrap();
    folder.remove("d/a").unwrap();
    folder.remove("d/b").unwrap();
    folder.sync("d").unwrap();
    file.read(0, &mut [0]).unwrap();
    assert_eq!(folder.list("d").unwrap(), ["a"]);
    assert_eq!(disk.crash_image(0).files(), ["d/a"]);
    assert_busy(folder.open("d/a", Read));
    assert_busy(folder.open("d/a", Create));
    assert_busy(folder.remove("d/a"));
    folder.remove_folder("d").unwrap_err();
    drop(file);
    folder.remove_folder("d").unwrap();
}

#[test]
fn a_foreign_handle_refuses_what_it_does_not_share() {
    for sharing in [Sharing::Read, Sharing::ReadWrite, Sharing::All] {
        let (folder, _) = fixture();
        let _hold = folder.hold_sharing("d/a", sharing);
        folder.open("d/a", Read).unwrap();
        assert_eq!(folder.open("d/a", Write).is_ok(), sharing != Sharing::Read);
        assert_eq!(folder.rename("d/a", "d/c").is_ok(), sharing == Sharing::All);
    }
}

#[test]
fn the_scanner_follows_its_seed_and_retries_outlast_it() {
    let scanned = |seed| StrictFolder::new(MemoryFolder::new()).with_scanner(seed);
    let failures = |folder: &dyn Folder| {
        (0..50)
            .filter(|_| folder.replace_file("a", b"1").is_err())
            .collect::<Vec<_>>()
    };
    let [first, again, other] = [1, 1, 2].map(|seed| failures(&scanned(seed).without_retries()));
    assert!(!first.is_empty() && first == again && first != other);
    assert!(failures(&scanned(1)).is_empty());
}

#[test]
fn a_file_needs_its_folder_and_a_sync_needs_write_access() {
    let (folder, _) = fixture();
    assert_eq!(
        folder.open("e/a", Create).unwrap_err().kind(),
        ErrorKind::NotFound
    );
    folder.open("d/a", Read).unwrap().sync().unwrap_err();
}
