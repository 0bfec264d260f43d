//! Tests that a backup with lost, changed or mixed files is refused.

use bonsaidb_core::connection::Connection;
use bonsaidb_testkit::files::contents;

use super::*;

const REFERENCES: &str = "bonsaidb.backups/series/backups";

fn backed_up() -> (Database, FolderLocation) {
    let db = in_memory()
        .create_database::<Office>("work", false)
        .unwrap();
    Note::push_all([note("one"), note("two")], &db).unwrap();
    Tag(1).insert_into(&"long".repeat(99), &db).unwrap();
    db.set_key("key", &1).execute().unwrap();
    let location = strict_location();
    db.storage().backup(&location).unwrap();
    (db, location)
}

fn restore(location: &FolderLocation) -> Result<Vec<String>, String> {
    let storage = in_memory();
    let restored = storage.restore(location);
    let db = storage.database::<Office>("work");
    assert_eq!(restored.is_ok(), db.is_ok());
    restored
        .map(|()| texts(&db.unwrap()))
        .map_err(|error| error.to_string())
}

#[test]
fn every_lost_or_truncated_file_is_noticed() {
    let (_, location) = backed_up();
    let files = contents(&*location.0);
    assert!(files.len() > 5);
    for (path, bytes) in files {
        location.0.remove(&path).unwrap();
        restore(&location).expect_err(&path);
        location
            .0
            .replace_file(&path, &bytes[..bytes.len() - 2])
            .unwrap();
        restore(&location).expect_err(&path);
        location.0.replace_file(&path, &bytes).unwrap();
    }
    assert_eq!(restore(&location).unwrap(), ["one", "two"]);
}

#[test]
fn files_of_an_earlier_backup_are_refused_or_skipped() {
    let (db, location) = backed_up();
    let earlier = contents(&*location.0);
    note("changed").overwrite_into(&1, &db).unwrap();
    Note::get(&2, &db).unwrap().unwrap().delete(&db).unwrap();
    db.storage().backup(&location).unwrap();
    for (path, bytes) in &earlier {
        location.0.replace_file(path, bytes).unwrap();
    }
    assert_eq!(restore(&location).unwrap(), ["changed"]);
    let [first, second] = ["000001", "000002"].map(|name| format!("{REFERENCES}/{name}"));
    location.0.replace_file(&second, &earlier[&first]).unwrap();
    let error = restore(&location).unwrap_err();
    assert!(
        error.contains("backup 2") && error.contains("damaged"),
        "{error}"
    );
}

#[test]
fn another_type_of_ids_is_refused() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes", primary_key = i64)]
    struct Signed;

    #[derive(Debug, Schema)]
    #[schema(name = "office", collections = [Signed])]
    struct Changed;

    let configuration = StorageConfiguration::default().memory_only();
    let storage = Storage::open(configuration.with_schema::<Changed>().unwrap()).unwrap();
    let error = storage.restore(&backed_up().1).unwrap_err();
    assert!(matches!(error, Error::ChangedPrimaryKey { .. }), "{error}");
}
