//! Tests of steps and backups: a restored database runs exactly the steps that its documents have not passed.

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, IncrementalBackups, RestoreOptions};
use tempfile::TempDir;

use super::steps::{Counting, Note, deferred, open, stored, visits};

fn backup(db: &Database) -> TempDir {
    let location = tempfile::tempdir().unwrap();
    db.storage().backup(location.path()).unwrap();
    location
}

#[test]
fn a_restore_runs_the_steps_that_its_backup_lacks() {
    let folder = stored(100);
    let before = backup(&deferred::<Counting>(&folder));
    let after = backup(&open::<Counting>(&folder).unwrap());
    let only = || RestoreOptions::default().only("default");
    for location in [&before, &after] {
        let target = tempfile::tempdir().unwrap();
        let db = open::<Counting>(&target).unwrap();
        let (storage, location) = (db.storage(), location.path());
        for options in [only(), only().replace()] {
            storage.restore_with(location, &options).unwrap();
            assert_eq!(visits(&db), [1; 100]);
        }
        storage
            .restore_with(location, &only().rename("default", "copy"))
            .unwrap();
        assert_eq!(
            visits(&storage.database::<Counting>("copy").unwrap()),
            [1; 100]
        );
    }

    let target = tempfile::tempdir().unwrap();
    let db = open::<Counting>(&target).unwrap();
    Note::default().insert_into(&500, &db).unwrap();
    let refused = db
        .storage()
        .restore_with(before.path(), &only())
        .unwrap_err();
    assert!(refused.to_string().contains("different steps"), "{refused}");
    assert_eq!(visits(&db), [0]);
}

#[test]
fn each_point_in_time_has_the_record_of_its_documents() {
    let (folder, location) = (stored(300), tempfile::tempdir().unwrap());
    let configuration = StorageConfiguration::new(&folder).keep_history(true);
    let db = Database::open::<Counting>(configuration.defer_steps()).unwrap();
    Note::default().push_into(&db).unwrap();
    let first = db.last_transaction_id().unwrap();
    db.wait_for_steps().unwrap();
    let backups = IncrementalBackups::new(&db.storage(), location.path().to_owned());
    backups.add().unwrap();
    let executed = db.list_executed_transactions(first, None).unwrap();
    assert!(executed.len() > 3);
    for one in executed {
        let name = format!("at-{}", one.id);
        backups.restore_until("default", one.id, &name).unwrap();
        let restored = db.storage().database::<Counting>(&name).unwrap();
        restored.wait_for_steps().unwrap();
        assert_eq!(visits(&restored), [1; 301]);
    }
}

/// Regression: the restore deleted the database, and then refused the backup.
#[cfg(feature = "shards")]
#[test]
fn a_backup_that_cannot_be_resharded_replaces_no_database() {
    use bonsaidb_core::schema::Schema;
    use bonsaidb_core::transaction::Steps;
    use bonsaidb_local::Storage;

    #[derive(Schema)]
    #[schema(name = "notes", collections = [Note], steps = narrow)]
    struct Narrowing;
    fn narrow(steps: &mut Steps) {
        steps.each::<Note>("narrow", |note, _| {
            u8::try_from(note.contents.visits)?;
            Ok(())
        });
    }
    fn sharded<S: Schema>(folder: &TempDir, shards: u16) -> Database {
        let configuration = StorageConfiguration::new(folder).defer_steps();
        let storage = Storage::open(configuration.with_schema::<S>().unwrap()).unwrap();
        storage
            .create_sharded_database::<S>("notes", shards, true)
            .unwrap()
    }
    let [source, target] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut notes = vec![Note::default(); 1_000];
    notes[999].visits = 256;
    Note::push_all(notes, &sharded::<Note>(&source, 2)).unwrap();
    let stopped = sharded::<Narrowing>(&source, 2);
    stopped.wait_for_steps().unwrap_err();
    let location = backup(&stopped);
    let options = RestoreOptions::default().only("notes").replace();
    let restore = |db: &Database| db.storage().restore_with(location.path(), &options);

    let db = sharded::<Narrowing>(&target, 3);
    Note::default().push_into(&db).unwrap();
    let refused = restore(&db).unwrap_err();
    assert!(refused.to_string().contains("during a step"), "{refused}");
    assert_eq!(visits(&db), [0]);
    restore(&stopped).unwrap();
}
