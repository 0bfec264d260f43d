//! Logins by an address, suspension, and the cookies of an application and of the console.

use super::*;

#[tokio::test]
async fn a_login_takes_the_name_in_any_case_or_the_verified_address() {
    let site = Site::new(settings()).await;
    let claim = json!({"username": "eve", "password": NEW_PASSWORD, "email": "ada@example.com"});
    site.post("sign-up", claim).await.expect(201);
    site.mail().await;
    site.log_in("ada@example.com", NEW_PASSWORD)
        .await
        .expect(401);
    site.verified_user("ada").await;
    for typed in ["Ada", "ADA@example.com "] {
        assert_eq!(
            site.log_in(typed, PASSWORD).await.expect(200)["user"],
            "ada"
        );
        site.log_in(typed, NEW_PASSWORD).await.expect(401);
    }
}

#[tokio::test]
async fn a_reset_verifies_only_the_address_that_has_got_its_link() {
    let site = Site::new(settings().require_verification()).await;
    site.sign_up("ada").await.expect(201);
    site.mail().await;
    let old = site.reset_mail().await;
    let claim = json!({"username": "ada", "password": PASSWORD, "email": "ben@example.com"});
    site.post("login/email", claim).await.expect(204);
    site.mail().await;
    site.follow("reset", &old, NEW_PASSWORD).await.expect(403);

    site.forgot("ben@example.com").await;
    site.follow("reset", &site.mail().await, NEW_PASSWORD)
        .await
        .expect(204);
    let login = site.log_in("ada", NEW_PASSWORD).await.expect(200);
    assert_eq!(
        site.get(&login, "login").await.expect(200)["verified"],
        true
    );
}

#[tokio::test]
async fn a_suspended_user_has_no_session_and_no_way_back() {
    let site = Site::new(settings()).await;
    let (boss, ada) = (site.operator().await, site.verified_user("ada").await);
    let suspend = async |by, is_suspended| {
        site.send(
            by,
            Method::PATCH,
            "end-users/ada",
            json!({"suspended": is_suspended}),
        )
        .await
    };
    let link = site.reset_mail().await;
    suspend(&ada, true).await.expect(403);
    suspend(&boss, true).await.expect(204);
    site.get(&ada, "login").await.expect(401);
    assert_eq!(site.log_in("ada", PASSWORD).await.kind(), "suspended");
    site.follow("reset", &link, NEW_PASSWORD).await.expect(403);
    assert_eq!(
        site.get(&boss, "end-users").await.expect(200)["items"][0]["suspended"],
        true
    );
    suspend(&boss, false).await.expect(204);
    site.get(&ada, "login").await.expect(401);
    site.log_in("ada", PASSWORD).await.expect(200);
}

#[tokio::test]
async fn the_console_has_its_own_cookie() {
    let site = Site::new(settings()).await;
    site.operator().await;
    site.sign_up("ada").await.expect(201);
    let (http, mut cookies) = (site.server.http().with_console(), Vec::new());
    let logins = [("/api/login", "ada"), ("/admin/api/login", "Boss")];
    for (path, name) in logins {
        let login = request_to(&http, &Method::POST, &format!("{path}?cookie"))
            .body(&json!({"username": name, "password": PASSWORD}))
            .send()
            .await;
        cookies.push(
            login
                .header("set-cookie")
                .split(';')
                .next()
                .unwrap()
                .to_owned(),
        );
    }
    for (path, name) in logins {
        let request = request_to(&http, &Method::GET, path).with("cookie", &cookies.join("; "));
        assert_eq!(
            request
                .with("sec-fetch-site", "same-origin")
                .send()
                .await
                .json()["user"],
            name
        );
    }
}

#[cfg(feature = "files")]
#[tokio::test]
async fn a_tab_opens_an_attachment_and_may_play_it() {
    let (site, ada, _) = Site::blog(super::blog::limits()).await;
    site.docs(&ada, "POST diaries", json!({"text": ""}))
        .await
        .expect(201);
    let (http, path) = (
        site.server.http(),
        "/api/db/site/docs/diaries/1/files/a.wav",
    );
    let token = ada["token"].as_str().unwrap();
    request_to(&http, &Method::PUT, path)
        .bearer(token)
        .with("content-type", "audio/wav")
        .send()
        .await
        .expect(200);
    let login = site
        .post(
            "login?cookie",
            json!({"username": "ada", "password": PASSWORD}),
        )
        .await;
    let cookie = login.header("set-cookie").split(';').next().unwrap();
    for (from, destination, status) in [
        ("none", "document", 200),
        ("cross-site", "document", 200),
        ("cross-site", "iframe", 401),
    ] {
        let request = request_to(&http, &Method::GET, path)
            .with("cookie", cookie)
            .with("sec-fetch-mode", "navigate");
        let response = request
            .with("sec-fetch-site", from)
            .with("sec-fetch-dest", destination)
            .send()
            .await;
        assert_eq!(response.status, status, "{from} {destination}");
        assert_eq!(
            response
                .header("content-security-policy")
                .contains("media-src 'self'"),
            status == 200
        );
    }
}
