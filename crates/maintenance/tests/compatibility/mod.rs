//! Golden-file tests of the promises in `docs/reference/compatibility.md`.
//!
//! The archive has the folders that [`make`] writes.

mod other_formats;
mod python_reader;
mod sample;

use std::fs;
use std::path::Path;

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::document::KeyId;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::config::Builder;
use bonsaidb_local::vault::LocalVaultKeyStorage;
use bonsaidb_local::{IncrementalBackups, RestoreOptions, Storage};
use bonsaidb_testkit::disk::copy_folder;
use bonsaidb_testkit::golden::{archive_path, archives, pack, unpack};
use tempfile::TempDir;

use self::sample::{Library, Loan, check, check_and_use, configuration, fill, open};

const PACKAGE: &str = env!("CARGO_MANIFEST_DIR");

/// Unpacks the archive of the current format.
fn unpacked() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let archive = archive_path(PACKAGE, "library", bonsaidb_store::FORMAT);
    unpack(&fs::read(archive).unwrap(), folder.path());
    folder
}

fn open_encrypted(folder: &Path, keys: &Path) -> Storage {
    let keys = LocalVaultKeyStorage::new(keys).unwrap();
    let configuration = configuration(folder).vault_key_storage(keys);
    Storage::open(configuration.default_encryption_key(KeyId::Master)).unwrap()
}

/// Writes the sample as a closed and a crashed storage, and as a plain and an encrypted backup.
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
        for name in ["incremental", "encrypted"] {
            let storage = match name {
                "encrypted" => open_encrypted(&at(round).join(name), &at("keys")),
                _ => open(&at(round).join(name)),
            };
            let backups = IncrementalBackups::new(&storage, at(name));
            backups.restore().unwrap();
            backups.add().unwrap();
            if name == "incremental" {
                storage.backup(&at(name)).unwrap();
            }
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
fn golden_storages_and_backups_are_read_and_continued() {
    for packed in archives(PACKAGE, "library", || pack(make().path())) {
        let folder = tempfile::tempdir().unwrap();
        unpack(&packed, folder.path());
        check_all(folder.path());
    }
}

#[test]
fn new_storages_and_backups_pass_the_same_checks() {
    check_all(make().path());
}
