//! The recorded types in backups: a restore refuses what an opening would, and brings the marks back.

use std::path::Path;

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::schema::{Schema, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Error, IncrementalBackups, RestoreOptions, Storage};
use tempfile::TempDir;

use super::new_expiry::{Before, ByFunction};
use super::opening::{AliasedPhone, Nothing, OtherPhone, Phone, Release, Tel};

fn open<S: Schema>(folder: &Path) -> Storage {
    let configuration = StorageConfiguration::new(folder).keep_history(true);
    Storage::open(configuration.with_schema::<S>().unwrap()).unwrap()
}

fn backup_by<C: Release>(shards: u16) -> TempDir {
    let [folder, backup] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let storage = open::<C>(folder.path());
    let db = match shards {
        1 => storage.create_database::<C>("work", false),
        _ => storage.create_sharded_database::<C>("work", shards, false),
    };
    C::push_all([C::default()], &db.unwrap()).unwrap();
    storage.backup(&backup.path().to_owned()).unwrap();
    backup
}

fn restore(storage: &Storage, backup: &TempDir, options: RestoreOptions) -> Result<(), Error> {
    storage.restore_with(&backup.path().to_owned(), &options.only("work"))
}

fn is_refused<S: Schema>(folder: &Path) -> bool {
    let storage = open::<S>(folder);
    let opened = storage.database::<S>("work");
    let counted = opened.and_then(|db| Nothing::all(&db).count());
    counted.is_err_and(|error| error.to_string().contains("#[serde(alias = \"tel\")]"))
}

#[test]
fn documents_that_the_program_would_misread_are_not_restored() {
    fn check<Old: Release, New: Schema>() {
        let folder = tempfile::tempdir().unwrap();
        let storage = open::<New>(folder.path());
        let restored = restore(&storage, &backup_by::<Old>(1), RestoreOptions::default());
        assert!(matches!(restored, Err(Error::IncompatibleType { .. })));
        let databases = storage.list_databases().unwrap();
        assert!(databases.iter().all(|database| database.name != "work"));
    }
    check::<Tel, Phone>();
    check::<Before, ByFunction>();
}

#[test]
fn a_refused_restore_replaces_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open::<Phone>(folder.path());
    let db = storage.create_database::<Phone>("work", false).unwrap();
    Phone::default().push_into(&db).unwrap();
    let options = RestoreOptions::default().replace();
    let restored = restore(&storage, &backup_by::<Tel>(1), options);
    assert!(matches!(restored, Err(Error::IncompatibleType { .. })));
    assert_eq!(Phone::all(&db).count().unwrap(), 1);
}

#[test]
fn the_marks_come_back_into_new_existing_and_sharded_databases() {
    for (shards, exists) in [(1, false), (1, true), (2, false), (2, true)] {
        let folder = tempfile::tempdir().unwrap();
        let storage = open::<AliasedPhone>(folder.path());
        if exists {
            let db = storage.create_database::<AliasedPhone>("work", false);
            let document = AliasedPhone::default();
            document.insert_into(&1_000_000, &db.unwrap()).unwrap();
        }
        let backup = backup_by::<Tel>(shards);
        restore(&storage, &backup, RestoreOptions::default()).unwrap();
        storage.close().unwrap();
        assert!(is_refused::<Phone>(folder.path()), "{shards} {exists}");
    }
}

#[test]
fn an_earlier_state_holds_the_types_that_were_released_since() {
    let [folder, backups] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let add = |storage: &Storage| {
        let repository = IncrementalBackups::new(storage, backups.path().to_owned());
        repository.add().unwrap();
    };
    let storage = open::<Tel>(folder.path());
    let db = storage.create_database::<Tel>("old", false).unwrap();
    add(&storage);
    Tel::default().push_into(&db).unwrap();
    let then = db.last_transaction_id().unwrap().unwrap();
    db.transact(|tx| Tel::delete(&1, tx)).unwrap();
    storage.close().unwrap();

    let storage = open::<AliasedPhone>(folder.path());
    let db = storage.database::<AliasedPhone>("old").unwrap();
    AliasedPhone::default().push_into(&db).unwrap();
    add(&storage);
    let repository = IncrementalBackups::new(&storage, backups.path().to_owned());
    repository.restore_until("old", then, "work").unwrap();
    storage.close().unwrap();
    assert!(is_refused::<Phone>(folder.path()));
    assert!(
        open::<Phone>(folder.path())
            .database::<Phone>("old")
            .is_ok()
    );
}

/// Regression: the restore succeeded, and the program read the values under the former name as absent.
#[test]
fn an_earlier_state_is_refused_if_it_has_a_name_whose_alias_has_gone() {
    let [folder, backups] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let repository = |storage: &_| IncrementalBackups::new(storage, backups.path().to_owned());
    let last = |db: &Database| db.last_transaction_id().unwrap().unwrap();
    let storage = open::<Tel>(folder.path());
    let db = storage.create_database::<Tel>("work", false).unwrap();
    repository(&storage).add().unwrap();
    Tel::default().push_into(&db).unwrap();
    let without_a_value = last(&db);
    Tel::update_fields(&1, &db, |one| one.tel.set("112")).unwrap();
    let before = last(&db);
    storage.close().unwrap();

    let storage = open::<AliasedPhone>(folder.path());
    let db = storage.database::<AliasedPhone>("work").unwrap();
    AliasedPhone::migrate(&db).run().unwrap();
    let after = last(&db);
    storage.close().unwrap();

    let storage = open::<Phone>(folder.path());
    let db = storage.database::<Phone>("work").unwrap();
    Phone::default().push_into(&db).unwrap();
    let repository = repository(&storage);
    repository.add().unwrap();
    let refusal = repository
        .restore_until("work", before, "copy")
        .unwrap_err();
    let text = refusal.to_string();
    assert!(matches!(refusal, Error::IncompatibleType { .. }), "{text}");
    assert!(text.contains("#[serde(alias = \"tel\")]"), "{text}");
    for (transaction, name, count) in [(without_a_value, "first", 0), (after, "copy", 1)] {
        repository.restore_until("work", transaction, name).unwrap();
        let db = storage.database::<Phone>(name).unwrap();
        let found = Phone::find(&db).filter(|one| one.phone.eq("112"));
        assert_eq!(found.count().unwrap(), count);
    }
}

#[test]
fn an_earlier_state_may_have_a_field_that_was_erased_since() {
    let [folder, backups] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let repository = |storage: &_| IncrementalBackups::new(storage, backups.path().to_owned());
    let storage = open::<Tel>(folder.path());
    let db = storage.create_database::<Tel>("work", false).unwrap();
    repository(&storage).add().unwrap();
    let tel = Some("112".to_owned());
    Tel { tel }.push_into(&db).unwrap();
    let before = db.last_transaction_id().unwrap().unwrap();
    storage.close().unwrap();

    let storage = open::<OtherPhone>(folder.path());
    let db = storage.database::<OtherPhone>("work").unwrap();
    OtherPhone::migrate(&db).run().unwrap();
    storage.close().unwrap();

    let storage = open::<Phone>(folder.path());
    storage.database::<Phone>("work").unwrap();
    let repository = repository(&storage);
    repository.add().unwrap();
    repository.restore_until("work", before, "copy").unwrap();
}
