//! Tests of `tools/read_backup.py`, which shows that `docs/internals/format.md` is enough to read a backup.

use std::fs;
use std::ops::Bound;
use std::path::Path;
use std::process::Command;

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::Qualified;
use bonsaidb_maintenance::inspect::Inspection;
use bonsaidb_testkit::golden::unpack_listing;
use serde_json::{Value, json};

use super::sample::open;
use super::{make, unpacked};

/// Returns the documents that the reader prints, or its error.
fn read(backup: &Path, number: Option<&str>) -> Result<Vec<Value>, String> {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tools/read_backup.py");
    let python = if cfg!(windows) { "python" } else { "python3" };
    let output = Command::new(python)
        .arg(script)
        .arg(backup)
        .args(number)
        .output();
    let output = output.expect("Python is installed");
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    let lines = str::from_utf8(&output.stdout).unwrap().lines();
    Ok(lines.map(|line| line.parse().unwrap()).collect())
}

/// Returns the documents of a storage, as our own code shows them.
fn stored(folder: &Path) -> Vec<Value> {
    let (storage, mut all) = (open(folder), Vec::new());
    for database in storage.list_databases().unwrap() {
        let inspection = Inspection::new(&storage, &database.name).unwrap();
        for collection in inspection.collections().unwrap() {
            for document in inspection
                .documents(&collection.name, Bound::Unbounded, 1_000)
                .unwrap()
            {
                all.push(json!({
                    "database": database.name,
                    "collection": collection.name.encoded(),
                    "id": document.id,
                    "version": document.version,
                    "contents": document.contents.json(),
                }));
            }
        }
    }
    all
}

#[test]
#[cfg_attr(windows, ignore = "Wine has no Python")]
fn it_lists_what_the_storage_has() {
    for (version, folder) in [("golden", unpacked()), ("new", make())] {
        let at = |name| folder.path().join(name);
        open(&at("closed")).backup(&at("single")).unwrap();
        for kind in ["single", "incremental"] {
            let [found, expected] = [read(&at(kind), None).unwrap(), stored(&at("closed"))];
            assert!(
                found.len() == expected.len() && found.len() > 45,
                "{version} {kind}"
            );
            for document in expected {
                assert!(
                    found.contains(&document),
                    "{version} {kind}: {:.999}",
                    document.to_string()
                );
            }
        }
        let first = read(&at("incremental"), Some("1")).unwrap();
        assert!(first.iter().any(|document| document["id"] == 31));
        assert!(
            read(&at("encrypted"), None)
                .unwrap_err()
                .contains("is encrypted")
        );
    }
}

#[test]
#[cfg_attr(windows, ignore = "Wine has no Python")]
fn it_reads_a_backup_of_version_0_5() {
    let folder = tempfile::tempdir().unwrap();
    let listing = include_str!("../../../local/tests/published/backup.txt");
    unpack_listing(listing, folder.path());
    // macOS adds such files on FAT, and they are no documents.
    let catalog = folder
        .path()
        .join("khonsulabs.bonsaidb-admin/_admin/bonsaidb.databases");
    fs::write(catalog.join("._3$1"), b"\0\x05\x16\x07").unwrap();
    let found = read(folder.path(), None).unwrap();
    assert_eq!(
        found.len(),
        listing
            .lines()
            .filter(|line| !line.contains("/_kv/"))
            .count()
    );
    for (name, contents) in [
        ("7$1", json!({"kind": "Plain", "weight": null})),
        ("7$2", json!({"kind": {"With": 5}, "weight": 1.5})),
        ("hello", json!({"text": "\"hello\""})),
    ] {
        assert!(
            found
                .iter()
                .any(|one| one["id"]["$name"] == name && one["contents"] == contents)
        );
    }
}

#[test]
#[cfg_attr(windows, ignore = "Wine has no Python")]
fn it_notices_changed_and_lost_files() {
    let folder = unpacked();
    let backup = folder.path().join("incremental");
    let series = backup.join("bonsaidb.backups/series");
    let name = fs::read_to_string(series.join("backups/000002")).unwrap();
    let manifest = series.join("objects").join(name);
    fs::write(&manifest, "BonsaiBk\0other").unwrap();
    assert!(read(&backup, None).unwrap_err().contains("has changed"));
    fs::remove_file(manifest).unwrap();
    assert!(read(&backup, None).unwrap_err().contains("is missing"));
}
