//! Tests of HTTP login protection: transport security and rate limits.

use super::*;
use bonsaidb_local::internal::Hashers;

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

#[tokio::test(flavor = "multi_thread")]
async fn a_login_takes_back_only_its_own_typos() {
    let fixture = Fixture::new().await;
    let http = fixture.server.http();
    let log_in = async |name: &str, password: &str| {
        let credentials = json!({"username": name, "password": password});
        request_to(&http, &Method::POST, "/api/login")
            .body(&credentials)
            .send()
            .await
            .status
    };
    for _ in 0..12 {
        assert_eq!(log_in("ada", "typo").await, 401);
        assert_eq!(log_in("ada", "secret").await, 200);
    }
    for victim in 0..10 {
        assert_eq!(log_in("ada", "secret").await, 200);
        assert_eq!(log_in(&format!("user {victim}"), "guessed").await, 401);
    }
    assert_eq!(log_in("another", "guessed").await, 429);
}

/// Regression: a server without users spent seconds on it at each start.
#[tokio::test(flavor = "multi_thread")]
async fn hashing_is_calibrated_when_the_setup_page_opens() {
    for is_opened in [false, true] {
        let fixture = Fixture::new().await;
        fixture.server.delete_user("ada").await.unwrap();
        let http = fixture.server.http();
        assert!(http.begin_setup().await.unwrap().is_some());
        if is_opened {
            request_to(&http, &Method::GET, "/api/login").send().await;
        }
        let is_first_call = Hashers(&fixture.server).prepare();
        assert_eq!(is_first_call, !is_opened);
    }
}
