//! Tests of NDJSON that is posted to a sharded database.

use bonsaidb_core::document::DocumentId;

use super::*;

/// Returns a request with `count` lines without an id, and then one for each of `ids`.
fn post(query: &str, count: usize, ids: &[u64]) -> Request {
    let bug = json!({
        "title": "New",
        "status": "open",
        "createdAt": "2026-03-01T12:00:00Z",
        "author": ADA,
        "origin": {"kind": "Web"},
        "votes": 0,
        "watchers": [],
    });
    let mut lines = vec![bug.to_string(); count];
    lines.extend(
        ids.iter()
            .map(|id| json!({"id": id, "doc": bug}).to_string()),
    );
    request(Method::Post, "bugs", query)
        .with_header("content-type", "application/x-ndjson")
        .with_body(lines.join("\n"))
}

fn shard(id: u64) -> u16 {
    DocumentId::from_u64(id).shard(3)
}

async fn new_by_shard(fixture: &Fixture) -> [usize; 3] {
    let ids = fixture.ids("where=title == 'New'; limit=1000").await;
    [1, 2, 3].map(|number| ids.iter().filter(|id| shard(**id) == number).count())
}

#[tokio::test(flavor = "multi_thread")]
async fn many_lines_spread_evenly_and_the_response_says_so() {
    let fixture = Fixture::new(3).await;
    assert_eq!(
        fixture.ok(post("", 1_200, &[])).await,
        json!({"stored": 1_200, "skipped": 0, "transactions": 3})
    );
    assert_eq!(new_by_shard(&fixture).await, [400; 3]);
    assert_eq!(
        fixture.ok(post("", 10, &[])).await,
        json!({"stored": 10, "skipped": 0})
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn atomic_lines_are_one_transaction_or_refused() {
    let fixture = Fixture::new(3).await;
    fixture
        .fails(
            post("atomic", 0, &(100..120).collect::<Vec<_>>()),
            400,
            "several shards",
        )
        .await;
    fixture.ok(post("atomic", 1_200, &[])).await;
    let mut counts = new_by_shard(&fixture).await;
    counts.sort_unstable();
    assert_eq!(counts, [0, 0, 1_200]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_names_the_lines_that_are_stored() {
    let fixture = Fixture::new(3).await;
    let taken = (1..=12).find(|id| shard(*id) == 3).unwrap();
    fixture
        .fails(post("", 1_200, &[taken]), 409, "up to line 800")
        .await;
    assert_eq!(new_by_shard(&fixture).await, [400, 400, 0]);
}
