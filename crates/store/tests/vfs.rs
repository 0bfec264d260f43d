//! The contract of the virtual file system, on each of its implementations.

use std::io::{self, ErrorKind};

use bonsaidb_store::OpenMode::{Create, CreatePrivate, LockExclusive, LockShared, Read};
use bonsaidb_store::{DiskFolder, EntryKind, FileCursor, Folder, MemoryFolder};
use bonsaidb_testkit::disk::FaultyFolder;
use bonsaidb_testkit::strict::StrictFolder;

fn on_each_folder(test: impl Fn(&dyn Folder)) {
    let root = tempfile::tempdir().unwrap();
    test(&DiskFolder::new(root.path()));
    test(&MemoryFolder::new());
    test(&FaultyFolder::new(0));
    for seed in 0..20 {
        test(&StrictFolder::new(MemoryFolder::new()).with_scanner(seed));
    }
}

fn write_tree(folder: &dyn Folder) {
    folder.create_folder("a/b").unwrap();
    for path in ["a/one", "a/b/two"] {
        folder
            .open(path, CreatePrivate)
            .unwrap()
            .write(0, b"1")
            .unwrap();
    }
    folder.sync_tree("a").unwrap();
}

#[test]
fn only_shared_locks_coexist() {
    on_each_folder(|folder| {
        folder
            .open("lock", LockExclusive)
            .unwrap()
            .write(0, b"id")
            .unwrap();
        for first in [LockShared, LockExclusive] {
            let held = folder.open("lock", first).unwrap();
            held.read(0, &mut [0; 2]).unwrap();
            for second in [LockShared, LockExclusive] {
                let refusal = folder.open("lock", second).err().map(|error| error.kind());
                let is_refused = [first, second].contains(&LockExclusive);
                assert_eq!(refusal, is_refused.then_some(ErrorKind::WouldBlock));
            }
        }
    });
}

#[test]
fn cursors_copy_a_file() {
    let bytes = b"seven..".repeat(5_000);
    on_each_folder(|folder| {
        folder.replace_file("from", &bytes).unwrap();
        folder.replace_file("to", b"old").unwrap();
        let mut from = FileCursor::new(folder.open("from", Read).unwrap());
        folder
            .replace_with("to", |to| io::copy(&mut from, to).map(drop))
            .unwrap();
        assert_eq!(folder.read_file("to").unwrap().unwrap(), bytes);
    });
}

#[test]
fn entries_have_their_kinds() {
    on_each_folder(|folder| {
        write_tree(folder);
        let kinds = ["a", "a/one", "a/one/x"].map(|path| folder.kind(path).unwrap());
        assert_eq!(
            kinds,
            [Some(EntryKind::Folder), Some(EntryKind::File), None]
        );
    });
}

#[test]
fn a_synced_tree_survives_a_loss_of_power() {
    let disk = FaultyFolder::new(0);
    write_tree(&disk);
    for seed in 0..20 {
        assert_eq!(disk.crash_image(seed).content("a/b/two").unwrap(), b"1");
    }
}

#[test]
fn a_path_cannot_leave_its_folder() {
    let root = tempfile::tempdir().unwrap();
    let folder = DiskFolder::new(root.path().join("inner"));
    folder.create_folder("").unwrap();
    let outside = root.path().join("outside");
    for path in ["../outside", "..\\outside", outside.to_str().unwrap()] {
        drop(folder.open(path, Create));
        assert!(!outside.exists(), "{path}");
    }
}

#[test]
fn the_disk_reports_its_free_space() {
    let folder = DiskFolder::new(std::env::temp_dir());
    assert!(folder.free_bytes().unwrap() > Some(0));
}

/// A tmpfs without a limit and some FUSE file systems report no blocks, as `/proc` does. That was taken for a full disk.
#[test]
#[cfg(target_os = "linux")]
fn a_file_system_without_a_size_has_unknown_free_space() {
    assert_eq!(DiskFolder::new("/proc").free_bytes().unwrap(), None);
}
