//! Tests of the errors for API misuse and edge cases.

use std::borrow::Cow;
use std::fs;
use std::path::Path;
use std::time::Duration;

use bonsaidb::core::Error;
use bonsaidb::core::connection::{AccessPolicy, Connection, StorageConnection};
use bonsaidb::core::document::{CollectionDocument, DocumentId, Emit, KeyId};
use bonsaidb::core::schema::{
    Collection, CollectionMapReduce, CollectionName, DefaultSerialization, Qualified, ReduceResult,
    Schema, SchemaName, Schematic, SerializedCollection, SerializedView, View, ViewMapResult,
    ViewMappedValue, ViewSchema,
};
use bonsaidb::core::transaction::Transaction;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use bonsaidb::local::{Database, Storage};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "numbers", views = [ByNumber])]
struct Number(u32);

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Number, key = u32, value = u32)]
struct ByNumber;

impl CollectionMapReduce for ByNumber {
    fn map<'doc>(&self, document: CollectionDocument<Number>) -> ViewMapResult<'doc, Self> {
        let Number(number) = document.contents;
        assert!(number != 13, "thirteen");
        document.header.emit_key_and_value(number, 1)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

fn configuration(folder: &TempDir) -> StorageConfiguration {
    StorageConfiguration::new(folder.path().join("storage")).lock_wait(Duration::from_millis(100))
}

#[test]
fn a_locked_storage_fails_with_its_path_and_opens_later() {
    let folder = tempfile::tempdir().unwrap();
    let first = Database::open::<Number>(configuration(&folder)).unwrap();
    let text = Database::open::<Number>(configuration(&folder))
        .unwrap_err()
        .to_string();
    let program = std::env::current_exe().unwrap();
    let program = program.file_name().unwrap().to_string_lossy();
    let holder = format!("process {} (`{program}`) has it open", std::process::id());
    assert!(text.contains("storage") && text.contains(&holder), "{text}");
    let record = folder.path().join("storage/lock_holder");
    drop(first);
    assert!(!record.exists());

    // The record that a crash has left does not name the holder of a later lock.
    fs::write(&record, "1\ncrashed with a long name\n".repeat(9)).unwrap();
    let open = Database::open::<Number>;
    let reader = open(configuration(&folder).read_only()).unwrap();
    let error = open(configuration(&folder)).unwrap_err();
    assert!(error.to_string().contains("another process"), "{error}");
    drop(reader);
    let _writer = open(configuration(&folder)).unwrap();
    let error = open(configuration(&folder)).unwrap_err();
    assert!(error.folder_in_use().is_some());
    assert!(error.to_string().contains(&holder), "{error}");
}

#[test]
fn a_non_directory_path_is_reported() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("storage"), "a file").unwrap();
    let error = Storage::open(configuration(&folder)).unwrap_err();
    let path = folder.path().join("storage");
    assert!(
        error.to_string().contains(path.to_str().unwrap()),
        "{error}"
    );
}

#[test]
fn reserved_file_names_are_invalid_database_names() {
    let folder = tempfile::tempdir().unwrap();
    let open = || Storage::open(configuration(&folder).with_schema::<Number>().unwrap()).unwrap();
    let storage = open();
    for name in ["storage-id", "Master-Keys", "vault-keys"] {
        let refused = storage.create_database::<Number>(name, false).unwrap_err();
        assert!(
            matches!(&refused, Error::InvalidDatabaseName(refused) if refused == name),
            "{refused}"
        );
    }
    storage
        .create_database::<Number>("storage-id2", false)
        .unwrap();
    drop(storage);
    assert_eq!(open().list_databases().unwrap().len(), 2);
}

#[test]
fn the_administration_database_cannot_be_deleted_or_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let storage = Storage::open(configuration(&folder).with_schema::<Number>().unwrap()).unwrap();
    assert!(storage.delete_database("_admin").is_err());
    assert!(matches!(
        storage.create_database::<Number>("_admin", true),
        Err(Error::SchemaMismatch { .. })
    ));
    storage.create_user("still here").unwrap();
}

struct Secret;

impl Collection for Secret {
    type PrimaryKey = u64;

    fn collection_name() -> CollectionName {
        CollectionName::private("secrets")
    }

    fn define_views(_: &mut Schematic) -> Result<(), Error> {
        Ok(())
    }

    fn encryption_key() -> Option<KeyId> {
        Some(KeyId::Master)
    }
}

fn any_file_contains(folder: &Path, text: &[u8]) -> bool {
    fs::read_dir(folder).unwrap().any(|entry| {
        let path = entry.unwrap().path();
        if path.is_dir() {
            return any_file_contains(&path, text);
        }
        // An open storage locks and removes files.
        fs::read(path).is_ok_and(|bytes| bytes.windows(text.len()).any(|window| window == text))
    })
}

/// Stores a document, and returns whether it shows in the files of the open storage and in those of the closed one.
fn shows_on_disk<C: Collection + 'static>() -> [bool; 2] {
    const TEXT: &[u8] = b"Quick zephyrs blow";
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<C>(StorageConfiguration::new(folder.path())).unwrap();
    db.collection::<C>().push_bytes(TEXT.to_vec()).unwrap();
    let while_open = any_file_contains(folder.path(), TEXT);
    drop(db);
    [while_open, any_file_contains(folder.path(), TEXT)]
}

#[test]
fn an_encrypted_collection_is_never_stored_in_plaintext() {
    assert_eq!(shows_on_disk::<Pet>(), [true; 2]);
    assert_eq!(shows_on_disk::<Secret>(), [false; 2]);
}

#[derive(Debug, Serialize, Deserialize)]
struct Owner;

impl Collection for Owner {
    type PrimaryKey = u64;

    fn collection_name() -> CollectionName {
        CollectionName::private("owners")
    }

    fn define_views(schema: &mut Schematic) -> Result<(), Error> {
        schema.define_view(PetsByOwner)
    }
}

impl DefaultSerialization for Owner {}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "pets")]
struct Pet {
    owner: u64,
}

#[allow(deprecated)] // not listed on purpose
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Pet, key = u64)]
#[view_schema(policy = Eager)]
struct PetsByOwner;

impl CollectionMapReduce for PetsByOwner {
    fn map<'doc>(&self, document: CollectionDocument<Pet>) -> ViewMapResult<'doc, Self> {
        document.header.emit_key(document.contents.owner)
    }
}

/// The collection that defines the view comes before the one it is a view of.
#[derive(Debug, Schema)]
#[schema(name = "pets", collections = [Owner, Pet])]
struct Pets;

#[test]
fn a_view_may_be_defined_before_its_collection() {
    let schematic = Pets::schematic().unwrap();
    let of_pets = schematic.views_in_collection(&Pet::collection_name());
    assert_eq!(of_pets.count(), 1);
    // A view alone does not make a collection known.
    let owners_only = Owner::schematic().unwrap();
    assert_eq!(owners_only.views().count(), 1);
    let of_pets = owners_only.views_in_collection(&Pet::collection_name());
    assert_eq!(of_pets.count(), 0);

    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Pets>(configuration(&folder)).unwrap();
    Pet { owner: 4 }.push_into(&db).unwrap();
    let current = PetsByOwner::entries(&db)
        .with_access_policy(AccessPolicy::NoUpdate)
        .with_key(&4)
        .query_with_collection_docs()
        .unwrap();
    assert_eq!(current.len(), 1);
}

#[test]
fn mappings_without_their_documents_do_not_hide_others() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Number>(configuration(&folder)).unwrap();
    Number::push_all([Number(1), Number(2), Number(3)], &db).unwrap();
    let mut found = ByNumber::entries(&db).query_with_collection_docs().unwrap();
    found.documents.remove(&1).unwrap();
    assert_eq!((found.len(), found.documents.len()), (3, 2));
    assert!(found.get(0).is_none());
    let left = found.iter().map(|mapped| mapped.document.contents.clone());
    assert_eq!(left.collect::<Vec<_>>(), [Number(2), Number(3)]);
    assert_eq!((&found).into_iter().count(), 2);
}

#[test]
fn documents_that_cannot_be_read_are_named() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Pets>(configuration(&folder)).unwrap();
    Owner.push_into(&db).unwrap();
    let owners = db.collection::<Owner>();
    owners.insert_bytes(&42, vec![1, 2, 3]).unwrap();
    let Error::Other { origin, error } = Owner::all(&db).query().unwrap_err() else {
        panic!("bytes that are no document");
    };
    assert_eq!(origin, "serialization");
    assert!(
        error.contains("42") && error.contains("private.owners"),
        "{error}"
    );
    let stored = owners.get(&42).unwrap().unwrap();
    let unread = Owner::document_contents(&stored).unwrap_err().to_string();
    assert!(unread.contains(&error), "{unread}");

    // Only a raw insert can store an id that is no valid key. The next id follows the greatest valid one.
    let id = DocumentId::try_from(&b"text"[..]).unwrap();
    Transaction::insert(Owner::collection_name(), Some(id), vec![])
        .apply(&db)
        .unwrap();
    assert_eq!(Owner.push_into(&db).unwrap().header.id, 43);
}

#[test]
fn a_panic_in_user_code_leaves_the_database_usable() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Number>(configuration(&folder)).unwrap();
    let mut thirteen = Number(13).push_into(&db).unwrap();
    let error = ByNumber::entries(&db).reduce().unwrap_err().to_string();
    assert!(
        error.contains("ByNumber") && error.contains("thirteen"),
        "{error}"
    );
    let panicked = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        thirteen.modify(&db, |_| panic!("in a closure"))
    }));
    assert!(panicked.is_err());
    thirteen.refresh(&db).unwrap();
    thirteen
        .modify(&db, |document| document.contents.0 = 14)
        .unwrap();
    assert_eq!(ByNumber::entries(&db).reduce().unwrap(), 1);
}

#[derive(Debug, Schema)]
#[schema(name = "first", collections = [Number])]
struct First;

#[derive(Debug, Schema)]
#[schema(name = "second", collections = [Number, Pet])]
struct Second;

#[test]
fn schemas_may_share_collections_and_have_none() {
    let folder = tempfile::tempdir().unwrap();
    let storage = Storage::open(
        configuration(&folder)
            .with_schema::<First>()
            .unwrap()
            .with_schema::<Second>()
            .unwrap()
            .with_schema::<()>()
            .unwrap(),
    )
    .unwrap();
    let first = storage.create_database::<First>("first", false).unwrap();
    let second = storage.create_database::<Second>("second", false).unwrap();
    let empty = storage.create_database::<()>("empty", false).unwrap();
    Number(1).push_into(&first).unwrap();
    assert_eq!(Number::all(&second).count().unwrap(), 0);
    for error in [
        Number(1).push_into(&empty).unwrap_err().error,
        Number::all(&empty).query().unwrap_err(),
        Pet { owner: 1 }.push_into(&first).unwrap_err().error,
    ] {
        assert!(matches!(error, Error::CollectionNotFound), "{error}");
    }
    assert!(matches!(
        PetsByOwner::entries(&second).query(),
        Err(Error::ViewNotFound)
    ));
    assert!(matches!(
        storage.register_schema::<First>(),
        Err(bonsaidb::local::Error::Core(Error::SchemaAlreadyRegistered(name)))
            if name == First::schema_name()
    ));
    assert_eq!(empty.last_transaction_id().unwrap(), None);
    empty.compact().unwrap();
}

/// Many collections in one schema.
struct Wide;

struct Numbered<const N: usize>;

const NAMES: [&str; 4] = ["a", "b", "c", "d"];

impl<const N: usize> Collection for Numbered<N> {
    type PrimaryKey = u64;

    fn collection_name() -> CollectionName {
        CollectionName::new(NAMES[N % 4], Cow::Owned(format!("{N}")))
    }

    fn define_views(_: &mut Schematic) -> Result<(), Error> {
        Ok(())
    }
}

macro_rules! define_all {
    ($schema:ident, $($hundreds:literal)*) => { $(
        $schema.define_collection::<Numbered<$hundreds>>()?;
        $schema.define_collection::<Numbered<{ $hundreds + 1 }>>()?;
        $schema.define_collection::<Numbered<{ $hundreds + 2 }>>()?;
        $schema.define_collection::<Numbered<{ $hundreds + 3 }>>()?;
        $schema.define_collection::<Numbered<{ $hundreds + 4 }>>()?;
    )* };
}

impl Schema for Wide {
    fn schema_name() -> SchemaName {
        SchemaName::private("wide")
    }

    fn define_collections(schema: &mut Schematic) -> Result<(), Error> {
        define_all!(schema, 0 5 10 15 20 25 30 35 40 45 50 55 60 65 70 75 80 85 90 95);
        Ok(())
    }
}

#[test]
fn a_hundred_collections_are_opened_again() {
    let folder = tempfile::tempdir().unwrap();
    {
        let db = Database::open::<Wide>(configuration(&folder)).unwrap();
        db.collection::<Numbered<99>>().push_bytes(vec![9]).unwrap();
    }
    let db = Database::open::<Wide>(configuration(&folder)).unwrap();
    assert_eq!(db.schematic().collections().count(), 100);
    assert_eq!(db.collection::<Numbered<99>>().all().count().unwrap(), 1);
    assert_eq!(db.collection::<Numbered<98>>().all().count().unwrap(), 0);
}
