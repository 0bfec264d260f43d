//! A differential test of queries with and without the documents' type. Without it, the answer is the same, an error, or has a warning.

use std::net::{IpAddr, SocketAddr};
use std::time::SystemTime;

use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_http::internal::gateway::{Access, Body, respond};
use jiff::civil;

use super::*;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "typed")]
struct Typed {
    single: f32,
    double: f64,
    integer: i64,
    decimal: rust_decimal::Decimal,
    flag: bool,
    text: String,
    uuid: Uuid,
    instant: Timestamp,
    system: SystemTime,
    date: civil::Date,
    local: civil::DateTime,
    clock: civil::Time,
    took: jiff::SignedDuration,
    address: IpAddr,
    socket: SocketAddr,
    status: Status,
    origin: Origin,
    maybe: Option<Uuid>,
    uuids: Vec<Uuid>,
    lines: Vec<Line>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    unstored: bool,
}

#[derive(Debug, Serialize, Deserialize, Fields)]
struct Line {
    quantity: f32,
}

#[derive(Debug, Collection)]
#[collection(name = "raw", serialization = None)]
struct Raw;

#[derive(Debug, Schema)]
#[schema(name = "both", collections = [Typed, Raw])]
struct Both;

const NUMBERS: &str = "0.1|0.10000000149011612|0.3|-2|9|10.5|16777217|9007199254740993|'1e1'|'+9'\
                       |'9.'|'.1'|'9'|'10.5'|'x'|true";
const UUIDS: &str = "'0192d4e0-0000-7000-8000-00000000000a'|'0192D4E0-0000-7000-8000-00000000000A'\
                     |'0192d4e000007000800000000000000a'|'0192d4e0'|1";
const TIMES: &str = "'2024-03-01'|'2024-13-01'|'2024-02-30'|'2024-3-1'|'2024'|'20240301'|'\
                     2024-03-01T12:00Z'|'2024-03-01T12:00:00Z'|'2024-03-01t12:00:00z'|'\
                     2024-03-01T13:00:00+01:00'|'2024-03-01T13:00:00+0100'|'yesterday'|2024";

/// Each field with its constants, of which the first is valid.
const CASES: &[(&str, &str)] = &[
    ("single", NUMBERS),
    ("double", NUMBERS),
    ("integer", NUMBERS),
    ("decimal", NUMBERS),
    ("lines[0].quantity", NUMBERS),
    ("flag", "true|1|'true'"),
    ("unstored", "true|false"),
    ("text", "'a b'|'A B'|'10'|'9'|'2024-03-01T00:00:00Z'|''|10"),
    ("uuid", UUIDS),
    ("maybe", UUIDS),
    ("instant", TIMES),
    ("system", TIMES),
    ("date", TIMES),
    ("local", TIMES),
    (
        "clock",
        "'12:00:00'|'12:00'|'9:00:00'|'12:00:00.50'|'25:00:00'|'10:00:00'",
    ),
    ("took", "'PT2H'|'PT120M'|'2h'"),
    ("address", "'::a'|'::A'|'0::a'|'10.0.0.256'|'10.0.0.7'"),
    ("socket", "'[::a]:80'|'[::A]:80'|'9.0.0.1:080'"),
    ("status", "'open'|'Open'|0"),
    ("origin.kind", "'Web'|'Mail'"),
];

async fn fixture() -> Fixture {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).with_schema::<Both>();
    let storage = AsyncStorage::open(configuration.unwrap()).await.unwrap();
    let db = storage
        .create_database::<Both>("work", false)
        .await
        .unwrap();
    let system = |seconds: u64| json!({"secs_since_epoch": seconds, "nanos_since_epoch": 0});
    let columns = json!({
        "single": [0.1, -2, 16_777_216],
        "double": [0.1, 0.1_f32, 1_u64 << 53],
        "integer": [9, -2, 16_777_216],
        "decimal": ["9", "10.50", "0.1"],
        "flag": [true, false, true],
        "text": ["a b", "10", "2024-03-01"],
        "uuid": [BEN, ADA, ADA],
        "instant": ["2024-03-01T12:00:00.5Z", "2024-03-01T12:00:00Z", "2024-11-01T00:00:00Z"],
        "system": [system(1_709_294_400), system(0), system(1_809_294_400)],
        "date": ["2024-03-01", "2024-11-01", "2023-01-01"],
        "local": ["2024-03-01T12:00:00", "2024-11-01T00:00:00", "2024-03-01T00:00:00"],
        "clock": ["12:00:00.5", "12:00:00", "09:00:00"],
        "took": ["PT2H", "PT10H", "PT5S"],
        "address": ["::a", "10.0.0.1", "9.0.0.1"],
        "socket": ["[::a]:80", "10.0.0.1:80", "9.0.0.1:80"],
        "status": ["done", "open", "in-progress"],
        "origin": [{"kind": "Web"}, {"kind": "Mail", "sender": "eve"}, {"kind": "Web"}],
        "maybe": [null, ADA, BEN],
        "uuids": [[], [BEN, ADA], [BEN]],
        "lines": [[], [{"quantity": 0.1}], [{"quantity": 9}, {"quantity": 0.3}]],
        "unstored": [false, true, false],
    });
    for row in 0..3 {
        let fields = columns
            .as_object()
            .unwrap()
            .iter()
            .map(|(name, values)| (name, values[row].clone()));
        let typed: Typed = serde_json::from_value(fields.collect()).unwrap();
        let contents = <Typed as SerializedCollection>::serialize(&typed).unwrap();
        db.collection::<Raw>().push_bytes(contents).await.unwrap();
        typed.push_into_async(&db).await.unwrap();
    }
    Fixture { storage, folder }
}

/// Returns the ids that a query finds, or its error or first warning.
async fn ids(fixture: &Fixture, collection: &str, query: &str) -> Result<Vec<Value>, String> {
    let response = respond(
        &fixture.storage,
        Access::default(),
        request(Method::Get, collection, query),
    )
    .await;
    if let Some((_, warning)) = response
        .headers
        .iter()
        .find(|(name, _)| name == "bonsaidb-warning")
    {
        return Err(warning.clone());
    }
    let Body::Whole(body) = response.body else {
        panic!("a page is no stream")
    };
    let body: Value = serde_json::from_slice(&body).unwrap();
    let items = body["items"]
        .as_array()
        .ok_or_else(|| body["detail"].to_string())?;
    Ok(items.iter().map(|item| item["id"].clone()).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_answer_differs_silently() {
    let (fixture, mut queries) = (fixture().await, Vec::new());
    for (field, constants) in CASES {
        queries.push(format!("order={field}"));
        let valid = constants.split('|').next().unwrap();
        for constant in constants.split('|') {
            queries.extend(
                ["==", "!=", "<", "<=", ">", ">="]
                    .map(|operator| format!("where={field} {operator} {constant}")),
            );
            queries.push(format!("where={field} in [{valid}, {constant}]"));
        }
    }
    queries.extend(
        NUMBERS
            .split('|')
            .map(|number| format!("where=lines.any(quantity > {number})")),
    );
    queries.extend(
        UUIDS
            .split('|')
            .map(|uuid| format!("where=uuids.contains({uuid})")),
    );
    let mut differences = Vec::new();
    for query in queries {
        let (typed, raw) = (
            ids(&fixture, "typed", &query).await,
            ids(&fixture, "raw", &query).await,
        );
        if raw.is_ok() && raw != typed {
            differences.push(format!("{query}: {raw:?}, not {typed:?}"));
        }
    }
    assert!(
        differences.is_empty(),
        "{} differ:\n{}",
        differences.len(),
        differences.join("\n")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn unambiguous_queries_are_answered() {
    let fixture = fixture().await;
    for query in [
        "where=single == 0.10000000149011612 || single > 0.3",
        "where=double == 0.1 && decimal < 9.5 && integer in [9, 10]",
        "where=instant < '2024-10-01' && system > '2024-01-01'; order=date",
        "where=clock > '10:00:00' && took == 'PT2H' && address != '10.0.0.7'",
        "where=text != 'other' && status == 'open' && origin.kind == 'Mail'",
        "where=text.contains('a') && maybe == null; order=lower(text)",
        &format!("where=uuids.contains('{ADA}') && uuid != '{}'", Uuid::nil()),
    ] {
        let typed = ids(&fixture, "typed", query).await.unwrap();
        assert_eq!(ids(&fixture, "raw", query).await, Ok(typed), "{query}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn doubts_are_explained() {
    let fixture = fixture().await;
    for (query, part) in [
        ("where=single == 0.1", "0.10000000149011612"),
        ("where=instant < '2024-3-1'", "2024-03-01T12:00:00.5Z"),
        ("where=unstored == false", "`unstored` is absent from 2 "),
        ("group=unstored", "`unstored` is absent from 2 "),
        ("order=origin.kind", "enum"),
        ("reduce=max(took)", "order"),
    ] {
        let text = ids(&fixture, "raw", query).await.unwrap_err();
        assert!(text.contains(part), "{query}: {text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unstored_default_deletes_nothing() {
    let fixture = fixture().await;
    let delete = |query| request(Method::Delete, "raw", query);
    fixture
        .fails(delete("where=unstored != false"), 400, "is_missing()")
        .await;
    let explicit = delete("where=unstored != false && !unstored.is_missing()");
    assert_eq!(fixture.ok(explicit).await["matched"], 1);
}
