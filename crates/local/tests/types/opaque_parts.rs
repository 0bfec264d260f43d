//! A rollback between two releases that differ only where serde hides the type.

use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::UpdateFields;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection, unknown_fields};
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Database;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::keep::{first, folder_with, open, refused};

/// The documents of another release.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "drawings")]
struct Any(Value);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Shape {
    Round {
        label: String,
    },
    Square {
        #[serde(alias = "caption")]
        label: String,
    },
    #[serde(other)]
    Other,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum Size {
    Fixed { pixels: u32 },
    Relative { percent: u32 },
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "drawings")]
struct Drawing {
    views: u64,
    shape: Option<Shape>,
    size: Option<Size>,
}

fn with_document<S: Schema>(document: Value) -> (tempfile::TempDir, Database) {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<S>(&folder);
    Any(document).insert_into(&1, &db).unwrap();
    (folder, db)
}

fn stored(db: &Database) -> Value {
    first::<Any>(db).contents.0
}

fn square(label: &str) -> Shape {
    let label = label.to_owned();
    Shape::Square { label }
}

/// Regression: the new variant got the unknown fields of the former one.
#[test]
fn an_unknown_field_stays_with_its_variant() {
    let (_folder, db) = with_document::<Drawing>(json!({
        "views": 0,
        "shape": { "type": "Square", "label": "a", "corner": 1 },
        "size": { "pixels": 1, "least": 2 },
    }));
    let edit = |edit: fn(&mut Drawing)| db.transact(|tx| tx.get_mut::<Drawing>(&1).map(edit));
    edit(|one| one.shape = Some(square("b"))).unwrap();
    edit(|one| one.size = Some(Size::Fixed { pixels: 5 })).unwrap();
    assert_eq!(
        unknown_fields::<Drawing>(&db).unwrap(),
        ["shape.corner", "size.least"]
    );
    let round = || Some(Shape::Round { label: "b".into() });
    // Their writer is not recorded, so it may be a newer program.
    let before = stored(&db);
    let set = Drawing::update_fields(&1, &db, |one| one.shape.set(round()));
    refused("shape.corner", set);
    let relative = edit(|one| one.size = Some(Size::Relative { percent: 5 }));
    refused("size.least", relative);
    assert_eq!(stored(&db), before);
}

#[test]
fn beside_a_flattened_variant_only_a_described_field_is_kept() {
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "drawings")]
    struct Flat {
        views: u64,
        #[serde(flatten)]
        shape: Shape,
    }
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "drawings")]
    struct Colored {
        views: u64,
        color: u32,
        #[serde(flatten)]
        shape: Shape,
    }

    let (views, color, shape) = (0, 3, square("a"));
    let folder = folder_with::<Flat, _>(Colored {
        views,
        color,
        shape,
    });
    let db = open::<Flat>(&folder);
    let make_round = || {
        let mut flat = first::<Flat>(&db);
        flat.contents.shape = Shape::Round { label: "a".into() };
        flat.update(&db)
    };
    let store_raw = |document: Value| {
        let mut raw = first::<Flat>(&db).to_document().unwrap();
        raw.contents = <Any as SerializedCollection>::serialize(&Any(document))
            .unwrap()
            .into();
        db.collection::<Flat>().update(&mut raw).unwrap();
    };
    store_raw(json!({ "views": 0, "color": 3, "type": "Square", "caption": "a" }));
    make_round().unwrap();
    let round = json!({ "views": 0, "color": 3, "type": "Round", "label": "a" });
    assert_eq!(stored(&db), round);
    store_raw(json!({ "views": 0, "type": "Square", "label": "a", "corner": 1 }));
    refused("corner", make_round());
}

/// Regression: `migrate` stored `Other` in place of the variant.
#[test]
fn a_variant_that_other_has_captured_is_kept_or_the_write_is_refused() {
    let shape = json!({ "type": "Star", "points": 5 });
    let (_folder, db) = with_document::<Drawing>(json!({ "views": 0, "shape": shape }));
    let migrated = Drawing::migrate(&db).run().unwrap();
    assert!(migrated.unknown_fields.contains("shape.type.Star"));
    let set = Drawing::update_fields(&1, &db, |one| one.shape.set(Some(square("a"))));
    let refusal = set.unwrap_err().to_string();
    assert!(refusal.contains("shape.type.Star"), "{refusal}");
    assert_eq!(stored(&db)["shape"], shape);
}

/// Regression: a number that grew by the length of an unknown field replaced that field.
#[test]
fn the_update_of_a_number_keeps_a_field_of_any_length() {
    for length in 1..8 {
        let size = json!({ "pixels": 1, "x".repeat(length): 1 });
        let document = json!({ "views": 0, "shape": null, "size": size });
        let (_folder, db) = with_document::<Drawing>(document);
        Drawing::update_fields(&1, &db, |one| one.views.increment(1 << 60)).unwrap();
        assert_eq!(stored(&db)["size"], size);
    }
}
