//! Tests of the document, view, key-value and maintenance routes of the JSON API.

use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::schema::{Collection, Schema};
use bonsaidb_http::internal::gateway::{Access, Body, Method, NDJSON, Request, respond};
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(color, reduce = sum(size))]
struct Note {
    text: String,
    #[serde(default)]
    color: String,
    #[serde(default)]
    size: u32,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "places", primary_key = (String, u32))]
struct Location {
    #[natural_id]
    at: (String, u32),
}

#[derive(Debug, Collection)]
#[collection(name = "pages", serialization = None)]
struct Page;

#[derive(Debug, Schema)]
#[schema(name = "home", collections = [Note, Location, Page])]
struct Home;

const ACCESS: Access<'_> = Access {
    body: None,
    hidden: &["hidden"],
    is_local: false,
    apis: None,
    logins: None,
    end_users: None,
    live: None,
    status: None,
    tasks: None,
};

struct Fixture {
    folder: TempDir,
    storage: AsyncStorage,
}

impl Fixture {
    async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let configuration = StorageConfiguration::new(folder.path());
        let configuration = configuration.with_schema::<Home>().unwrap();
        let storage = AsyncStorage::open(configuration).await.unwrap();
        storage
            .create_database::<Home>("home", false)
            .await
            .unwrap();
        Self { folder, storage }
    }

    async fn send(&self, request: Request) -> (u16, Value) {
        send(&self.storage, request).await
    }

    /// Sends a request that has to succeed.
    async fn succeeds(&self, request: Request) -> Value {
        let (status, reply) = self.send(request).await;
        assert!(status < 300, "{status}: {reply}");
        reply
    }
}

pub async fn send(storage: &AsyncStorage, request: Request) -> (u16, Value) {
    let response = respond(storage, ACCESS, request).await;
    let body = match response.body {
        Body::Whole(body) if body.is_empty() => Value::Null,
        Body::Whole(body) => serde_json::from_slice(&body).unwrap(),
        Body::Stream(mut parts) => {
            let mut lines = Vec::new();
            while let Some(part) = parts.next().await.unwrap() {
                let part = part
                    .split(|byte| *byte == b'\n')
                    .filter(|line| !line.is_empty());
                lines.extend(part.map(|line| serde_json::from_slice::<Value>(line).unwrap()));
            }
            Value::from(lines)
        }
    };
    (response.status, body)
}

fn docs<const N: usize>(method: Method, names: [&str; N]) -> Request {
    Request::new(method, ["db", "home", "docs"].into_iter().chain(names))
}

fn get(target: &str) -> Request {
    let mut request = Request::new(Method::Get, []);
    target.clone_into(&mut request.target);
    request
}

fn lines(text: &str) -> Request {
    docs(Method::Post, ["notes"])
        .with_header("Content-Type", NDJSON)
        .with_body(text)
}

#[tokio::test(flavor = "multi_thread")]
async fn documents_are_written_with_their_revisions() {
    let fixture = Fixture::new().await;
    let note = json!({"text": "a", "color": "red", "size": 1});
    let added = fixture
        .succeeds(docs(Method::Post, ["notes"]).with_body(note.to_string()))
        .await;
    assert_eq!(added["id"], 1);
    assert_eq!(
        fixture.succeeds(docs(Method::Get, ["notes", "1"])).await,
        note
    );
    let revision = format!("\"{}\"", added["rev"].as_str().unwrap());
    let again = docs(Method::Get, ["notes", "1"]).with_header("If-None-Match", revision);
    assert_eq!(fixture.send(again).await, (304, Value::Null));

    let patch = docs(Method::Patch, ["notes", "1"]).with_body(r#"{"size": 2}"#);
    let patched = fixture.succeeds(patch.clone()).await;
    assert!(patched["rev"].as_str().unwrap().starts_with("1-"));
    let (status, problem) = fixture.send(patch.with_header("If-Match", "\"0\"")).await;
    assert_eq!((status, &problem["revision"]), (412, &patched["rev"]));

    let put = |id| docs(Method::Put, ["notes", id]).with_body(r#"{"text": "b"}"#);
    fixture
        .succeeds(put("1").with_header("If-Match", "1"))
        .await;
    assert_eq!(
        fixture
            .send(put("1").with_header("If-None-Match", "*"))
            .await
            .0,
        409
    );
    fixture
        .succeeds(put("7").with_header("If-None-Match", "*"))
        .await;
    fixture.succeeds(put("8")).await;
    assert_eq!(
        fixture.send(put("9").with_header("If-Match", "1")).await.0,
        412
    );

    fixture.succeeds(docs(Method::Delete, ["notes", "7"])).await;
    let (status, problem) = fixture.send(docs(Method::Get, ["notes", "7"])).await;
    assert_eq!(
        (status, &problem["type"]),
        (404, &json!("urn:bonsaidb:document-not-found"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_requests_get_specific_errors() {
    let fixture = Fixture::new().await;
    let wrong = docs(Method::Post, ["notes"]).with_body(r#"{"text": "a", "size": "b"}"#);
    let (status, problem) = fixture.send(wrong).await;
    let detail = problem["detail"].as_str().unwrap();
    assert!(
        status == 422 && detail.contains("size: invalid type: string \"b\", expected u32"),
        "{detail}"
    );
    for (target, status, expected) in [
        (
            "/db/home/docs/nots",
            404,
            "there are `notes`, `pages`, `places`",
        ),
        ("/db/home/docs/notes/a", 400, "`a` is not a valid u64"),
        ("/db/home/docs/notes?lmit=3", 400, "`lmit`"),
        ("/db/home/docs/notes?limit=1001", 400, "1000"),
        ("/db/home/views/notes/by-size", 404, "`by-color`"),
        ("/db/elsewhere", 404, "`elsewhere`"),
        ("/dbs", 404, "/dbs"),
    ] {
        let (found, problem) = fixture.send(get(target)).await;
        let detail = problem["detail"].as_str().unwrap();
        assert!(
            found == status && detail.contains(expected),
            "{target}: {found} {detail}"
        );
    }
    let page = docs(Method::Post, ["pages"]).with_body("{}");
    assert_eq!(fixture.send(page).await.0, 405);
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_and_views_are_read_in_pages_and_in_lines() {
    let fixture = Fixture::new().await;
    let colors = ["red", "green"];
    let text = |number: usize| {
        let color = colors[number % 2];
        json!({"text": number.to_string(), "color": color, "size": number}).to_string()
    };
    let notes = (0..25).map(text).collect::<Vec<_>>().join("\n");
    assert_eq!(
        fixture.succeeds(lines(&notes)).await,
        json!({"stored": 25, "skipped": 0})
    );

    for (target, expected) in [
        (
            "/db/home/docs/notes?limit=10",
            (1..=25).collect::<Vec<u64>>(),
        ),
        (
            "/db/home/docs/notes?limit=10&desc",
            (1..=25).rev().collect(),
        ),
        ("/db/home/docs/notes?limit=3&from=3&to=9", (3..=9).collect()),
        (
            "/db/home/views/notes/by-color?limit=4&key=red&docs",
            (1..=25).step_by(2).collect(),
        ),
        (
            "/db/home/views/notes/by-color?limit=4&prefix=g",
            (2..=25).step_by(2).collect(),
        ),
    ] {
        let mut ids = Vec::new();
        let mut next = target.to_owned();
        loop {
            let page = fixture.succeeds(get(&next)).await;
            let items = page["items"].as_array().unwrap();
            ids.extend(items.iter().map(|item| item["id"].as_u64().unwrap()));
            match page["next"].as_str() {
                Some(following) => {
                    next = format!("{}{following}", target.split('?').next().unwrap());
                }
                None => break,
            }
        }
        assert_eq!(ids, expected, "{target}");
        // In NDJSON, the limit applies to the whole result.
        let all = target
            .replace("limit=", "unlimited=")
            .split_once("unlimited=")
            .map(|(start, rest)| {
                let rest = rest.split_once('&').map_or("", |(_, rest)| rest);
                format!("{start}{rest}")
            });
        let all = fixture
            .succeeds(get(&all.unwrap()).with_header("Accept", NDJSON))
            .await;
        let all = all.as_array().unwrap().iter();
        assert_eq!(
            all.map(|item| item["id"].as_u64().unwrap())
                .collect::<Vec<_>>(),
            expected
        );
    }
    let view = |query| get(&format!("/db/home/views/notes/by-color?{query}"));
    assert_eq!(fixture.succeeds(view("reduce")).await, (0..25).sum::<u64>());
    assert_eq!(
        fixture.succeeds(view("group")).await,
        json!([{"key": "green", "value": 144}, {"key": "red", "value": 156}])
    );
    assert_eq!(
        fixture.succeeds(view("group&limit=1")).await,
        json!([{"key": "green", "value": 144}])
    );
    let with_document = fixture.succeeds(view("limit=1&docs")).await;
    assert_eq!(with_document["items"][0]["doc"]["text"], "1");
    assert_eq!(
        fixture
            .succeeds(get("/db/home/docs/notes?count&to=9"))
            .await,
        9
    );
    for (target, count) in [("/db/home", json!(25)), ("/db/home?brief", Value::Null)] {
        let described = fixture.succeeds(get(target)).await;
        assert_eq!(described["collections"][0]["documents"], count);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_of_long_documents_ends_early() {
    let fixture = Fixture::new().await;
    for _ in 0..6 {
        let note = json!({"text": "x".repeat(5 << 20)});
        let add = docs(Method::Post, ["notes"]).with_body(note.to_string());
        fixture.succeeds(add).await;
    }
    let mut ids = Vec::new();
    let mut target = "/db/home/docs/notes".to_owned();
    loop {
        let page = fixture.succeeds(get(&target)).await;
        let items = page["items"].as_array().unwrap();
        assert!(items.len() < 6);
        ids.extend(items.iter().map(|item| item["id"].as_u64().unwrap()));
        let Some(next) = page["next"].as_str() else {
            break;
        };
        target = format!("/db/home/docs/notes{next}");
    }
    assert_eq!(ids, [1, 2, 3, 4, 5, 6]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_bad_line_is_named_and_nothing_is_stored() {
    let fixture = Fixture::new().await;
    let (status, problem) = fixture
        .send(lines("{\"text\": \"a\"}\n\n{\"txt\": \"b\"}"))
        .await;
    assert_eq!((status, &problem["line"]), (422, &json!(3)));
    assert_eq!(fixture.succeeds(get("/db/home/docs/notes?count")).await, 0);

    let both =
        "{\"id\": 1, \"doc\": {\"text\": \"a\"}}\n{\"id\": \"2\", \"doc\": {\"text\": \"b\"}}";
    fixture.succeeds(lines(both)).await;
    let three = format!("{{\"id\": 3, \"doc\": {{\"text\": \"c\"}}}}\n{both}");
    let (status, problem) = fixture.send(lines(&three)).await;
    assert_eq!((status, &problem["line"]), (409, &json!(2)));
    let skipped = fixture
        .succeeds(lines(&three).with_query("existing", "skip"))
        .await;
    assert_eq!(skipped, json!({"stored": 1, "skipped": 2}));
    let replaced = fixture
        .succeeds(lines(&three).with_query("existing", "replace"))
        .await;
    assert_eq!(replaced, json!({"stored": 3, "skipped": 0}));
    // An export can be imported unchanged.
    let listed = fixture
        .succeeds(get("/db/home/docs/notes").with_header("accept", NDJSON))
        .await;
    let listed = listed
        .as_array()
        .unwrap()
        .iter()
        .map(|line| format!("{line}\n"));
    let listed = listed.collect::<String>();
    fixture
        .succeeds(lines(&listed).with_query("existing", "replace"))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ids_with_several_fields_are_written_with_commas() {
    let fixture = Fixture::new().await;
    let place = docs(Method::Post, ["places"]).with_body(r#"{"at": ["a, b", 3]}"#);
    assert_eq!(fixture.succeeds(place).await["id"], json!(["a, b", 3]));
    let found = fixture
        .succeeds(docs(Method::Get, ["places", r"a\, b,3"]))
        .await;
    assert_eq!(found, json!({"at": ["a, b", 3]}));
    let elsewhere = docs(Method::Put, ["places", "a,3"]).with_body(found.to_string());
    assert_eq!(fixture.send(elsewhere).await.0, 422);
}

#[tokio::test(flavor = "multi_thread")]
async fn transactions_change_all_or_nothing() {
    let fixture = Fixture::new().await;
    let transaction = |steps: Value| {
        Request::new(Method::Post, ["db", "home", "transaction"]).with_body(steps.to_string())
    };
    let results = fixture.succeeds(transaction(json!([
        {"insert": "notes", "doc": {"text": "a"}},
        {"overwrite": "notes", "id": 5, "doc": {"text": "b"}},
    ])));
    let results = results.await;
    assert_eq!(
        (&results[0]["id"], &results[1]["id"]),
        (&json!(1), &json!(5))
    );
    let (status, problem) = fixture
        .send(transaction(json!([
            {"delete": "notes", "id": 5},
            {"update": "notes", "id": 1, "rev": "7", "doc": {"text": "c"}},
        ])))
        .await;
    assert_eq!(status, 409);
    assert!(
        problem["detail"]
            .as_str()
            .unwrap()
            .starts_with("change 2: ")
    );
    assert_eq!(fixture.succeeds(get("/db/home/docs/notes?count")).await, 2);
    let results = fixture
        .succeeds(transaction(json!([
            {"check": "notes", "id": 5},
            {"update": "notes", "id": 1, "rev": "0", "doc": {"text": "c"}},
            {"delete": "notes", "id": 5},
        ])))
        .await;
    assert!(results[1]["rev"].as_str().unwrap().starts_with("1-"));
}

#[tokio::test(flavor = "multi_thread")]
async fn kv_entries_have_json_values() {
    let fixture = Fixture::new().await;
    let key = |method| Request::new(method, ["db", "home", "kv", "a/b"]);
    for value in [
        json!("text"),
        json!(-5),
        json!(u64::MAX),
        json!(1.5),
        json!({"a": [1, null]}),
    ] {
        fixture
            .succeeds(key(Method::Put).with_body(value.to_string()))
            .await;
        assert_eq!(fixture.succeeds(key(Method::Get)).await, value);
    }
    let vacant = key(Method::Put)
        .with_header("If-None-Match", "*")
        .with_body("1");
    assert_eq!(fixture.send(vacant).await.0, 412);
    let revision = key(Method::Put).with_header("If-None-Match", "\"1\"");
    assert_eq!(fixture.send(revision.with_body("1")).await.0, 400);
    let count = || Request::new(Method::Post, ["db", "home", "kv", "count"]);
    assert_eq!(fixture.succeeds(count().with_body("2")).await, 2);
    assert_eq!(fixture.succeeds(count().with_body("-3")).await, -1);
    assert_eq!(
        fixture.succeeds(get("/db/home/kv")).await["items"],
        json!(["a/b", "count"])
    );
    let expiring = Request::new(Method::Put, ["db", "home", "kv", "soon"]).with_query("ttl", "60");
    fixture.succeeds(expiring.with_body("true")).await;
    let entries = fixture.succeeds(get("/db/home/kv?values&after=a/b")).await["items"].take();
    assert_eq!(entries[0], json!({"key": "count", "value": -1}));
    assert_eq!(entries[1]["value"], true);
    assert!((1..=60).contains(&entries[1]["ttl"].as_u64().unwrap()));
    fixture.succeeds(key(Method::Delete)).await;
    assert_eq!(fixture.send(key(Method::Delete)).await.0, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_and_changes_are_followed() {
    let fixture = Fixture::new().await;
    let follow = get("/db/home/events?topics=weather&changes=notes");
    let Body::Stream(mut events) = respond(&fixture.storage, ACCESS, follow).await.body else {
        panic!("events have no end");
    };
    let publish = Request::new(Method::Post, ["db", "home", "topics", "weather"]);
    fixture
        .succeeds(publish.with_body(r#"{"degrees": 20}"#))
        .await;
    let mut next = async || {
        let line = events.next().await.unwrap().unwrap();
        serde_json::from_slice::<Value>(&line).unwrap()
    };
    let expected = json!({"topic": "weather", "message": {"degrees": 20}});
    assert_eq!(next().await, expected);
    fixture
        .succeeds(docs(Method::Post, ["notes"]).with_body(r#"{"text": "a"}"#))
        .await;
    assert_eq!(
        next().await["changes"],
        json!([{"collection": "notes", "id": 1}])
    );
}

/// Drops the file size, which changes when a file is closed.
fn without_size(reply: Value) -> Value {
    match reply {
        Value::Object(fields) => fields
            .into_iter()
            .filter(|(name, _)| name != "bytes")
            .map(|(name, value)| (name, without_size(value)))
            .collect(),
        Value::Array(values) => values.into_iter().map(without_size).collect(),
        other => other,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_storage_is_read_without_its_types() {
    let fixture = Fixture::new().await;
    fixture
        .succeeds(lines(
            "{\"text\": \"a\", \"color\": \"red\", \"size\": 3}\n{\"text\": \"b\"}",
        ))
        .await;
    fixture
        .succeeds(Request::new(Method::Put, ["db", "home", "kv", "a"]).with_body("1"))
        .await;
    // Closing commits the key, which would otherwise change the page tokens later.
    let Fixture { folder, storage } = fixture;
    storage.close().await.unwrap();
    let configuration = StorageConfiguration::new(folder.path()).with_schema::<Home>();
    let storage = AsyncStorage::open(configuration.unwrap()).await.unwrap();
    let fixture = Fixture { folder, storage };
    let by_color = "/db/home/views/notes/by-color?key=red&docs";
    let targets = [
        "/db",
        "/db/home/docs/notes?desc&limit=1",
        by_color,
        "/db/home",
        "/db/home/kv/a",
    ];
    let mut expected = Vec::new();
    for target in targets {
        expected.push(without_size(fixture.succeeds(get(target)).await));
    }
    let Fixture { folder, storage } = fixture;
    storage.close().await.unwrap();

    let configuration = StorageConfiguration::new(folder.path()).read_only();
    let storage = AsyncStorage::open(configuration).await.unwrap();
    for (target, expected) in targets.into_iter().zip(expected) {
        let (status, reply) = send(&storage, get(target)).await;
        assert_eq!((status, without_size(reply)), (200, expected), "{target}");
    }
    let (status, problem) = send(&storage, lines("{\"text\": \"a\"}")).await;
    assert_eq!(
        (status, &problem["type"]),
        (405, &json!("urn:bonsaidb:type-unknown"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn maintenance_routes_work() {
    let fixture = Fixture::new().await;
    fixture
        .succeeds(docs(Method::Post, ["notes"]).with_body(r#"{"text": "a"}"#))
        .await;
    fixture
        .succeeds(Request::new(Method::Post, ["db", "home", "compact"]))
        .await;
    assert_eq!(fixture.succeeds(get("/problems")).await, json!([]));
    let copies = fixture.folder.path().join("copies");
    let [backup, restore] = ["path", "restore"].map(|command| {
        let body = json!({"command": command, "folder": copies});
        Request::new(Method::Post, ["backup"]).with_body(body.to_string())
    });
    assert_eq!(fixture.send(backup.clone()).await.0, 403);
    let access = Access {
        is_local: true,
        ..ACCESS
    };
    assert_eq!(respond(&fixture.storage, access, backup).await.status, 200);
    fixture
        .succeeds(Request::new(Method::Delete, ["db", "home"]).with_query("confirm", "home"))
        .await;
    assert_eq!(respond(&fixture.storage, access, restore).await.status, 200);
    assert_eq!(fixture.succeeds(get("/db/home/docs/notes?count")).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn hidden_databases_are_not_found() {
    let fixture = Fixture::new().await;
    let databases = |name| fixture.storage.create_database::<Home>(name, false);
    databases("hidden").await.unwrap();
    let databases = fixture.succeeds(get("/db")).await;
    let names = databases.as_array().unwrap().iter();
    let names = names.map(|database| database["name"].as_str().unwrap());
    assert_eq!(names.collect::<Vec<_>>(), ["_admin", "home"]);
    for target in ["/db/hidden", "/db/%68idden/docs/notes"] {
        assert_eq!(fixture.send(get(target)).await.0, 404);
    }
    let delete = Request::new(Method::Delete, ["db", "hidden"]);
    assert_eq!(fixture.send(delete).await.0, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_accept_the_conventions_of_other_languages() {
    let fixture = Fixture::new().await;
    let dark = json!({"text": "a", "color": "dark red"});
    let add = || docs(Method::Post, ["notes"]);
    fixture.succeeds(add().with_body(dark.to_string())).await;
    let found = "/db/home/views/notes/by-color?key=dark+red";
    assert_eq!(fixture.succeeds(get(found)).await["items"][0]["id"], 1);
    // Serde takes a list for the fields of a type, in their order.
    let (status, problem) = fixture.send(add().with_body(r#"["milk", "eggs"]"#)).await;
    assert_eq!(
        (status, &problem["type"]),
        (422, &json!("urn:bonsaidb:invalid-body"))
    );
    let put = docs(Method::Put, ["notes", "7"]).with_header("If-Match", "*");
    assert_eq!(fixture.send(put.with_body(dark.to_string())).await.0, 412);
    let (status, problem) = fixture
        .send(get("/db/home/docs/notes?where=colour=='red'"))
        .await;
    let detail = problem["detail"].as_str().unwrap();
    assert!(
        status == 400 && detail.contains("did you mean `color`"),
        "{detail}"
    );
}
