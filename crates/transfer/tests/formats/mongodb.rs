//! Imports of what `mongoexport` has written (`fixtures/make.sh`).

use std::fs;
use std::time::{Duration, SystemTime};

use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_transfer::import::{ExtendedJson, Import};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use uuid::Uuid;

use super::support::{all, database, fixture};

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "orders", primary_key = String)]
struct Order {
    customer: Option<String>,
    placed: jiff::Timestamp,
    count: i32,
    serial: i64,
    weight: f64,
    total: Decimal,
    token: Uuid,
    label: Vec<u8>,
    events: Vec<Event>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Event {
    at: SystemTime,
    note: String,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "anything")]
struct Anything(Value);

fn import<C: SerializedCollection<Contents = C> + 'static>(
    text: &str,
) -> Result<Vec<(C::PrimaryKey, C)>, String> {
    let database = database::<C>();
    let imported = Import::new().run(
        &mut ExtendedJson::new("input", text.as_bytes()),
        &database,
        &C::collection_name().to_string(),
    );
    imported
        .map(|_| all::<C>(&database))
        .map_err(|error| error.to_string())
}

#[test]
fn all_modes_give_the_same_documents() {
    let usual = Order {
        customer: Some("65a1b2c3d4e5f60718293a00".into()),
        placed: "2023-11-14T22:13:20.5Z".parse().unwrap(),
        count: 3,
        serial: (1 << 53) + 1,
        weight: 2.,
        total: Decimal::new(1250, 2),
        token: "67e55044-10b1-426f-9247-bb680e5fe0c8".parse().unwrap(),
        label: vec![0, 255],
        events: vec![Event {
            at: SystemTime::UNIX_EPOCH + Duration::from_secs(1_700_000_000),
            note: "paid \"$oid\" <ü>".into(),
        }],
    };
    let extreme = Order {
        customer: None,
        placed: "1969-12-31T23:59:58.5Z".parse().unwrap(),
        count: -1,
        serial: i64::MIN,
        weight: f64::NEG_INFINITY,
        total: Decimal::from(1500),
        token: Uuid::nil(),
        label: vec![],
        events: vec![],
    };
    let expected = [
        ("65a1b2c3d4e5f60718293a4b".to_owned(), usual),
        ("65a1b2c3d4e5f60718293a4c".to_owned(), extreme),
    ];
    for mode in ["relaxed", "canonical", "array"] {
        assert_eq!(
            import::<Order>(&fs::read_to_string(fixture(&format!("orders.{mode}.json"))).unwrap())
                .unwrap(),
            expected,
            "{mode}"
        );
    }
}

#[test]
fn rare_types_are_converted_or_refused_by_name() {
    let text = fs::read_to_string(fixture("rare.canonical.json")).unwrap();
    let line = |part| text.lines().find(|line| line.contains(part)).unwrap();
    let expected = json!({
        "_id": 1,
        "pattern": {"pattern": "^a", "options": "i"},
        "clock": {"t": 5, "i": 2},
        "code": "f()",
        "symbol": "s",
        "nothing": null,
        "link": {"$ref": "orders", "$id": "65a1b2c3d4e5f60718293a4b"}, "large": 1e300, "zero": -0.,
    });
    assert_eq!(
        import::<Anything>(line("$symbol")).unwrap(),
        [(1, Anything(expected))]
    );
    for (line, expected) in [
        (
            line("$minKey"),
            r#"line 1: field `range[0].from` has {"$minKey":1}: `$minKey` has no equivalent"#,
        ),
        (
            r#"{"a": {"$binary": "AA==", "$type": "06"}}"#,
            "the value is encrypted",
        ),
        (
            r#"{"a": {"$binary": {"base64": "AA==", "subType": "04"}}}"#,
            "not valid Extended JSON",
        ),
        (
            r#"{"a": {"$numberLong": "1.5"}}"#,
            "not valid Extended JSON",
        ),
        (&("[".repeat(999) + &"]".repeat(999)), "nested too deep"),
    ] {
        let error = import::<Anything>(line).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn an_id_and_a_field_take_the_same_values() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "pages", primary_key = [u8; 12])]
    struct Page {
        #[references]
        same: bonsaidb_core::schema::Ref<Self>,
    }
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "devices", primary_key = Uuid)]
    struct Device {
        same: Uuid,
    }

    let twice = |value| format!(r#"{{"_id": {value}, "same": {value}}}"#);
    let (id, page) = import::<Page>(&twice(r#"{"$oid": "070707070707070707070707"}"#))
        .unwrap()
        .remove(0);
    assert_eq!([id, *page.same.id()], [[7; 12]; 2]);
    let legacy = r#"{"$binary": {"base64": "/////////////////////w==", "subType": "03"}}"#;
    let (id, device) = import::<Device>(&twice(legacy)).unwrap().remove(0);
    assert_eq!([id, device.same], [Uuid::max(); 2]);
}

#[test]
fn untyped_dates_sort_and_infinity_is_kept() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "readings")]
    struct Reading {
        value: Option<Value>,
    }

    for (value, expected) in [
        (
            r#"{"$date": "2024-01-01T00:00:00Z"}"#,
            json!("2024-01-01T00:00:00.000Z"),
        ),
        (
            r#"{"$date": "2024-01-01T00:00:00.5Z"}"#,
            json!("2024-01-01T00:00:00.500Z"),
        ),
        (
            r#"{"$date": {"$numberLong": "-500"}}"#,
            json!("1969-12-31T23:59:59.500Z"),
        ),
        (
            r#"{"$numberDouble": "Infinity"}"#,
            json!({"$number": "inf"}),
        ),
    ] {
        let rows = import::<Reading>(&format!(r#"{{"value": {value}}}"#)).unwrap();
        assert_eq!(rows[0].1.value, Some(expected));
    }
}
