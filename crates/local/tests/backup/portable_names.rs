//! Tests that no name escapes the folder of a backup, or collides with another one on any file system.

use std::collections::BTreeMap;

use bonsaidb_core::schema::{Qualified, SchemaName};
use bonsaidb_store::{DiskFolder, Folder};
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::files::contents;
use bonsaidb_testkit::seeds::{effort, with_seeds};

use super::*;

/// Texts that some file system folds, refuses or interprets, separated by commas.
const HOSTILE: &str = ",bob,Bob,BOB,inc,inc.,inc \
                       ,.,..,/,\\,../../../../out,..\\..\\..\\..\\out,c:,c:\\out,:,bob:x,::$DATA,\
                       nul,NUL,aux.txt,com1,com\u{b9},conin$,con \
                       .x,why?,*,\0,\n,\u{7f},\u{e9},e\u{301},k,\u{212a},ss,\u{df},\u{200d},\
                       longfilename,longfi~1,$,$$,$$426f62,$$new,$$long-,-name,._,._bob,._key._,.\
                       ds_store,.DS_Store";

fn hostile_name(random: &mut Random) -> String {
    let texts = HOSTILE.split(',').collect::<Vec<_>>();
    let parts = (0..=random.below(2)).map(|_| match random.below(12) {
        0 => "x".repeat([123, 252][random.below(2)] + random.below(6)),
        _ => texts[random.below(texts.len())].to_owned(),
    });
    parts.collect()
}

#[test]
fn any_names_get_files_of_their_own() {
    with_seeds(effort(2, 20), |seed| {
        let (mut random, location) = (Random::new(seed), strict_location());
        let mut model = BTreeMap::<_, BTreeMap<_, _>>::new();
        for number in 0..=u8::MAX {
            // One part varies at a time, so that similar names meet in one folder.
            let mut names = ["a"; 4].map(str::to_owned);
            names[random.below(4)] = hostile_name(&mut random);
            let [schema, database, container, name] = names;
            let schema = SchemaName::new("a", schema);
            location
                .store(&schema, &database, &container, &name, &[number])
                .unwrap();
            model
                .entry((schema, database, container))
                .or_default()
                .insert(name, number);
        }
        // The strict folder knows neither short names nor all of Unicode's foldings.
        for path in contents(&*location.0).keys() {
            assert!(path.is_ascii() && !path.contains('~'), "{path}");
        }
        let schemas = location.list_schemas().unwrap();
        for ((schema, database, container), objects) in &model {
            assert!(schemas.contains(schema));
            assert!(location.list_databases(schema).unwrap().contains(database));
            let stored = || location.list_stored(schema, database, container).unwrap();
            assert_eq!(stored(), objects.keys().cloned().collect::<Vec<_>>());
            for (name, number) in objects {
                assert_eq!(
                    location.load(schema, database, container, name).unwrap(),
                    [*number]
                );
            }
            location
                .retain(schema, database, container, &|_| false)
                .unwrap();
            assert!(stored().is_empty());
        }
    });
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

/// Writes a backup as 0.5 did, restores it, adds `bob`, and replaces the backup.
fn replace_v05_backup(folder: impl Folder, database: &str, ids: &[&str]) {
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
    Tag(1).insert_into("bob", &db).unwrap();
    storage.backup(&location).unwrap();
    drop(restore(&[ids, &["bob"]].concat()));
    for path in contents(&*location.0).keys() {
        assert_eq!(*path, path.to_lowercase());
    }
    assert_eq!(location.0.list("private.office").unwrap().len(), 1);
}

#[test]
fn v05_file_names_are_read_and_replaced() {
    let ids = ["BOB", "Bob", "Inc.", &"X".repeat(200), "a?", "a\\b", "aux"];
    for database in ["work", "Work"] {
        // Only Linux can hold these names.
        if cfg!(target_os = "linux") {
            let folder = tempfile::tempdir().unwrap();
            replace_v05_backup(DiskFolder::new(folder.path()), database, &ids);
        }
        replace_v05_backup(StrictFolder::new(MemoryFolder::new()), database, &["Bob"]);
    }
}
