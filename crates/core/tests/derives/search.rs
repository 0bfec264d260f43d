//! Tests of `#[search(..)]` and of `define_search`: each kind of field and of collection is searched, or refused.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashSet, VecDeque};

use bonsaidb_core::Result;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::field::{Fields, root};
use bonsaidb_core::internal::catalog::search::SearchDefinition;
use bonsaidb_core::key::{Key, KeyFormat};
use bonsaidb_core::schema::{
    Collection, CollectionName, DefaultSerialization, Qualified, Ref, Schema, Schematic,
    SerializedCollection,
};
use bonsaidb_core::search::{HasSearchIndex, SearchDeclaration, SearchText, Searchable};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

fn open<C: Schema>() -> Database {
    Database::open::<C>(StorageConfiguration::default().memory_only()).unwrap()
}

/// Returns the number of hits in a new database with one document.
fn count<C: Searchable<Contents = C> + Schema>(document: C, text: &str) -> u64 {
    let db = open::<C>();
    assert!(C::push(document, &db).is_ok());
    C::search(&db, text).count().unwrap()
}

fn definition<C: Collection + Schema>() -> SearchDefinition {
    let schematic = C::schematic().unwrap();
    schematic
        .search_definition(&C::collection_name())
        .unwrap()
        .clone()
}

#[derive(Debug, Serialize, Deserialize)]
struct Title(String);

impl SearchText for Title {}

#[derive(Debug, Serialize, Deserialize)]
enum Color {
    Red,
}

impl SearchText for Color {}

#[derive(Debug, Serialize, Deserialize, Fields)]
struct Person {
    #[serde(rename = "n")]
    name: String,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "kinds")]
#[serde(rename_all = "UPPERCASE")]
#[search(language ^ 1000, within ^ 0.01, r#type ^ 2.5, language = french, within = team)]
struct Keywords {
    language: String,
    within: Box<str>,
    r#type: Cow<'static, str>,
    #[references(unchecked)]
    team: Option<Ref<Keywords>>,
}

#[test]
fn fields_have_their_rust_names_and_weights() {
    let definition = definition::<Keywords>();
    let fields: Vec<_> = definition
        .fields
        .iter()
        .map(|field| (&*field.name, field.weight_percent))
        .collect();
    assert_eq!(
        fields,
        [("language", 100_000), ("within", 1), ("type", 250)]
    );
    assert_eq!(definition.language.unwrap(), "french");
    assert_eq!(definition.within.unwrap(), ["TEAM".into()]);
    let document = serde_json::from_value(json!({"LANGUAGE": "a", "WITHIN": "b", "TYPE": "c"}));
    assert_eq!(
        count::<Keywords>(document.unwrap(), "language:a within:b type:c"),
        1
    );
}

#[test]
fn every_kind_of_text_is_found() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "kinds")]
    #[search(
        title,
        color,
        lists,
        sorted,
        hashed,
        pair,
        slice,
        author.name,
        absent.name,
        flat.name,
        within = author.name
    )]
    struct Kinds {
        title: Title,
        color: Color,
        lists: Option<Vec<VecDeque<Option<Title>>>>,
        sorted: BTreeSet<String>,
        hashed: HashSet<String>,
        pair: [String; 2],
        slice: Box<[String]>,
        author: Option<Box<Person>>,
        absent: Option<Person>,
        #[serde(flatten)]
        flat: Person,
    }

    let document = json!({
        "title": "a",
        "color": "Red",
        "lists": [[null, "b"]],
        "sorted": ["c"],
        "hashed": ["d"],
        "pair": ["", "e"],
        "slice": ["f"],
        "author": {"n": "g"}, "n": "h",
    });
    let db = open::<Kinds>();
    Kinds::push(serde_json::from_value(document).unwrap(), &db).unwrap();
    for text in "title:a color:red lists:b sorted:c hashed:d pair:e slice:f author.name:g \
                 flat.name:h"
        .split(' ')
    {
        assert_eq!(Kinds::search(&db, text).count().unwrap(), 1, "{text}");
    }
    assert_eq!(Kinds::search(&db, "absent.name:g").count().unwrap(), 0);
}

#[test]
fn generic_collections_and_custom_formats_are_searched() {
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "generic")]
    #[serde(bound = "")]
    #[search(text)]
    struct Generic<T: SearchText + Serialize + DeserializeOwned + Send + Sync + 'static> {
        text: T,
    }

    #[derive(Clone, Key, Collection)]
    #[collection(name = "custom", serialization = Key)]
    #[search(text, within = team)]
    struct Custom {
        team: u8,
        text: String,
    }

    let text = "a word".to_owned();
    assert_eq!(
        count(
            Generic {
                text: vec![text.clone()]
            },
            "word"
        ),
        1
    );
    assert_eq!(count(Custom { team: 1, text }, "word"), 1);
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[search(text)]
struct First {
    text: String,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes", previous = [First])]
#[search(text)]
struct Second {
    text: String,
}

impl From<First> for Second {
    fn from(First { text }: First) -> Self {
        Self {
            text: text + " converted",
        }
    }
}

#[test]
fn a_new_version_is_searched_in_its_converted_form() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<First>(StorageConfiguration::new(&folder)).unwrap();
    First::push(First { text: "old".into() }, &db).unwrap();
    assert_eq!(First::search(&db, "old").count().unwrap(), 1);
    drop(db);
    let db = Database::open::<Second>(StorageConfiguration::new(&folder)).unwrap();
    assert_eq!(Second::search(&db, "old converted").count().unwrap(), 1);
}

#[test]
fn the_fingerprint_covers_the_version_and_the_searched_fields() {
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    #[search(text)]
    struct Wider {
        other: u8,
        text: String,
    }

    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    #[search(text)]
    struct Aliased {
        #[serde(alias = "body")]
        text: String,
    }

    assert_eq!(definition::<First>(), definition::<Wider>());
    assert_ne!(definition::<First>(), definition::<Aliased>());
    assert_ne!(definition::<First>(), definition::<Second>());
}

#[test]
fn a_program_keeps_its_own_functions_called_search() {
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "own")]
    #[search(text)]
    struct Inherent {
        text: String,
    }

    impl Inherent {
        fn search(db: &impl Connection) -> Result<u64> {
            <Self as Searchable>::search(db, "word").count()
        }
    }

    trait Lookup {
        fn search() -> u64 {
            0
        }
    }

    impl Lookup for Bare {}

    assert_eq!(
        Inherent::search(&open::<Inherent>()).unwrap(),
        Bare::search()
    );
}

#[test]
fn no_view_has_the_name_of_the_index() {
    use bonsaidb_core::document::BorrowedDocument;
    use bonsaidb_core::schema::view::map::Mappings;
    use bonsaidb_core::schema::{MapReduce, View, ViewMapResult, ViewSchema};

    #[derive(Clone, Debug, View, ViewSchema)]
    #[view(collection = Bare, key = u8, name = "_search")]
    struct Reserved;

    impl MapReduce for Reserved {
        fn map<'doc>(&self, _: &'doc BorrowedDocument<'_>) -> ViewMapResult<'doc, Self> {
            Ok(Mappings::none())
        }
    }

    let error = Bare::schematic()
        .unwrap()
        .define_view(Reserved)
        .unwrap_err();
    assert!(matches!(
        error,
        bonsaidb_core::Error::ViewAlreadyRegistered(_)
    ));
}

macro_rules! hand_written {
    ($name:ident, |$schema:pat_param| $define:expr) => {
        #[derive(Clone, Serialize, Deserialize, Fields, Key)]
        struct $name {
            title: String,
            body: String,
        }

        impl Collection for $name {
            type PrimaryKey = u64;

            fn collection_name() -> CollectionName {
                CollectionName::private("manual")
            }

            fn define_views($schema: &mut Schematic) -> Result<()> {
                $define
            }
        }
    };
}

hand_written!(Bare, |_| Ok(()));

impl DefaultSerialization for Bare {}

#[test]
fn a_hand_written_collection_is_searched() {
    hand_written!(Manual, |schema| schema.define_search::<Self>(
        SearchDeclaration::default().field("text", root::<Self>().body, 100)
    ));
    impl DefaultSerialization for Manual {}
    impl HasSearchIndex for Manual {}

    for (text, hits) in [("text:b", 1), ("a", 0)] {
        let (title, body) = ("a".to_owned(), "b".to_owned());
        assert_eq!(count(Manual { title, body }, text), hits);
    }
}

#[test]
fn invalid_declarations_are_refused() {
    let bare = root::<Bare>();
    let title = || SearchDeclaration::default().field("title", bare.title, 100);
    let mut schematic = Bare::schematic().unwrap();
    for (declaration, expected) in [
        (SearchDeclaration::default(), "1 to 16 fields"),
        (title().field("body", bare.body, 0), "percent for `body`"),
        (title().field("TITLE", bare.body, 1), "`TITLE` twice"),
        (title().field("again", bare.title, 1), "`again` twice"),
        (title().within(bare.body), "derive `Collection`"),
    ] {
        let error = schematic.define_search::<Bare>(declaration).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
    schematic.define_search::<Bare>(title()).unwrap();
    schematic.define_search::<Bare>(title()).unwrap_err();
}

#[test]
fn a_hand_written_collection_needs_the_default_format_and_a_known_language() {
    hand_written!(Custom, |schema| schema.define_search::<Self>(
        SearchDeclaration::default().field("body", root::<Self>().body, 100)
    ));
    impl SerializedCollection for Custom {
        type Contents = Self;
        type Format = KeyFormat;

        fn format() -> KeyFormat {
            KeyFormat
        }
    }

    hand_written!(Alien, |schema| {
        let body = SearchDeclaration::default().field("body", root::<Self>().body, 100);
        schema.define_search::<Self>(body.language("klingon"))
    });
    impl DefaultSerialization for Alien {}

    assert!(
        Custom::schematic()
            .unwrap_err()
            .to_string()
            .contains("custom format")
    );
    let error = Database::open::<Alien>(StorageConfiguration::default().memory_only()).unwrap_err();
    assert!(error.to_string().contains("klingon"), "{error}");
}
