//! Tests of the errors of transactions and imports under access rules.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_names_its_change_or_line() {
    let world = World::new().await;
    let (good, moved) = (
        json!({"team": 1, "title": ""}),
        json!({"team": 2, "title": ""}),
    );
    for command in ["patch", "overwrite"] {
        let changes = json!([
            {"insert": "issues", "doc": good},
            {command: "issues", "id": 1, "doc": moved},
            {"check": "issues", "id": 1}
        ]);
        let response = world
            .expect(422, "ada", &format!("POST /api/db/t/transaction {changes}"))
            .await;
        assert_eq!(
            response.json()["detail"],
            "change 2: `team` cannot be changed"
        );
    }
    let lines = [(7, &good), (1, &moved), (8, &good)]
        .map(|(id, doc)| json!({"id": id, "doc": doc}).to_string());
    let request = world.request(
        "ada",
        &format!("POST issues?existing=replace {}", lines.join("\n")),
    );
    let response = request
        .with("content-type", "application/x-ndjson")
        .send()
        .await;
    assert_eq!(
        (response.status, &response.json()["line"]),
        (422, &json!(2))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_checks_of_a_user_read_a_bounded_number_of_bytes() {
    let world = World::new().await;
    world
        .put("teams/1", json!({"name": contents(1 << 20)}))
        .await;
    for (status, user, count) in [(200, "ada", 3), (400, "ada", 100), (200, "root", 100)] {
        let checks = json!(vec![json!({"check": "teams", "id": 1}); count]);
        world
            .expect(
                status,
                user,
                &format!("POST /api/db/t/transaction {checks}"),
            )
            .await;
    }
}
