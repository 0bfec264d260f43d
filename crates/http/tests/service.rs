//! The HTTP service: access, origins, and the lifetime of logins.

use std::net::SocketAddr;
use std::time::Duration;

use bonsaidb_core::admin::AuthenticationToken;
use bonsaidb_core::connection::{AsyncStorageConnection, AuthenticationMethod, IdentityReference};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_http::{Http, HttpExt};
use bonsaidb_local::StorageNonBlocking;
use bonsaidb_local::argon2::ParamsBuilder;
use bonsaidb_local::config::{ArgonParams, Builder};
use bonsaidb_server::{HttpService, Peer, Server, ServerConfiguration, StandardTcpProtocols};
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1;
use hyper::header::HeaderMap;
use hyper::{Method, Request, Response};
use hyper_util::rt::TokioIo;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::io::AsyncWriteExt;
use tokio::time::timeout;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note {
    text: String,
}

const NOTES: &str = "/api/db/home/docs/notes";
const LOOPBACK: &str = "127.0.0.1:50000";

struct Fixture {
    _folder: TempDir,
    server: Server,
}

/// A request builder, with the client's address.
struct TestRequest<'a> {
    http: &'a Http,
    from: SocketAddr,
    is_secure: bool,
    request: hyper::http::request::Builder,
    body: String,
}

#[derive(Debug)]
struct TestResponse {
    status: u16,
    headers: HeaderMap,
    body: Vec<u8>,
}

impl TestResponse {
    fn header(&self, name: &str) -> &str {
        self.headers
            .get(name)
            .map_or("", |value| value.to_str().unwrap())
    }

    fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap()
    }

    fn kind(&self) -> String {
        let kind = self.json()["type"].as_str().unwrap().to_owned();
        kind.strip_prefix("urn:bonsaidb:").unwrap().to_owned()
    }
}

fn request_to<'a>(http: &'a Http, method: &Method, target: &str) -> TestRequest<'a> {
    TestRequest {
        http,
        from: LOOPBACK.parse().unwrap(),
        is_secure: false,
        request: Request::builder().method(method).uri(target),
        body: String::new(),
    }
}

impl TestRequest<'_> {
    fn with(self, name: &str, value: &str) -> Self {
        let request = self.request.header(name, value);
        Self { request, ..self }
    }

    fn bearer(self, token: &str) -> Self {
        self.with("authorization", &format!("Bearer {token}"))
    }

    fn body(self, body: &Value) -> Self {
        let body = body.to_string();
        Self { body, ..self }
    }

    async fn send(self) -> TestResponse {
        let (head, body) = self.send_streaming().await.into_parts();
        TestResponse {
            status: head.status.as_u16(),
            headers: head.headers,
            body: body.collect().await.unwrap().to_bytes().into(),
        }
    }

    /// Returns the response as soon as its head arrives.
    async fn send_streaming(self) -> Response<Incoming> {
        let (ours, theirs) = tokio::io::duplex(64 << 10);
        let peer = Peer {
            address: self.from,
            secure: self.is_secure,
            protocol: StandardTcpProtocols::Http1,
        };
        let http = self.http.clone();
        tokio::spawn(async move {
            assert!(http.handle_connection(theirs, &peer).await.is_ok());
        });
        let (mut sender, connection) = http1::handshake(TokioIo::new(ours)).await.unwrap();
        tokio::spawn(connection);
        let mut request = self.request.body(Full::<Bytes>::from(self.body)).unwrap();
        let headers = request.headers_mut();
        headers
            .entry("host")
            .or_insert("localhost:5645".parse().unwrap());
        sender.send_request(request).await.unwrap()
    }
}

impl Fixture {
    /// A server that allows anonymous clients to log in, and has an administrator.
    async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let log_in = [
            AuthenticationMethod::PasswordHash,
            AuthenticationMethod::Token,
        ];
        let actions = log_in.map(ServerAction::Authenticate).into_iter();
        let statement = actions
            .chain([ServerAction::Connect])
            .fold(Statement::for_any(), |statement, action| {
                statement.allowing(&BonsaiAction::Server(action))
            });
        let mut configuration = ServerConfiguration::new(folder.path())
            .with_schema::<Note>()
            .unwrap()
            .default_permissions(Permissions::from(statement));
        let mut params = ParamsBuilder::new();
        params.m_cost(8).t_cost(1).p_cost(1);
        configuration.storage.argon.params = ArgonParams::Params(params);
        let server = Server::open(configuration).await.unwrap();
        server.create_database::<Note>("home", false).await.unwrap();
        let created = server.create_first_administrator("ada", "secret".into());
        assert!(created.await.unwrap().is_some());
        Self {
            _folder: folder,
            server,
        }
    }

    async fn log_in(&self, http: &Http) -> String {
        let credentials = json!({"username": "ada", "password": "secret"});
        let session = request_to(http, &Method::POST, "/api/login").body(&credentials);
        let session = session.send().await;
        assert_eq!(session.status, 200, "{session:?}");
        session.json()["token"].as_str().unwrap().to_owned()
    }

    async fn cookie(&self, http: &Http) -> String {
        let credentials = json!({"username": "ada", "password": "secret"});
        let session = request_to(http, &Method::POST, "/api/login?cookie").body(&credentials);
        let session = session.send().await;
        assert_eq!(session.json(), json!({"user": "ada"}));
        let cookie = session.header("set-cookie");
        assert!(cookie.contains("HttpOnly") && cookie.contains("SameSite=Strict"));
        cookie.split(';').next().unwrap().to_owned()
    }
}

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
async fn a_session_ends_on_token_deletion_password_change_and_logout() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let who = async |token: &str| {
        request_to(&http, &Method::GET, "/api/login")
            .bearer(token)
            .send()
            .await
    };

    let admin = AsyncStorageConnection::admin(&*fixture.server).await;
    let ada = IdentityReference::user("ada").unwrap();
    let program = AuthenticationToken::create_async(ada, &admin)
        .await
        .unwrap();
    let text = AuthenticationToken::to_text(program.header.id, &program.contents.token);
    assert_eq!(who(&text).await.json(), json!({"user": "ada"}));
    program.delete_async(&admin).await.unwrap();
    assert_eq!(who(&text).await.status, 401);

    let (first, second) = (fixture.log_in(&http).await, fixture.log_in(&http).await);
    let ended = request_to(&http, &Method::DELETE, "/api/login")
        .bearer(&first)
        .send()
        .await;
    assert_eq!(ended.status, 204);
    assert_eq!(who(&first).await.status, 401);
    assert_eq!(who(&second).await.status, 200);
    fixture
        .server
        .set_user_password("ada", "another".into())
        .await
        .unwrap();
    assert_eq!(who(&second).await.status, 401);
    assert_eq!(who("bdb_session_guessed").await.status, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_change_needs_the_current_password() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    // This one has no permission for anything.
    let ben = fixture.server.create_user("ben").await.unwrap();
    let set = fixture.server.set_user_password(ben, "old".into());
    set.await.unwrap();
    let log_in = async |password: &str| {
        let credentials = json!({"username": "ben", "password": password});
        let session = request_to(&http, &Method::POST, "/api/login").body(&credentials);
        session.send().await
    };
    let session = log_in("old").await.json();
    let first = session["token"].as_str().unwrap();
    let change = async |token: &str, passwords: Value| {
        let changed = request_to(&http, &Method::POST, "/api/login/password").body(&passwords);
        changed.bearer(token).send().await
    };

    let wrong = json!({"password": "guessed", "new": "new"});
    assert_eq!(change(first, wrong).await.status, 401);
    let empty = json!({"password": "old", "new": ""});
    assert_eq!(change(first, empty).await.status, 422);
    let right = json!({"password": "old", "new": "new"});
    let anonymous = request_to(&http, &Method::POST, "/api/login/password").body(&right);
    assert_eq!(anonymous.send().await.status, 401);
    let changed = change(first, right).await;
    assert_eq!(
        (changed.status, &changed.json()["user"]),
        (200, &json!("ben"))
    );

    let who = async |token: &str| {
        let probe = request_to(&http, &Method::GET, "/api/login").bearer(token);
        probe.send().await.status
    };
    assert_eq!(who(first).await, 401);
    assert_eq!(who(changed.json()["token"].as_str().unwrap()).await, 200);
    assert_eq!(log_in("old").await.status, 401);
    assert_eq!(log_in("new").await.status, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn live_queries_end_with_their_session() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let (first, second) = (fixture.log_in(&http).await, fixture.log_in(&http).await);
    let count = format!("{NOTES}?count");
    let stream = |token| {
        let stream = request_to(&http, &Method::GET, &count).bearer(token);
        stream.with("accept", "text/event-stream").send_streaming()
    };
    let (mut ending, mut lasting) = (stream(&first).await, stream(&second).await);
    assert_eq!(ending.headers()["content-type"], "text/event-stream");
    let next = async |stream: &mut Response<Incoming>| {
        let frame = stream.body_mut().frame().await?.unwrap();
        let event = frame.into_data().unwrap();
        let text = std::str::from_utf8(&event).unwrap().to_owned();
        Some(text.split_once("data: ")?.1.trim().to_owned())
    };
    for stream in [&mut ending, &mut lasting] {
        assert_eq!(next(stream).await.as_deref(), Some("0"));
    }

    let ended = request_to(&http, &Method::DELETE, "/api/login").bearer(&first);
    assert_eq!(ended.send().await.status, 204);
    let note = json!({"text": "Water the tree"});
    let added = request_to(&http, &Method::POST, NOTES)
        .bearer(&second)
        .body(&note);
    assert_eq!(added.send().await.status, 201);
    assert_eq!(next(&mut lasting).await.as_deref(), Some("1"));
    assert_eq!(next(&mut ending).await, None);
}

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
async fn credentials_need_a_private_connection() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let token = fixture.log_in(&http).await;
    let from = |http, address: &str, is_secure| TestRequest {
        from: address.parse().unwrap(),
        is_secure,
        ..request_to(http, &Method::GET, NOTES)
    };
    let plain = from(&http, "10.1.2.3:50000", false)
        .bearer(&token)
        .send()
        .await;
    assert_eq!((plain.status, &*plain.kind()), (403, "not-encrypted"));
    let encrypted = from(&http, "10.1.2.3:50000", true).bearer(&token);
    assert_eq!(encrypted.send().await.status, 200);
    let mapped = from(&http, "[::ffff:127.0.0.1]:50000", false).bearer(&token);
    assert_eq!(mapped.send().await.status, 200);
    let local_proxy = fixture.server.http().behind_proxy();
    assert_eq!(
        from(&local_proxy, "10.1.2.3:50000", false)
            .bearer(&token)
            .send()
            .await
            .status,
        403
    );
    let by_proxy = fixture
        .server
        .http()
        .trusted_proxies("10.1.0.0/16".parse().unwrap());
    assert_eq!(
        from(&by_proxy, "10.1.2.3:50000", false)
            .bearer(&token)
            .send()
            .await
            .status,
        200
    );
    assert_eq!(
        from(&by_proxy, "10.2.2.3:50000", false)
            .bearer(&token)
            .send()
            .await
            .status,
        403
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ticket_is_single_use() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let token = fixture.log_in(&http).await;
    let ticket = request_to(&http, &Method::POST, "/api/login/ticket").bearer(&token);
    let ticket = ticket.send().await.json()["ticket"].clone();
    let target = format!("{NOTES}?limit=1&ticket={}", ticket.as_str().unwrap());
    assert_eq!(
        request_to(&http, &Method::GET, &target).send().await.status,
        200
    );
    assert_eq!(
        request_to(&http, &Method::GET, &target).send().await.status,
        401
    );
    let none = request_to(&http, &Method::POST, "/api/login/ticket")
        .send()
        .await;
    assert_eq!(none.status, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_logins_are_rate_limited_by_address() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let guess = |from: &str, name: &str| {
        let credentials = json!({"username": name, "password": "guessed"});
        let request = request_to(&http, &Method::POST, "/api/login").body(&credentials);
        let (from, is_secure) = (from.parse().unwrap(), true);
        TestRequest {
            from,
            is_secure,
            ..request
        }
    };
    for number in 0..10 {
        let wrong = guess("10.1.2.3:1", &format!("user {number}")).send().await;
        assert_eq!(wrong.status, 401);
    }
    assert_eq!(guess("10.1.2.3:2", "ada").send().await.status, 429);
    assert_eq!(guess("10.1.2.4:1", "ada").send().await.status, 401);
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
async fn a_session_survives_a_server_restart() {
    let fixture = Fixture::new().await;
    let token = fixture.log_in(&fixture.server.http()).await;
    let Fixture {
        _folder: folder,
        server,
    } = fixture;
    let storage = bonsaidb_local::Storage::from(&server);
    let path = storage.path().to_owned();
    drop((server, storage));
    let configuration = ServerConfiguration::new(path)
        .with_schema::<Note>()
        .unwrap();
    let configuration = configuration.default_permissions(Permissions::allow_all());
    let server = Server::open(configuration).await.unwrap();
    let http = server.http();
    let who = request_to(&http, &Method::GET, "/api/login")
        .bearer(&token)
        .send()
        .await;
    assert_eq!(who.json(), json!({"user": "ada"}));
    drop(folder);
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
    // It would wait for half a minute.
    let login = fixture.log_in(&http);
    assert!(timeout(Duration::from_secs(10), login).await.is_ok());
}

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
async fn a_token_ends_with_its_user() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let admin = AsyncStorageConnection::admin(&*fixture.server).await;
    let id = fixture.server.create_user("bob").await.unwrap();
    let bob = IdentityReference::user(id).unwrap();
    let token = AuthenticationToken::create_async(bob, &admin)
        .await
        .unwrap();
    let text = AuthenticationToken::to_text(token.header.id, &token.contents.token);
    let who = || {
        request_to(&http, &Method::GET, "/api/login")
            .bearer(&text)
            .send()
    };
    assert_eq!(who().await.json(), json!({"user": "bob"}));
    fixture.server.delete_user(id).await.unwrap();
    assert_eq!(who().await.status, 401);
}

/// Any page could connect to a server on the machine of the one who looked at it.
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
            .with("sec-websocket-protocol", "bonsaidb.2")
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

/// A user who may do these actions on `resource`. Returns its token.
async fn user_with(
    http: &Http,
    admin: &str,
    name: &str,
    resource: &str,
    actions: &[&str],
) -> String {
    let statements = json!({"statements": [{"resources": [resource], "actions": actions}]});
    let mut last = Value::Null;
    for (method, target, body) in [
        (Method::PUT, format!("/api/groups/{name}"), statements),
        (
            Method::POST,
            "/api/users".to_owned(),
            json!({"name": name, "groups": [name]}),
        ),
        (
            Method::POST,
            "/api/tokens".to_owned(),
            json!({"user": name}),
        ),
    ] {
        let response = request_to(http, &method, &target)
            .bearer(admin)
            .body(&body)
            .send()
            .await;
        assert!(response.status < 300, "{target}: {}", response.json());
        last = serde_json::from_slice(&response.body).unwrap_or_default();
    }
    last["token"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn anonymous_requests_get_401_before_their_body_is_read() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let is_public = |path: &str| {
        ["/login", "/openapi.json", "/actions", "/call/"]
            .iter()
            .any(|public| path.starts_with(public))
    };
    let mut count = 0;
    for route in bonsaidb_http::gateway::ROUTES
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
                body: "{".repeat(1_000),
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
async fn a_ticket_ends_with_its_session_and_cannot_create_tickets() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let token = fixture.log_in(&http).await;
    let ticket = async || {
        let response = request_to(&http, &Method::POST, "/api/login/ticket")
            .bearer(&token)
            .send()
            .await;
        response.json()["ticket"].as_str().unwrap().to_owned()
    };
    let (first, second) = (ticket().await, ticket().await);
    assert_eq!(
        request_to(
            &http,
            &Method::POST,
            &format!("/api/login/ticket?ticket={first}")
        )
        .send()
        .await
        .status,
        401
    );
    request_to(&http, &Method::DELETE, "/api/login")
        .bearer(&token)
        .send()
        .await;
    assert_eq!(
        request_to(&http, &Method::GET, &format!("{NOTES}?ticket={second}"))
            .send()
            .await
            .status,
        401
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_ends_when_it_expires_or_gets_another_secret() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let login = fixture.log_in(&http).await;
    let status = async |token: &str| {
        request_to(&http, &Method::GET, NOTES)
            .bearer(token)
            .send()
            .await
            .status
    };
    let create = async |body| {
        request_to(&http, &Method::POST, "/api/tokens")
            .bearer(&login)
            .body(&body)
            .send()
            .await
            .json()["token"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let (lasting, expiring) = (
        create(json!({"user": "ada"})).await,
        create(json!({"user": "ada", "expires_in": 2})).await,
    );
    assert_eq!(
        (status(&lasting).await, status(&expiring).await),
        (200, 200)
    );

    let (id, secret) = AuthenticationToken::from_text(&lasting).unwrap();
    let admin = AsyncStorageConnection::admin(&*fixture.server).await;
    let mut stored = AuthenticationToken::get_async(&id, &admin)
        .await
        .unwrap()
        .unwrap();
    assert!(!stored.contents.token.contains(secret.as_str()));
    assert_eq!(
        status(&AuthenticationToken::to_text(id, &stored.contents.token)).await,
        401
    );
    stored.contents.token = "another secret".into();
    stored.update_async(&admin).await.unwrap();
    assert_eq!(
        (
            status(&lasting).await,
            status(&format!("bdb_{id}_another secret")).await
        ),
        (401, 200)
    );

    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(status(&expiring).await, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn login_throttling_is_per_client_behind_a_proxy_or_router() {
    use tower_service::Service;

    let fixture = Fixture::new().await;
    let mut http = fixture.server.http().behind_proxy();
    let credentials = |name: &str, password| json!({"username": name, "password": password});
    for number in 0..10 {
        let forged = format!("9.9.9.{number}, 10.0.0.1:4711");
        let guess = request_to(&http, &Method::POST, "/api/login").with("x-forwarded-for", &forged);
        assert_eq!(
            guess
                .body(&credentials(&number.to_string(), "guessed"))
                .send()
                .await
                .status,
            401
        );
    }
    for (peer, status) in [("10.0.0.1:1", 429), ("10.0.0.2:1", 200)] {
        let peer = axum::extract::ConnectInfo(peer.parse::<SocketAddr>().unwrap());
        let request = Request::post("/api/login")
            .extension(peer)
            .body(Full::<Bytes>::from(
                credentials("ada", "secret").to_string(),
            ));
        assert_eq!(http.call(request.unwrap()).await.unwrap().status(), status);
    }
    let login =
        request_to(&http, &Method::POST, "/api/login?cookie").with("x-forwarded-for", "10.0.0.2");
    let login = login.body(&credentials("ada", "secret")).send().await;
    assert!(
        login.header("set-cookie").starts_with("__Host-")
            && login.header("set-cookie").ends_with("; Secure")
    );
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

/// The client comes from loopback, and the listener tells the server that it comes from `peer`.
#[tokio::test(flavor = "multi_thread")]
async fn a_websocket_takes_passwords_only_where_http_does() {
    let fixture = Fixture::new().await;
    for (proxies, is_taken) in [("", false), ("10.1.2.3", true)] {
        let http = fixture
            .server
            .http()
            .trusted_proxies(proxies.parse().unwrap());
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("ws://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let peer = Peer {
                address: "10.1.2.3:1".parse().unwrap(),
                secure: false,
                protocol: StandardTcpProtocols::Http1,
            };
            let _ = http
                .handle_connection(listener.accept().await.unwrap().0, &peer)
                .await;
        });
        let client = bonsaidb_client::AsyncClient::new(url.parse().unwrap()).unwrap();
        match client
            .authenticate_with_password("ada", "secret".into())
            .await
        {
            Ok(_) => assert!(is_taken),
            Err(error) => assert!(
                !is_taken && error.to_string().contains("encrypted connection"),
                "{error}"
            ),
        }
    }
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

#[cfg(feature = "cluster")]
#[tokio::test(flavor = "multi_thread")]
async fn a_session_is_valid_and_ends_on_every_node() {
    use bonsaidb_local::config::StorageConfiguration;
    use bonsaidb_server::cluster::Node;

    let free = || {
        let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        socket.local_addr().unwrap().to_string()
    };
    let (fixture, folder) = (Fixture::new().await, tempfile::tempdir().unwrap());
    let leader = fixture.server.init_cluster(&free()).await.unwrap();
    let storage = bonsaidb_local::Storage::open(StorageConfiguration::new(folder.path())).unwrap();
    let joined = Node::join(
        &storage,
        &free(),
        &leader.address(),
        &leader.invite().unwrap(),
    )
    .await;
    joined.unwrap().stop().await;
    storage.close().unwrap();
    let connect = Statement::for_any().allowing(&BonsaiAction::Server(ServerAction::Connect));
    let configuration = ServerConfiguration::new(folder.path()).default_permissions(connect);
    let replica = Server::open(configuration.with_schema::<Note>().unwrap())
        .await
        .unwrap();
    let (first, second) = (fixture.server.http(), replica.http());
    let status = async |token: &str| {
        request_to(&second, &Method::GET, "/api/login")
            .bearer(token)
            .send()
            .await
            .status
    };
    // A replica of a single leader may lag.
    let await_end = async |token: &str| {
        for _ in 0..1_000 {
            if status(token).await == 401 {
                return;
            }
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
        panic!("the session is still valid");
    };

    let (one, other) = (fixture.log_in(&first).await, fixture.log_in(&first).await);
    assert_eq!([status(&one).await, status(&other).await], [200; 2]);
    request_to(&first, &Method::DELETE, "/api/login")
        .bearer(&one)
        .send()
        .await;
    await_end(&one).await;
    assert_eq!(status(&other).await, 200);
    fixture
        .server
        .set_user_password("ada", "another".into())
        .await
        .unwrap();
    await_end(&other).await;
}
