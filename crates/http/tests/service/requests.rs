//! Tests of HTTP request handling: methods, paths, size limits, quotas and graceful shutdown.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn an_authenticated_client_reads_and_writes_documents() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let anonymous = request_to(&http, &Method::GET, NOTES).send().await;
    assert_eq!(
        (anonymous.status, anonymous.header("www-authenticate")),
        (401, "Bearer")
    );

    let token = fixture.log_in(&http).await;
    let note = json!({"text": "Water the tree"});
    let added = request_to(&http, &Method::POST, NOTES)
        .bearer(&token)
        .body(&note)
        .send()
        .await;
    assert_eq!((added.status, &added.json()["id"]), (201, &json!(1)));
    let one = format!("{NOTES}/1");
    let found = request_to(&http, &Method::GET, &one)
        .bearer(&token)
        .send()
        .await;
    assert_eq!(
        (found.json(), found.header("etag")),
        (note.clone(), added.header("etag"))
    );
    let head = request_to(&http, &Method::HEAD, &one)
        .bearer(&token)
        .send()
        .await;
    assert_eq!((head.status, head.body.len()), (200, 0));

    let late = request_to(&http, &Method::PUT, &one)
        .bearer(&token)
        .with("if-match", "\"9-0\"");
    assert_eq!(late.body(&note).send().await.status, 412);
    let wrong = request_to(&http, &Method::POST, NOTES)
        .bearer(&token)
        .body(&json!({"text": 1}));
    let wrong = wrong.send().await;
    assert_eq!(wrong.status, 422);
    assert!(
        wrong.json()["detail"]
            .as_str()
            .unwrap()
            .starts_with("text:"),
        "{wrong:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_405_lists_the_allowed_methods() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    for method in [Method::TRACE, Method::PUT] {
        let wrong = request_to(&http, &method, "/api/db?a=b").send().await;
        assert_eq!((wrong.status, wrong.header("allow")), (405, "GET, POST"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_body_has_a_limit() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let token = fixture.log_in(&http).await;
    let long = json!({"text": "a".repeat(17 << 20)});
    let long = request_to(&http, &Method::POST, NOTES)
        .bearer(&token)
        .body(&long);
    assert_eq!(long.send().await.status, 413);
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_request_bodies_do_not_block_logins() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let mut waiting = Vec::new();
    for _ in 0..20 {
        let (mut ours, theirs) = tokio::io::duplex(64 << 10);
        let peer = Peer {
            address: LOOPBACK.parse().unwrap(),
            secure: false,
            protocol: StandardTcpProtocols::Http1,
        };
        let http = http.clone();
        tokio::spawn(async move { http.handle_connection(theirs, &peer).await.is_ok() });
        let head =
            "POST /api/login HTTP/1.1\r\nHost: localhost\r\nContent-Length: 16000000\r\n\r\n";
        ours.write_all(head.as_bytes()).await.unwrap();
        waiting.push(ours);
    }
    // A blocked login would wait for half a minute.
    let login = fixture.log_in(&http);
    assert!(timeout(Duration::from_secs(10), login).await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shortened_path_deletes_no_database() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let admin = fixture.log_in(&http).await;
    let status = async |method, target: &str| {
        request_to(&http, &method, target)
            .bearer(&admin)
            .send()
            .await
            .status
    };
    let key = "/api/db/home/kv/-?name=..";
    assert_eq!(
        request_to(&http, &Method::PUT, key)
            .bearer(&admin)
            .body(&json!(1))
            .send()
            .await
            .status,
        204
    );
    assert_eq!(status(Method::GET, "/api/db/home/kv/%2E%2E").await, 200);
    for target in ["/api/db/home", "/api/db/home?confirm=other"] {
        assert_eq!(status(Method::DELETE, target).await, 400);
    }
    assert_eq!(status(Method::DELETE, key).await, 204);
    assert_eq!(
        status(Method::DELETE, "/api/db/home?confirm=home").await,
        204
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn one_identity_cannot_exhaust_live_queries() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let admin = fixture.log_in(&http).await;
    let home = fixture.server.database::<Note>("home").await.unwrap();
    Note {
        text: "x".repeat(14 << 20),
    }
    .push_into_async(&home)
    .await
    .unwrap();
    let reader = user_with(
        &http,
        &admin,
        "reader",
        "bonsaidb.home",
        &["Database.Document.Get"],
    )
    .await;
    let listen = async |token: &str, zeros| {
        let target = format!("{NOTES}/{}1", "0".repeat(zeros));
        request_to(&http, &Method::GET, &target)
            .bearer(token)
            .with("accept", "text/event-stream")
            .send_streaming()
            .await
    };
    let mut open = Vec::new();
    for zeros in 0..5 {
        open.push(listen(&reader, zeros).await);
    }
    assert_eq!(
        open.iter()
            .map(|response| response.status().as_u16())
            .collect::<Vec<_>>(),
        [200, 200, 200, 200, 503]
    );
    assert_eq!(listen(&admin, 0).await.status(), 200);
}

/// A list once ended with a regular last chunk when a shutdown began, so that a truncated export looked complete.
#[tokio::test(flavor = "multi_thread")]
async fn a_graceful_shutdown_does_not_truncate_a_list() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let admin = fixture.log_in(&http).await;
    let inserts = vec![json!({"insert": "notes", "doc": {"text": "x".repeat(10_000)}}); 300];
    let insert = request_to(&http, &Method::POST, "/api/db/home/transaction").bearer(&admin);
    assert_eq!(insert.body(&json!(inserts)).send().await.status, 200);
    let list = request_to(&http, &Method::GET, NOTES).bearer(&admin);
    let lines = list
        .with("accept", "application/x-ndjson")
        .send_streaming()
        .await;
    let shutdown = fixture
        .server
        .shutdown(Some(std::time::Duration::from_secs(60)));
    let (_, body) = tokio::join!(shutdown, lines.into_body().collect());
    assert_eq!(
        str::from_utf8(&body.unwrap().to_bytes())
            .unwrap()
            .lines()
            .count(),
        300
    );
}
