//! Tests that incremental backups of an encrypted storage are encrypted, and need its vault key.

use std::fs;

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::document::KeyId;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::config::Builder;
use bonsaidb_local::vault::{self, LocalVaultKeyStorage};
use bonsaidb_local::{Error, IncrementalBackups, RestoreOptions, Storage};
use bonsaidb_store::DiskFolder;
use bonsaidb_testkit::files::files_with;

use super::contents::{contents, everything};
use super::fixtures::{Office, configuration, note};
use super::locations::path_of;
use crate::memory_location::MemoryLocation;

#[test]
fn backups_of_encrypted_storages_are_encrypted_by_default() {
    let folder = tempfile::tempdir().unwrap();
    let open = |name: &str, keys: Option<&str>| {
        let configuration = configuration(&folder.path().join(name));
        let configuration = configuration.default_encryption_key(KeyId::Master);
        Storage::open(match keys {
            Some(keys) => {
                let keys = LocalVaultKeyStorage::new(folder.path().join(keys)).unwrap();
                configuration.vault_key_storage(keys)
            }
            None => configuration,
        })
        .unwrap()
    };
    let is_readable = |backups: &MemoryLocation| {
        let objects = backups.objects.lock().unwrap();
        let mut bytes = objects.values().flat_map(|object| object.windows(8));
        bytes.any(|bytes| bytes == b"a secret" || bytes == b"notebook")
    };
    let storage = open("one", Some("keys"));
    let db = storage
        .create_database::<Office>("notebook", false)
        .unwrap();
    note("a secret").push_into(&db).unwrap();
    let backups = MemoryLocation::default();
    let repository = IncrementalBackups::new(&storage, backups.clone());
    let first = repository.add().unwrap();
    note("a secret, too").push_into(&db).unwrap();
    repository.add().unwrap();
    assert_eq!(repository.verify().unwrap(), []);
    assert!(!is_readable(&backups));

    let restored = open("other", Some("keys"));
    IncrementalBackups::new(&restored, backups.clone())
        .restore()
        .unwrap();
    assert_eq!(everything(&restored), everything(&storage));
    // The restored storage encrypts new backups under its own vault key.
    IncrementalBackups::new(&restored, backups.clone())
        .add()
        .unwrap();
    assert_eq!(repository.verify().unwrap(), []);

    let outsider = open("outsider", Some("other keys"));
    let error = IncrementalBackups::new(&outsider, backups.clone())
        .restore()
        .unwrap_err();
    assert!(error.to_string().contains("vault key"), "{error}");

    // Earlier backups stay readable with another key.
    restored.change_vault_key().unwrap();
    let repository = IncrementalBackups::new(&restored, backups.clone());
    assert!(repository.add().unwrap().number > first.number);
    assert_eq!(repository.verify().unwrap(), []);
    assert!(!is_readable(&backups));

    let plain = MemoryLocation::default();
    IncrementalBackups::new(&storage, plain.clone())
        .plain()
        .add()
        .unwrap();
    assert!(is_readable(&plain));
    IncrementalBackups::new(&outsider, plain).restore().unwrap();

    // A vault key in the storage's folder would be lost with it.
    let beside = open("beside", None);
    beside.create_database::<Office>("work", false).unwrap();
    let error = IncrementalBackups::new(&beside, MemoryLocation::default())
        .add()
        .unwrap_err();
    assert!(
        matches!(error, Error::Vault(vault::Error::VaultKeyInDataFolder)),
        "{error}"
    );
}

/// Regression: one unreadable key made all backups unreadable.
#[cfg(unix)]
#[test]
fn an_unreadable_key_affects_only_its_backups() {
    let folder = tempfile::tempdir().unwrap();
    let open = |name: &str| {
        let keys = LocalVaultKeyStorage::new(folder.path().join("keys")).unwrap();
        let configuration = configuration(&folder.path().join(name)).vault_key_storage(keys);
        Storage::open(configuration.default_encryption_key(KeyId::Master)).unwrap()
    };
    let storage = open("one");
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("text").push_into(&db).unwrap();
    let backups = folder.path().join("backups");
    let repository = IncrementalBackups::new(&storage, backups.clone());
    repository.add().unwrap();
    storage.change_vault_key().unwrap();
    repository.add().unwrap();
    let key = path_of(&backups, "keys", "000001");
    fs::remove_file(&key).unwrap();
    std::os::unix::fs::symlink("nowhere", &key).unwrap();

    let listed = repository.list().unwrap();
    let unreadable = listed[0].clone().unwrap_err();
    assert!(
        !unreadable.is_damaged && unreadable.detail.contains("key `000001`"),
        "{unreadable}"
    );
    assert!(listed[1].is_ok());
    assert_eq!(repository.verify().unwrap(), [unreadable]);
    let restored = open("other");
    IncrementalBackups::new(&restored, backups)
        .restore()
        .unwrap();
    assert_eq!(everything(&restored), everything(&storage));
}

/// Unencrypted objects are not reused, even for a database that has become unreadable.
#[test]
fn a_lost_database_of_a_plain_backup_is_encrypted_in_the_next_one() {
    let folder = tempfile::tempdir().unwrap();
    let open = || {
        let keys = LocalVaultKeyStorage::new(folder.path().join("keys")).unwrap();
        let configuration = configuration(&folder.path().join("one")).vault_key_storage(keys);
        Storage::open(configuration.default_encryption_key(KeyId::Master)).unwrap()
    };
    let storage = open();
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("text").push_into(&db).unwrap();
    let expected = contents(&db);
    let backups = folder.path().join("backups");
    IncrementalBackups::new(&storage, backups.clone())
        .plain()
        .add()
        .unwrap();
    drop(db);
    storage.close().unwrap();
    fs::remove_file(folder.path().join("one/work/data.btree")).unwrap();

    let storage = open();
    let repository = IncrementalBackups::new(&storage, backups.clone());
    let error = repository.add().unwrap_err();
    assert!(
        matches!(error, Error::IncompleteBackup { count: 1, .. }),
        "{error}"
    );
    assert_eq!(repository.keep_last(1).unwrap(), []);
    for object in fs::read_dir(path_of(&backups, "objects", "")).unwrap() {
        let object = fs::read(object.unwrap().path()).unwrap();
        assert_eq!(object[8] & 2, 2, "it is not encrypted");
    }
    storage.delete_database("work").unwrap();
    let options = RestoreOptions::default().only("work");
    let error = repository.restore_backup(2, &options).unwrap_err();
    assert!(matches!(error, Error::IncompleteBackup { .. }), "{error}");
    assert_eq!(
        contents(&storage.database::<Office>("work").unwrap()),
        expected
    );
}

#[test]
fn a_storage_configured_for_encryption_has_no_plain_backups() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = configuration(&folder.path().join("one"));
    let storage = Storage::open(configuration.clone()).unwrap();
    storage.create_database::<Office>("work", false).unwrap();
    storage.close().unwrap();
    // Databases are encrypted when they are opened, here by the backup.
    let configuration = configuration.default_encryption_key(KeyId::Master);
    let storage = Storage::open(configuration).unwrap();
    let repository = IncrementalBackups::new(&storage, folder.path().join("backups"));
    let error = repository.add().unwrap_err().to_string();
    assert!(error.contains("vault_key_storage"), "{error}");
    assert_eq!(repository.list().unwrap(), []);
}

#[test]
fn a_restored_database_is_encrypted_whatever_the_configuration_says() {
    const SECRET: &str = "0-secret-0";

    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let with_keys = |name| {
        configuration(&path(name))
            .vault_key_storage(LocalVaultKeyStorage::new(path("keys")).unwrap())
    };
    let storage =
        Storage::open(with_keys("original").default_encryption_key(KeyId::Master)).unwrap();
    let db = storage.create_database::<Office>("work", false).unwrap();
    for count in 0..30 {
        note(SECRET.repeat(count * 300 + 1)).push_into(&db).unwrap();
    }
    db.set_key(SECRET, &SECRET).execute().unwrap();
    IncrementalBackups::new(&storage, path("backups"))
        .add()
        .unwrap();
    for (name, exists) in [("new", false), ("existing", true)] {
        let restored = Storage::open(with_keys(name)).unwrap();
        if exists {
            restored.create_database::<Office>("work", false).unwrap();
        }
        let only = RestoreOptions::default().only("work");
        IncrementalBackups::new(&restored, path("backups"))
            .restore_backup(1, &only)
            .unwrap();
        assert_eq!(everything(&restored)["work"], contents(&db));
        restored.close().unwrap();
        let readable = files_with(&DiskFolder::new(path(name)), SECRET);
        assert_eq!(readable, [""; 0], "{name}");
    }
}
