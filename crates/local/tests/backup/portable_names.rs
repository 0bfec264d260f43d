//! Tests that no name escapes the folder of a backup, or collides with another one on any file system.

use bonsaidb_core::schema::{Qualified, SchemaName};
use bonsaidb_store::{DiskFolder, Folder};
use bonsaidb_testkit::files::contents;

use super::*;

/// Texts that some file system folds, refuses or interprets, separated by commas.
const HOSTILE: &str = ",bob,Bob,BOB,inc,inc.,inc \
                       ,.,..,/,\\,../../../../out,..\\..\\..\\..\\out,c:,c:\\out,:,bob:x,::$DATA,\
                       nul,NUL,aux.txt,com1,com\u{b9},conin$,con \
                       .x,why?,*,\0,\n,\u{7f},\u{e9},e\u{301},k,\u{212a},ss,\u{df},\u{200d},\
                       longfilename,longfi~1,$,$$,$$426f62,$$new,$$long-,-name,._,._bob,._key._,.\
                       ds_store,.DS_Store";

#[test]
fn a_folder_refuses_names_that_are_paths() {
    let folder = tempfile::tempdir().unwrap();
    let (location, schema) = (folder.path().join("backup"), SchemaName::new("a", "a"));
    for name in ["", ".", "..", "/", "a/b", "../../../../out", "$$new"] {
        for [database, container, name] in [[name, "a", "a"], ["a", name, "a"], ["a", "a", name]] {
            let stored = location.store(&schema, database, container, name, b"x");
            stored.unwrap_err();
            location
                .load(&schema, database, container, name)
                .unwrap_err();
        }
    }
    assert_eq!(folder.path().read_dir().unwrap().count(), 0);
}

/// Regression: on Windows, an id that was a path replaced that file, and `Bob` and `bob` became one document.
#[test]
fn hostile_ids_and_keys_are_restored() {
    let folder = tempfile::tempdir().unwrap();
    let victim = folder.path().join("victim");
    let names = || HOSTILE.split(',').chain(victim.to_str()).zip(0..);
    let storage = in_memory();
    let db = storage.create_database::<Office>("Work", false).unwrap();
    for (name, number) in names() {
        Tag(number).insert_into(name, &db).unwrap();
        db.with_key_namespace(name)
            .set_numeric_key(name, number)
            .execute()
            .unwrap();
    }
    for text in ["AAAAAAAA", "aAAAAAAA"] {
        let id = u64::from_be_bytes(text.as_bytes().try_into().unwrap());
        note(text).insert_into(&id, &db).unwrap();
    }
    let disk = FolderLocation(Arc::new(DiskFolder::new(folder.path().join("backup"))));
    for location in [strict_location(), disk] {
        storage.backup(&location).unwrap();
        storage.backup(&location).unwrap();
        let restored = in_memory();
        restored.restore(&location).unwrap();
        let db = restored.database::<Office>("Work").unwrap();
        assert_eq!(texts(&db), ["AAAAAAAA", "aAAAAAAA"]);
        for (name, number) in names() {
            assert_eq!(Tag::get(name, &db).unwrap().unwrap().contents, Tag(number));
            assert_eq!(
                db.with_key_namespace(name)
                    .get_key(name)
                    .into_u64()
                    .unwrap(),
                Some(number)
            );
        }
    }
    assert_eq!(folder.path().read_dir().unwrap().count(), 1);
}

/// Writes a backup as 0.5 did, restores it, adds `bob`, and makes a backup in the same folder.
fn follow_v05_backup(folder: impl Folder, database: &str, ids: &[&str]) {
    let location = FolderLocation(Arc::new(folder));
    let tags = format!("private.office/{database}/private.tags");
    location.0.create_folder(&tags).unwrap();
    let write = |name, bytes: &[u8]| {
        location
            .0
            .replace_file(&format!("{tags}/{name}"), bytes)
            .unwrap();
    };
    for id in ids {
        write(
            *id,
            &<Tag as SerializedCollection>::serialize(&Tag(1)).unwrap(),
        );
    }
    write(".DS_Store", b"\0\0\0\x01Bud1");
    write("._Bob", b"\0\x05\x16\x07");
    let restore = |expected: &[&str]| {
        let storage = in_memory();
        storage.restore(&location).unwrap();
        let db = storage.database::<Office>(database).unwrap();
        let found = Tag::all(&db).query().unwrap().into_iter();
        assert_eq!(found.map(|tag| tag.header.id).collect::<Vec<_>>(), expected);
        (storage, db)
    };
    let (storage, db) = restore(ids);
    let before = contents(&*location.0);
    Tag(1).insert_into("bob", &db).unwrap();
    storage.backup(&location).unwrap();
    drop(restore(&[ids, &["bob"]].concat()));
    let mut after = contents(&*location.0);
    after.retain(|path, _| !path.starts_with("bonsaidb.backups/"));
    assert_eq!(after, before);
}

#[test]
fn v05_file_names_are_read_and_left_unchanged() {
    let ids = ["BOB", "Bob", "Inc.", &"X".repeat(200), "a?", "a\\b", "aux"];
    for database in ["work", "Work"] {
        // Only Linux can hold these names.
        if cfg!(target_os = "linux") {
            let folder = tempfile::tempdir().unwrap();
            follow_v05_backup(DiskFolder::new(folder.path()), database, &ids);
        }
        follow_v05_backup(StrictFolder::new(MemoryFolder::new()), database, &["Bob"]);
    }
}
