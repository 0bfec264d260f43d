//! Tests of views over documents that do not decode: they are skipped and reported.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bonsaidb_core::Error;
use bonsaidb_core::connection::{AccessPolicy, Connection, LowLevelConnection};
use bonsaidb_core::document::{BorrowedDocument, CollectionDocument, Document, DocumentId, Emit};
use bonsaidb_core::schema::view::ViewUpdatePolicy;
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, CollectionName, DefaultSerialization,
    DefaultViewSerialization, MapReduce, Name, Qualified, ReduceResult, Schematic,
    SerializedCollection, View, ViewMapResult, ViewMappedValue, ViewSchema,
};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::disk::{Faults, FaultyFolder, Random};
use bonsaidb_testkit::seeds::fault_points;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

const LAZY: u8 = 0;
const EAGER: u8 = 1;
const UNIQUE: u8 = 2;

/// One collection in successive programs: with a view of the given policy, or with none.
#[derive(Debug, Serialize, Deserialize)]
struct Note<const POLICY: u8>(u64);

/// Without a view.
type Plain = Note<3>;

impl<const POLICY: u8> Collection for Note<POLICY> {
    type PrimaryKey = u64;

    fn collection_name() -> CollectionName {
        CollectionName::private("notes")
    }

    fn define_views(schema: &mut Schematic) -> Result<(), Error> {
        if POLICY <= UNIQUE {
            schema.define_view(Numbers::<POLICY>)?;
        }
        Ok(())
    }
}

impl<const POLICY: u8> DefaultSerialization for Note<POLICY> {}

#[derive(Clone, Debug)]
struct Numbers<const POLICY: u8>;

impl<const POLICY: u8> View for Numbers<POLICY> {
    type Collection = Note<POLICY>;
    type Key = u64;
    type Value = u64;

    fn name(&self) -> Name {
        Name::new("numbers")
    }
}

impl<const POLICY: u8> DefaultViewSerialization for Numbers<POLICY> {}

impl<const POLICY: u8> ViewSchema for Numbers<POLICY> {
    type MappedKey<'doc> = u64;
    type View = Self;

    fn update_policy(&self) -> ViewUpdatePolicy {
        match POLICY % UNCOUNTED {
            LAZY => ViewUpdatePolicy::Lazy,
            EAGER => ViewUpdatePolicy::Eager,
            _ => ViewUpdatePolicy::Unique,
        }
    }
}

impl<const POLICY: u8> CollectionMapReduce for Numbers<POLICY> {
    fn map<'doc>(&self, note: CollectionDocument<Note<POLICY>>) -> ViewMapResult<'doc, Self> {
        if note.contents.0 == u64::MAX {
            return Err(Error::other("serialization", "injected failure"));
        }
        note.header.emit_key_and_value(note.contents.0, 1)
    }

    fn reduce(&self, counts: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(counts.iter().map(|count| count.value).sum())
    }
}

fn open<C: Collection + 'static>(folder: &TempDir) -> Database {
    Database::open::<C>(StorageConfiguration::new(folder.path())).unwrap()
}

/// Stores `bytes` under `id`, whatever they are.
fn write(db: &Database, id: u64, bytes: &[u8]) -> Result<(), Error> {
    let (id, name) = (DocumentId::from_u64(id), Plain::collection_name());
    let write = Operation::overwrite(name, id, bytes.to_vec());
    db.apply_transaction(Transaction::from(write)).map(drop)
}

/// Stores the notes 1 to `count`, with undecodable bytes at `unreadable`.
fn write_notes(db: &Database, count: u64, unreadable: u64) {
    let mut transaction = Transaction::new();
    for number in 1..=count {
        let contents = match number {
            _ if number == unreadable => b"?".to_vec(),
            _ => <Plain as SerializedCollection>::serialize(&Note(number)).unwrap(),
        };
        let id = DocumentId::from_u64(number);
        transaction.push(Operation::overwrite(Plain::collection_name(), id, contents));
    }
    db.apply_transaction(transaction).unwrap();
}

fn numbers<const POLICY: u8>(db: &Database) -> Vec<u64> {
    let mappings = db
        .view::<Numbers<POLICY>>()
        .skip_unreadable()
        .query()
        .unwrap();
    mappings.iter().map(|mapping| mapping.key).collect()
}

/// Returns the ids of the documents that views skip.
fn skipped(db: &Database) -> Vec<u64> {
    let documents = db.unreadable_documents().unwrap();
    let ids = documents.iter().map(|document| document.id.as_u64());
    ids.map(Option::unwrap).collect()
}

#[test]
fn a_lazy_view_skips_an_unreadable_document_until_it_changes() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Note<LAZY>>(&folder);
    write_notes(&db, 5, 2);
    assert_eq!(numbers::<LAZY>(&db), [1, 3, 4, 5]);
    let view = || db.view::<Numbers<LAZY>>().skip_unreadable();
    assert_eq!(view().reduce().unwrap(), 4);
    assert_eq!(view().query_with_collection_docs().unwrap().len(), 4);
    let found = db.unreadable_documents().unwrap();
    let text = found[0].to_string();
    for part in ["document 2 ", "`private.notes`", "`private.notes.numbers`"] {
        assert!(text.contains(part), "{text}");
    }
    let problems = db.verify().unwrap();
    assert!(
        problems[0].to_string().contains("document 2 "),
        "{problems:?}"
    );
    drop(db);

    let db = open::<Note<LAZY>>(&folder);
    assert_eq!(skipped(&db), [2]);
    write(&db, 3, b"").unwrap();
    assert_eq!(numbers::<LAZY>(&db), [1, 4, 5]);
    assert_eq!(skipped(&db), [2, 3]);
    Note::<LAZY>(7).overwrite_into(&2, &db).unwrap();
    assert_eq!(skipped(&db), [3]);
    assert_eq!(numbers::<LAZY>(&db), [1, 4, 5, 7]);
    let third = db.get::<Note<LAZY>, _>(&3).unwrap().unwrap();
    db.delete::<Note<LAZY>, _>(&third).unwrap();
    assert!(skipped(&db).is_empty());
    assert_eq!(numbers::<LAZY>(&db), [1, 4, 5, 7]);
    assert_eq!(db.verify().unwrap(), []);
    assert_eq!(
        db.view::<Numbers<LAZY>>()
            .skip_unreadable()
            .delete_docs()
            .unwrap(),
        4
    );
}

#[test]
fn all_access_policies_skip_the_same_documents() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Note<LAZY>>(&folder);
    write_notes(&db, 3, 2);
    let after = db.view::<Numbers<LAZY>>().skip_unreadable();
    let after = after.with_access_policy(AccessPolicy::UpdateAfter);
    assert_eq!(after.query_with_collection_docs().unwrap().len(), 2);
    assert_eq!(numbers::<LAZY>(&db), [1, 3]);
    let view = db.view::<Numbers<LAZY>>().skip_unreadable();
    let mappings = view.with_access_policy(AccessPolicy::NoUpdate).query();
    assert_eq!(mappings.unwrap().len(), 2);
}

#[test]
fn a_map_function_that_fails_fails_the_query() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Note<LAZY>>(&folder);
    write_notes(&db, 3, 2);
    let refused = Note::<LAZY>(u64::MAX).push_into(&db).unwrap();
    let error = db
        .view::<Numbers<LAZY>>()
        .skip_unreadable()
        .query()
        .unwrap_err();
    assert!(error.to_string().contains("injected failure"), "{error}");
    refused.delete(&db).unwrap();
    assert_eq!(numbers::<LAZY>(&db), [1, 3]);
}

fn check_eager_build<const POLICY: u8>(count: u64) {
    let folder = tempfile::tempdir().unwrap();
    write_notes(&open::<Plain>(&folder), count, 2);
    let db = open::<Note<POLICY>>(&folder);
    // A unique view cannot tell whether the key is free.
    let pushed = Note::<POLICY>(count + 1)
        .push_into(&db)
        .map_err(Error::from);
    assert_eq!(
        matches!(pushed, Err(Error::IncompleteView(_))),
        POLICY == UNIQUE
    );
    let count = count + u64::from(pushed.is_ok());
    let error = write(&db, 1, b"?").unwrap_err().to_string();
    for part in ["`private.notes.numbers`", "`private.notes`", "document "] {
        assert!(error.contains(part), "{error}");
    }
    assert!(write(&db, 2, b"??").is_err());
    assert_eq!(skipped(&db), [2]);
    let mut expected = (1..=count).collect::<Vec<_>>();
    expected.remove(1);
    assert_eq!(numbers::<POLICY>(&db), expected);
    drop(db);

    let db = open::<Note<POLICY>>(&folder);
    assert_eq!(skipped(&db), [2]);
    Note::<POLICY>(2).overwrite_into(&2, &db).unwrap();
    assert!(skipped(&db).is_empty());
    assert!(numbers::<POLICY>(&db).into_iter().eq(1..=count));
    let reduced = db
        .view::<Numbers<POLICY>>()
        .skip_unreadable()
        .reduce()
        .unwrap();
    assert_eq!(reduced, count);
}

#[test]
fn an_eager_view_build_skips_unreadable_documents() {
    check_eager_build::<EAGER>(4);
    check_eager_build::<EAGER>(3_000);
}

#[test]
fn a_unique_view_build_skips_unreadable_documents() {
    check_eager_build::<UNIQUE>(4);
    check_eager_build::<UNIQUE>(3_000);
}

/// Covers the incremental update, the rescan and the rebuild.
#[test]
fn all_lazy_update_paths_skip_the_same_documents() {
    const COUNT: u64 = 10_000;
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Note<LAZY>>(&folder);
    for unreadable in [3, 9_000, 1, COUNT] {
        write_notes(&db, COUNT, unreadable);
        let mut expected = (1..=COUNT).collect::<Vec<_>>();
        expected.retain(|number| *number != unreadable);
        assert_eq!(numbers::<LAZY>(&db), expected);
        assert_eq!(skipped(&db), [unreadable]);
        assert_eq!(
            db.view::<Numbers<LAZY>>()
                .skip_unreadable()
                .reduce()
                .unwrap(),
            COUNT - 1
        );
    }
}

/// The same collection in a later program, which decodes more documents.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
struct LaterNote<const POLICY: u8>(u64);

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Stored {
    Number(u64),
    Text(String),
}

/// How many notes the later programs read, by the policies of their views.
static READ: [AtomicUsize; 7] = [const { AtomicUsize::new(0) }; 7];
/// Added to a policy, for tests that do not count.
const UNCOUNTED: u8 = 4;

impl<const POLICY: u8> From<Stored> for LaterNote<POLICY> {
    fn from(stored: Stored) -> Self {
        READ[usize::from(POLICY)].fetch_add(1, Ordering::Relaxed);
        Self(match stored {
            Stored::Number(number) => number,
            Stored::Text(text) => text.len() as u64,
        })
    }
}

impl<const POLICY: u8> From<LaterNote<POLICY>> for Stored {
    fn from(note: LaterNote<POLICY>) -> Self {
        Self::Number(note.0)
    }
}

impl<const POLICY: u8> Collection for LaterNote<POLICY> {
    type PrimaryKey = u64;

    fn collection_name() -> CollectionName {
        Plain::collection_name()
    }

    fn define_views(schema: &mut Schematic) -> Result<(), Error> {
        schema.define_view(LaterNumbers::<POLICY>)
    }
}

impl<const POLICY: u8> DefaultSerialization for LaterNote<POLICY> {}

#[derive(Clone, Debug)]
struct LaterNumbers<const POLICY: u8>;

impl<const POLICY: u8> View for LaterNumbers<POLICY> {
    type Collection = LaterNote<POLICY>;
    type Key = u64;
    type Value = u64;

    fn name(&self) -> Name {
        Name::new("numbers")
    }
}

impl<const POLICY: u8> DefaultViewSerialization for LaterNumbers<POLICY> {}

impl<const POLICY: u8> ViewSchema for LaterNumbers<POLICY> {
    type MappedKey<'doc> = u64;
    type View = Self;

    fn update_policy(&self) -> ViewUpdatePolicy {
        Numbers::<POLICY>.update_policy()
    }
}

impl<const POLICY: u8> CollectionMapReduce for LaterNumbers<POLICY> {
    fn map<'doc>(&self, note: CollectionDocument<LaterNote<POLICY>>) -> ViewMapResult<'doc, Self> {
        note.header.emit_key_and_value(note.contents.0, 1)
    }

    fn reduce(&self, counts: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(counts.iter().map(|count| count.value).sum())
    }
}

fn later_numbers<const POLICY: u8>(db: &Database) -> Vec<u64> {
    let mappings = db
        .view::<LaterNumbers<POLICY>>()
        .skip_unreadable()
        .query()
        .unwrap();
    mappings.iter().map(|mapping| mapping.key).collect()
}

fn text(length: usize) -> Vec<u8> {
    bonsaidb_core::serialization::to_vec(&"t".repeat(length)).unwrap()
}

/// Regression: opening scanned all emitted keys, ran user deserializers while other threads waited, and retried only a
/// thousand documents.
fn check_reindexing<const POLICY: u8>() {
    const UNREADABLE: u64 = 1_100;
    let read = || READ[usize::from(POLICY)].load(Ordering::Relaxed);
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Plain>(&folder);
    write_notes(&db, 3, 2);
    for id in 0..UNREADABLE {
        write(&db, 10 + id, b"?").unwrap();
    }
    write(&db, 5_000, &text(700)).unwrap();
    drop(db);
    let db = open::<Note<POLICY>>(&folder);
    assert_eq!(numbers::<POLICY>(&db), [1, 3]);
    assert_eq!(skipped(&db).len() as u64, UNREADABLE + 2);
    assert_eq!(
        db.view::<Numbers<POLICY>>()
            .skip_unreadable()
            .reduce()
            .unwrap(),
        2
    );
    drop(db);

    let db = open::<LaterNote<POLICY>>(&folder);
    assert_eq!(read(), 0);
    assert_eq!(later_numbers::<POLICY>(&db), [1, 3, 700]);
    assert_eq!(
        db.view::<LaterNumbers<POLICY>>()
            .skip_unreadable()
            .reduce()
            .unwrap(),
        3
    );
    // The sample that checks the index has read the others.
    let once = read();
    assert!(once < 9, "{once}");
    assert_eq!(skipped(&db).len() as u64, UNREADABLE + 1);
    drop(db);
    // Reopening does not rebuild the index.
    let db = open::<LaterNote<POLICY>>(&folder);
    assert_eq!(later_numbers::<POLICY>(&db), [1, 3, 700]);
    assert!(read() < once + 9);
}

#[test]
fn a_fixed_type_reindexes_skipped_documents_without_a_new_view_version() {
    check_reindexing::<LAZY>();
    check_reindexing::<EAGER>();
    check_reindexing::<UNIQUE>();
}

#[test]
fn a_read_only_storage_skips_the_same_documents() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Note<LAZY>>(&folder);
    write_notes(&db, 3, 2);
    write(&db, 4, &text(9)).unwrap();
    assert_eq!(numbers::<LAZY>(&db), [1, 3]);
    db.storage().close().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).read_only();
    let db = Database::open::<Note<LAZY>>(configuration).unwrap();
    assert_eq!(numbers::<LAZY>(&db), [1, 3]);
    assert_eq!(skipped(&db), [2, 4]);
}

/// An earlier program could not read the document, and another document has taken its key since.
#[test]
fn a_newly_readable_duplicate_violates_a_unique_view() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Plain>(&folder);
    write_notes(&db, 3, 2);
    write(&db, 4, &text(3)).unwrap();
    drop(db);
    assert_eq!(numbers::<UNIQUE>(&open::<Note<UNIQUE>>(&folder)), [1, 3]);
    let db = open::<LaterNote<{ UNCOUNTED + UNIQUE }>>(&folder);
    let error = db
        .view::<LaterNumbers<{ UNCOUNTED + UNIQUE }>>()
        .query()
        .unwrap_err();
    assert!(matches!(error, Error::UniqueKeyViolation { .. }), "{error}");
    let mut fourth = LaterNote::<{ UNCOUNTED + UNIQUE }>::get(&4, &db)
        .unwrap()
        .unwrap();
    fourth.contents.0 = 4;
    fourth.update(&db).unwrap();
    assert_eq!(later_numbers::<{ UNCOUNTED + UNIQUE }>(&db), [1, 3, 4]);
}

/// A document whose view deserializes the bytes itself.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes", views = [OwnNumbers])]
struct OwnNote(u64);

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = OwnNote, key = u64, value = u64, name = "numbers")]
struct OwnNumbers;

impl MapReduce for OwnNumbers {
    fn map<'doc>(&self, document: &'doc BorrowedDocument<'_>) -> ViewMapResult<'doc, Self> {
        let note = Document::<OwnNote>::contents(document)?;
        if note.0 == u64::MAX {
            return Err(Error::other("serialization", "injected failure"));
        }
        document.header.emit_key_and_value(note.0, 1)
    }
}

#[test]
fn a_view_that_deserializes_manually_skips_unreadable_documents() {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<OwnNote>(&folder);
    write_notes(&db, 3, 2);
    let numbers = |db: &Database| {
        let mappings = db.view::<OwnNumbers>().skip_unreadable().query()?;
        Ok::<_, Error>(mappings.iter().map(|one| one.key).collect::<Vec<_>>())
    };
    assert_eq!(numbers(&db).unwrap(), [1, 3]);
    let found = db.unreadable_documents().unwrap();
    assert!(found[0].reason.contains("document 2 of "), "{found:?}");
    drop(db);
    let db = open::<OwnNote>(&folder);
    assert_eq!(numbers(&db).unwrap(), [1, 3]);
    assert_eq!(skipped(&db), [2]);
    let refused = OwnNote(u64::MAX).push_into(&db).unwrap();
    let error = numbers(&db).unwrap_err();
    assert!(error.to_string().contains("injected failure"), "{error}");
    refused.delete(&db).unwrap();
    assert_eq!(numbers(&db).unwrap(), [1, 3]);
}

/// Cuts the power while a later program reindexes the skipped documents.
fn check_reindexing_with_power_loss<const POLICY: u8, const LATER: u8>() {
    for seed in fault_points(0..20, 3) {
        let folder = tempfile::tempdir().unwrap();
        let disk = FaultyFolder::new(seed);
        let on = |disk: &FaultyFolder| {
            let configuration = StorageConfiguration::new(folder.path());
            configuration.on_folder(Arc::new(disk.clone()))
        };
        let db = Database::open::<Plain>(on(&disk)).unwrap();
        write_notes(&db, 3, 2);
        for id in [4, 5] {
            write(&db, id, &text(usize::try_from(id).unwrap())).unwrap();
        }
        drop(db);
        let db = Database::open::<Note<POLICY>>(on(&disk)).unwrap();
        assert_eq!(numbers::<POLICY>(&db), [1, 3]);
        drop(db);
        disk.set_faults(Faults {
            power_off_at_sync: Some(1 + seed % 10),
            ..Faults::default()
        });
        if let Ok(db) = Database::open::<LaterNote<LATER>>(on(&disk)) {
            // Errors come from the power loss.
            let _ = db.view::<LaterNumbers<LATER>>().query();
            let _ = LaterNote::<LATER>(5).overwrite_into(&5, &db);
        }
        let db = Database::open::<LaterNote<LATER>>(on(&disk.restart(seed))).unwrap();
        assert_eq!(later_numbers::<LATER>(&db), [1, 3, 4, 5], "seed {seed}");
        assert_eq!(skipped(&db), [2], "seed {seed}");
    }
}

#[test]
fn reindexing_skipped_documents_survives_a_power_loss() {
    check_reindexing_with_power_loss::<LAZY, { UNCOUNTED + LAZY }>();
    check_reindexing_with_power_loss::<UNIQUE, { UNCOUNTED + UNIQUE }>();
}

/// The views of a database whose power fails at any time.
#[test]
fn after_a_power_loss_the_same_documents_are_omitted_as_before() {
    for seed in fault_points(0..60, 4) {
        let random = &mut Random::new(seed);
        let folder = tempfile::tempdir().unwrap();
        let disk = FaultyFolder::new(seed);
        let open = |disk: &FaultyFolder| {
            let configuration = StorageConfiguration::new(folder.path());
            Database::open::<Note<LAZY>>(configuration.on_folder(Arc::new(disk.clone()))).unwrap()
        };
        let db = open(&disk);
        disk.set_faults(Faults {
            power_off_at_sync: Some(1 + random.below(40) as u64),
            ..Faults::default()
        });
        while !disk.is_off() {
            let id = 1 + random.below(6) as u64;
            // Errors come from the power loss.
            let _ = if random.chance(40) {
                write(&db, id, b"?")
            } else {
                let note = Note::<LAZY>(id).overwrite_into(&id, &db);
                note.map(drop).map_err(|error| error.error)
            };
            if random.chance(40) {
                let _ = db.view::<Numbers<LAZY>>().skip_unreadable().query();
            }
        }
        drop(db);
        let db = open(&disk.restart(seed));
        let [mut readable, mut unreadable] = [const { Vec::new() }; 2];
        for id in 1..=6 {
            match db.get::<Plain, _>(&id).unwrap() {
                Some(document) if *document.contents == *b"?" => unreadable.push(id),
                Some(_) => readable.push(id),
                None => {}
            }
        }
        assert_eq!(numbers::<LAZY>(&db), readable, "seed {seed}");
        assert_eq!(skipped(&db), unreadable, "seed {seed}");
    }
}

/// With an index over text of any length.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "texts")]
#[index(text, reduce = count)]
struct Text {
    text: String,
}

#[test]
fn a_key_that_is_too_long_hides_no_other_document() {
    let db = Database::open::<Text>(StorageConfiguration::new(
        tempfile::tempdir().unwrap().path(),
    ));
    let db = db.unwrap();
    // Zeros take more room in a key than other bytes.
    for text in [
        "short".to_owned(),
        "x".repeat(1_100_000),
        "\0".repeat(600_000),
    ] {
        Text { text }.push_into(&db).unwrap();
    }
    assert_eq!(
        Text::by_text(&db)
            .skip_unreadable()
            .with_key("short")
            .query()
            .unwrap()
            .len(),
        1
    );
    assert_eq!(
        Text::by_text(&db).skip_unreadable().query().unwrap().len(),
        1
    );
    assert_eq!(skipped(&db), [2, 3]);
    let text = db.unreadable_documents().unwrap()[0].to_string();
    assert!(text.contains("1100000 bytes"), "{text}");
}
