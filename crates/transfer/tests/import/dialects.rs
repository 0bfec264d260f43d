//! The dialects that other tools write when they are given options.

use std::time::Duration;

use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_transfer::import::{ExtendedJson, Import, JsonLines};

use crate::support::{Note, collection, fails, from_csv, from_source, open};

#[test]
fn documents_may_be_indented() {
    let import = |text: String| from_source::<Note>(&mut ExtendedJson::new("", text.as_bytes()));
    let one = "{\n\t\"number\": {\n\t\t\"$numberInt\": \"7\"\n\t}\n}\n";
    assert_eq!(import(one.repeat(2)).unwrap()[1].number, Some(7));
    fails(import(format!("{one}{{\n\t\"number\": 1\n")), "line 6");
}

#[test]
fn the_id_may_be_in_capitals() {
    collection!({
        struct Free(serde_json::Value);
    });
    assert_eq!(
        from_source::<Free>(&mut JsonLines::new("", &br#"{"ID": "a"}"#[..])).unwrap()[0].0["ID"],
        "a"
    );
    let db = open::<Note>();
    Import::new()
        .run(&mut JsonLines::new("", &br#"{"ID": 7}"#[..]), &db, "rows")
        .unwrap();
    assert!(Note::get(&7, &db).unwrap().is_some());
}

#[test]
fn a_list_may_have_a_column_for_each_element_or_look_like_json() {
    collection!({
        struct Tagged {
            tags: Vec<String>,
        }
    });
    let rows = from_csv::<Tagged>("tags.0,tags.1\na,b\nc,\n,").unwrap();
    assert!(
        rows.iter()
            .map(|row| row.tags.join("+"))
            .eq(["a+b", "c", ""])
    );
    assert_eq!(
        from_csv::<Tagged>("tags\n[true]").unwrap()[0].tags,
        ["true"]
    );
}

#[test]
fn the_parts_of_a_duration_may_be_doubles() {
    collection!({
        struct Timed {
            took: Duration,
        }
    });
    let line = br#"{"took": {"secs": 1.0, "nanos": {"$numberDouble": "5.0"}}}"#;
    assert_eq!(
        from_source::<Timed>(&mut ExtendedJson::new("", &line[..])).unwrap()[0].took,
        Duration::new(1, 5)
    );
}
