//! Tests of filters, orders, chosen fields, aggregates and plans.

use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_http::internal::gateway::NDJSON;

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn filters_and_orders_follow_the_types_across_pages_and_shards() {
    for shards in [1, 3] {
        let fixture = Fixture::new(shards).await;
        let cases: [(&str, &[u64]); 9] = [
            (
                r#"where=status == "in-progress"; order=createdAt"#,
                &[10, 7, 4, 1],
            ),
            (
                "where=createdAt >= '2026-03-17T14:00:00+02:00'; desc",
                &[3, 2, 1],
            ),
            (
                &format!("where=author == '{BEN}' && votes < 60"),
                &[1, 3, 5],
            ),
            (
                &format!("where=watchers.contains('{ADA}'); from=4; to=8"),
                &[4, 6, 8],
            ),
            (
                "where=origin.kind == 'Mail' && origin.sender == 'eve'",
                &[11, 12],
            ),
            ("order=status,-votes; to=6", &[6, 3, 4, 1, 5, 2]),
            ("order=-votes; skip=7", &[5, 4, 3, 2, 1]),
            ("where=closedAt < '2030-01-01T00:00:00Z'", &[]),
            ("where=$id in [2, 9]; order=-$id", &[9, 2]),
        ];
        for (query, expected) in cases {
            assert_eq!(
                fixture.ids(&format!("{query}; limit=2")).await,
                expected,
                "{query}"
            );
            assert_eq!(
                fixture.ok(get(&format!("{query}; count"))).await,
                expected.len(),
                "{query}"
            );
            let lines = fixture.ok(get(query).with_header("accept", NDJSON)).await;
            assert!(
                lines
                    .as_array()
                    .unwrap()
                    .iter()
                    .map(|item| &item["id"])
                    .eq(expected.iter().copied()),
                "{query}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn fields_and_groups_have_the_json_of_the_documents() {
    let fixture = Fixture::new(1).await;
    let whole = fixture.ok(get("key=11")).await["items"][0]["doc"].take();
    for (name, value) in whole.as_object().unwrap() {
        let page = fixture.ok(get(&format!("key=11; fields={name}"))).await;
        assert_eq!(page["items"][0]["fields"], json!({ name: value }));
        let groups = fixture.ok(get(&format!("key=11; group={name}"))).await;
        assert_eq!(
            groups,
            json!([{"key": { name: value }, "value": {"count": 1}}])
        );
    }
    let page = fixture
        .ok(get(
            "key=11; fields=origin.sender,closedAt,lower(title),watchers[-1]",
        ))
        .await;
    assert_eq!(
        page["items"][0]["fields"],
        json!({
            "origin.sender": "eve",
            "closedAt": null,
            "lower(title)": "bug 11",
            "watchers[-1]": BEN,
        })
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn reductions_are_named_and_groups_ascend() {
    let fixture = Fixture::new(3).await;
    let all = fixture
        .ok(get("reduce=count, \
                 sum(votes),average(votes),max(createdAt),min(author),\
                 min(closedAt)"))
        .await;
    let expected = json!({
        "count": 12, "sum(votes)": 780, "average(votes)": 65.0,
        "max(createdAt)": "2026-03-19T12:00:00Z", "min(author)": ADA, "min(closedAt)": null,
    });
    assert_eq!(all, json!([{ "value": expected }]));
    let groups = [("open", 90), ("in-progress", 50), ("done", 70)]
        .map(|(status, sum)| json!({"key": {"status": status}, "value": {"sum(votes)": sum}}));
    assert_eq!(
        fixture
            .ok(get("where=votes <= 60; group=status; reduce=sum(votes)"))
            .await,
        json!(groups)
    );
    assert_eq!(fixture.ok(get("count; limit=5")).await, 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_names_its_index_or_suggests_one() {
    let fixture = Fixture::new(1).await;
    let plan = fixture
        .ok(get(
            "where=status == 'done'; order=-createdAt; limit=2; explain; require_index",
        ))
        .await;
    assert_eq!(
        json!([plan["scan"], plan["sort"], plan["rows"], plan["suggestion"]]),
        json!([false, "none", 2, null]),
        "{plan}"
    );
    assert_eq!(plan["indexes"].as_array().unwrap().len(), 1);
    let plan = fixture
        .ok(get("where=votes == 10; order=closedAt; explain"))
        .await;
    assert_eq!(
        json!([plan["scan"], plan["documents_read"], plan["suggestion"]]),
        json!([true, 12, "#[index(votes, closed_at)]"])
    );
    fixture
        .fails(
            get("where=votes == 10; require_index"),
            400,
            "#[index(votes)]",
        )
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_scan_budget_ends_a_page_and_fails_what_cannot_resume() {
    for shards in [1, 3] {
        let fixture = Fixture::new(shards).await;
        let query = "where=votes in [100, 120]; scan_budget=2";
        let page = fixture.ok(get(query)).await;
        assert!(
            page["items"] == json!([]) && page["next"].is_string(),
            "{page}"
        );
        assert_eq!(fixture.ids(query).await, [10, 12]);
        for request in [
            get(&format!("{query}; count")),
            get(&format!("{query}; order=title")),
            get(query).with_header("accept", NDJSON),
        ] {
            fixture.fails(request, 400, "scan budget of 2").await;
        }
    }
}

/// Regression: a list without a filter accepted the token of another collection, and skipped documents.
#[tokio::test(flavor = "multi_thread")]
async fn a_token_fits_only_its_collection_order_and_constants() {
    const REFUSAL: &str = "not a token of this query";
    let fixture = Fixture::new(1).await;
    let after = async |query: &str| {
        let page = fixture.ok(get(&format!("limit=2; {query}"))).await;
        format!("after={}", page["after"].as_str().unwrap())
    };
    for query in ["from=1", "where=$id != 0"] {
        let query = format!("{query}; {}", after(query).await);
        assert_eq!(fixture.ids(&query).await, (3..=12).collect::<Vec<_>>());
        let comments = request(Method::Get, "comments", &query);
        fixture.fails(comments, 400, REFUSAL).await;
        let reversed = get(&format!("{query}; desc"));
        fixture.fails(reversed, 400, REFUSAL).await;
    }
    let token = after("from=1").await;
    fixture
        .fails(get(&format!("key=1; {token}")), 400, REFUSAL)
        .await;
    let token = after("where=votes <= 100 && status == 'open'").await;
    let moved = format!("where=votes <= 120 && status == 'open'; {token}");
    assert_eq!(fixture.ids(&moved).await, [9, 12]);
    let changed = format!("where=votes <= 100 && status == 'done'; {token}");
    fixture.fails(get(&changed), 400, REFUSAL).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mistakes_are_named() {
    let fixture = Fixture::new(1).await;
    let problem = fixture.fails(get("where=votes = 3"), 400, "column 7").await;
    assert_eq!(
        json!([problem["parameter"], problem["column"]]),
        json!(["where", 7])
    );
    for parameter in [
        "where=vots > 1",
        "order=vots",
        "fields=vots",
        "group=vots",
        "reduce=sum(vots)",
    ] {
        let problem = fixture.fails(get(parameter), 400, "`votes`").await;
        assert_eq!(problem["parameter"], parameter.split('=').next().unwrap());
    }
    let page = fixture.ok(get("order=votes; limit=1")).await;
    let token = page["after"].as_str().unwrap();
    for (query, detail) in [
        ("where=status == 'closed'", "in-progress"),
        ("where=createdAt > 'yesterday'", "createdAt"),
        ("reduce=sum(title)", "not a number"),
        ("reduce=total(votes)", "`sum`"),
        ("count; fields=title", "`fields`"),
        ("group=status; order=votes", "no single value"),
        ("order=votes; desc", "order=-field"),
        (&format!("order=title; after={token}"), "token"),
        (&format!("order=votes; skip=1; after={token}"), "first page"),
    ] {
        fixture.fails(get(query), 400, detail).await;
    }
    let other = Fixture::new(1).await;
    other
        .fails(get(&format!("order=votes; after={token}")), 410, "")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreadable_document_fails_a_query_or_is_listed_as_skipped() {
    let fixture = Fixture::new(1).await;
    let database = fixture.storage.database::<Tracker>("work").await.unwrap();
    database
        .collection::<Bug>()
        .insert_bytes(&13, b"no bug".to_vec())
        .await
        .unwrap();
    let problem = fixture
        .fails(get("where=votes > 110"), 500, "`skip_unreadable`")
        .await;
    assert!(
        problem["detail"].as_str().unwrap().contains("13"),
        "{problem}"
    );
    let items = fixture.ok(get("where=votes > 110; skip_unreadable")).await["items"].take();
    assert_eq!(
        json!([
            items[0]["id"],
            items[1]["id"],
            items[1]["error"].is_string()
        ]),
        json!([12, 13, true])
    );
    fixture.ok(request(Method::Delete, "bugs/13", "")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_types_a_field_that_no_document_has_is_an_error() {
    let Fixture { storage, folder } = Fixture::new(1).await;
    storage.close().await.unwrap();
    let storage = AsyncStorage::open(StorageConfiguration::new(folder.path()).read_only())
        .await
        .unwrap();
    let fixture = Fixture { storage, folder };
    assert_eq!(
        fixture
            .ids("where=status == 'done'; order=-votes; from=3")
            .await,
        [11, 8, 5]
    );
    assert_eq!(fixture.ids("where=origin.sender == 'bob'").await, [0; 0]);
    assert_eq!(
        fixture.ok(get("where=closedAt.is_missing(); count")).await,
        12
    );
    for query in [
        "where=vots > 1",
        "where=!(vots > 1); count",
        "order=vots",
        "fields=vots",
        "group=vots",
        "reduce=sum(vots)",
    ] {
        fixture
            .fails(get(query), 400, "no document has a field `vots`")
            .await;
    }
    fixture
        .fails(get("where=votes > '2026-01-01'"), 400, r#""votes":10"#)
        .await;
    assert_eq!(
        fixture
            .ok(request(Method::Get, "comments", "where=any > 1; count"))
            .await,
        0
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn include_adds_the_targets_of_foreign_keys() {
    let fixture = Fixture::new(1).await;
    for comment in [
        json!({"bug": 3, "seeAlso": [5, 4]}),
        json!({"bug": 1, "parent": 1}),
    ] {
        fixture
            .ok(request(Method::Post, "comments", "").with_body(comment.to_string()))
            .await;
    }
    let comments = |query: &str| request(Method::Get, "comments", query);
    let (bugs, plain) = (
        fixture.ok(get("")).await["items"].take(),
        fixture.ok(comments("")).await,
    );
    let page = fixture.ok(comments("include=bug,seeAlso,parent")).await;
    assert_eq!(
        page["items"][0]["included"],
        json!({"bug": bugs[2], "seeAlso": [bugs[4], bugs[3]], "parent": null})
    );
    assert_eq!(
        page["items"][1]["included"],
        json!({"bug": bugs[0], "seeAlso": [], "parent": plain["items"][0]})
    );
    assert!(fixture.ok(comments("include=bug; limit=1")).await["next"].is_string());
    fixture
        .fails(get("include=author"), 400, "foreign key")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn foreign_keys_are_described_by_their_names_in_json() {
    let fixture = Fixture::new(1).await;
    let described = fixture.ok(Request::new(Method::Get, ["db", "work"])).await;
    let keys = [("bug", "bugs"), ("seeAlso", "bugs"), ("parent", "comments")]
        .map(|(field, collection)| json!({ "field": field, "collection": collection }));
    assert_eq!(described["collections"][0]["foreign_keys"], json!([]));
    assert_eq!(described["collections"][1]["foreign_keys"], json!(keys));
}
