//! Tests of stored schema metadata: reading a database without its Rust types, and detecting changed key types.

use std::ops::Bound;
use std::path::Path;

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::document::{CollectionDocument, DocumentId, Emit};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, CollectionName, Qualified, Schema, SerializedCollection, View,
    ViewMapResult, ViewName, ViewSchema,
};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Error, Storage};
use bonsaidb_maintenance::inspect::{Contents, Inspection};
use serde::{Deserialize, Serialize};
use serde_json::json;

fn configuration(folder: &Path) -> StorageConfiguration {
    StorageConfiguration::new(folder)
}

fn collection(name: &'static str) -> CollectionName {
    CollectionName::private(name)
}

fn view(name: &str) -> ViewName {
    format!("private.places.{name}").parse().unwrap()
}

/// The program that knows the Rust types.
mod program {
    use bonsaidb_core::key::Key;
    use bonsaidb_core::key::time::DaysSinceUnixEpoch;

    use super::*;

    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Key, Serialize, Deserialize)]
    pub struct Site {
        pub country: String,
        pub number: u16,
    }

    #[derive(Clone, Debug, Serialize, Deserialize)]
    pub enum Kind {
        Village,
        Town(u32),
    }

    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "places", primary_key = Site, views = [ByKind, ByDay])]
    pub struct Settlement {
        pub kind: Kind,
        pub founded: i64,
    }

    #[derive(Clone, Debug, View, ViewSchema)]
    #[view(collection = Settlement, key = Option<u32>, value = Kind, name = "by-kind")]
    #[view_schema(policy = Eager)]
    pub struct ByKind;

    impl CollectionMapReduce for ByKind {
        fn map<'doc>(&self, place: CollectionDocument<Settlement>) -> ViewMapResult<'doc, Self> {
            let key = match place.contents.kind {
                Kind::Village => None,
                Kind::Town(people) => Some(people),
            };
            place.header.emit_key_and_value(key, place.contents.kind)
        }
    }

    #[derive(Clone, Debug, View, ViewSchema)]
    #[view(collection = Settlement, key = DaysSinceUnixEpoch, name = "by-day")]
    pub struct ByDay;

    impl CollectionMapReduce for ByDay {
        fn map<'doc>(&self, place: CollectionDocument<Settlement>) -> ViewMapResult<'doc, Self> {
            let day = i32::try_from(place.contents.founded).unwrap_or_default();
            place
                .header
                .emit_key(DaysSinceUnixEpoch::from_representation(day))
        }
    }

    #[derive(Debug, Collection)]
    #[collection(name = "pages", serialization = None)]
    pub struct Page;

    #[derive(Debug, Schema)]
    #[schema(name = "atlas", collections = [Settlement, Page])]
    pub struct Atlas;

    pub fn write(folder: &Path) {
        let storage = Storage::open(configuration(folder).with_schema::<Atlas>().unwrap()).unwrap();
        let db = storage.create_database::<Atlas>("atlas", false).unwrap();
        for (number, kind) in [
            (1, Kind::Village),
            (2, Kind::Town(900)),
            (3, Kind::Town(70)),
        ] {
            let country = "Iceland".to_owned();
            let founded = i64::from(number);
            let place = Site { country, number };
            let settlement = Settlement { kind, founded };
            settlement.insert_into(&place, &db).unwrap();
        }
        db.view::<ByDay>().query().unwrap();
        db.collection::<Page>().push_bytes(b"<p>".to_vec()).unwrap();
        drop(db);
        storage.close().unwrap();
    }
}

fn inspect(folder: &Path, database: &str) -> Inspection {
    let storage = Storage::open(configuration(folder).read_only()).unwrap();
    Inspection::new(&storage, database).unwrap()
}

#[test]
fn a_database_is_read_without_its_types() {
    let folder = tempfile::tempdir().unwrap();
    program::write(folder.path());
    let database = inspect(folder.path(), "atlas");

    assert_eq!(
        database.schema().unwrap().unwrap().to_string(),
        "private.atlas"
    );
    let collections = database.collections().unwrap();
    let keys = collections.iter().map(|collection| {
        let key = collection.key.as_ref().unwrap();
        (
            collection.name.to_string(),
            key.to_string(),
            collection.format.as_deref(),
        )
    });
    let expected = [
        ("private.pages", "u64", None),
        (
            "private.places",
            "(country: String, number: u16)",
            Some("pot"),
        ),
    ];
    let expected = expected.map(|(name, key, format)| (name.to_owned(), key.to_owned(), format));
    assert_eq!(keys.collect::<Vec<_>>(), expected);

    let places = collection("places");
    let documents = database.documents(&places, Bound::Unbounded, 2).unwrap();
    assert_eq!(documents[0].id, json!({"country": "Iceland", "number": 1}));
    assert_eq!(
        documents[0].contents,
        Contents::Pot(json!({"kind": "Village", "founded": 1}))
    );
    assert_eq!(documents[1].contents.json()["kind"], json!({"Town": 900}));
    let last = Bound::Excluded(&documents[1].header.id);
    let rest = database.documents(&places, last, 2).unwrap();
    assert_eq!(rest.len(), 1);
    assert_eq!(rest[0].id["number"], 3);

    let pages = database
        .documents(&collection("pages"), Bound::Unbounded, 9)
        .unwrap();
    assert_eq!(pages[0].contents, Contents::Other(b"<p>".to_vec()));
    assert_eq!(pages[0].contents.json(), json!({"$bytes": "3c703e"}));

    let views = database.views().unwrap();
    let views = views
        .iter()
        .map(|view| (&view.name.name, view.policy.to_string()));
    let views = views
        .map(|(name, policy)| format!("{name} {policy}"))
        .collect::<Vec<_>>();
    assert_eq!(views, ["by-day Lazy", "by-kind Eager"]);
    let by_kind = view("by-kind");
    let mappings = database.mappings(&by_kind, Bound::Unbounded, 2).unwrap();
    assert_eq!(
        (&mappings[0].key, &mappings[1].key),
        (&json!(null), &json!(70))
    );
    assert_eq!(mappings[1].value.json(), json!({"Town": 70}));
    let last = Bound::Excluded((&*mappings[1].key_bytes, &mappings[1].source.id));
    let rest = database.mappings(&by_kind, last, 2).unwrap();
    assert_eq!(
        rest.iter().map(|mapping| &mapping.key).collect::<Vec<_>>(),
        [&json!(900)]
    );
    let by_day = view("by-day");
    let mappings = database.mappings(&by_day, Bound::Unbounded, 1).unwrap();
    assert_eq!(mappings[0].key, "1970-01-02T00:00:00Z");
}

#[test]
fn the_admin_database_can_be_inspected() {
    let folder = tempfile::tempdir().unwrap();
    program::write(folder.path());
    let databases = CollectionName::new("bonsaidb", "databases");
    let listed = inspect(folder.path(), "_admin");
    let listed = listed.documents(&databases, Bound::Unbounded, 9).unwrap();
    assert_eq!(listed[0].contents.json()["name"], "atlas");
}

#[test]
fn inspection_creates_no_database() {
    let folder = tempfile::tempdir().unwrap();
    program::write(folder.path());
    let storage = Storage::open(configuration(folder.path())).unwrap();
    for missing in ["none", ".."] {
        let error = Inspection::new(&storage, missing).err().unwrap();
        assert!(matches!(
            error,
            Error::Core(bonsaidb_core::Error::DatabaseNotFound(name)) if name == missing
        ));
    }
    assert!(!folder.path().join("none").exists());
    let database = Inspection::new(&storage, "atlas").unwrap();
    assert!(
        database
            .documents(&collection("none"), Bound::Unbounded, 1)
            .is_err()
    );
    let view = view("none");
    assert!(database.mappings(&view, Bound::Unbounded, 1).is_err());
}

#[test]
fn inspection_checks_permissions() {
    let folder = tempfile::tempdir().unwrap();
    program::write(folder.path());
    let storage = Storage::open(configuration(folder.path())).unwrap();
    let nothing = storage.with_effective_permissions(Permissions::default());
    let database = Inspection::new(&nothing.unwrap(), "atlas").unwrap();
    let view = view("by-kind");
    assert!(database.schema().is_err());
    assert!(database.collections().is_err());
    assert!(database.views().is_err());
    assert!(
        database
            .documents(&collection("places"), Bound::Unbounded, 1)
            .is_err()
    );
    assert!(database.mappings(&view, Bound::Unbounded, 1).is_err());
}

/// Two versions of a program whose collection `notes` has other keys.
macro_rules! notes {
    ($module:ident, $key:ty, $view_key:ty, $emitted:expr) => {
        mod $module {
            use super::*;

            #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "notes", primary_key = $key, views = [Eagerly, Lazily])]
            pub struct Note(pub u8);

            #[derive(Clone, Debug, View, ViewSchema)]
            #[view(collection = Note, key = $view_key, name = "eagerly")]
            #[view_schema(policy = Eager)]
            pub struct Eagerly;

            impl CollectionMapReduce for Eagerly {
                fn map<'doc>(&self, note: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
                    note.header.emit_key($emitted(note.contents.0))
                }
            }

            #[derive(Clone, Debug, View, ViewSchema)]
            #[view(collection = Note, key = $view_key, name = "lazily")]
            pub struct Lazily;

            impl CollectionMapReduce for Lazily {
                fn map<'doc>(&self, note: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
                    note.header.emit_key($emitted(note.contents.0))
                }
            }
        }
    };
}

notes!(first, u64, u32, u32::from);
notes!(other_views, u64, String, |number: u8| number.to_string());
notes!(other_ids, String, u32, u32::from);

#[test]
fn a_view_with_another_key_type_is_rebuilt() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<first::Note>(configuration(folder.path())).unwrap();
    first::Note(10).push_into(&db).unwrap();
    first::Note(9).push_into(&db).unwrap();
    assert_eq!(db.view::<first::Lazily>().query().unwrap().len(), 2);
    drop(db);

    // A read-only storage cannot rebuild the view, and must not decode its keys as the wrong type.
    let reading = configuration(folder.path()).read_only();
    let db = Database::open::<other_views::Note>(reading).unwrap();
    assert!(db.view::<other_views::Lazily>().query().is_err());
    assert!(db.view::<other_views::Eagerly>().query().is_err());
    drop(db);

    let db = Database::open::<other_views::Note>(configuration(folder.path())).unwrap();
    let lazily = db.view::<other_views::Lazily>().query().unwrap();
    let lazily = lazily.iter().map(|mapping| mapping.key.as_str());
    assert_eq!(lazily.collect::<Vec<_>>(), ["10", "9"]);
    let eagerly = db.view::<other_views::Eagerly>().query().unwrap();
    let eagerly = eagerly.iter().map(|mapping| mapping.key.as_str());
    assert_eq!(eagerly.collect::<Vec<_>>(), ["10", "9"]);
}

#[test]
fn a_changed_primary_key_type_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<first::Note>(configuration(folder.path())).unwrap();
    let note = first::Note(1).push_into(&db).unwrap();
    drop(db);
    for configuration in [
        configuration(folder.path()),
        configuration(folder.path()).read_only(),
    ] {
        let error = Database::open::<other_ids::Note>(configuration).unwrap_err();
        let text = error.to_string();
        for part in ["`private.notes`", "`default`", " u64", " String", "copy"] {
            assert!(text.contains(part), "{text}");
        }
    }

    // The old program still works. Once it is empty, the collection accepts the new key type.
    let db = Database::open::<first::Note>(configuration(folder.path())).unwrap();
    note.delete(&db).unwrap();
    drop(db);
    let db = Database::open::<other_ids::Note>(configuration(folder.path())).unwrap();
    other_ids::Note(2).insert_into("two", &db).unwrap();
    assert!(other_ids::Note::get("two", &db).unwrap().is_some());
    drop(db);
    let database = inspect(folder.path(), "default");
    let notes = database
        .documents(&collection("notes"), Bound::Unbounded, 9)
        .unwrap();
    assert_eq!(notes[0].id, "two");
    assert_eq!(
        notes[0].header.id,
        DocumentId::new::<String, _>("two").unwrap()
    );
}

#[derive(Debug, Schema)]
#[schema(name = "atlas", collections = [program::Page])]
struct Smaller;

#[test]
fn collections_without_a_schema_stay_described() {
    let folder = tempfile::tempdir().unwrap();
    program::write(folder.path());
    let smaller = configuration(folder.path())
        .with_schema::<Smaller>()
        .unwrap();
    let storage = Storage::open(smaller).unwrap();
    drop(storage.database::<Smaller>("atlas").unwrap());
    let database = Inspection::new(&storage, "atlas").unwrap();
    assert!(database.views().unwrap().is_empty());
    let places = database
        .documents(&collection("places"), Bound::Unbounded, 1)
        .unwrap();
    assert_eq!(places[0].id["country"], "Iceland");
}
