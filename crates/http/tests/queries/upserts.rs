//! Tests of the operations `upsert` and `get_or_insert` of a transaction.

use std::sync::atomic::{AtomicU64, Ordering};

use super::*;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tags")]
#[index(team, name, unique)]
struct Tag {
    team: u8,
    name: String,
    size: u8,
}

#[tokio::test(flavor = "multi_thread")]
async fn a_result_has_the_stored_document_and_tells_whether_it_is_new() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).with_schema::<Tag>();
    let storage = AsyncStorage::open(configuration.unwrap()).await.unwrap();
    storage.create_database::<Tag>("work", false).await.unwrap();
    let fixture = Fixture { storage, folder };
    let post = |changes: Value| {
        let request = Request::new(Method::Post, ["db", "work", "transaction"]);
        request.with_body(changes.to_string())
    };
    let tag = |name: &str, size: u8| json!({"team": 1, "name": name, "size": size});

    let changes = json!([
        {"upsert": "tags", "by": "team,name", "doc": tag("a", 1)},
        {"upsert": "tags", "by": "name,team", "doc": tag("a", 2)},
        {"get_or_insert": "tags", "by": "team,name", "doc": tag("a", 3)},
        {"get_or_insert": "tags", "id": 7, "doc": tag("b", 4)},
        {"upsert": "tags", "id": 7, "doc": tag("c", 5)},
    ]);
    let results = fixture.ok(post(changes)).await;
    let results = results.as_array().unwrap().iter();
    let results = results.map(|one| json!([one["id"], one["new"], one["doc"]]));
    let expected = json!([
        [1, true, tag("a", 1)],
        [1, false, tag("a", 2)],
        [1, false, tag("a", 2)],
        [7, true, tag("b", 4)],
        [7, false, tag("c", 5)],
    ]);
    assert_eq!(results.collect::<Value>(), expected);

    let doc = tag("a", 0);
    for (change, detail) in [
        (
            json!({"upsert": "tags", "by": "name", "doc": doc}),
            "#[index(name, unique)]",
        ),
        (json!({"upsert": "tags", "doc": doc}), "no natural id"),
        (
            json!({"insert": "tags", "by": "name", "doc": doc}),
            "takes no `by`",
        ),
    ] {
        fixture.fails(post(json!([change])), 400, detail).await;
    }
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "invitations")]
struct Invitation {
    name: String,
    #[serde(default = "next_code")]
    code: u64,
}

fn next_code() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// It had the defaults of the retry, which were never stored.
#[tokio::test(flavor = "multi_thread")]
async fn the_result_of_a_retry_has_the_stored_defaults() {
    let fixture = Fixture::of::<Invitation>().await;
    let changes = json!([
        {"upsert": "invitations", "id": 1, "doc": {"name": "a"}},
        {"get_or_insert": "invitations", "id": 2, "doc": {"name": "b"}},
    ]);
    let post = Request::new(Method::Post, ["db", "work", "transaction"])
        .with_header("idempotency-key", "key")
        .with_body(changes.to_string());
    let first = fixture.ok(post.clone()).await;
    assert_eq!(fixture.ok(post).await, first);
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "vouchers")]
struct Voucher {
    #[natural_id]
    #[serde(default = "next_code")]
    code: u64,
}

/// The retry generated an id of another shard, which did not know the key.
#[tokio::test(flavor = "multi_thread")]
async fn with_shards_an_idempotent_request_cannot_generate_a_natural_id() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).with_schema::<Voucher>();
    let storage = AsyncStorage::open(configuration.unwrap()).await.unwrap();
    storage
        .create_sharded_database_with_schema("work", Voucher::schema_name(), 3, false)
        .await
        .unwrap();
    let fixture = Fixture { storage, folder };
    let add = |doc: Value| request(Method::Post, "vouchers", "").with_body(doc.to_string());
    let changes = json!([
        {"insert": "vouchers", "doc": {}},
        {"upsert": "vouchers", "doc": {}},
    ]);
    let transaction =
        Request::new(Method::Post, ["db", "work", "transaction"]).with_body(changes.to_string());
    for post in [add(json!({})), transaction] {
        let post = post.with_header("idempotency-key", "key");
        fixture.fails(post, 400, "send the natural id").await;
    }
    fixture.ok(add(json!({}))).await;
    let post = add(json!({"code": 1_000_000})).with_header("idempotency-key", "key");
    let first = fixture.ok(post.clone()).await;
    assert_eq!(fixture.ok(post).await, first);
}
