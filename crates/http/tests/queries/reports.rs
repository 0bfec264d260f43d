//! Tests of joins, selections of groups, and computed values as text.

use bonsaidb_http::internal::gateway::NDJSON;

use super::*;

/// Bug 1 has the comments 1 and 2, and bug 11 has comment 3, which answers the first.
async fn commented() -> Fixture {
    let fixture = Fixture::new(1).await;
    for body in [
        r#"{"bug": 1}"#,
        r#"{"bug": 1, "seeAlso": [2, 3]}"#,
        r#"{"bug": 11, "parent": 1}"#,
    ] {
        fixture
            .ok(request(Method::Post, "comments", "").with_body(body))
            .await;
    }
    fixture
}

fn comments(query: &str) -> Request {
    request(Method::Get, "comments", query)
}

#[tokio::test(flavor = "multi_thread")]
async fn values_of_targets_have_their_types_and_their_json() {
    let fixture = commented().await;
    let bug = fixture.ok(get("key=11")).await["items"][0]["doc"].take();
    for (name, value) in bug.as_object().unwrap() {
        let name = format!("bug.{name}");
        let page = fixture
            .ok(comments(&format!(
                "where=parent.bug.author == '{BEN}'; fields={name}"
            )))
            .await;
        assert_eq!(
            page["items"],
            json!([{"id": 3, "fields": { &name: value }}])
        );
        let groups = fixture.ok(comments(&format!("key=3; group={name}"))).await;
        assert_eq!(groups[0]["key"], json!({ name: value }));
    }
    assert_eq!(
        fixture
            .ok(comments("where=seeAlso.any(status == 'done'); count"))
            .await,
        1
    );
    assert_eq!(
        fixture
            .ids("where=referrers(comments, bug).where(parent == null).exists()")
            .await,
        [1]
    );
    assert_eq!(
        fixture
            .ids("order=-referrers(comments, bug).count(),$id; limit=2")
            .await[..3],
        [1, 11, 2]
    );
    fixture
        .fails(comments("where=bug.titel == 'a'"), 400, "title")
        .await;
    fixture
        .fails(
            get("where=referrers(coments, bug).exists()"),
            400,
            "coments",
        )
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn referrers_are_included_in_pages_and_streams() {
    let fixture = commented().await;
    let query =
        || get("key=1; fields=title; include=referrers(comments, bug).order(-$id).limit(1)");
    let items = fixture.ok(query()).await["items"].take();
    let included = items[0]["included"]["comments"].as_array().unwrap();
    assert_eq!(
        (included.len(), &included[0]["doc"]["seeAlso"]),
        (1, &json!([2, 3]))
    );
    assert_eq!(
        fixture.ok(query().with_header("accept", NDJSON)).await,
        items
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_are_selected_by_their_aggregates() {
    for shards in [1, 3] {
        let fixture = Fixture::new(shards).await;
        let query =
            "group=week(createdAt); reduce=sum(votes)/2; having=count > 1; order=count; limit=1";
        let groups = fixture.ok(get(query)).await;
        assert_eq!(
            groups,
            json!([{"key": {"week(createdAt)": "2026-W12"}, "value": {"sum(votes) / 2": 50}}])
        );
        let groups = fixture
            .ok(get(
                "group=each(watchers); reduce=count_distinct(status); skip=1",
            ))
            .await;
        assert_eq!(
            groups,
            json!([{"key": {"each(watchers)": BEN}, "value": {"count_distinct(status)": 3}}])
        );
        fixture
            .fails(get("group=status; having=votes > 1"), 400, "votes")
            .await;
        fixture
            .fails(get("reduce=sum(1 / (votes - 10))"), 400, "zero")
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_patch_computes_values() {
    let fixture = commented().await;
    let values = json!({
        "votes": "votes * referrers(comments, bug).count()",
        "closedAt": "add_seconds(createdAt, 60)",
    });
    let patch = request(Method::Patch, "bugs", "where=votes % 100 == 10");
    fixture
        .ok(patch.with_body(json!({ "$compute": values }).to_string()))
        .await;
    let page = fixture
        .ok(get("order=closedAt none last; fields=votes,closedAt"))
        .await;
    assert_eq!(
        page["items"][1]["fields"],
        json!({"votes": 20, "closedAt": "2026-03-19T12:01:00Z"})
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_ends_before_the_row_whose_includes_exceed_the_budget() {
    let fixture = commented().await;
    for bug in (1..=12).cycle().take(36) {
        fixture
            .ok(request(Method::Post, "comments", "").with_body(json!({ "bug": bug }).to_string()))
            .await;
    }
    let ids = fixture
        .ids("include=referrers(comments, bug); scan_budget=20")
        .await;
    assert!(ids.into_iter().eq(1..=12));
}
