//! Tests that a full backup with lost, changed or mixed files is refused.

use bonsaidb_core::connection::Connection;
use bonsaidb_testkit::files::contents;

use super::*;

const LIST: &str = "khonsulabs.bonsaidb-admin/_admin/_backup/databases";
const NOTES: &str = "private.office/work/private.notes";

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
    assert!(files.len() > 10);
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
    let mix_in = |prefix: &str| {
        for (path, bytes) in earlier.iter().filter(|(path, _)| path.starts_with(prefix)) {
            location.0.replace_file(path, bytes).unwrap();
        }
        restore(&location)
    };
    assert_eq!(mix_in(&format!("{NOTES}/7$2")).unwrap(), ["changed"]);
    let error = mix_in(NOTES).unwrap_err();
    assert!(
        error.contains("`7$1` in `private.notes` of database `work`: it has changed"),
        "{error}"
    );
    assert!(
        mix_in("private.office")
            .unwrap_err()
            .contains("`inventory`")
    );
}

#[test]
fn the_line_unchecked_restores_what_is_left() {
    let (_, location) = backed_up();
    location.0.remove(&format!("{NOTES}/7$1")).unwrap();
    assert!(restore(&location).unwrap_err().contains("`unchecked`"));
    for list in [location.0.read_file(LIST).unwrap().unwrap(), Vec::new()] {
        location
            .0
            .replace_file(LIST, &[&list, &b"unchecked\r\n"[..]].concat())
            .unwrap();
        assert_eq!(restore(&location).unwrap(), ["two"]);
    }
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
