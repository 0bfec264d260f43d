//! Tests of restoring from incremental backups, and of the restores that are rejected.

use bonsaidb_core::admin::{PermissionGroup, User};
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::{Collection, NamedCollection, Schema, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Error, IncrementalBackups, RestoreOptions, Storage};
use serde::{Deserialize, Serialize};

use super::fixtures::{Note, Office, Tag, open};

#[test]
fn a_missing_backup_is_an_error() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let repository = IncrementalBackups::new(&storage, folder.path().join("missing"));
    assert_eq!(repository.list().unwrap(), []);
    assert!(matches!(repository.verify().unwrap_err(), Error::NoBackup));
    assert!(matches!(repository.restore().unwrap_err(), Error::NoBackup));
    repository.add().unwrap();
    storage.restore(&folder.path().join("missing")).unwrap();
    let missing = repository.restore_backup(2, &RestoreOptions::default());
    assert!(matches!(missing.unwrap_err(), Error::Backup(_)));
}

/// Keys of another type would be read as other ids.
#[test]
fn documents_are_not_restored_under_keys_of_another_type() {
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "tags", primary_key = u64)]
    struct Numbered(u64);

    #[derive(Debug, Schema)]
    #[schema(name = "office", collections = [Note, Numbered])]
    struct LaterOffice;

    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    Tag(1).insert_into("12345678", &db).unwrap();
    let backups = folder.path().join("backups");
    IncrementalBackups::new(&storage, backups.clone())
        .add()
        .unwrap();
    let other = StorageConfiguration::new(folder.path().join("other"));
    let other = Storage::open(other.with_schema::<LaterOffice>().unwrap()).unwrap();
    let error = IncrementalBackups::new(&other, backups)
        .restore()
        .unwrap_err();
    assert!(matches!(error, Error::ChangedPrimaryKey { .. }), "{error}");
    assert_eq!(other.list_databases().unwrap().len(), 1);
}

#[test]
fn group_memberships_are_restored() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let user = storage.create_user("mira").unwrap();
    let group = PermissionGroup::named("readers")
        .push_into(&storage.admin())
        .unwrap();
    let backups = folder.path().join("backups");
    let repository = IncrementalBackups::new(&storage, backups.clone());
    repository.add().unwrap();
    storage
        .add_permission_group_to_user(user, group.header.id)
        .unwrap();
    repository.add().unwrap();
    let restored = open(&folder.path().join("other"));
    IncrementalBackups::new(&restored, backups)
        .restore()
        .unwrap();
    let user = User::load("mira", &restored.admin()).unwrap().unwrap();
    assert_eq!(user.contents.groups, [group.header.id]);
}
