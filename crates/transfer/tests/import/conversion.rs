//! The conversion of cells to the types of their fields.

use std::collections::BTreeMap;

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_transfer::Cell::{self, Blob, Integer, Null, Real, Text, Untyped};
use bonsaidb_transfer::Result;
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use uuid::Uuid;

use crate::support::{Cells, collection, fails, from_csv, from_source};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Status {
    Open,
    Blocked(u8),
    #[serde(other)]
    Other,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Fields {
    text: String,
    byte: u8,
    wide: u64,
    float: f64,
    flag: bool,
    option: Option<i32>,
    list: Vec<u32>,
    blob: Vec<u8>,
    bytes: Bytes,
    uuid: Uuid,
    decimal: Decimal,
    status: Option<Status>,
    any: Value,
}

collection!({
    #[serde(transparent)]
    struct Direct(Fields);
});
collection!({
    struct Flat {
        #[serde(flatten)]
        fields: Fields,
    }
});

/// Imports a column into plain and into flattened fields, and returns the JSON of both.
fn convert(name: &str, cells: &[Cell<'_>]) -> [Result<Value>; 2] {
    let direct = from_source::<Direct>(&mut Cells(name, cells)).map(|rows| json!(rows));
    let flat = from_source::<Flat>(&mut Cells(name, cells)).map(|rows| json!(rows));
    [direct, flat].map(|rows| {
        Ok(rows?
            .as_array()
            .unwrap()
            .iter()
            .map(|row| row[name].clone())
            .collect())
    })
}

#[test]
#[allow(clippy::too_many_lines)] // It is a table.
fn a_cell_takes_the_type_of_its_field_in_any_order_of_rows() {
    let uuid = "07070707-0707-0707-0707-070707070707";
    let precise = "0.1234567890123456789010";
    let cases: [(&str, &[Cell<'_>], Value); 13] = [
        (
            "text",
            &[
                Untyped("007"),
                Untyped(""),
                Untyped("null"),
                Untyped("\"a\\\""),
                Integer(5),
                Real(0.5),
            ],
            json!(["007", "", "null", "\"a\\\"", "5", "0.5"]),
        ),
        (
            "byte",
            &[
                Untyped("007"),
                Untyped(" +5"),
                Untyped("3.0"),
                Real(2.),
                Text("1"),
                Null,
                Untyped(""),
            ],
            json!([7, 5, 3, 2, 1, 0, 0]),
        ),
        (
            "wide",
            &[
                Untyped("18446744073709551615"),
                Untyped("9007199254740993.0"),
            ],
            json!([u64::MAX, 9_007_199_254_740_993_u64]),
        ),
        (
            "float",
            &[Untyped(".5"), Untyped("-1E3"), Untyped("2"), Integer(3)],
            json!([0.5, -1e3, 2., 3.]),
        ),
        (
            "flag",
            &[
                Untyped("1"),
                Untyped("FALSE"),
                Untyped("t"),
                Integer(0),
                Integer(1),
            ],
            json!([true, false, true, false, true]),
        ),
        (
            "option",
            &[Untyped(""), Untyped("-1"), Text(""), Null],
            json!([null, -1, null, null]),
        ),
        (
            "list",
            &[Untyped("[1, 2]"), Text("[]")],
            json!([[1, 2], []]),
        ),
        (
            "blob",
            &[
                Untyped("00ff"),
                Untyped("12"),
                Untyped("[1]"),
                Blob(&[9]),
                Untyped(""),
            ],
            json!([[0, 255], [18], [1], [9], []]),
        ),
        (
            "bytes",
            &[Untyped("00ff"), Blob(&[200]), Text("ab")],
            json!([[0, 255], [200], [97, 98]]),
        ),
        (
            "uuid",
            &[Untyped(uuid), Blob(&[7; 16])],
            json!([uuid, uuid]),
        ),
        (
            "decimal",
            &[Untyped(" 5"), Untyped(precise), Integer(3)],
            json!(["5", precise, "3"]),
        ),
        (
            "status",
            &[
                Untyped("Open"),
                Untyped(r#"{"Blocked":1}"#),
                Untyped("\"Open\""),
            ],
            json!(["Open", {"Blocked": 1}, "Open"]),
        ),
        (
            "any",
            &[
                Untyped("007"),
                Untyped("1.10"),
                Untyped("1.5"),
                Untyped("[x"),
                Text("5"),
                Text("[1]"),
            ],
            json!(["007", "1.10", "1.5", "[x", "5", [1]]),
        ),
    ];
    for (name, cells, mut expected) in cases {
        let mut cells = cells.to_vec();
        for _ in 0..cells.len() {
            for found in convert(name, &cells) {
                assert_eq!(found.unwrap(), expected, "{name}");
            }
            cells.rotate_left(1);
            expected.as_array_mut().unwrap().rotate_left(1);
        }
    }
}

#[test]
fn a_cell_that_does_not_fit_is_named() {
    for (name, good, bad, reason) in [
        ("byte", "1", "256", "expected u8"),
        ("byte", "1", "1.5", "expected u8"),
        ("byte", "1", "2024-01-02", "expected u8"),
        ("wide", "1", "1.23457E+11", "expected u64"),
        ("option", "1", "x", "expected i32"),
        ("flag", "1", "2", "expected a boolean"),
        ("float", "1", "1e999", ""),
        ("list", "[]", "12", "expected a sequence"),
        ("bytes", "00", "hello", "expected hexadecimal digits"),
    ] {
        for result in convert(name, &[Untyped(good), Untyped(bad)]) {
            fails(
                result,
                &format!("row 2: column `{name}` has {bad:?}: {reason}"),
            );
        }
    }
}

#[test]
fn floats_may_be_infinite() {
    let rows = from_csv::<Direct>("float\nNaN\n-inf\n-0.0").unwrap();
    assert_eq!(
        rows.iter()
            .map(|row| row.0.float.to_string())
            .collect::<Vec<_>>(),
        ["NaN", "-inf", "-0"]
    );
}

#[test]
fn a_column_may_have_another_type_in_each_variant() {
    collection!({
        #[serde(tag = "kind")]
        enum Event {
            Click { value: u8, left: bool },
            Key { value: String },
        }
    });
    let (click, key) = (
        Event::Click {
            value: 1,
            left: true,
        },
        Event::Key { value: "01".into() },
    );
    let csv = "id,value,left,kind\n1,01,1,Click\n2,01,,Key\n3,1,1,Click\n";
    assert_eq!(from_csv::<Event>(csv).unwrap(), [click.clone(), key, click]);
    fails(
        from_csv::<Event>(format!("{csv}4,1,1,Key")),
        "line 5: column `left` has \"1\": the type has no such field",
    );
    fails(
        from_csv::<Event>(format!("{csv}4,1,1,Tap")),
        "line 5: column `kind` has \"Tap\"",
    );
    fails(
        from_csv::<Event>(format!("{csv}4,1,,Click")),
        "line 5: column `left` has an empty cell",
    );
}

#[test]
fn maps_take_any_column_but_the_id() {
    collection!({
        struct Free(Value);
    });
    collection!({
        struct Counts {
            name: String,
            #[serde(flatten)]
            rest: BTreeMap<String, u8>,
        }
    });
    assert_eq!(
        from_csv::<Free>("id,a,b,c\n1,007,2,").unwrap(),
        [Free(json!({"a": "007", "b": 2, "c": null}))]
    );
    assert_eq!(
        from_csv::<Free>("id,_doc\n1,[2]").unwrap(),
        [Free(json!([2]))]
    );
    assert_eq!(
        json!(from_csv::<Counts>("a,name,b,c\n1,1,1,").unwrap()),
        json!([{"name": "1", "a": 1, "b": 1}])
    );
}

#[test]
fn an_untagged_enum_gets_inferred_values() {
    collection!({
        #[serde(untagged)]
        enum Shape {
            Circle { radius: u8 },
            Label { text: String },
        }
    });
    assert_eq!(
        from_csv::<Shape>("radius,text\n2,\n,3").unwrap(),
        [
            Shape::Circle { radius: 2 },
            Shape::Label { text: "3".into() }
        ]
    );
}

#[test]
fn a_padded_decimal_keeps_its_digits() {
    for found in convert("decimal", &[Untyped(" 12345678901234567.89")]) {
        assert_eq!(found.unwrap(), json!(["12345678901234567.89"]));
    }
}

#[test]
fn a_json_number_keeps_its_digits_in_a_decimal() {
    for found in convert("decimal", &[Cell::Json("12345678901234567.89")]) {
        assert_eq!(found.unwrap(), json!(["12345678901234567.89"]));
    }
    for found in convert("decimal", &[Cell::Json("-0.10"), Cell::Json("25e2")]) {
        assert_eq!(found.unwrap(), json!(["-0.10", "2500"]));
    }
}
