//! Tests of non-interference, anonymous readers and `as_user`.

use super::live::Events;
use super::*;

/// The requests of `ada`, each with the beginning of its status. Issues from 100 on, and team 3, exist in only one world.
const PROBES: &str = r#"200 GET /api/db/t
200 PUT issues/2 {"team":1,"title":"second bug"}
200 PUT issues/500 {"team":1,"title":"last"}
200 GET issues
200 GET teams
200 GET members
200 GET issues?count
200 GET issues?limit=2
200 GET issues?desc&limit=2
200 GET issues?from=100&to=200&count
200 GET issues?order=-title&limit=1
200 GET issues?where=title=='first+bug'
200 GET issues?where=title=='none'&scan_budget=2
200 GET issues?where=team==2
200 GET issues?where=team==3&count
200 GET issues?group=team&reduce=count,max(title)
200 GET issues?include=team&fields=title
200 GET issues?search=bug&where=team==1&snippets=5
200 GET issues?search=secret&where=team==2
200 GET issues?where=team==1&explain
400 GET issues?search=bug&where=team==1&explain
200 GET issues/1
404 GET issues/100
404 GET teams/3
404 GET issues/100/files
404 GET issues/100/files/a
404 PUT issues/100/files/a x
404 DELETE issues/100/files/a
403 GET issues-attachments?count
403 GET issues-attachment-chunks/1,0
404 PATCH issues/100 {"title":"x"}
404 DELETE issues/100
403 PUT issues/3 {"team":3,"title":"x"}
422 PATCH issues/1 {"team":3}
200 PATCH issues?all&dry_run {"title":"x"}
200 PATCH issues?all&dry_run&non_atomic {"title":"x"}
200 DELETE issues?where=team==2
404 POST /api/db/t/transaction [{"check":"issues","id":100}]
404 POST /api/db/t/transaction [{"patch":"issues","id":100,"doc":{}}]
404 POST /api/db/t/transaction [{"update":"issues","id":100,"rev":"9","doc":{"team":1,"title":""}}]
200 POST /api/db/t/transaction [{"patch":"issues","id":2,"doc":{"title":"changed"}}]
200 GET /api/db/t/views/issues/by-team-and-title?prefix=1&docs&limit=1
200 GET /api/db/t/views/issues/by-team-and-title?prefix=1&reduce
400 GET /api/db/t/views/issues/by-until
200 GET /api/db/t/export?collections=issues&collections=teams
403 GET /api/db/t/export
40 GET /api/db/t/events?changes=issues
40 GET /api/db/t/events?changes=issues&after=1
40 GET /api/db/t/events?changes=issues&changes=news&after=0
403 GET issues?as_user=bob
403 GET /api/status
403 GET /api/tasks
403 GET /api/problems
403 GET /metrics
200 DELETE issues?all&non_atomic"#;

/// Requests with a header, which run first.
const WITH_HEADERS: &[(&str, &str, &str)] = &[
    (
        "if-match",
        "9",
        r#"412 PUT issues/100 {"team":1,"title":""}"#,
    ),
    ("if-match", "0", "412 PATCH issues/100 {}"),
    ("if-match", "9", "412 DELETE issues/100"),
    ("accept", "application/x-ndjson", "200 GET issues"),
    ("accept", "text/event-stream", "404 GET issues/100"),
    (
        "content-type",
        "application/x-ndjson",
        r#"200 POST issues?existing=skip {"id":7,"doc":{"team":1,"title":""}}"#,
    ),
    (
        "content-type",
        "application/x-ndjson",
        r#"403 POST issues {"id":8,"doc":{"team":3,"title":""}}"#,
    ),
];

/// Returns two equal worlds.
async fn twins(actions: &[&str]) -> (World, World) {
    let open = || World::open(tempfile::tempdir().unwrap(), actions);
    (open().await, open().await)
}

/// Removes the encrypted snapshot ids from page tokens, since each has a new nonce. Unencrypted ones are shorter, and stay.
fn without_ciphertexts(text: &str) -> String {
    let parts = text.split('.').map(|part| {
        let digits = part.bytes().take_while(u8::is_ascii_hexdigit).count();
        if digits == 32 { &part[digits..] } else { part }
    });
    parts.collect::<Vec<_>>().join(".")
}

/// Returns a request on one of three issues of a team, or on its attachments.
fn random_request(state: &mut u64, team: u64) -> String {
    let mut below = |end| {
        *state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (*state >> 33) % end
    };
    let (issue, file, text) = (
        format!("issues/{}", team + 2 * below(3)),
        below(2),
        below(1_000),
    );
    match below(10) {
        0..=1 => format!(r#"PUT {issue} {{"team":{team},"title":"bug {text}"}}"#),
        2..=4 => format!("PUT {issue}/files/{file} contents {text}"),
        5..=6 => format!("GET {issue}/files/{file}"),
        7 => format!("GET {issue}/files"),
        8 => format!("DELETE {issue}/files/{file}"),
        _ => format!("DELETE {issue}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn attachments_and_live_lists_do_not_depend_on_the_history_of_other_teams() {
    let mut downloads = 0;
    for seed in 0..3 {
        let ((quiet, busy), mut state) = (twins(&[]).await, seed);
        for step in 0..50 {
            for _ in 0..2 {
                busy.request("bob", &random_request(&mut state, 2))
                    .send()
                    .await;
            }
            let line = random_request(&mut state, 1);
            let observe = async |world: &World| {
                let mut response = world.request("ada", &line).send().await;
                // The clock differs between the worlds, and the tag of a file has the time of its upload.
                for name in ["date", "last-modified", "etag", "content-length"] {
                    response.headers.remove(name);
                }
                let body = String::from_utf8_lossy(&response.body);
                let parts = body
                    .split('"')
                    .filter(|part| part.parse::<jiff::Timestamp>().is_err());
                // A new target has a new group, whose first result is current.
                let mut list =
                    Events::open(world, "ada", &format!("docs/issues?limit={}", step + 1)).await;
                (
                    response.status,
                    response.headers,
                    parts.collect::<String>(),
                    list.expect("items").await,
                )
            };
            let alone = observe(&quiet).await;
            assert_eq!(
                alone,
                observe(&busy).await,
                "seed {seed}, step {step}: {line}"
            );
            downloads += usize::from(alone.2.starts_with("contents"));
        }
    }
    assert!(downloads > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_do_not_depend_on_the_data_of_other_teams() {
    for actions in [
        &[][..],
        &[
            "Database",
            "Server.ListDatabases",
            "Server.ListAvailableSchemas",
        ],
    ] {
        let (quiet, busy) = twins(actions).await;
        busy.put("teams/3", json!({"name": "secret"})).await;
        busy.put("issues/900", json!({"team": 3, "title": "first bug"}))
            .await;
        let probes = WITH_HEADERS
            .iter()
            .copied()
            .chain(PROBES.lines().map(|line| ("accept", "*/*", line)));
        let mut failures = Vec::new();
        for (id, (header, value, probe)) in (100..).zip(probes) {
            busy.put(
                &format!("issues/{id}"),
                json!({"team": 2, "title": "secret bug"}),
            )
            .await;
            busy.expect(200, "bob", &format!("PUT issues/{id}/files/a secret"))
                .await;
            let (status, line) = probe.split_once(' ').unwrap();
            let observe = async |world: &World| {
                let mut response = timeout(
                    TIMEOUT,
                    world.request("ada", line).with(header, value).send(),
                )
                .await
                .expect(line);
                response.headers.remove("date");
                without_ciphertexts(&format!(
                    "{} {} {:?}",
                    response.status,
                    String::from_utf8_lossy(&response.body),
                    response.headers
                ))
            };
            let (alone, among_others) = (observe(&quiet).await, observe(&busy).await);
            if alone != among_others || !alone.starts_with(status) {
                failures.push(format!("{probe}\n  {alone}\n  {among_others}"));
            }
        }
        assert!(failures.is_empty(), "{actions:?}\n{}", failures.join("\n"));
        assert_eq!(
            busy.expect(200, "bob", "GET issues?count").await.json(),
            WITH_HEADERS.len() + PROBES.lines().count()
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn anonymous_readers_are_asked_to_log_in_for_all_that_is_not_public() {
    let world = World::new().await;
    world.put("news/1", json!({"text": "hello"})).await;
    assert_eq!(
        world.expect(200, "nobody", "GET news?count").await.json(),
        1
    );
    world.expect(404, "nobody", "GET news/2").await;
    world.expect(401, "nobody", "GET issues/1").await;
    world.expect(401, "nobody", "DELETE news/1").await;
    world.expect(403, "ada", "DELETE news/1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_sees_exactly_what_a_user_sees() {
    let world = World::new().await;
    world.put("issues/2", json!({"team": 2, "title": ""})).await;
    for target in [
        "/api/db/t",
        "issues",
        "issues/1",
        "issues/2/files",
        "bonsaidb.files",
    ] {
        let own = world.request("bob", &format!("GET {target}")).send().await;
        assert_eq!(
            world
                .expect(own.status, "root", &format!("GET {target}?as_user=bob"))
                .await
                .json(),
            own.json()
        );
    }
    world
        .expect(404, "root", "GET issues?as_user=unknown")
        .await;
    world.expect(403, "ada", "GET issues?as_user=unknown").await;
    world
        .expect(400, "root", "DELETE issues/1?as_user=bob")
        .await;

    let described = world.expect(200, "root", "GET /api/db/t").await.json();
    let collection = |name| {
        described["collections"]
            .as_array()
            .unwrap()
            .iter()
            .find(|one| one["name"] == name)
            .unwrap()
    };
    let facts = |name: &'static str| {
        json!(["scope", "attachments", "internal"].map(|fact| &collection(name)[fact]))
    };
    assert_eq!(facts("issues"), json!(["team", true, null]));
    assert_eq!(facts("issues-attachments"), json!([null, null, true]));
    assert_eq!(facts("bonsaidb.blocks"), json!([null, null, true]));
}
