//! Tests of the lifetime of HTTP sessions, tokens and single-use tickets.

use super::*;
use bonsaidb_local::internal::{Credentials, Hashers};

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
    assert_eq!(who(&text).await.json(), json!({"user": "ada", "id": 1}));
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
    assert_eq!(who.json(), json!({"user": "ada", "id": 1}));
    drop(folder);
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
    assert_eq!(who().await.json(), json!({"user": "bob", "id": 2}));
    fixture.server.delete_user(id).await.unwrap();
    assert_eq!(who().await.status, 401);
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
    let lasting = create(json!({"user": "ada"})).await;
    assert_eq!(status(&lasting).await, 200);
    let mut seconds = 2_u64;
    let expiring = loop {
        let begun = std::time::Instant::now();
        let token = create(json!({"user": "ada", "expires_in": seconds})).await;
        let first = status(&token).await;
        if begun.elapsed().as_secs() < seconds {
            assert_eq!(first, 200);
            break token;
        }
        seconds *= 2; // It may have expired before its first use.
    };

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

    tokio::time::sleep(Duration::from_secs(seconds + 1)).await;
    assert_eq!(status(&expiring).await, 401);
}

#[cfg(feature = "cluster")]
#[tokio::test(flavor = "multi_thread")]
async fn a_session_is_valid_and_ends_on_every_node() {
    use bonsaidb_local::config::StorageConfiguration;
    use bonsaidb_server::cluster::Node;

    let free = || bonsaidb_testkit::ports::free_address().to_string();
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

#[tokio::test(flavor = "multi_thread")]
async fn a_password_change_in_flight_does_not_undo_a_reset() {
    let fixture = Fixture::new().await;
    let storage: &bonsaidb_local::AsyncStorage = &fixture.server;
    let log_in = |password: &str| storage.authenticate_with_password("ada", password.into());
    let thief = log_in("secret").await.unwrap();
    storage
        .set_user_password("ada", "reset".into())
        .await
        .unwrap();
    Hashers(storage)
        .replace_password(&thief, 1, "stolen".into())
        .await
        .unwrap_err();
    assert!(Credentials(&thief).is_revoked());
    assert!(log_in("reset").await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delayed_body_does_not_outlast_a_logout() {
    use tokio::io::AsyncReadExt;

    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let (token, body) = (fixture.log_in(&http).await, r#"{"text": "late"}"#);
    let mut client = request_to(&http, &Method::GET, NOTES).connect();
    let head = format!(
        "POST {NOTES} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\nExpect: \
         100-continue\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    let mut exchange = async |sent: &str, expected: &str| {
        client.write_all(sent.as_bytes()).await.unwrap();
        let mut received = vec![0; expected.len()];
        client.read_exact(&mut received).await.unwrap();
        assert_eq!(String::from_utf8_lossy(&received), expected);
    };
    exchange(&head, "HTTP/1.1 100 Continue\r\n\r\n").await;
    let logout = request_to(&http, &Method::DELETE, "/api/login").bearer(&token);
    assert_eq!(logout.send().await.status, 204);
    exchange(body, "HTTP/1.1 401").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_request_of_a_connection_is_authenticated() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let (first, second) = (fixture.log_in(&http).await, fixture.log_in(&http).await);
    let (mut sender, connection) = http1::handshake(TokioIo::new(
        request_to(&http, &Method::GET, NOTES).connect(),
    ))
    .await
    .unwrap();
    tokio::spawn(connection);
    let mut status = async |token: &str| {
        let request = request_to(&http, &Method::GET, NOTES)
            .with("host", "localhost")
            .bearer(token);
        sender.ready().await.unwrap();
        let response = sender.send_request(request.request.body(Full::<Bytes>::default()).unwrap());
        let (head, body) = response.await.unwrap().into_parts();
        body.collect().await.unwrap();
        head.status
    };
    assert_eq!(status(&first).await, 200);
    assert_eq!(status(&first[..first.len() - 1]).await, 401);
    let logout = request_to(&http, &Method::DELETE, "/api/login").bearer(&first);
    assert_eq!(logout.send().await.status, 204);
    assert_eq!([status(&first).await, status(&second).await], [401, 200]);
    fixture
        .server
        .set_user_password("ada", "another".into())
        .await
        .unwrap();
    assert_eq!(status(&second).await, 401);
}
