//! Tests of the defenses against other websites: CSRF, CORS, DNS rebinding and framing.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn cookies_are_accepted_only_from_the_same_origin() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let cookie = fixture.cookie(&http).await;
    let read = |site: &str| {
        let request = request_to(&http, &Method::GET, NOTES).with("cookie", &cookie);
        request.with("sec-fetch-site", site)
    };
    assert_eq!(read("same-origin").send().await.status, 200);
    for other in ["none", "same-site", "cross-site"] {
        assert_eq!(read(other).send().await.status, 401, "{other}");
    }
    let write = |origin: &str| {
        let request = request_to(&http, &Method::POST, NOTES).with("cookie", &cookie);
        request.with("origin", origin).body(&json!({"text": "a"}))
    };
    let forged = write("https://evil.example").send().await;
    assert_eq!(
        (forged.status, &*forged.kind()),
        (403, "origin-not-allowed")
    );
    assert_eq!(write("http://localhost:5645").send().await.status, 201);
}

#[tokio::test(flavor = "multi_thread")]
async fn allowed_origins_authenticate_with_a_token() {
    let fixture = Fixture::new().await;
    let site = "https://notes.example.org";
    let http = fixture.server.http().allow_origin(format!("{site}/"));
    let token = fixture.log_in(&http).await;
    let preflight = request_to(&http, &Method::OPTIONS, NOTES).with("origin", site);
    let preflight = preflight.send().await;
    assert_eq!(
        (
            preflight.status,
            preflight.header("access-control-allow-origin")
        ),
        (204, site)
    );
    let add = |site: &str| {
        let request = request_to(&http, &Method::POST, NOTES)
            .bearer(&token)
            .with("origin", site);
        request.body(&json!({"text": "a"}))
    };
    let added = add(site).send().await;
    assert_eq!(
        (added.status, added.header("access-control-allow-origin")),
        (201, site)
    );
    assert!(added.header("access-control-allow-credentials").is_empty());
    let other = add("https://example.org").send().await;
    assert_eq!(
        (other.status, other.header("access-control-allow-origin")),
        (403, "")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn dns_rebinding_is_refused() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let rebound = request_to(&http, &Method::GET, "/api/login").with("host", "evil.example:5645");
    let rebound = rebound.send().await;
    assert_eq!((rebound.status, &*rebound.kind()), (421, "unknown-host"));
    for host in ["localhost:5645", "127.0.0.1", "[::1]:5645", "10.1.2.3"] {
        let known = request_to(&http, &Method::GET, "/api/login").with("host", host);
        assert_eq!(known.send().await.status, 200, "{host}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_forbids_framing_and_external_resources() {
    let fixture = Fixture::new().await;
    let page = "/admin/";
    let off = request_to(&fixture.server.http(), &Method::GET, page)
        .send()
        .await;
    assert_eq!(off.status, 404);
    let http = fixture.server.http().with_console();
    let page = request_to(&http, &Method::GET, page).send().await;
    assert_eq!(
        (page.status, page.header("content-type")),
        (200, "text/html; charset=utf-8")
    );
    let policy = page.header("content-security-policy");
    for part in [
        "default-src 'none'",
        "script-src 'self';",
        "frame-ancestors 'none'",
    ] {
        assert!(policy.contains(part), "{policy}");
    }
    assert_eq!(page.header("x-content-type-options"), "nosniff");
    for (from, to) in [("/", "admin/"), ("/admin", "admin/")] {
        let led = request_to(&http, &Method::GET, from).send().await;
        assert_eq!((led.status, led.header("location")), (307, to));
    }
}

/// Regression: any website could connect to a server on its visitor's machine.
#[tokio::test(flavor = "multi_thread")]
async fn cross_origin_websockets_need_an_allowed_origin() {
    let fixture = Fixture::new().await;
    let site = "https://notes.example.org";
    let http = fixture.server.http().allow_origin(site);
    for (host, origin, is_refused) in [
        ("db.internal", None, false),
        ("db.internal", Some(site), false),
        ("localhost:5645", Some("http://localhost:5645"), false),
        ("localhost:5645", Some("https://example.org"), true),
        ("localhost:5645", Some("null"), true),
        ("evil.example:5645", Some("http://evil.example:5645"), true),
    ] {
        let mut upgrade = request_to(&http, &Method::GET, "/")
            .with("host", host)
            .with("connection", "upgrade")
            .with("upgrade", "websocket")
            .with("sec-websocket-protocol", "bonsaidb.10")
            .with("sec-websocket-version", "13")
            .with("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ==");
        if let Some(origin) = origin {
            upgrade = upgrade.with("origin", origin);
        }
        let status = upgrade.send_streaming().await.status().as_u16();
        let expected = if is_refused { 403 } else { 101 };
        assert_eq!(status, expected, "{host} {origin:?}");
    }
}
