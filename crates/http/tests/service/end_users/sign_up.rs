//! Tests of sign-up: the profile, the policies and the limits.

use futures_util::future::join_all;

use super::*;

#[tokio::test]
async fn the_profile_is_validated_as_the_new_user_who_is_no_operator() {
    let site = Site::new(settings()).await;
    let mut ada = new_user("ada");
    ada["profile"] = json!({"motto": "rude"});
    assert_eq!(
        site.post("sign-up", ada.clone()).await.expect(422)["field"],
        "motto"
    );
    assert_eq!(site.counts().await, Some((0, 0)));

    ada["profile"] = json!({"motto": "kind", "writer": "forged"});
    let login = site.post("sign-up", ada).await.expect(201);
    let id = login["id"].as_u64().unwrap();
    let profile = Profile::get_async(&id, &site.database().await)
        .await
        .unwrap()
        .unwrap()
        .contents;
    assert_eq!(
        (&*profile.motto, profile.writer),
        ("kind", format!("{id} false"))
    );
    let expected = json!({
        "id": id,
        "user": "ada",
        "end_user": true,
        "email": "ada@example.com",
        "verified": false
    });
    let mut whoami = site.get(&login, "login").await.expect(200);
    assert_eq!(
        whoami.as_object_mut().unwrap().remove("usage").unwrap()["documents"],
        1
    );
    assert_eq!(whoami, expected);

    let ben = site.post("sign-up?cookie", new_user("ben")).await;
    assert!(
        ben.header("set-cookie").contains("HttpOnly") && ben.expect(201).get("token").is_none()
    );
    assert!(id < 1 << 53 && id.abs_diff(ben.json()["id"].as_u64().unwrap()) > 1_000);
}

#[tokio::test]
async fn a_refusal_names_its_field() {
    let site = Site::new(settings()).await;
    let long = "long words".repeat(500);
    for (field, values) in [
        (
            "username",
            json!([
                "a",
                "",
                "\u{430}da",
                "ada ",
                "a..b",
                "-ada",
                "a@b.c",
                "a".repeat(33)
            ]),
        ),
        (
            "password",
            json!([
                "shorter",
                "Password123!",
                "12345678",
                "abababab",
                "ada20311",
                long
            ]),
        ),
        (
            "email",
            json!([
                "ada",
                "a@b",
                "a@b.c\r\nBcc: e@f.g",
                "a@b.c,d@e.f",
                "a%b.c@d.e"
            ]),
        ),
        ("profile", json!([{"motto": 1}, {"moto": ""}, 7])),
    ] {
        for value in values.as_array().unwrap() {
            let mut ada = new_user("ada");
            ada[field] = value.clone();
            assert_eq!(
                site.post("sign-up", ada).await.expect(422)["field"],
                field,
                "{value}"
            );
        }
    }
    site.post("sign-up", json!({"profile": long.repeat(20)}))
        .await
        .expect(413);
    assert_eq!(site.counts().await, Some((0, 0)));
}

#[tokio::test]
async fn a_name_cannot_pass_for_that_of_another() {
    let site = Site::new(settings()).await;
    site.operator().await;
    site.sign_up("will.moor").await.expect(201);
    for name in [
        "will.moor",
        "WiII.Moor",
        "vvill_rnoor",
        "wi11-m00r",
        "b0ss",
        "Adm1n",
    ] {
        let problem = site.sign_up(name).await.expect(409);
        assert!(
            problem["detail"]
                .as_str()
                .unwrap()
                .starts_with(&format!("the name `{name}` is taken"))
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_sign_ups_get_one_name_once_and_stay_within_the_total() {
    let site = Site::new(settings().users_max(3)).await;
    let responses = join_all(["ada", "Ada", "ADA", "ada"].map(|name| site.sign_up(name))).await;
    let mut statuses = responses
        .iter()
        .map(|response| response.status)
        .collect::<Vec<_>>();
    statuses.sort_unstable();
    assert_eq!(statuses, [201, 409, 409, 409]);

    join_all(["bb", "cc", "dd", "ee", "ff", "gg"].map(|name| site.sign_up(name))).await;
    // Those may have displaced each other.
    site.sign_up("hh").await;
    site.sign_up("jj").await;
    assert_eq!(site.sign_up("kk").await.kind(), "sign-up-closed");
    assert_eq!(site.counts().await, Some((3, 3)));
}

#[tokio::test]
async fn sign_ups_are_limited_by_network_and_in_total_and_need_encryption() {
    let site = Site::new(SignUp::default().per_address_hourly(1).total_hourly(2)).await;
    let http = site.server.http();
    for (name, from, is_secure, status) in [
        ("aa", "10.0.0.1:1", false, 403),
        ("bb", "[2001:db8:0:1::1]:1", true, 201),
        ("cc", "[2001:db8:0:2::1]:1", true, 429),
        ("dd", "10.0.0.1:1", true, 201),
        ("ee", "10.0.0.2:1", true, 429),
    ] {
        let request = request_to(&http, &Method::POST, "/api/sign-up").body(&new_user(name));
        TestRequest {
            from: from.parse().unwrap(),
            is_secure,
            ..request
        }
        .send()
        .await
        .expect(status);
    }
    site.server
        .create_end_user("ff", PASSWORD, &())
        .await
        .unwrap();
    assert_eq!(site.counts().await, Some((3, 0)));
}

#[tokio::test]
async fn an_unsafe_or_incomplete_configuration_is_refused() {
    let folder = tempdir().unwrap();
    let with = |permissions: Permissions| {
        configuration(&folder)
            .with_end_users()
            .authenticated_permissions(permissions)
    };
    let set_password =
        Statement::for_any().allowing(&BonsaiAction::Server(ServerAction::SetPassword));
    for (configuration, cause) in [
        (configuration(&folder), "with_end_users"),
        (with(Permissions::allow_all()), "Access.Bypass"),
        (with(set_password.into()), "SetPassword"),
        (with(Permissions::default()), "site"),
    ] {
        let server = Server::open(configuration).await.unwrap();
        let error = server
            .enable_sign_up("site", settings())
            .await
            .unwrap_err()
            .to_string();
        assert!(error.contains(cause), "{error}");
        request_to(&server.http(), &Method::POST, "/api/sign-up")
            .body(&new_user("ada"))
            .send()
            .await
            .expect(404);
        server.close().await.unwrap();
    }
    let server = open_server(&folder).await;
    server
        .enable_sign_up("site", settings().require_verification())
        .await
        .unwrap();
    for url in ["example.org", "http://example.org", "https://example.org/#"] {
        server
            .enable_mail(url, Postbox(mpsc::unbounded_channel().0))
            .unwrap_err();
    }
    request_to(&server.http(), &Method::POST, "/api/sign-up")
        .body(&new_user("ada"))
        .send()
        .await
        .expect(400);
}

#[tokio::test]
async fn refused_sign_ups_do_not_use_up_the_total() {
    let site = Site::new(settings().total_hourly(1)).await;
    let mut rude = new_user("eve");
    rude["profile"] = json!({"motto": "rude"});
    site.post("sign-up", rude).await.expect(422);
    site.sign_up("ada").await.expect(201);
    site.sign_up("ben").await.expect(429);
}
