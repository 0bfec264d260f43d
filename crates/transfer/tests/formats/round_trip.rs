//! A round trip through SQLite is the identity, with and without the types. `Debug` compares, since it tells -0 from 0 and
//! equates NaNs.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::IpAddr;
use std::time::{Duration, SystemTime};

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::key::Key;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use proptest::collection::{btree_map, vec};
use proptest::option::of;
use proptest::prelude::*;
use proptest::sample::select;
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use uuid::Uuid;

use super::support::{File, all, database};

fn check<C>(documents: impl IntoIterator<Item = (C::PrimaryKey, C)>)
where
    C: SerializedCollection<Contents = C, PrimaryKey: Debug> + Debug + 'static,
{
    let original = database::<C>();
    for (id, document) in documents {
        document.overwrite_into(&id, &original).unwrap();
    }
    for file in File::both_exports(&original) {
        assert_eq!(
            format!("{:?}", all::<C>(&file.import::<C>())),
            format!("{:?}", all::<C>(&original))
        );
    }
}

/// Checks a collection with the given types of ids and documents.
macro_rules! check {
    ($id:ty, $contents:ty, $documents:expr) => {{
        #[derive(Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "things", primary_key = $id)]
        struct Thing($contents);
        check(
            $documents
                .into_iter()
                .map(|(id, contents)| (id, Thing(contents))),
        );
    }};
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "hard values")]
#[allow(clippy::option_option)]
struct Hard {
    id: u64,
    #[serde(rename = "ID")]
    wide: i128,
    #[serde(rename = "_id")]
    double: f64,
    #[serde(rename = "")]
    single: f32,
    #[serde(rename = "a \"name\"\0")]
    text: String,
    letter: char,
    flag: Option<bool>,
    nested: Option<Option<()>>,
    unit: (),
    #[serde(default = "seven", skip_serializing_if = "is_seven")]
    omitted: Option<u8>,
    list: Vec<u8>,
    bytes: Option<Bytes>,
    by_number: BTreeMap<i8, f64>,
    by_pair: BTreeMap<(bool, String), u128>,
    shape: Shape,
    tagged: Tagged,
    untagged: Untagged,
    system_time: SystemTime,
    instant: jiff::Timestamp,
    price: Decimal,
    address: IpAddr,
    json: Value,
}

#[allow(clippy::unnecessary_wraps)]
const fn seven() -> Option<u8> {
    Some(7)
}

#[allow(clippy::ref_option, clippy::trivially_copy_pass_by_ref)]
fn is_seven(value: &Option<u8>) -> bool {
    *value == seven()
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Shape {
    Point,
    Label(Option<String>),
    Circle { radius: f64 },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    Guest,
    User { uuid: Option<Uuid> },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Untagged {
    Flag(bool),
    Integer(u64),
    Float(f64),
    Text(String),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Key)]
struct Seat {
    row: i128,
    name: Option<String>,
}

fn text() -> impl Strategy<Value = String> {
    let hard = [
        "",
        "007",
        "1e3",
        " 1",
        "null",
        "true",
        "NaN",
        "[1]",
        "\"a\"",
        "a\0b",
        "'\r\n",
        r#"{"$bytes":"00"}"#,
        "2020-01-01T00:00:00Z",
    ];
    prop_oneof![3 => select(hard.to_vec()).prop_map(str::to_owned), 1 => any::<String>()]
}

fn float() -> impl Strategy<Value = f64> {
    prop_oneof![
        select(vec![
            -0.,
            0.,
            2.,
            1e23,
            f64::NAN,
            f64::INFINITY,
            f64::NEG_INFINITY
        ]),
        any::<f64>()
    ]
}

fn unsigned() -> impl Strategy<Value = u64> {
    prop_oneof![0..3_u64, any::<u64>()]
}

fn wide() -> impl Strategy<Value = i128> {
    prop_oneof![
        select(vec![0, i64::MIN.into(), 10_i128.pow(23), i128::MIN]),
        any::<i128>()
    ]
}

fn shape() -> impl Strategy<Value = Shape> {
    prop_oneof![
        Just(Shape::Point),
        of(text()).prop_map(Shape::Label),
        float().prop_map(|radius| Shape::Circle { radius })
    ]
}

fn tagged() -> impl Strategy<Value = Tagged> {
    any::<Option<Option<u128>>>().prop_map(|user| {
        user.map_or(Tagged::Guest, |uuid| Tagged::User {
            uuid: uuid.map(Uuid::from_u128),
        })
    })
}

fn untagged() -> impl Strategy<Value = Untagged> {
    prop_oneof![
        any::<bool>().prop_map(Untagged::Flag),
        unsigned().prop_map(Untagged::Integer),
        float().prop_map(Untagged::Float),
        text().prop_map(Untagged::Text)
    ]
}

/// Returns JSON with sorted keys, since a table does not keep the order of each document's fields.
fn json() -> impl Strategy<Value = Value> {
    let leaf = of(untagged()).prop_map(|value| serde_json::to_value(value).unwrap());
    leaf.prop_recursive(2, 8, 3, |inner| {
        prop_oneof![
            vec(inner.clone(), 0..3).prop_map(Value::from),
            btree_map(name(), inner, 0..3).prop_map(Value::from_iter)
        ]
    })
}

fn name() -> impl Strategy<Value = String> {
    select(vec![
        "a", "A", "a_2", "id", "_id", "_doc", "_absent", "rowid", "doc", "error", "$bytes",
        "$some", "$key",
    ])
    .prop_map(str::to_owned)
}

prop_compose! {
    fn hard()(
        (id, wide, double, single, text, letter) in (
            unsigned(),
            wide(),
            float(),
            any::<f32>(),
            text(),
            any::<char>()
        ),
        (flag, nested, omitted, list, bytes) in (
            any::<Option<bool>>(),
            of(of(Just(()))),
            of(6..8_u8),
            vec(any::<u8>(), 0..3),
            of(vec(any::<u8>(), 0..3))
        ),
        by_number in btree_map(any::<i8>(), float(), 0..2),
        by_pair in btree_map((any::<bool>(), text()), any::<u128>(), 0..2),
        (shape, tagged, untagged, json) in (shape(), tagged(), untagged(), json()),
        (seconds, ticks, digits, scale, address) in (
            0..300_000_000_000_u64,
            0..10_000_000_u32,
            any::<i64>(),
            0..5_u32,
            any::<IpAddr>()
        ),
    ) -> Hard {
        Hard {
            id,
            wide,
            double,
            single,
            text,
            letter,
            flag,
            nested,
            omitted,
            list,
            by_number,
            by_pair,
            shape,
            tagged,
            untagged,
            address,
            json,
            unit: (),
            bytes: bytes.map(Bytes::from),
            system_time: SystemTime::UNIX_EPOCH + Duration::new(seconds, ticks * 100),
            instant: jiff::Timestamp::from_nanosecond(digits.into()).unwrap(),
            price: Decimal::new(digits, scale),
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: ProptestConfig::default().cases / 4,
        failure_persistence: None,
        max_shrink_iters: 64,
        ..ProptestConfig::default()
    })]

    #[test]
    fn hard_values_come_back(documents in vec((unsigned(), hard()), 0..5)) {
        check(documents);
    }

    #[test]
    fn documents_with_any_fields_come_back(
        documents in vec((unsigned(), btree_map(name(), json(), 0..4)), 0..6),
    ) {
        check!(u64, BTreeMap<String, Value>, documents);
    }

    #[test]
    fn enums_come_back(
        shapes in vec((text(), shape()), 0..4),
        users in vec((wide(), tagged()), 0..4),
    ) {
        check!(String, Shape, shapes);
        check!(i128, Tagged, users);
    }

    #[test]
    fn scalars_come_back(
        documents in vec(
            ((wide(), of(text())).prop_map(|(row, name)| Seat { row, name }), of(untagged())),
            0..4,
        ),
    ) {
        check!(Seat, Option<Untagged>, documents);
    }
}

#[test]
#[allow(clippy::option_option)]
fn unusual_ids_come_back() {
    check!(
        Option<Option<u8>>,
        (),
        [(None, ()), (Some(None), ()), (Some(Some(1)), ())]
    );
    check!(
        Vec<u8>,
        Vec<u8>,
        [(vec![], vec![1]), (vec![0, 255], vec![])]
    );
    check!(
        (bool, Uuid, SystemTime),
        BTreeMap<u8, u8>,
        [((true, Uuid::max(), SystemTime::UNIX_EPOCH), [(1, 2)].into())]
    );
}

#[test]
fn more_fields_than_sqlite_has_columns_come_back() {
    let wide = (0..2_500).map(|number| (format!("f{number}"), number));
    check!(u64, BTreeMap<String, u32>, [(1, [("long".repeat(99), 1)].into()), (2, wide.collect())]);
}
