//! Tests of JSON round trips of values and ids, and of the rejection of unsupported parameters and preconditions.

use std::collections::BTreeMap;
use std::fmt::Debug;

use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::document::CollectionHeader;
use bonsaidb_core::find::Findable;
use bonsaidb_core::keyvalue::AsyncKeyValue;
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb_http::internal::gateway::{Access, Body, Method, NDJSON, ROUTES, Request, respond};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{AsyncDatabase, AsyncStorage};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "sales")]
#[index(shop, reduce = (sum(amount), average(amount), max(amount)))]
struct Sale {
    shop: String,
    amount: f64,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "odd", primary_key = u128)]
struct Odd {
    number: u8,
    limit: Option<f64>,
    wide: u128,
    grid: BTreeMap<(u8, u8), u8>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "users")]
struct User {
    #[natural_id]
    email: String,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "things")]
#[serde(transparent)]
struct Thing(Value);

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "readings", id = uuid_v7)]
#[index(lower(station), desc(celsius), name = by_station)]
struct Reading {
    station: String,
    celsius: f64,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "parts")]
struct Part {
    #[references]
    within: Ref<Part>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Euros {
    amount: u32,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "prices", previous = [Euros])]
struct Cents {
    amount: u32,
}

impl From<Euros> for Cents {
    fn from(euros: Euros) -> Self {
        Self {
            amount: 100 * euros.amount,
        }
    }
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
struct Task {
    #[generated_id]
    #[serde(default)]
    id: u64,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "visits", id = uuid_v7)]
struct Visit {
    #[generated_id]
    #[serde(default)]
    id: uuid::Uuid,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "blobs", primary_key = (i64, Vec<u8>))]
struct Blob {
    size: u8,
}

#[derive(Debug, Schema)]
#[schema(
    name = "shop",
    collections = [Sale, Odd, User, Thing, Reading, Part, Cents, Task, Visit, Blob]
)]
struct Shop;

struct Fixture(AsyncStorage, AsyncDatabase);

impl Fixture {
    async fn new() -> Self {
        let configuration = StorageConfiguration::default().memory_only();
        let storage = AsyncStorage::open(configuration.with_schema::<Shop>().unwrap())
            .await
            .unwrap();
        let database = storage
            .create_database::<Shop>("shop", false)
            .await
            .unwrap();
        Self(storage, database)
    }

    async fn send(&self, request: Request) -> (u16, String) {
        let response = respond(&self.0, Access::default(), request).await;
        let body = match response.body {
            Body::Whole(body) => body,
            Body::Stream(mut parts) => parts.next().await.unwrap().unwrap_or_default(),
        };
        (response.status, String::from_utf8(body).unwrap())
    }

    async fn text(&self, request: Request) -> String {
        let (status, text) = self.send(request).await;
        assert!(status < 300, "{status}: {text}");
        text
    }

    async fn json(&self, request: Request) -> Value {
        serde_json::from_str(&self.text(request).await).unwrap()
    }

    async fn refuses(&self, request: Request, status: u16, why: &str) {
        let found = self.send(request).await;
        assert!(found.0 == status && found.1.contains(why), "{found:?}");
    }
}

fn request(method: Method, path: &str, body: &str) -> Request {
    Request {
        target: format!("/db/shop/{path}"),
        ..Request::new(method, []).with_body(body)
    }
}

fn get(path: &str) -> Request {
    request(Method::Get, path, "")
}

fn import(path: &str, lines: &str) -> Request {
    request(Method::Post, path, lines)
        .with_header("content-type", format!("{NDJSON}; charset=utf-8"))
}

#[tokio::test(flavor = "multi_thread")]
async fn reductions_show_their_exact_results_and_obey_order_and_limit() {
    let fixture = Fixture::new().await;
    let sales = r#"{"shop": "a", "amount": 1234567.0}
        {"shop": "a", "amount": 0.25}
        {"shop": "b", "amount": 1}"#;
    fixture.text(import("docs/sales", sales)).await;
    let view = |query| fixture.json(get(&format!("views/sales/by-shop?{query}")));
    let of_a = json!([1_234_567.25, 617_283.625, 1_234_567.0]);
    assert_eq!(view("reduce&key=a").await, of_a);
    assert_eq!(view("reduce&key=c").await, json!([0.0, null, null]));
    assert_eq!(view("reduce&limit=2").await, of_a);
    assert_eq!(
        view("group&desc&limit=1").await,
        json!([{"key": "b", "value": [1.0, 1.0, 1.0]}])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn export_and_import_get_and_put_and_patch_keep_every_value() {
    let (fixture, other) = (Fixture::new().await, Fixture::new().await);
    let odd = |number| Odd {
        number,
        limit: Some(f64::INFINITY),
        wide: u128::MAX,
        grid: [((1, 2), 3)].into(),
    };
    odd(1)
        .insert_into_async(&u128::MAX, &fixture.1)
        .await
        .unwrap();
    let path = format!("docs/odd/{}", u128::MAX);
    let body = fixture.text(get(&path)).await;
    let written = fixture.json(request(Method::Put, &path, &body)).await;
    assert_eq!(written["id"], u128::MAX.to_string());
    fixture
        .text(request(Method::Patch, &path, r#"{"number": 2}"#))
        .await;
    fixture
        .refuses(
            request(Method::Patch, &path, r#"{"nummer": 3}"#),
            422,
            "nummer",
        )
        .await;

    let exported = fixture
        .text(get("docs/odd").with_header("accept", NDJSON))
        .await;
    other.text(import("docs/odd", &exported)).await;
    assert_eq!(
        Odd::get_async(&u128::MAX, &other.1)
            .await
            .unwrap()
            .unwrap()
            .contents,
        odd(2)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn kv_values_round_trip() {
    let fixture = Fixture::new().await;
    for value in [
        r#"{"bytes":1073741824.0}"#,
        r#"{"$ref":"x"}"#,
        r#"{"$number":"inf"}"#,
        r#"{"$bytes":"00ff"}"#,
        r#"[{"$number":"18446744073709551617"}]"#,
        r#"{"$map":[[1,2]]}"#,
    ] {
        fixture.text(request(Method::Put, "kv/key", value)).await;
        assert_eq!(fixture.text(get("kv/key")).await, value);
    }
    fixture.1.set_key("typed", &5_u32).await.unwrap();
    let body = fixture.text(get("kv/typed")).await;
    fixture.text(request(Method::Put, "kv/typed", &body)).await;
    assert_eq!(
        fixture.1.get_key("typed").into::<u32>().await.unwrap(),
        Some(5)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_keeps_ids_or_refuses() {
    let fixture = Fixture::new().await;
    let rows = "\u{feff}{\"id\": 3, \"shop\": \"a\", \"amount\": 1}\r\n{\"_id\": \
                {\"$numberLong\": \"9007199254740993\"}, \"shop\": \"b\", \"amount\": 2, \"tax\": \
                1}";
    assert_eq!(
        fixture.json(import("docs/sales", rows)).await,
        json!({"stored": 2, "skipped": 0, "ignored": ["tax"]})
    );
    let listed = fixture.json(get("docs/sales")).await;
    assert_eq!(
        [&listed["items"][0]["id"], &listed["items"][1]["id"]],
        [&json!(3), &json!("9007199254740993")]
    );

    let row = r#"{"_id": {"$oid": "5f1d7a3b9c0e4b0012345678"}, "shop": "c", "amount": 3}"#;
    fixture
        .refuses(import("docs/sales", row), 422, "renumber")
        .await;
    fixture.text(import("docs/sales?renumber", row)).await;
    fixture
        .refuses(
            import("docs/users", r#"{"id": 7, "email": "a"}"#),
            422,
            "renumber",
        )
        .await;
    let doubtful = import("docs/things", r#"{"id": 7, "error": "it is damaged"}"#);
    let warnings = fixture.json(doubtful).await["warnings"].to_string();
    assert!(warnings.contains("unreadable document"), "{warnings}");

    let manual = json!({"id": 50, "doc": "manual.pdf"});
    fixture
        .text(import("docs/things", &manual.to_string()))
        .await;
    assert_eq!(fixture.json(get("docs/things/50")).await, manual);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_route_changes_a_natural_id() {
    let fixture = Fixture::new().await;
    fixture
        .text(request(Method::Post, "docs/users", r#"{"email": "a"}"#))
        .await;
    let step = r#"[{"overwrite": "users", "id": "a", "doc": {"email": "b"}}]"#;
    for change in [
        request(Method::Put, "docs/users/a", r#"{"email": "b"}"#),
        request(Method::Patch, "docs/users/a", r#"{"email": "b"}"#),
        request(Method::Post, "transaction", step),
    ] {
        fixture.refuses(change, 422, "natural-id-mismatch").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_writes_a_generated_id() {
    let (fixture, other) = (Fixture::new().await, r#"{"id": 50}"#);
    for write in [
        request(Method::Post, "docs/tasks", "{}"),
        request(Method::Post, "docs/tasks", other),
        request(Method::Put, "docs/tasks/1", other),
        request(Method::Patch, "docs/tasks/2", other),
        import("docs/tasks?renumber", other),
        import("docs/tasks", other),
    ] {
        fixture.text(write).await;
    }
    for id in [1, 2, 3, 50] {
        let stored = fixture.json(get(&format!("docs/tasks/{id}"))).await;
        assert_eq!(stored, json!({ "id": id }));
    }
    let added = fixture
        .json(request(Method::Post, "docs/visits", "{}"))
        .await;
    let listed = fixture.json(get("docs/visits")).await;
    assert_eq!(listed["items"][0]["doc"]["id"], added["id"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_rejects_unsupported_parameters_before_it_runs() {
    let fixture = Fixture::new().await;
    for route in ROUTES {
        fixture
            .refuses(
                route.example().with_query("simulate", "true"),
                400,
                "`simulate` is not a parameter",
            )
            .await;
        let checks_revisions =
            route.path.ends_with("{collection}/{id}") && route.method != Method::Get;
        if !checks_revisions {
            fixture
                .refuses(
                    route.example().with_header("If-Match", "1"),
                    400,
                    "does not check",
                )
                .await;
        }
    }
    let thing = |method, path| request(method, path, "{}");
    fixture
        .refuses(
            thing(Method::Post, "docs/things?existing=skip"),
            400,
            "existing",
        )
        .await;
    fixture
        .refuses(
            thing(Method::Put, "docs/things/1").with_header("If-None-Match", "1"),
            400,
            "If-None-Match",
        )
        .await;
    fixture
        .refuses(get("docs/things?count&after=00"), 400, "after")
        .await;
    fixture
        .refuses(get("events?topics=a&after=1"), 400, "after")
        .await;
    let step = r#"[{"overwrite": "things", "id": 1, "rev": "0", "doc": {}}]"#;
    fixture
        .refuses(request(Method::Post, "transaction", step), 400, "rev")
        .await;
    assert_eq!(fixture.text(get("docs/things?count")).await, "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_is_valid_for_one_epoch() {
    let (fixture, other) = (Fixture::new().await, Fixture::new().await);
    for fixture in [&fixture, &other] {
        fixture.text(import("docs/things", "1\n2\n3")).await;
    }
    let page = fixture.json(get("docs/things?limit=1")).await;
    let next = format!("docs/things{}", page["next"].as_str().unwrap());
    assert_eq!(fixture.json(get(&next)).await["items"][0]["id"], 2);
    assert_eq!(
        fixture.json(get(&format!("{next}&from=3"))).await["items"][0]["id"],
        3
    );
    other.refuses(get(&next), 410, "expired").await;
}

#[tokio::test]
async fn generated_ids_and_modified_keys_are_text() {
    let fixture = Fixture::new().await;
    let reading = r#"{"station": "Bern", "celsius": -1.5}"#;
    let created = fixture
        .json(request(Method::Post, "docs/readings", reading))
        .await;
    let id = created["id"].as_str().unwrap();
    assert_eq!((id.len(), &id[14..15]), (36, "7"));
    fixture.text(get(&format!("docs/readings/{id}"))).await;
    let found = fixture
        .text(get("views/readings/by-station?key=BERN,-1.5"))
        .await;
    assert!(
        found.contains(id) && found.contains(r#"["bern",-1.5]"#),
        "{found}"
    );
    fixture
        .refuses(
            get("views/readings/by-station?from=bern,-5&to=bern,5"),
            400,
            "descending",
        )
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_checks_references_unless_it_is_told_not_to() {
    let fixture = Fixture::new().await;
    let early = r#"{"id": 1, "within": 2}"#;
    fixture
        .refuses(import("docs/parts", early), 409, "reference-not-found")
        .await;
    assert_eq!(
        fixture
            .json(import("docs/parts?skip_reference_checks", early))
            .await["stored"],
        1
    );
    fixture
        .text(import("docs/parts", r#"{"id": 2, "within": 1}"#))
        .await;
    fixture
        .refuses(
            request(Method::Delete, "docs/parts/2", ""),
            409,
            "document-referenced",
        )
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn listed_lines_keep_the_version_of_their_type() {
    let fixture = Fixture::new().await;
    let unversioned = r#"{"id": 1, "rev": "0-a", "doc": {"amount": 2}}"#;
    fixture
        .refuses(import("docs/prices", unversioned), 422, "`version`")
        .await;

    fixture
        .text(import(
            "docs/prices",
            r#"{"doc": {"amount": 2}, "version": 1}"#,
        ))
        .await;
    let listed = fixture.text(get("docs/prices")).await;
    assert!(
        listed.contains(r#""doc":{"amount":200},"version":2}"#),
        "{listed}"
    );
}

#[track_caller]
fn assert_has_json<T: Debug + PartialEq + Serialize + DeserializeOwned>(value: &T, json: &Value) {
    assert_eq!(serde_json::to_value(value).unwrap(), *json);
    assert_eq!(T::deserialize(json).unwrap(), *value);
}

#[tokio::test(flavor = "multi_thread")]
async fn typed_headers_documents_and_pages_have_the_json_of_the_routes() {
    let fixture = Fixture::new().await;
    let db = &fixture.1;
    Cents::push_all_async((0..100).map(|amount| Cents { amount }), db)
        .await
        .unwrap();
    for id in [1, u64::MAX] {
        let put = request(
            Method::Put,
            &format!("docs/prices/{id}"),
            r#"{"amount": 7}"#,
        );
        let written = fixture
            .json(put.with_header("prefer", "return=minimal"))
            .await;
        let header: CollectionHeader<u64> =
            Cents::get_async(&id, db).await.unwrap().unwrap().header;
        assert_has_json(&header, &written);
    }
    let first = Cents::find_async(db).page(100, "").await.unwrap();
    assert_has_json(&first, &fixture.json(get("docs/prices")).await);
    let token = first.next.unwrap();
    let last = Cents::find_async(db).page(100, &token).await.unwrap();
    assert_has_json(
        &last,
        &fixture
            .json(get(&format!("docs/prices?after={token}")))
            .await,
    );

    let id = (i64::MIN, vec![0_u8, 255]);
    let blob = Blob { size: 2 }.insert_into_async(&id, db).await.unwrap();
    assert_has_json(&blob, &fixture.json(get("docs/blobs")).await["items"][0]);
}
