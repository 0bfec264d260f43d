//! Tests of patches and deletions by filter, and of the operators of a patch.

use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, DatabaseAction, DocumentAction};
use futures_util::future::join_all;

use super::*;

fn delete(query: &str) -> Request {
    request(Method::Delete, "bugs", query)
}

fn patch(path: &str, query: &str, body: &Value) -> Request {
    request(Method::Patch, path, query).with_body(body.to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_or_empty_filter_changes_nothing() {
    let fixture = Fixture::new(1).await;
    let before = fixture.ok(get("")).await;
    for query in [
        "",
        "where=",
        "where= ",
        "all=false",
        "limit=3",
        "non_atomic",
        "all; where=votes > 1",
        "all; dryrun",
        "all; dry_run=1",
        "where=vots != 1",
    ] {
        fixture.fails(delete(query), 400, "").await;
        fixture
            .fails(patch("bugs", query, &json!({"votes": 0})), 400, "")
            .await;
    }
    fixture
        .fails(
            request(Method::Delete, "bugs/1", "dry_run"),
            400,
            "`dry_run`",
        )
        .await;
    assert_eq!(
        fixture.ok(delete("all; dry_run")).await,
        json!({"matched": 12, "dry_run": true})
    );
    assert_eq!(fixture.ok(get("")).await, before);
    assert_eq!(
        fixture
            .ok(delete("where=status == 'done'; order=createdAt; limit=3"))
            .await["matched"],
        3
    );
    assert_eq!(fixture.ids("where=status == 'done'").await, [2]);
    assert_eq!(
        fixture.ok(delete("all")).await,
        json!({"matched": 9, "dry_run": false})
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_by_filter_is_atomic_and_a_dry_run_finds_its_errors() {
    let fixture = Fixture::new(1).await;
    let comment = |bug: u64| {
        request(Method::Post, "comments", "").with_body(json!({ "bug": bug }).to_string())
    };
    fixture.ok(comment(7)).await;
    fixture.fails(comment(70), 409, "70").await;
    let before = fixture.ok(get("")).await;
    for query in ["all", "all; dry_run"] {
        fixture.fails(delete(query), 409, "comments").await;
        // Only the last bug overflows.
        fixture
            .fails(
                patch("bugs", query, &json!({"$increment": {"votes": 140}})),
                400,
                "votes",
            )
            .await;
        fixture
            .fails(patch("bugs", query, &json!({"vots": 1})), 422, "vots")
            .await;
        fixture
            .fails(
                patch("bugs", query, &json!({"$increment": {"vots": 1}})),
                422,
                "`votes`",
            )
            .await;
        fixture
            .fails(
                patch("bugs", query, &json!({"$increment": 1})),
                422,
                "$increment",
            )
            .await;
    }
    assert_eq!(fixture.ok(get("")).await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_take_the_json_of_their_fields() {
    let fixture = Fixture::new(1).await;
    let body = json!({
        "status": "done",
        "$set": {"closedAt": "2026-04-01T00:00:00Z", "origin": {"kind": "Web"}, "author": ADA},
        "$increment": {"votes": -10},
        "$push": {"watchers": ADA},
        "$remove": {"watchers": BEN},
    });
    assert_eq!(
        fixture
            .ok(patch("bugs", "where=title == 'Bug 11'", &body))
            .await["matched"],
        1
    );
    let expected = json!({
        "title": "Bug 11",
        "status": "done",
        "createdAt": "2026-03-09T12:00:00Z",
        "author": ADA,
        "origin": {"kind": "Web"},
        "votes": 100, "watchers": [ADA], "closedAt": "2026-04-01T00:00:00Z",
    });
    assert_eq!(
        fixture.ok(request(Method::Get, "bugs/11", "")).await,
        expected
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_increments_all_count() {
    let fixture = Fixture::new(1).await;
    let add = |votes: i32| json!({"$increment": {"votes": votes}});
    join_all((0..100).map(|_| fixture.ok(patch("bugs/1", "", &add(1))))).await;
    fixture
        .fails(
            patch("bugs/1", "", &add(1)).with_header("if-match", "99"),
            412,
            "100-",
        )
        .await;
    fixture
        .fails(patch("bugs/99", "", &add(1)), 404, "99")
        .await;
    let transfer = |votes: i32| {
        let steps = json!([
            {"patch": "bugs", "id": 1, "doc": add(votes)},
            {"patch": "bugs", "id": 2, "doc": add(-votes)}
        ]);
        Request::new(Method::Post, ["db", "work", "transaction"]).with_body(steps.to_string())
    };
    fixture.fails(transfer(21), 400, "votes").await;
    assert_eq!(fixture.ok(transfer(20)).await[1]["id"], 2);
    assert_eq!(fixture.ids("where=votes in [130, 0]").await, [1, 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn shards_need_the_non_atomic_form() {
    let fixture = Fixture::new(3).await;
    let zero = json!({"votes": 0});
    for query in ["all", "all; dry_run"] {
        fixture.fails(delete(query), 400, "non_atomic").await;
    }
    assert_eq!(
        fixture
            .ok(delete("where=votes > 20; non_atomic; dry_run"))
            .await["matched"],
        10
    );
    fixture
        .fails(
            patch("bugs", "all; non_atomic; dry_run", &json!({"vots": 0})),
            422,
            "vots",
        )
        .await;
    assert_eq!(
        fixture
            .ok(patch("bugs", "where=votes > 20; non_atomic", &zero))
            .await["matched"],
        10
    );
    assert_eq!(
        fixture.ok(delete("where=votes == 0; non_atomic")).await["matched"],
        10
    );
    assert_eq!(fixture.ids("").await, [1, 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn shards_accept_a_filter_that_names_one_id() {
    let fixture = Fixture::new(3).await;
    let (covered, take) = (
        "where=$id == 4 && votes >= 30",
        json!({"$increment": {"votes": -30}}),
    );
    let dry_run = format!("{covered}; dry_run");
    for (query, matched) in [(dry_run.as_str(), 1), (covered, 1), (covered, 0)] {
        assert_eq!(
            fixture.ok(patch("bugs", query, &take)).await["matched"],
            matched
        );
    }
    assert_eq!(fixture.ok(delete("where=$id == 4")).await["matched"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_needs_the_permission_to_list() {
    let mut fixture = Fixture::new(1).await;
    let actions = [DocumentAction::Count, DocumentAction::Delete]
        .map(|action| BonsaiAction::Database(DatabaseAction::Document(action)));
    let statement = actions
        .iter()
        .fold(Statement::for_any(), Statement::allowing);
    fixture.storage = fixture
        .storage
        .with_effective_permissions(statement.into())
        .unwrap();
    for request in [
        get("where=votes > 1; count"),
        get("group=title"),
        get("explain"),
        delete("where=votes > 1; dry_run"),
        delete("all; non_atomic"),
    ] {
        fixture.fails(request, 403, "List").await;
    }
    assert_eq!(fixture.ok(get("count")).await, 12);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_loser_of_a_race_by_if_match_gets_412() {
    let fixture = Fixture::new(1).await;
    for (method, path) in [
        (Method::Put, "bugs/1"),
        (Method::Patch, "bugs/2"),
        (Method::Delete, "bugs/3"),
    ] {
        let mut bug = fixture.ok(request(Method::Get, path, "")).await;
        let writes = (100..116).map(|votes| {
            bug["votes"] = votes.into();
            let body = if method == Method::Delete {
                String::new()
            } else {
                bug.to_string()
            };
            send(
                &fixture.storage,
                request(method, path, "")
                    .with_header("if-match", "0")
                    .with_body(body),
            )
        });
        let statuses = join_all(writes).await.into_iter().map(|(status, _)| status);
        assert_eq!(
            statuses.filter(|status| *status >= 300).collect::<Vec<_>>(),
            [412; 15]
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn openapi_describes_the_shards_of_a_new_database() {
    let fixture = Fixture::new(1).await;
    let description = fixture
        .ok(Request::new(Method::Get, ["openapi.json"]))
        .await;
    let create = &description["paths"]["/db"]["post"];
    let body = &create["requestBody"]["content"]["application/json"]["schema"];
    assert!(body["properties"]["shards"].is_object(), "{body}");
    assert_eq!(body["required"], json!(["name", "schema"]));
}
