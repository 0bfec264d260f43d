//! Fields that a newer program has added without a new version.

use std::collections::HashMap;

use bonsaidb_core::Error;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::UpdateFields;
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection, unknown_fields};
use bonsaidb_core::serialization::DefaultFormat;
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{error, refusal};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "notes", protect_unknown_fields)]
#[serde(default)]
struct Note {
    #[serde(alias = "name")]
    title: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    blocks: Vec<Block>,
    #[serde(alias = "misc")]
    extra: Value,
    styles: HashMap<String, Style>,
    #[references(on_delete = clear)]
    parent: Option<Ref<Note>>,
    #[serde(flatten)]
    style: Style,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Style {
    #[serde(alias = "height")]
    size: Option<u8>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Block {
    Text {
        #[serde(alias = "caption")]
        text: String,
    },
    Image {
        url: String,
    },
}

/// The documents of any other program.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Any(Value);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Unprotected {
    title: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes", previous = [Unprotected], protect_unknown_fields)]
struct Versioned {
    title: String,
}

impl From<Unprotected> for Versioned {
    fn from(Unprotected { title }: Unprotected) -> Self {
        Self { title }
    }
}

fn with_document<S: Schema>(document: Value) -> Database {
    let db = Database::open::<S>(StorageConfiguration::default().memory_only()).unwrap();
    Any(document).push_into(&db).unwrap();
    db
}

#[test]
fn unknown_fields_are_listed_and_protected_at_any_depth() {
    let styles = (0..500)
        .map(|n| (n.to_string(), json!({ "height": 1 })))
        .collect::<Value>();
    for (document, path) in [
        (json!({ "title": "a", "color": 1 }), "color"),
        (
            json!({ "name": "a".repeat(100_000), "color": null }),
            "color",
        ),
        (
            json!({ "styles": { "h1": { "size": 1, "title": "a" } } }),
            "styles.h1.title",
        ),
        (json!({ "styles": styles, "zoom": 1 }), "zoom"),
        (
            json!({
                "blocks": [
                    { "type": "Text", "text": "a" },
                    { "type": "Image", "url": "b", "text": "c" },
                ]
            }),
            "blocks.text",
        ),
        // Regression: the alias in one variant hid the new field of the other.
        (
            json!({
                "blocks": [
                    { "type": "Text", "caption": "a" },
                    { "type": "Image", "url": "b", "caption": "c" },
                ]
            }),
            "blocks.caption",
        ),
    ] {
        let db = with_document::<Note>(document.clone());
        assert_eq!(unknown_fields::<Note>(&db).unwrap(), [path]);
        let mut note = Note::get(&1, &db).unwrap().unwrap();
        for newer in [
            refusal(note.update(&db)),
            refusal(Note::default().overwrite_into(&1, &db)),
        ] {
            assert_eq!(newer.unknown_fields, [path]);
        }
        assert_eq!(Any::get(&1, &db).unwrap().unwrap().contents.0, document);

        Note::update_fields(&1, &db, |n| n.title.set("x")).unwrap();
        db.transact(|tx| tx.get_mut::<Note>(&1).map(|note| note.title.push('y')))
            .unwrap();
        assert_eq!(Note::get(&1, &db).unwrap().unwrap().contents.title, "xy");
        assert_eq!(unknown_fields::<Note>(&db).unwrap(), [path]);
    }
}

#[test]
fn aliases_skipped_fields_and_map_keys_are_known() {
    let db = with_document::<Note>(json!({
        "name": "a",
        "blocks": [],
        "misc": { "any": 1 },
        "height": 2,
        "styles": { "h1": { "height": 1 } }
    }));
    assert_eq!(unknown_fields::<Note>(&db).unwrap(), [""; 0]);
    Note::update_fields(&1, &db, |n| n.title.set("x")).unwrap();
    Note::default().overwrite_into(&1, &db).unwrap();
}

#[test]
fn clearing_a_reference_drops_no_field() {
    let db = with_document::<Note>(json!({}));
    Any(json!({ "parent": 1, "color": 1 }))
        .push_into(&db)
        .unwrap();
    let parent = Note::get(&1, &db).unwrap().unwrap();
    parent.delete(&db).unwrap();
    let child = Any::get(&2, &db).unwrap().unwrap().contents.0;
    assert_eq!(child, json!({ "parent": null, "color": 1 }));
}

#[test]
fn a_field_update_keeps_a_field_of_all_entries_of_a_hash_map() {
    let styles = (0..20).map(|n| (n.to_string(), json!({ "size": 1, "color": n })));
    let db = with_document::<Note>(json!({ "styles": styles.collect::<Value>() }));
    for title in ["a", "b", "c"] {
        Note::update_fields(&1, &db, |n| n.title.set(title)).unwrap();
    }
    let stored = Any::get(&1, &db).unwrap().unwrap().contents.0;
    assert_eq!(stored["styles"]["7"]["color"], 7);
}

#[test]
fn a_writer_that_keeps_the_field_may_write() {
    let db = with_document::<Note>(json!({ "color": 1 }));
    Any(json!({ "color": 2 })).overwrite_into(&1, &db).unwrap();
}

#[test]
fn an_unknown_variant_is_protected() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "notes", protect_unknown_fields)]
    enum Theme {
        Light,
    }

    let db = with_document::<Theme>(json!("Dark"));
    refusal(Theme::Light.overwrite_into(&1, &db));
    assert!(
        error(unknown_fields::<Theme>(&db))
            .to_string()
            .contains("document 1")
    );
}

#[test]
fn a_field_is_removed_by_a_new_version() {
    let document = json!({ "title": "a", "color": 1 });
    let db = with_document::<Versioned>(document.clone());
    assert_eq!(Versioned::migrate(&db).run().unwrap().converted, 1);
    let later = [
        &b"\xffver\x02\x00"[..],
        &bonsaidb_core::serialization::to_vec(&document).unwrap(),
    ]
    .concat();
    db.collection::<Versioned>().push_bytes(later).unwrap();
    assert_eq!(
        refusal(Versioned::get(&2, &db).unwrap().unwrap().update(&db)).unknown_fields,
        ["color"]
    );
}

#[test]
fn another_format_cannot_be_protected() {
    type Other = DefaultFormat;

    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "notes", serialization = Other, protect_unknown_fields)]
    struct Custom;

    assert!(matches!(error(Custom::schematic()), Error::Unsupported(_)));
}
