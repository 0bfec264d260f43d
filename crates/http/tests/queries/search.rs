//! Tests of full-text search: hits, snippets, pages, aggregates and live results.

use bonsaidb_core::search::Searchable;
use bonsaidb_http::internal::gateway::{Access, NDJSON, WARNING, respond};

use super::*;
use crate::stream_fixture::{self, ORDERS};

impl Fixture {
    async fn set_title(&self, id: u64, title: &str) {
        let patch = request(Method::Patch, &format!("bugs/{id}"), "");
        self.ok(patch.with_body(json!({ "title": title }).to_string()))
            .await;
    }
}

/// The bugs 7, 2 and 5 are about a crash, in the order of their scores.
async fn crashes(shards: u16) -> Fixture {
    let fixture = Fixture::new(shards).await;
    fixture.set_title(7, "Crash").await;
    fixture.set_title(2, "Saving crashes").await;
    fixture
        .set_title(5, "🌳 <é> & crashed again and again")
        .await;
    fixture
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_combines_with_other_parameters() {
    for shards in [1, 3] {
        let fixture = crashes(shards).await;
        for (query, ids) in [
            ("search=crash", &[7, 2, 5][..]),
            ("search=crash; limit=1; snippets=3", &[7, 2, 5]),
            ("search=crash; limit=1; skip=1", &[2, 5]),
            ("search=crash; limit=2; order=-votes", &[7, 5, 2]),
            ("search=crash; where=status == 'done'", &[2, 5]),
            ("search=crash; from=3; fields=votes", &[7, 5]),
            ("search=crash -saved; exclusions; require_index", &[7, 5]),
            ("search=cra; as_you_type", &[7, 2, 5]),
            ("search=cra", &[]),
            ("search=", &[]),
        ] {
            assert_eq!(fixture.ids(query).await, ids, "{query}");
        }
        assert_eq!(fixture.ok(get("search=crash; count")).await, 3);
        let groups = fixture.ok(get("search=crash; group=status")).await;
        assert_eq!(
            groups[1],
            json!({"key": {"status": "done"}, "value": {"count": 2}})
        );
        let plan = fixture.ok(get("search=crash; explain")).await;
        assert_eq!(plan["indexes"], json!(["_search"]));
        let hits = get("search=crash; snippets=3");
        let lines = fixture.ok(hits.clone().with_header("accept", NDJSON)).await;
        assert!(lines[0]["score"].as_f64().unwrap() > lines[1]["score"].as_f64().unwrap());
        assert_eq!(fixture.ok(hits).await, json!({ "items": lines }));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn snippets_are_escaped_and_count_utf_16() {
    let fixture = crashes(1).await;
    let page = fixture.ok(get("search=crash; key=5; snippets=20")).await;
    let expected = json!([{
        "field": "title",
        "html": "🌳 &lt;é&gt; &amp; <mark>crashed</mark> again and again",
        "text": "🌳 <é> & crashed again and again",
        "matches": [{"start": 9, "end": 16}],
        "element": 0, "cut_before": false, "cut_after": false,
    }]);
    assert_eq!(page["items"][0]["snippets"], expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn later_pages_read_the_snapshot_of_the_first() {
    let fixture = crashes(1).await;
    let first = fixture.ok(get("search=crash; limit=1")).await;
    let after = first["after"].as_str().unwrap();
    fixture.set_title(2, "Mended").await;
    let second = fixture
        .ok(get(&format!("search=crash; after={after}")))
        .await;
    assert_eq!(second["items"][0]["doc"]["title"], "Saving crashes");
    assert_eq!(second.get("snapshot_lost"), None);
    fixture
        .fails(get(&format!("search=bug; after={after}")), 400, "token")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_truncated_text_is_reported() {
    let fixture = crashes(1).await;
    let words = (0..99).map(|number| format!(" -w{number}"));
    let long = get(&format!(
        "exclusions; search=crash{}",
        words.collect::<Vec<_>>().concat()
    ));
    assert_eq!(fixture.ok(long.clone()).await["truncated"], true);
    for request in [
        long.clone().with_header("accept", NDJSON),
        long.with_query("count", ""),
    ] {
        let response = respond(&fixture.storage, Access::default(), request).await;
        assert!(
            response.headers.iter().any(|(name, _)| name == WARNING),
            "{response:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_is_never_ignored() {
    let fixture = crashes(1).await;
    let export = stream_fixture::request(Method::Get, "/db/work/export?search=crash");
    for (request, detail) in [
        (
            request(Method::Delete, "bugs", "all; search=crash"),
            "`search`",
        ),
        (
            request(Method::Patch, "bugs", "all; search=crash"),
            "`search`",
        ),
        (export, "`search`"),
        (request(Method::Get, "comments", "search=crash"), "#[search"),
        (get("as_you_type"), "need `search`"),
        (get("snippets=5"), "need `search`"),
        (get("search=crash; count; snippets=5"), "`snippets`"),
    ] {
        fixture.fails(request, 400, detail).await;
    }
    assert_eq!(fixture.ok(get("count")).await, 12);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_description_has_the_searched_fields() {
    let fixture = crashes(1).await;
    let database = fixture.ok(Request::new(Method::Get, ["db", "work"])).await;
    let search = &database["collections"][0]["search"];
    assert_eq!(search["fields"], json!([{"name": "title", "weight": 2.0}]));
    assert_eq!(search["language"], "english");
    assert_eq!(database["collections"][1].get("search"), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_live_search_follows_its_scores() {
    let fixture = stream_fixture::Fixture::new().await;
    fixture.add_order(5).await;
    fixture.add_order(6).await;
    let target = format!("{ORDERS}?search=open&where=total>1&limit=1");
    let mut open = fixture.stream(&target).await;
    let mut paid = fixture.stream(&format!("{ORDERS}?search=paid&count")).await;
    let first = open.next().await.unwrap();
    assert_eq!(paid.data().await, 0);
    // Another evaluation of the same documents has the same token, or else each would be an event.
    let mut again = fixture.stream(&format!("{target}&")).await;
    assert_eq!(again.next().await.unwrap(), first);

    // A document without the word makes the word rarer.
    let order = json!({"status": "paid", "total": 2});
    fixture.write(Method::Post, ORDERS, &order).await;
    assert_eq!(paid.data().await, 1);
    let score = |page: &Value| page["items"][0]["score"].as_f64().unwrap();
    assert!(score(&open.data().await) > score(&first.data));

    let next = format!("{ORDERS}{}", first.data["next"].as_str().unwrap());
    let (_, page) = send(
        &fixture.storage,
        stream_fixture::request(Method::Get, &next),
    )
    .await;
    assert_eq!(page["items"][0]["id"], 2);
    assert_eq!(page["snapshot_lost"], true);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_typed_page_of_hits_has_the_json_of_the_route() {
    let fixture = crashes(1).await;
    let db = fixture.storage.database::<Tracker>("work").await.unwrap();
    let page = Bug::search_async(&db, "crash")
        .snippets(3)
        .page(100, "")
        .await
        .unwrap();
    // A tree would widen the scores.
    let json: Value = serde_json::from_str(&serde_json::to_string(&page).unwrap()).unwrap();
    assert_eq!(json["items"][2]["snippets"][0]["field"], "title");
    assert_eq!(json, fixture.ok(get("search=crash; snippets=3")).await);
}
