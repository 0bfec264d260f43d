//! Tests that a field with serde's `with` has one JSON form: the one that its document shows.
//!
//! Filters, operators and aggregates used the form of the Rust type, so a client could not filter by a value that it was sent.

use std::collections::BTreeMap;
use std::marker::PhantomData;

use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::field::Fields;
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::Collection;
use bonsaidb_http::internal::gateway::Method;
use chrono::{DateTime, Utc};
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Value, json};

use super::{Fixture, get, request};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
#[index(at)]
#[index(each(ports))]
#[index(home.floor)]
struct Bug {
    #[serde(with = "chrono::serde::ts_milliseconds")]
    at: DateTime<Utc>,
    #[serde(with = "chrono::serde::ts_seconds_option")]
    closed: Option<DateTime<Utc>>,
    #[serde(with = "As::<Quoted>")]
    serial: u64,
    #[serde(
        serialize_with = "As::<Euros>::serialize",
        deserialize_with = "As::<Euros>::deserialize"
    )]
    price: u32,
    #[serde(with = "As::<Hex>")]
    hash: [u8; 2],
    #[serde(with = "As::<EachQuoted>")]
    ports: Vec<u16>,
    #[serde(with = "As::<ValuesQuoted>")]
    votes: BTreeMap<String, u8>,
    #[serde(with = "As::<ZeroForNone>")]
    parent: Option<u8>,
    #[serde(with = "As::<Pair>")]
    desk: Desk,
    #[serde(serialize_with = "Serialize::serialize")]
    title: String,
    #[serde(flatten, with = "As::<Prefixed>")]
    home: Desk,
    history: Vec<Change>,
}

#[derive(Debug, Serialize, Deserialize, Fields)]
struct Desk {
    floor: u8,
    room: u8,
}

#[derive(Debug, Serialize, Deserialize, Fields)]
#[serde(tag = "kind")]
enum Change {
    Paid {
        #[serde(with = "As::<Euros>")]
        amount: u32,
    },
    Refunded {
        #[serde(with = "As::<Euros>")]
        amount: u32,
    },
}

/// An adapter in the manner of the crate `serde_with`.
struct As<F>(PhantomData<F>);

trait Form {
    type Value;
    type Stored: Serialize + DeserializeOwned;
    const WRITE: fn(&Self::Value) -> Self::Stored;
    const READ: fn(Self::Stored) -> Option<Self::Value>;
}

impl<F: Form> As<F> {
    fn serialize<S: Serializer>(own: &F::Value, to: S) -> Result<S::Ok, S::Error> {
        F::WRITE(own).serialize(to)
    }

    fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<F::Value, D::Error> {
        F::READ(Deserialize::deserialize(from)?).ok_or_else(|| D::Error::custom("invalid"))
    }
}

macro_rules! forms {
    ($($name:ident: $own:ty => $stored:ty, $write:expr, $read:expr;)+) => {$(
        enum $name {}

        impl Form for $name {
            type Value = $own;
            type Stored = $stored;
            const WRITE: fn(&$own) -> $stored = $write;
            const READ: fn($stored) -> Option<$own> = $read;
        }
    )+};
}

forms! {
    Quoted: u64 => String, u64::to_string, |text| text.parse().ok();
    Euros: u32 => f64,
        |cents| f64::from(*cents) / 100.0,
        |euros| format!("{:.0}", euros * 100.0).parse().ok();
    Hex: [u8; 2] => String,
        |bytes| format!("{:04x}", u16::from_be_bytes(*bytes)),
        |text| u16::from_str_radix(&text, 16).ok().map(u16::to_be_bytes);
    EachQuoted: Vec<u16> => Vec<String>,
        |all| all.iter().map(u16::to_string).collect(),
        |all| all.iter().map(|text| text.parse::<u16>().ok()).collect();
    ValuesQuoted: BTreeMap<String, u8> => BTreeMap<String, String>,
        |all| all.iter().map(|(key, one)| (key.clone(), one.to_string())).collect(),
        |all| all.into_iter().map(|(key, text)| Some((key, text.parse().ok()?))).collect();
    ZeroForNone: Option<u8> => u8, |own| own.unwrap_or(0), |id| Some((id > 0).then_some(id));
    Pair: Desk => (u8, u8),
        |own| (own.floor, own.room),
        |(floor, room)| Some(Desk { floor, room });
    Prefixed: Desk => BTreeMap<String, u8>,
        |own| [("home_floor".into(), own.floor), ("home_room".into(), own.room)].into(),
        |all| Some(Desk { floor: *all.get("home_floor")?, room: *all.get("home_room")? });
}

const SCALARS: [&str; 8] = [
    "at",
    "closed",
    "serial",
    "price",
    "hash",
    "parent",
    "title",
    "home_floor",
];

/// Each scalar of the second document is the greater one in Rust.
fn documents() -> [Value; 2] {
    [
        json!({
            "at": 1_700_000_000_123_u64, "closed": null, "serial": "9", "price": 0.02,
            "hash": "00ff", "ports": ["80"], "parent": 0, "desk": [1, 2], "title": "A",
            "home_floor": 1, "home_room": 7, "history": [{"kind": "Paid", "amount": 0.02}],
            "votes": {"ada": "9"},
        }),
        json!({
            "at": 1_800_000_000_000_u64, "closed": 1_800_000_001, "serial": "10", "price": 2.0,
            "hash": "ab01", "ports": ["443"], "parent": 1, "desk": [3, 4], "title": "B",
            "home_floor": 2, "home_room": 7, "history": [{"kind": "Refunded", "amount": 2.0}],
            "votes": {"ada": "10"},
        }),
    ]
}

async fn fixture() -> Fixture {
    let fixture = Fixture::of::<Bug>().await;
    for document in documents() {
        let post = request(Method::Post, "bugs", "");
        fixture.ok(post.with_body(document.to_string())).await;
    }
    fixture
}

async fn patched(fixture: &Fixture, patch: Value) -> Value {
    let to = |method| request(method, "bugs/1", "");
    fixture
        .ok(to(Method::Patch).with_body(patch.to_string()))
        .await;
    fixture.ok(to(Method::Get)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_takes_the_value_that_was_sent() {
    let fixture = fixture().await;
    for name in SCALARS {
        let [low, high] = documents().map(|document| document[name].clone());
        for (query, ids) in [
            (format!("where={name} == {low}"), &[1][..]),
            (format!("where={name} != {low}"), &[2]),
            (format!("where={name} >= {high}"), &[2]),
            (format!("where={name} in [{high}]"), &[2]),
            (format!("order=-{name}"), &[2, 1]),
        ] {
            assert_eq!(fixture.ids(&query).await, ids, "{query}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_reaches_parts_and_keeps_its_indexes() {
    let fixture = fixture().await;
    for filter in [
        "at > 1700000000123; require_index",
        "ports.contains('443'); require_index",
        "home_floor == 2; require_index",
        "at > '2024-01-01' && serial > 9.5 && price == 2 && parent > 0",
        "ports.any(@ > '80') && ports[0] == '443' && len(ports) == 1",
        "ports.any(@.starts_with('4'))",
        "hash.starts_with('ab') && hash.contains('b0') && len(hash) == 4",
        "desk[0] == 3",
        "votes.ada > '9' && votes.contains('10')",
        "lower(title) == 'b'",
        "history.any(amount == 2) && history[0].amount == 2",
    ] {
        assert_eq!(
            fixture.ids(&format!("where={filter}")).await,
            [2],
            "{filter}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_document_cannot_show_is_refused() {
    let fixture = fixture().await;
    for (query, detail) in [
        ("where=price > 1.999", "it has no such value"),
        ("where=hash == 'zz'", "cannot take"),
        ("where=at.starts_with('2023')", "is no text"),
        ("where=desk.floor == 1", "floor"),
        ("where=floor != 1", "there is no field `floor`"),
    ] {
        fixture.fails(get(query), 400, detail).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_take_the_form_of_the_document() {
    let (fixture, [first, second]) = (fixture().await, documents());
    for document in [second, first] {
        assert_eq!(patched(&fixture, json!({"$set": document})).await, document);
    }
    let patch = json!({
        "$increment": {"at": 1, "price": 1, "serial": 1, "desk[1]": 1},
        "$push": {"ports": "22"},
        "$remove": {"ports": "80"},
    });
    let after = patched(&fixture, patch).await;
    assert_eq!(
        json!(["at", "price", "serial", "desk", "ports"].map(|name| &after[name])),
        json!([1_700_000_000_124_u64, 1.02, "10", [1, 3], ["22"]])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn results_have_the_form_of_the_document() {
    let (fixture, [first, second]) = (fixture().await, documents());
    for name in SCALARS {
        let max = format!("max({name})");
        let all = fixture.ok(get(&format!("reduce={max}"))).await;
        assert_eq!(all[0]["value"][&max], second[name]);
        let none = fixture.ok(get(&format!("where=false; reduce={max}"))).await;
        assert_eq!(none[0]["value"][&max], Value::Null);
    }
    for name in SCALARS.into_iter().chain(["ports", "desk"]) {
        let groups = fixture.ok(get(&format!("group={name}"))).await;
        let page = fixture.ok(get(&format!("fields={name}"))).await;
        for (row, document) in [&first, &second].into_iter().enumerate() {
            assert_eq!(groups[row]["key"][name], document[name]);
            assert_eq!(page["items"][row]["fields"][name], document[name]);
        }
    }
    assert_eq!(
        fixture
            .ok(get("reduce=sum(price),sum(serial),min(ports[0])"))
            .await[0]["value"],
        json!({"sum(price)": 2.02, "sum(serial)": 19, "min(ports[0])": "80"})
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_live_query_follows_the_same_filter() {
    let Fixture { storage, folder } = fixture().await;
    let live = crate::stream_fixture::Fixture::over(storage, folder);
    let mut count = live.stream("/db/work/docs/bugs?where=price==3&count").await;
    assert_eq!(count.data().await, 0);
    live.write(Method::Patch, "/db/work/docs/bugs/1", &json!({"price": 3}))
        .await;
    assert_eq!(count.data().await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_typed_filter_takes_the_rust_value() {
    let fixture = fixture().await;
    let db = fixture.storage.database::<Bug>("work").await.unwrap();
    let found = Bug::find_async(&db).filter(|b| b.price.eq(200) & b.desk.floor.eq(3));
    assert_eq!(found.count().await.unwrap(), 1);
}
