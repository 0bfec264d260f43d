//! Tests that HTTP responses reveal nothing beyond the permissions of the client.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn anonymous_clients_cannot_enumerate_databases() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    for path in [
        "home",
        "nothing",
        "home/docs/notes",
        "nothing/docs/notes",
        "home/docs/nothing",
    ] {
        let probe = request_to(&http, &Method::GET, &format!("/api/db/{path}"));
        assert_eq!(probe.send().await.status, 401, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn anonymous_requests_get_401_before_their_body_is_read() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let is_public = |path: &str| {
        ["/login", "/sign-up", "/openapi.json", "/actions", "/call/"]
            .iter()
            .any(|public| path.starts_with(public))
    };
    let mut count = 0;
    for route in bonsaidb_http::internal::gateway::ROUTES
        .iter()
        .filter(|route| !is_public(route.path))
    {
        let method = format!("{:?}", route.method)
            .to_uppercase()
            .parse()
            .unwrap();
        let mut refusals = Vec::new();
        for (database, other) in [("home", "notes"), ("nowhere", "unknown")] {
            let segments = route.path.split('/').map(|segment| match segment {
                "{database}" => database,
                _ if segment.starts_with('{') => other,
                _ => segment,
            });
            let target = format!(
                "/api{}?where=((&limit=x&%ff",
                segments.collect::<Vec<_>>().join("/")
            );
            let response = TestRequest {
                body: "{".repeat(1_000).into(),
                ..request_to(&http, &method, &target)
            }
            .send()
            .await;
            assert_eq!(
                response.status,
                401,
                "{method} {target}: {}",
                response.json()
            );
            refusals.push(
                response
                    .json()
                    .to_string()
                    .replace(database, "")
                    .replace(other, ""),
            );
        }
        assert_eq!(refusals[0], refusals[1]);
        count += 1;
    }
    assert!(count > 35, "{count}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wildcard_does_not_reach_the_accounts_and_a_conflict_shows_no_hash() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let admin = fixture.log_in(&http).await;
    let reader = user_with(&http, &admin, "reader", "*", &["Database"]).await;
    let added = request_to(&http, &Method::POST, NOTES)
        .bearer(&reader)
        .body(&json!({"text": "4711"}))
        .send()
        .await;
    assert_eq!(added.status, 201);
    for target in [
        "/api/db/_admin/docs/bonsaidb.authentication-tokens",
        "/api/db/_admin/docs/khonsulabs.user/1",
        "/api/tokens",
        "/api/db/_admin/views/khonsulabs.user/by-name",
    ] {
        assert_eq!(
            request_to(&http, &Method::GET, target)
                .bearer(&reader)
                .send()
                .await
                .status,
            403,
            "{target}"
        );
    }
    let inserter = user_with(
        &http,
        &admin,
        "inserter",
        "bonsaidb.home",
        &["Database.Document.Insert"],
    )
    .await;
    for (token, sees_hash) in [(&reader, true), (&inserter, false)] {
        let insert = request_to(&http, &Method::PUT, &format!("{NOTES}/1"))
            .bearer(token)
            .with("if-none-match", "*");
        let conflict = insert.body(&json!({"text": ""})).send().await.json();
        assert_eq!(
            (
                conflict["type"].as_str(),
                conflict["revision"] == added.json()["rev"]
            ),
            (Some("urn:bonsaidb:document-conflict"), sees_hash)
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_fails_when_its_permission_is_revoked() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let admin = fixture.log_in(&http).await;
    let inserts = vec![json!({"insert": "notes", "doc": {"text": "x".repeat(10_000)}}); 300];
    assert_eq!(
        request_to(&http, &Method::POST, "/api/db/home/transaction")
            .bearer(&admin)
            .body(&json!(inserts))
            .send()
            .await
            .status,
        200
    );
    let reader = user_with(
        &http,
        &admin,
        "reader",
        "bonsaidb.home",
        &["Database.Document"],
    )
    .await;
    let lines = request_to(&http, &Method::GET, NOTES)
        .bearer(&reader)
        .with("accept", "application/x-ndjson")
        .send_streaming()
        .await;
    assert_eq!(lines.status(), 200);
    assert_eq!(
        request_to(&http, &Method::DELETE, "/api/groups/reader")
            .bearer(&admin)
            .send()
            .await
            .status,
        204
    );
    assert!(lines.into_body().collect().await.is_err());
}
