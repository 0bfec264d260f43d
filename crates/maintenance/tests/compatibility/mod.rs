//! Golden-file tests of the promises in `docs/reference/compatibility.md`. Older storages are in `bonsaidb-local`.
//!
//! Each version has one archive, with the folders that [`make`] writes. This command adds that of the current build:
//!
//! ```sh
//! BONSAIDB_GOLDEN=vN cargo test -p bonsaidb-maintenance compatibility::the_current_format
//! ```

mod later_formats;
mod python_reader;
mod sample;

use std::fs;
use std::path::{Path, PathBuf};

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::document::KeyId;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::config::Builder;
use bonsaidb_local::vault::LocalVaultKeyStorage;
use bonsaidb_local::{RestoreOptions, Storage};
use bonsaidb_maintenance::IncrementalBackups;
use bonsaidb_testkit::disk::copy_folder;
use bonsaidb_testkit::golden::{pack, unpack};
use tempfile::TempDir;

use self::sample::{Library, Loan, check, check_and_use, configuration, fill, open};

/// The versions that have archives. The full backup of `v10` has neither checksums nor portable file names.
const VERSIONS: [&str; 2] = ["v10", "v11"];

fn archive(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/golden/{name}.golden"))
}

fn unpacked(name: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    unpack(&fs::read(archive(name)).unwrap(), folder.path());
    folder
}

fn open_encrypted(folder: &Path, keys: &Path) -> Storage {
    let keys = LocalVaultKeyStorage::new(keys).unwrap();
    let configuration = configuration(folder).vault_key_storage(keys);
    Storage::open(configuration.default_encryption_key(KeyId::Master)).unwrap()
}

/// Writes the sample as a closed and a crashed storage, and as a full, an incremental and an encrypted backup.
fn make() -> TempDir {
    let (folder, scratch) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let at = |name| folder.path().join(name);
    let fill_and_back_up = |storage: &Storage, name| {
        let backups = IncrementalBackups::new(storage, at(name));
        fill(storage, || drop(backups.add().unwrap()));
        backups.add().unwrap();
    };
    fill_and_back_up(&open_encrypted(scratch.path(), &at("keys")), "encrypted");
    let storage = open(&at("closed"));
    fill_and_back_up(&storage, "incremental");
    storage.backup(&at("full")).unwrap();
    copy_folder(&at("closed"), &at("crashed")).unwrap();
    storage.close().unwrap();
    folder
}

fn check_all(folder: &Path) {
    let at = |name: &str| folder.join(name);
    for name in ["closed", "crashed"] {
        let before = pack(&at(name));
        check(&Storage::open(configuration(&at(name)).read_only()).unwrap());
        assert!(pack(&at(name)) == before, "reading has changed `{name}`");
        check_and_use(&open(&at(name)));
    }
    // The second round restores what the first has added to the old backups.
    for round in ["first", "second"] {
        let storage = open(&at(round).join("full"));
        storage.restore(&at("full")).unwrap();
        storage.backup(&at("full")).unwrap();
        check_and_use(&storage);
        for name in ["incremental", "encrypted"] {
            let storage = match name {
                "encrypted" => open_encrypted(&at(round).join(name), &at("keys")),
                _ => open(&at(round).join(name)),
            };
            let backups = IncrementalBackups::new(&storage, at(name));
            backups.restore().unwrap();
            backups.add().unwrap();
            assert!(backups.verify().unwrap().is_empty());
            check_and_use(&storage);
            let options = RestoreOptions::default()
                .only("Town")
                .rename("Town", "halfway");
            backups.restore_backup(1, &options).unwrap();
            let halfway = storage.database::<Library>("halfway").unwrap();
            assert_eq!(Loan::all(&halfway).count().unwrap(), 31);
        }
    }
}

#[test]
fn storages_and_backups_of_every_version_are_read_and_continued() {
    for version in VERSIONS {
        eprintln!("{version}");
        check_all(unpacked(version).path());
    }
}

#[test]
fn the_current_format_has_the_expected_contents() {
    let folder = make();
    let packed = pack(folder.path());
    check_all(folder.path());
    if let Ok(version) = std::env::var("BONSAIDB_GOLDEN") {
        assert!(
            !archive(&version).exists(),
            "a golden file is never changed"
        );
        fs::write(archive(&version), packed).unwrap();
    }
}

/// A file system that ignores case drops one of two files. Format 1 shows that only for an updated document.
#[test]
fn a_full_backup_of_format_1_that_has_lost_an_updated_document_is_refused() {
    let folder = unpacked("v10");
    let at = |name| folder.path().join(name);
    fs::remove_file(at("full/private.library/Town/private.loans/7$1")).unwrap();
    let error = open(&at("new")).restore(&at("full")).unwrap_err();
    assert!(error.to_string().contains("it is missing"), "{error}");
}
