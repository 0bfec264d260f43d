//! The search for the fields that a type ignores, where serde buffers them, in stored documents and in JSON.

use std::collections::BTreeMap;

use bonsaidb_core::internal::value::json;
use bonsaidb_core::schema::Collection;
use bonsaidb_core::serialization::{Value, to_vec};
use serde::{Deserialize, Serialize};
use serde_json::json;
use uuid::Uuid;

use super::{definition, serde};

serde! {
    #[serde(tag = "t")]
    enum Block {
        A {
            #[serde(alias = "ex")]
            x: Option<u8>,
            #[serde(default, skip_serializing_if = "Vec::is_empty")]
            tags: Vec<u8>,
        },
        B { x: Option<u8> },
    }
    #[serde(untagged)]
    enum Either {
        Named { #[serde(alias = "title")] name: String },
        Other { count: Option<u8> },
    }
}

#[derive(Default, Serialize, Deserialize, Collection)]
#[collection(name = "pages")]
#[serde(default)]
struct Page {
    blocks: Vec<Block>,
    either: Option<Either>,
    first: Option<Block>,
    second: Option<Block>,
    by_id: BTreeMap<Uuid, u8>,
    #[serde(default = "Uuid::now_v7")]
    computed: Uuid,
    id: Uuid,
}

/// Returns the ignored paths of the stored document, and of its JSON.
fn ignored(document: &serde_json::Value) -> [Vec<String>; 2] {
    let codec = definition::<Page>().json.unwrap();
    let stored = codec.unknown_fields(&to_vec(document).unwrap());
    let read = json::read::<Page>(format!("{document:#}").as_bytes());
    [stored.unwrap(), read.unwrap().ignored]
}

/// Regression: the search stopped after 16 candidates.
#[test]
fn an_unknown_field_is_found_after_many_known_ones() {
    let mut blocks = vec![json!({ "t": "A", "ex": 1, "tags": [] }); 300];
    let ids = (0..300).map(|n| (format!("{:X}", Uuid::from_u128(0xa000 + n)), json!(1)));
    let by_id: serde_json::Value = ids.collect();
    let mut page = json!({ "blocks": blocks, "by_id": by_id, "either": { "title": "a" } });
    assert_eq!(ignored(&page), [[""; 0]; 2]);

    blocks.push(json!({ "t": "B", "x": 1, "tags": [1] }));
    page["blocks"] = blocks.into();
    page["either"]["zoom"] = json!(null);
    assert_eq!(
        ignored(&page),
        [
            ["blocks.tags", "either.zoom"],
            ["blocks[300].tags", "either.zoom"]
        ]
    );
}

#[test]
fn a_known_name_does_not_hide_the_same_one_in_another_field() {
    let block = |tag: &str| json!({ "t": tag, "tags": [] });
    let page = json!({ "first": block("A"), "second": block("B") });
    assert_eq!(ignored(&page), [["second.tags"]; 2]);
    let page = json!({ "first": block("B"), "second": block("A") });
    assert_eq!(ignored(&page), [["first.tags"]; 2]);
}

#[test]
fn each_of_many_unknown_fields_is_listed() {
    let fields = (0..100).map(|n| (format!("f{n}"), json!(n)));
    let block: serde_json::Value = fields.chain([("t".into(), json!("B"))]).collect();
    assert_eq!(
        ignored(&json!({ "blocks": [block] })).map(|all| all.len()),
        [100; 2]
    );
}

#[test]
fn an_unknown_field_is_found_in_the_form_of_a_map() {
    let read = json::read::<Block>(br#"{"$map": [["t", "B"], [ "typo" , [1] ], [7, 0]]}"#);
    assert_eq!(read.unwrap().ignored[0], "typo");
}

#[test]
fn an_unknown_field_is_found_beside_the_compact_forms_of_older_releases() {
    let entries = [("id", Value::Bytes(vec![0xff; 16])), ("new", true.into())];
    let stored = Value::Map(entries.map(|(name, value)| (name.into(), value)).into());
    let codec = definition::<Page>().json.unwrap();
    let found = codec.unknown_fields(&bonsaidb_pot::to_unmarked(&stored).unwrap());
    assert_eq!(found.unwrap(), ["new"]);
}
