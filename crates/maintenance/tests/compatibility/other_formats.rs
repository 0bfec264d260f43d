//! Tests that the files of another version are refused, and left unchanged.

use std::fs;
use std::path::Path;

use bonsaidb_core::document::Revision;
use bonsaidb_core::internal::support::hex;
use bonsaidb_local::config::Builder;
use bonsaidb_local::{Error, IncrementalBackups, Storage};
use bonsaidb_maintenance::recover_database;
use bonsaidb_store::FORMAT;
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

fn assert_is_not_salvaged(folder: &Path, words: &str) {
    assert_does_not_open(folder, words);
    assert_refused(folder, words, || {
        recover_database(configuration(folder), "Town")
    });
}

fn edit(path: &Path, change: impl FnOnce(&mut [u8])) {
    let mut bytes = fs::read(path).unwrap();
    change(&mut bytes);
    fs::write(path, bytes).unwrap();
}

/// Raising the number is all that it takes to refuse the present folders.
#[test]
fn folders() {
    let folder = unpacked();
    let later = format!("has format {}", FORMAT + 1);
    for storage in ["closed", "crashed"].map(|name| folder.path().join(name)) {
        let file = storage.join("storage-id");
        let text = fs::read_to_string(&file).unwrap();
        // Versions before format 5 refuse the folder unless this file is a number.
        assert!(text.trim().parse::<u64>().is_err());
        for (format, words) in [(FORMAT - 1, "incremental backup"), (FORMAT + 1, &later)] {
            let text = text.replace(&format!("format {FORMAT}"), &format!("format {format}"));
            fs::write(&file, text).unwrap();
            // Salvage takes this for damage, since all other files have the present format.
            assert_does_not_open(&storage, words);
        }
    }
}

#[test]
fn wal_segments() {
    let folder = unpacked();
    let storage = folder.path().join("crashed");
    let segment = contents(&storage)
        .into_keys()
        .rfind(|path| path.starts_with("_log/0"));
    let segment = storage.join(segment.unwrap());
    for format in [2, 99] {
        edit(&segment, |header| {
            header[8] = format;
            let checksum = crc32fast::hash(&header[..92]);
            header[92..96].copy_from_slice(&checksum.to_le_bytes());
        });
        assert_is_not_salvaged(&storage, &format!("has format {format}"));
    }
}

#[test]
fn master_keys() {
    let folder = unpacked();
    let storage = folder.path().join("closed");
    edit(&storage.join("master-keys"), |header| header[8] = 99);
    assert_is_not_salvaged(&storage, "later version");
}

/// Its files resemble those of 0.5, and their names and tokens would be misread.
#[test]
fn full_backups_of_previews() {
    let folder = unpacked();
    let (storage, backup) = (
        open(&folder.path().join("closed")),
        folder.path().join("full"),
    );
    let container = backup.join("khonsulabs.bonsaidb-admin/_admin/_backup");
    fs::create_dir_all(&container).unwrap();
    fs::write(container.join("databases"), "format 2\n").unwrap();
    let catalog = container.with_file_name("bonsaidb.databases");
    fs::create_dir(&catalog).unwrap();
    fs::write(catalog.join("7$1"), "").unwrap();
    assert_refused(&backup, "earlier preview", || storage.restore(&backup));
    assert_refused(&backup, "left unchanged", || storage.backup(&backup));
}

#[test]
fn incremental_backups() {
    let folder = unpacked();
    let at = |name| folder.path().join(name);
    let series = at("incremental/bonsaidb.backups/series");
    let manifest = fs::read_to_string(series.join("backups/000002")).unwrap();
    edit(&series.join("objects").join(manifest), |header| {
        header[8] |= 0x80;
    });
    let backups = IncrementalBackups::new(&open(&at("closed")), at("incremental"));
    assert_refused(&series, "another version", || backups.restore());
    let before = pack(&series);
    assert!(!backups.keep_last(1).unwrap()[0].is_damaged);
    assert!(pack(&series) == before);
}

/// The first byte of each document would be taken for its revision.
#[test]
fn incremental_backups_without_revisions() {
    let folder = unpacked();
    let at = |name| folder.path().join(name);
    let series = at("incremental/bonsaidb.backups/series");
    let backups = IncrementalBackups::new(&open(&at("new")), at("incremental"));
    for has_revisions in [true, false] {
        let manifest = serde_json::json!({
            "number": 3,
            "series": "",
            "storage": "",
            "epoch": 1,
            "is_recorded": false,
            "made_at_ms": 1,
            "databases": [{
                "name": "Town",
                "schema": {"authority": "private", "name": "library"},
                "collections": {},
                "runs": [],
                "has_revisions": has_revisions,
                "is_encrypted": false,
                "counters": [],
                "transaction": 1,
            }],
        })
        .to_string();
        let name = hex::encode(&Revision::new(manifest.as_bytes()).sha256);
        fs::write(
            series.join("objects").join(&name),
            format!("BonsaiBk\0{manifest}"),
        )
        .unwrap();
        fs::write(series.join("backups/000003"), name).unwrap();
        assert_eq!(backups.list().unwrap()[2].is_ok(), has_revisions);
    }
    assert_refused(&series, "another version", || backups.restore());
}
