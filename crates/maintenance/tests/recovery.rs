//! Tests of salvaging a corrupt database file: the result opens, verifies, and has no wrong data.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bonsaidb_core::connection::{ChangesError, Connection, StorageConnection};
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, ReduceResult, SerializedCollection, View, ViewMapResult,
    ViewMappedValue, ViewSchema,
};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Error, IncrementalBackups, Storage};
use bonsaidb_maintenance::RecoveredDatabase;
use bonsaidb_store::{DiskFolder, Error as StoreError, Options, Plan, Read, Scope, Store};
use bonsaidb_testkit::disk::{Random, copy_folder};
use bonsaidb_testkit::seeds::with_seeds;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

const COUNT: u64 = 1_500;
const KEYS: u64 = 200;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes", views = [ByLength, ByLengthAtOnce])]
struct Note(String);

macro_rules! lengths {
    ($view:ident, $name:literal, $policy:ident) => {
        #[derive(Clone, Debug, View, ViewSchema)]
        #[view(collection = Note, key = u64, value = u64, name = $name)]
        #[view_schema(policy = $policy)]
        struct $view;

        impl CollectionMapReduce for $view {
            fn map<'doc>(&self, note: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
                let length = note.contents.0.len() as u64;
                note.header.emit_key_and_value(length, 1)
            }

            fn reduce(&self, counts: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
                Ok(counts.iter().map(|count| count.value).sum())
            }
        }
    };
}

lengths!(ByLength, "by-length", Lazy);
lengths!(ByLengthAtOnce, "by-length-at-once", Eager);

fn configuration(folder: &Path) -> StorageConfiguration {
    let configuration = StorageConfiguration::new(folder);
    configuration.with_schema::<Note>().unwrap()
}

fn note(id: u64, revision: u32) -> Note {
    let length = if id % 300 == 7 { 5_000 } else { 20 };
    Note(format!("note {id}, revision {revision} ").repeat(length))
}

fn fill(db: &Database) {
    Note::push_all((1..=COUNT).map(|id| note(id, 0)), db).unwrap();
    for id in (1..=COUNT).step_by(5) {
        let mut found = Note::get(&id, db).unwrap().unwrap();
        if id % 2 == 0 {
            found.delete(db).unwrap();
        } else {
            found.contents = note(id, 1);
            found.update(db).unwrap();
        }
    }
    db.view::<ByLength>().reduce().unwrap();
    let year = SystemTime::now() + Duration::from_secs(365 * 24 * 3_600);
    for key in 0..KEYS {
        let set = db.set_numeric_key(key.to_string(), key);
        set.expire_at(year).execute().unwrap();
    }
    db.compact_key_value_store().unwrap();
}

fn notes(db: &Database) -> BTreeMap<u64, Note> {
    let notes = Note::all(db).query().unwrap().into_iter();
    notes.map(|note| (note.header.id, note.contents)).collect()
}

/// Returns a closed storage with one database, and its contents.
fn filled() -> (TempDir, BTreeMap<u64, Note>) {
    filled_with(configuration)
}

fn filled_with(
    configuration: impl Fn(&Path) -> StorageConfiguration,
) -> (TempDir, BTreeMap<u64, Note>) {
    let folder = tempfile::tempdir().unwrap();
    let storage = Storage::open(configuration(folder.path())).unwrap();
    let db = storage.create_database::<Note>("diary", false).unwrap();
    fill(&db);
    let notes = notes(&db);
    storage.create_user("ada").unwrap();
    storage.close().unwrap();
    (folder, notes)
}

fn damage(file: &Path, damage: impl FnOnce(&mut [u8])) {
    let mut bytes = fs::read(file).unwrap();
    damage(&mut bytes);
    fs::write(file, bytes).unwrap();
}

/// Changes a letter of a note, wherever it is in the file.
fn damage_note(file: &Path, id: u64) {
    damage(file, |bytes| {
        let text = format!("note {id}, revision 0");
        let offsets = bytes.windows(text.len()).enumerate();
        let offsets = offsets.filter(|(_, found)| *found == text.as_bytes());
        for place in offsets.map(|(place, _)| place).collect::<Vec<_>>() {
            bytes[place] = b'N';
        }
    });
}

/// Recovers the database, and compares it with its original contents.
fn recover(folder: &Path, expected: &BTreeMap<u64, Note>) -> RecoveredDatabase {
    let recovered = bonsaidb_maintenance::recover_database(configuration(folder), "diary").unwrap();
    eprintln!("{recovered}");
    let storage = Storage::open(configuration(folder)).unwrap();
    let db = storage.database::<Note>("diary").unwrap();
    assert_eq!(storage.verify().unwrap(), []);
    let found = notes(&db);
    for (id, note) in &found {
        assert!(
            recovered.is_uncertain || expected.get(id) == Some(note),
            "{id}"
        );
    }
    let collection = &recovered.collections[0];
    assert_eq!(collection.documents, found.len() as u64);
    let lost = expected.keys().filter(|id| !found.contains_key(id));
    if collection.gaps.is_empty() {
        assert!(lost.count() as u64 <= collection.lost_count);
    }
    assert_eq!(db.view::<ByLength>().reduce().unwrap(), found.len() as u64);
    let at_once = db.view::<ByLengthAtOnce>().reduce().unwrap();
    assert_eq!(at_once, found.len() as u64);
    for key in 0..KEYS {
        let value = db.get_key(key.to_string()).into_u64().unwrap();
        assert!(value.is_none_or(|value| value == key));
    }
    let new = Note("new".to_owned()).push_into(&db).unwrap();
    assert!(found.keys().all(|id| *id < new.header.id));
    new.delete(&db).unwrap();
    recovered
}

/// Returns the oldest transaction in the log.
fn first_executed(folder: &Path) -> u64 {
    let storage = Storage::open(configuration(folder)).unwrap();
    first_executed_in(&storage.database::<Note>("diary").unwrap())
}

fn first_executed_in(db: &Database) -> u64 {
    db.list_executed_transactions(None, Some(1)).unwrap()[0].id
}

#[test]
fn an_intact_file_loses_no_documents() {
    let (folder, expected) = filled();
    let first = first_executed(folder.path());
    for damaged in [0..0, 0..4_096, 0..64, 64..192, 192..320] {
        let copied = tempfile::tempdir().unwrap();
        copy_folder(folder.path(), copied.path()).unwrap();
        let file = copied.path().join("diary/data.btree");
        damage(&file, |bytes| bytes[damaged.clone()].fill(0x55));
        let recovered = recover(copied.path(), &expected);
        assert!(!recovered.is_uncertain);
        let collection = &recovered.collections[0];
        assert_eq!(collection.documents, expected.len() as u64, "{damaged:?}");
        assert_eq!((collection.lost_count, recovered.keys), (0, KEYS));
        assert_eq!((collection.gaps.len(), recovered.orphaned_rows), (0, 0));
        assert!(recovered.damaged_file.ends_with("diary/data.btree.damaged"));
        assert_eq!(first_executed(copied.path()), first);
    }
}

/// The pages of a file with its format and the names of its collections.
fn pages_with_names(file: &Path) -> Vec<Vec<u8>> {
    let (bytes, key) = (fs::read(file).unwrap(), b"\0\0\0\0format");
    let has_names = |page: &&[u8]| page.windows(key.len()).any(|found| found == key);
    let pages = bytes.chunks(4_096).filter(has_names);
    pages.map(<[u8]>::to_vec).collect()
}

/// Without the collection names, recovery may fail. It must then leave the file unchanged.
fn recover_without_names(folder: &Path, file: &Path) {
    let damaged = fs::read(file).unwrap();
    match bonsaidb_maintenance::recover_database(configuration(folder), "diary") {
        Ok(_) => {
            let storage = Storage::open(configuration(folder)).unwrap();
            assert_eq!(storage.verify().unwrap(), []);
        }
        Err(Error::Store(StoreError::Lost { .. })) => assert!(fs::read(file).unwrap() == damaged),
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn random_damage_loses_only_the_damaged_data() {
    let (folder, expected) = filled();
    let names = pages_with_names(&folder.path().join("diary/data.btree"));
    with_seeds(2, |seed| {
        let mut random = Random::new(seed);
        let copied = tempfile::tempdir().unwrap();
        copy_folder(folder.path(), copied.path()).unwrap();
        let file = copied.path().join("diary/data.btree");
        damage(&file, |bytes| {
            for _ in 0..=random.below(3) {
                let start = random.below(bytes.len());
                let end = bytes.len().min(start + 1 + random.below(20_000));
                let with = u8::try_from(random.below(256)).unwrap();
                bytes[start..end].fill(with);
            }
        });
        eprintln!("seed {seed}");
        if pages_with_names(&file) != names {
            return recover_without_names(copied.path(), &file);
        }
        let recovered = recover(copied.path(), &expected);
        let saved = recovered.collections[0].documents;
        assert!(saved * 10 > expected.len() as u64 * 8, "{saved}");
    });
}

/// The key of an encrypted file is in two places, 60 KiB apart.
#[cfg(feature = "encryption")]
#[test]
fn encrypted_databases_are_recovered_if_their_key_is_intact() {
    let everywhere = bonsaidb_core::document::KeyId::Master;
    let (folder, expected) =
        filled_with(|folder| configuration(folder).default_encryption_key(everywhere.clone()));
    let is_encrypted = |file: &Path| fs::read(file).unwrap().starts_with(b"BonsaiEn");
    for damaged in [0..4_096, 0..32_768, 60_000..62_000, 65_536..69_632] {
        let copied = tempfile::tempdir().unwrap();
        copy_folder(folder.path(), copied.path()).unwrap();
        let file = copied.path().join("diary/data.btree");
        assert!(is_encrypted(&file));
        damage(&file, |bytes| bytes[damaged.clone()].fill(0x55));
        if damaged.end <= 65_536 {
            // The file still opens, and compaction repairs the other copy of the key.
            let storage = Storage::open(configuration(copied.path())).unwrap();
            let problems = storage.verify().unwrap();
            assert_eq!(problems.len(), 1, "{problems:?}");
            assert!(problems[0].detail.contains("compact"), "{problems:?}");
            storage
                .database::<Note>("diary")
                .unwrap()
                .compact()
                .unwrap();
            assert_eq!(storage.verify().unwrap(), []);
            storage.close().unwrap();
        }
        let recovered = recover(copied.path(), &expected);
        let saved = recovered.collections[0].documents;
        assert_eq!(saved, expected.len() as u64, "{damaged:?}");
        assert!(is_encrypted(&file));
    }
    let file = folder.path().join("diary/data.btree");
    for (damaged, reason) in [
        (12..120, "is encrypted, and cannot be read"),
        (0..120, "nothing can be salvaged"),
    ] {
        damage(&file, |bytes| {
            for place in [0, 61_440] {
                bytes[place..][damaged.clone()].fill(0x55);
            }
        });
        let before = fs::read(&file).unwrap();
        let refused = bonsaidb_maintenance::recover_database(configuration(folder.path()), "diary");
        let refused = refused.unwrap_err().to_string();
        assert!(refused.contains(reason), "{refused}");
        assert!(fs::read(&file).unwrap() == before);
    }
}

#[cfg(feature = "compression")]
#[test]
fn compressed_databases_are_recovered() {
    use bonsaidb_local::config::Compression;

    let (folder, expected) =
        filled_with(|folder| configuration(folder).default_compression(Compression::Lz4));
    damage(&folder.path().join("diary/data.btree"), |bytes| {
        bytes[..4_096].fill(0x55);
    });
    let recovered = recover(folder.path(), &expected);
    assert_eq!(recovered.collections[0].documents, expected.len() as u64);
}

/// The high-water mark may be in a lost page.
#[test]
fn new_documents_get_free_ids_also_if_the_greatest_is_not_known() {
    let (folder, expected) = filled();
    let disk = Arc::new(DiskFolder::new(folder.path()));
    let store = Store::open(disk, Options::default()).unwrap();
    let forget = |plan: &mut Plan<'_>| {
        let meta = plan.find_table("meta", Scope::Replicated).unwrap();
        let row = b"greatest-id/private.notes".to_vec();
        assert!(plan.get(meta, &row)?.is_some());
        plan.delete(meta, row);
        Ok::<_, bonsaidb_store::Error>(())
    };
    store.database("diary").unwrap().transact(forget).unwrap();
    store.close().unwrap();
    recover(folder.path(), &expected);
}

/// A new view is bulk-loaded into the file, and only the WAL names its tables.
#[test]
fn after_a_crash_new_tables_are_recovered() {
    let folder = tempfile::tempdir().unwrap();
    let storage = Storage::open(configuration(folder.path())).unwrap();
    let db = storage.create_database::<Note>("diary", false).unwrap();
    fill(&db);
    let crashed = tempfile::tempdir().unwrap();
    copy_folder(folder.path(), crashed.path()).unwrap();
    let recovered = recover(crashed.path(), &notes(&db));
    assert!(!recovered.is_uncertain && recovered.orphaned_rows == 0);
    assert_eq!(recovered.collections[0].gaps.len(), 0);
}

/// Its indexes are stale, so a unique one could accept duplicates.
#[test]
fn a_database_whose_recovery_was_interrupted_is_refused_until_it_is_recovered() {
    let (folder, expected) = filled();
    let disk = Arc::new(DiskFolder::new(folder.path()));
    let store = Store::open(disk, Options::default()).unwrap();
    let mark = |plan: &mut Plan<'_>| {
        let meta = plan.find_table("meta", Scope::Replicated).unwrap();
        plan.put(meta, b"recovery".to_vec(), Vec::new());
        Ok::<_, bonsaidb_store::Error>(())
    };
    store.database("diary").unwrap().transact(mark).unwrap();
    store.close().unwrap();
    let storage = Storage::open(configuration(folder.path())).unwrap();
    let refused = storage.database::<Note>("diary").unwrap_err().to_string();
    assert!(refused.contains("was interrupted"), "{refused}");
    storage.close().unwrap();
    assert!(recover(folder.path(), &expected).was_interrupted);
}

/// This includes readers that have seen the last transaction.
#[test]
fn change_feeds_see_a_gap_if_documents_are_lost() {
    let (folder, expected) = filled();
    let storage = Storage::open(configuration(folder.path())).unwrap();
    let db = storage.database::<Note>("diary").unwrap();
    let last = db.last_transaction_id().unwrap().unwrap();
    let mut stream = Note::all(&db).limit(1).stream().unwrap();
    stream.next().unwrap().unwrap();
    let token = stream.token();
    storage.close().unwrap();
    damage_note(&folder.path().join("diary/data.btree"), 600);
    bonsaidb_maintenance::recover_database(configuration(folder.path()), "diary").unwrap();
    let storage = Storage::open(configuration(folder.path())).unwrap();
    let db = storage.database::<Note>("diary").unwrap();
    assert_eq!(notes(&db).len(), expected.len() - 1);
    Note("new".to_owned()).push_into(&db).unwrap();
    assert!(first_executed_in(&db) > last + 1);
    let next = |id| db.changes_after(id).next_change();
    assert!(matches!(next(last), Err(ChangesError::OtherHistory { .. })));
    assert!(matches!(next(0), Err(ChangesError::Trimmed { .. })));
    let paged = Note::all(&db).after(&token).count();
    assert!(matches!(paged, Err(bonsaidb_core::Error::Expired(_))));
}

#[test]
fn the_history_stays_on() {
    let (folder, _) = filled_with(|folder| configuration(folder).keep_history(true));
    damage_note(&folder.path().join("diary/data.btree"), 600);
    bonsaidb_maintenance::recover_database(configuration(folder.path()), "diary").unwrap();
    let storage = Storage::open(configuration(folder.path())).unwrap();
    let db = storage.database::<Note>("diary").unwrap();
    let note = Note("new".to_owned()).push_into(&db).unwrap();
    let before = db.last_transaction_id().unwrap().unwrap();
    note.delete(&db).unwrap();

    let backups = TempDir::new().unwrap();
    let repository = IncrementalBackups::new(&storage, backups.path().to_owned());
    repository.add().unwrap();
    repository.restore_until("diary", before, "old").unwrap();
    let old = storage.database::<Note>("old").unwrap();
    assert_eq!(notes(&old)[&note.header.id], note.contents);
}

/// The last writes are in the WAL, and not in the damaged file.
#[test]
fn the_wal_is_replayed_after_a_recovery() {
    let (folder, mut expected) = filled();
    let storage = Storage::open(configuration(folder.path())).unwrap();
    let db = storage.database::<Note>("diary").unwrap();
    for id in 5_000..5_100 {
        Note::insert(&id, note(id, 0), &db).unwrap();
        expected.insert(id, note(id, 0));
    }
    let crashed = tempfile::tempdir().unwrap();
    copy_folder(folder.path(), crashed.path()).unwrap();
    let last = db.last_transaction_id().unwrap().unwrap();
    storage.close().unwrap();
    let file = crashed.path().join("diary/data.btree");
    damage_note(&file, 600);
    let recovered = recover(crashed.path(), &expected);
    let collection = &recovered.collections[0];
    assert_eq!(collection.documents, expected.len() as u64 - 1);
    assert_eq!(collection.lost.len(), 1);
    assert_eq!(collection.lost[0].deserialize::<u64>().unwrap(), 600);
    assert!(collection.gaps.len() == 1 && recovered.is_uncertain);
    // Change-feed readers must notice the lost document, which no transaction deleted.
    assert!(first_executed(crashed.path()) > last);
}

#[test]
fn the_admin_database_can_be_recovered() {
    let (folder, expected) = filled();
    let file = folder.path().join("_admin/data.btree");
    // With encryption, the pages of `_admin` start after the key header.
    let start = if cfg!(feature = "encryption") {
        65_536
    } else {
        0
    };
    damage(&file, |bytes| bytes[start..start + 512].fill(0));
    assert!(Storage::open(configuration(folder.path())).is_err());
    bonsaidb_maintenance::recover_database(configuration(folder.path()), "_admin").unwrap();
    let storage = Storage::open(configuration(folder.path())).unwrap();
    let users = bonsaidb_core::admin::User::all(&storage.admin()).count();
    assert_eq!(users.unwrap(), 1);
    assert_eq!(notes(&storage.database::<Note>("diary").unwrap()), expected);
}

#[test]
fn a_database_can_be_recovered_again() {
    let (folder, expected) = filled();
    let names = ["data.btree.damaged", "data.btree.damaged-2"];
    for name in names {
        let recovered = recover(folder.path(), &expected);
        assert!(recovered.damaged_file.ends_with(name));
    }
    // As a crash leaves it between the two renames.
    let file = |name| folder.path().join("diary").join(name);
    fs::rename(file("data.btree"), file("data.btree.new")).unwrap();
    let recovered = recover(folder.path(), &expected);
    assert!(recovered.damaged_file.ends_with(names[1]));
    let missing = bonsaidb_maintenance::recover_database(configuration(folder.path()), "missing");
    assert!(missing.unwrap_err().to_string().contains("missing"));
}

#[test]
fn a_mistyped_folder_is_not_created() {
    let parent = tempfile::tempdir().unwrap();
    let folder = parent.path().join("typo");
    let error = bonsaidb_maintenance::recover_database(StorageConfiguration::new(&folder), "work")
        .unwrap_err();
    assert!(error.to_string().contains("typo"), "{error}");
    assert!(!folder.exists());
}
