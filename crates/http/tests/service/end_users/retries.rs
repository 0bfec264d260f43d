//! Requests with an `Idempotency-Key`, repeated after a restart.

use super::blog::limits;
use super::*;

async fn send(
    site: &Site,
    login: &Value,
    key: &str,
    (line, revision, body): &(&str, &str, Value),
) -> (u16, Value) {
    let (http, (method, path)) = (site.server.http(), line.split_once(' ').unwrap());
    let mut request = request_to(
        &http,
        &method.parse().unwrap(),
        &format!("/api/db/site/{path}"),
    );
    if !revision.is_empty() {
        request = request.with("if-match", revision);
    }
    let request = request
        .bearer(login["token"].as_str().unwrap())
        .with("idempotency-key", key)
        .with("prefer", "return=minimal");
    let response = request.body(body).send().await;
    (
        response.status,
        serde_json::from_slice(&response.body).unwrap_or_default(),
    )
}

#[tokio::test]
async fn a_repeated_request_gets_its_first_response_and_writes_nothing() {
    let (site, ada, eve) = Site::blog(limits()).await;
    let post = |text| json!({"user": ada["id"], "text": text});
    let changes = json!([
        {"update": "posts", "id": 1, "rev": "2", "doc": post("d")},
        {"insert": "posts", "doc": post("e")},
    ]);
    let requests = [
        ("POST docs/posts", "", post("a")),
        ("PUT docs/posts/1", "0", post("b")),
        ("PATCH docs/posts/1", "1", json!({"text": "c"})),
        ("POST transaction", "", changes),
        ("DELETE docs/posts/1", "3", Value::Null),
        ("DELETE docs/posts?all", "", Value::Null),
    ];
    let mut responses = Vec::new();
    for request in &requests {
        responses.push(send(&site, &ada, "key", request).await);
    }
    let site = Site::open_blog(site.close().await, limits()).await;
    for (request, first) in requests.iter().zip(responses) {
        assert!(first.0 < 300, "{first:?}");
        assert_eq!(send(&site, &ada, "key", request).await, first);
        assert_eq!(
            site.get(&ada, "db/site/docs/posts?count").await.expect(200),
            0
        );
    }
    assert_eq!(send(&site, &eve, "key", &requests[0]).await.0, 403);
    assert_eq!(send(&site, &ada, "other", &requests[1]).await.0, 412);
    assert_eq!(send(&site, &ada, "other", &requests[0]).await.1["id"], 3);
    assert_eq!(
        send(
            &site,
            &ada,
            "key",
            &("DELETE docs/posts?all&non_atomic", "", Value::Null)
        )
        .await
        .0,
        400
    );
}

/// The results of upserts have documents, which nobody paid for.
#[tokio::test]
async fn stored_results_cannot_fill_the_disk() {
    let (site, ada, _) = Site::blog(limits()).await;
    site.docs(&ada, "POST diaries", json!({"text": "a".repeat(900_000)}))
        .await
        .expect(201);
    let get = json!({"get_or_insert": "diaries", "id": 1, "doc": {"user": ada["id"], "text": ""}});
    let request = ("POST transaction", "", vec![get; 14].into());
    assert_eq!(send(&site, &ada, "a", &request).await.0, 200);
    assert_eq!(send(&site, &ada, "b", &request).await.0, 429);
}

/// Makes the site a cluster of one node.
#[cfg(feature = "cluster")]
async fn replicate(site: &Site) {
    let address = bonsaidb_testkit::ports::free_address().to_string();
    site.server.init_cluster(&address).await.unwrap();
    let database = site.database().await;
    eventually(async || database.as_blocking().commit_count().is_none()).await;
}

#[cfg(feature = "cluster")]
#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_accepts_a_throttled_request_later() {
    let (site, ada, _) = Site::blog(limits().writes_per_minute(20)).await;
    replicate(&site).await;
    let post = json!({"user": ada["id"], "text": ""});
    let (request, mut key) = (("POST docs/posts", "", post), 0_u32);
    while send(&site, &ada, &key.to_string(), &request).await.0 != 429 {
        key += 1;
        assert!(key < 1_000);
    }
    let key = key.to_string();
    eventually(async || send(&site, &ada, &key, &request).await.0 < 300).await;
}

#[cfg(feature = "cluster")]
#[tokio::test(flavor = "multi_thread")]
async fn the_refusals_of_a_cluster_count_as_stored_results() {
    let (site, ada, eve) = Site::blog(limits()).await;
    site.docs(&ada, "POST diaries", json!({"text": "a".repeat(900_000)}))
        .await
        .expect(201);
    replicate(&site).await;
    let post = json!({"user": eve["id"], "text": ""});
    let forged = ("POST docs/posts", "", post);
    assert_eq!(send(&site, &ada, "a", &forged).await.0, 403);
    let get = json!({"get_or_insert": "diaries", "id": 1, "doc": {"user": ada["id"], "text": ""}});
    let large = ("POST transaction", "", vec![get; 14].into());
    assert_eq!(send(&site, &ada, "b", &large).await.0, 200);
    assert_eq!(send(&site, &ada, "c", &forged).await.0, 429);
    assert_eq!(send(&site, &ada, "a", &forged).await.0, 403);
}
