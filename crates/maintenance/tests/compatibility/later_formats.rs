//! Tests that the files of a later version are refused, and left unchanged.

use std::fs;
use std::path::Path;

use bonsaidb_local::config::Builder;
use bonsaidb_local::{Error, Storage};
use bonsaidb_maintenance::IncrementalBackups;
use bonsaidb_testkit::golden::{contents, pack};

use super::sample::{configuration, open};
use super::unpacked;

#[track_caller]
fn assert_refused<T>(folder: &Path, words: &str, operation: impl FnOnce() -> Result<T, Error>) {
    let before = pack(folder);
    let error = operation().map(drop).unwrap_err().to_string();
    assert!(error.contains(words), "{error}");
    assert!(pack(folder) == before, "the files have changed");
}

fn assert_does_not_open(folder: &Path, words: &str) {
    assert_refused(folder, words, || Storage::open(configuration(folder)));
    assert_refused(folder, words, || {
        Storage::open(configuration(folder).read_only())
    });
    assert_refused(folder, words, || Storage::recover(configuration(folder)));
}

fn edit(path: &Path, change: impl FnOnce(&mut [u8])) {
    let mut bytes = fs::read(path).unwrap();
    change(&mut bytes);
    fs::write(path, bytes).unwrap();
}

/// A build with a raised format number has closed this storage.
#[test]
fn database_files() {
    assert_does_not_open(unpacked("future").path(), "has format 5");
}

#[test]
fn wal_segments() {
    let folder = unpacked("v11");
    let storage = folder.path().join("crashed");
    let segment = contents(&storage)
        .into_keys()
        .rfind(|path| path.starts_with("_log/0"));
    edit(&storage.join(segment.unwrap()), |header| {
        header[8] = 99;
        let checksum = crc32fast::hash(&header[..92]);
        header[92..96].copy_from_slice(&checksum.to_le_bytes());
    });
    assert_does_not_open(&storage, "has format 99");
}

#[test]
fn master_keys() {
    let folder = unpacked("v11");
    let storage = folder.path().join("closed");
    edit(&storage.join("master-keys"), |header| header[8] = 99);
    assert_does_not_open(&storage, "later version");
}

#[test]
fn full_backups() {
    let folder = unpacked("v11");
    let (storage, backup) = (
        open(&folder.path().join("closed")),
        folder.path().join("full"),
    );
    let list = backup.join("khonsulabs.bonsaidb-admin/_admin/_backup/databases");
    fs::write(list, "format 99\nanything\n").unwrap();
    assert_refused(&backup, "has format 99", || storage.restore(&backup));
    assert_refused(&backup, "has format 99", || storage.backup(&backup));
}

#[test]
fn incremental_backups() {
    let folder = unpacked("v11");
    let at = |name| folder.path().join(name);
    let series = at("incremental/bonsaidb.backups/series");
    let manifest = fs::read_to_string(series.join("backups/000002")).unwrap();
    edit(&series.join("objects").join(manifest), |header| {
        header[8] |= 0x80;
    });
    let backups = IncrementalBackups::new(&open(&at("closed")), at("incremental"));
    assert_refused(&series, "later version", || backups.restore());
    let before = pack(&series);
    assert!(!backups.keep_last(1).unwrap()[0].is_damaged);
    assert!(pack(&series) == before);
}
