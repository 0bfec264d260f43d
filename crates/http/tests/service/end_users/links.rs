//! Tests of the links that verify addresses and reset passwords.

use super::*;

impl Site {
    async fn claim(&self, name: &str, password: &str, email: &str) -> TestResponse {
        self.post(
            "login/email",
            json!({"username": name, "password": password, "email": email}),
        )
        .await
    }
}

#[tokio::test]
async fn a_reset_link_works_once_and_ends_all_sessions() {
    let site = Site::new(settings()).await;
    let login = site.verified_user("ada").await;
    let (replaced, mail) = (site.reset_mail().await, site.reset_mail().await);
    assert_eq!(mail.to, "ada@example.com");
    assert!(mail.text.contains(&format!(
        "https://example.org/app/api/account/#reset={}",
        mail.secret.as_str()
    )));
    let stored = site
        .get(&site.operator().await, "db/_admin/docs/bonsaidb.end-users")
        .await
        .expect(200)
        .to_string();
    assert!(stored.contains("secret_hash") && !stored.contains(&mail.secret.as_str()[20..]));

    site.follow("reset", &replaced, NEW_PASSWORD)
        .await
        .expect(403);
    site.follow("verify", &mail, PASSWORD).await.expect(403);
    site.follow("reset", &mail, "weak").await.expect(422);
    site.get(&login, "login").await.expect(200);
    let (one, other) = tokio::join!(
        site.follow("reset", &mail, NEW_PASSWORD),
        site.follow("reset", &mail, NEW_PASSWORD)
    );
    assert_ne!(one.status == 204, other.status == 204);
    site.follow("reset", &mail, PASSWORD).await.expect(403);
    site.get(&login, "login").await.expect(401);
    site.log_in("ada", NEW_PASSWORD).await.expect(200);
    site.log_in("ada", PASSWORD).await.expect(401);
}

#[tokio::test]
async fn a_link_ends_with_its_lifetime_its_password_or_its_address() {
    let site = Site::new(settings().reset_lifetime(Duration::ZERO)).await;
    let login = site.verified_user("ada").await;
    site.follow("reset", &site.reset_mail().await, NEW_PASSWORD)
        .await
        .expect(403);

    let site = Site::open(site.close().await, settings()).await;
    let mail = site.reset_mail().await;
    for (new, status) in [("weak", 422), (NEW_PASSWORD, 200)] {
        site.send(
            &login,
            Method::POST,
            "login/password",
            json!({"password": PASSWORD, "new": new}),
        )
        .await
        .expect(status);
    }
    site.follow("reset", &mail, PASSWORD).await.expect(403);

    site.claim("ada", NEW_PASSWORD, "new@example.com")
        .await
        .expect(204);
    let (verification, mail) = (site.mail().await, site.reset_mail().await);
    site.follow("verify", &verification, NEW_PASSWORD)
        .await
        .expect(204);
    site.follow("verify", &verification, NEW_PASSWORD)
        .await
        .expect(403);
    site.follow("reset", &mail, PASSWORD).await.expect(403);
    site.claim("ada", PASSWORD, "thief@example.com")
        .await
        .expect(401);
}

#[tokio::test]
async fn an_unverified_address_gives_and_blocks_nothing() {
    let site = Site::new(settings()).await;
    let squatter =
        |name| json!({"username": name, "password": NEW_PASSWORD, "email": "ADA@example.com"});
    site.post("sign-up", squatter("eve")).await.expect(201);
    let bait = site.mail().await;
    site.follow("verify", &bait, PASSWORD).await.expect(422);
    site.follow("reset", &bait, PASSWORD).await.expect(403);
    site.forgot("nobody@example.com").await;

    site.verified_user("ada").await; // Its mail is the next one.
    assert_eq!(site.reset_mail().await.username, "ada");
    site.post("sign-up", squatter("mallory")).await.expect(201);
    assert_eq!(
        site.follow("verify", &bait, NEW_PASSWORD).await.kind(),
        "email-taken"
    );
}

#[tokio::test]
async fn later_claims_of_an_address_do_not_crowd_out_a_reset() {
    let (site, names) = (Site::new(settings()).await, ["eve", "mallory", "trudy"]);
    for name in names {
        site.sign_up(name).await.expect(201);
        site.mail().await;
    }
    tokio::time::sleep(Duration::from_secs(1)).await; // Their accounts are older.
    site.sign_up("ada").await.expect(201);
    site.mail().await;
    for name in names {
        site.claim(name, PASSWORD, "ada@example.com")
            .await
            .expect(204);
        site.mail().await;
    }
    assert_eq!(site.reset_mail().await.username, "ada");
}

#[tokio::test]
async fn mail_and_guesses_are_throttled() {
    let site = Site::new(settings().per_address_hourly(13)).await;
    for number in 0..12 {
        let email = format!("victim+{number}@example.com");
        site.post(
            "sign-up",
            json!({"username": format!("eve{number}"), "password": PASSWORD, "email": email}),
        )
        .await
        .expect(201);
    }
    site.sign_up("ada").await.expect(201);
    for _ in 0..10 {
        assert!(site.mail().await.to.starts_with("victim"));
    }
    let mail = site.mail().await;
    assert_eq!(mail.username, "ada");
    for _ in 0..10 {
        site.follow("verify", &mail, "a guess").await.expect(422);
    }
    site.follow("verify", &mail, PASSWORD).await.expect(429);

    // The link of an earlier claim must not verify an address that got no mail.
    site.claim("ada", PASSWORD, "victim@example.com")
        .await
        .expect(204);
    site.follow("verify", &mail, PASSWORD).await.expect(403);
    for _ in 0..12 {
        site.forgot("nobody@example.com").await;
    }
    site.post("login/forgot", json!({"email": "nobody@example.com"}))
        .await
        .expect(429);
}

#[tokio::test]
async fn required_verification_holds_for_every_transport() {
    let site = Site::new(settings().require_verification()).await;
    site.post("sign-up", json!({"username": "ada", "password": PASSWORD}))
        .await
        .expect(422);
    let created = site.sign_up("ada").await.expect(201);
    assert!(created["must_verify"] == true && created.get("token").is_none());
    site.mail().await;
    assert_eq!(site.log_in("ada", PASSWORD).await.kind(), "not-verified");
    site.server
        .authenticate_with_password("ada", PASSWORD.into())
        .await
        .unwrap_err();
    site.claim("ada", "a guess", "thief@example.com")
        .await
        .expect(401);
    site.claim("ada", PASSWORD, "corrected@example.com")
        .await
        .expect(204);
    site.follow("verify", &site.mail().await, PASSWORD)
        .await
        .expect(204);
    site.log_in("ada", PASSWORD).await.expect(200);

    let expiring = settings()
        .require_verification()
        .verification_lifetime(Duration::ZERO);
    let site = Site::open(site.close().await, expiring).await;
    site.sign_up("ben").await.expect(201);
    eventually(async || site.counts().await == Some((1, 1))).await;
    site.sign_up("ben").await.expect(201);
}

/// A restore of only the accounts made it unverified again, and its expiry deleted the posts.
#[cfg(feature = "files")]
#[tokio::test]
async fn an_account_that_has_stored_documents_does_not_expire() {
    use bonsaidb_core::connection::AsyncLowLevelConnection;
    use bonsaidb_core::document::DocumentId;
    use bonsaidb_core::schema::{CollectionName, Qualified};
    use bonsaidb_core::serialization::{Value as Stored, to_vec};
    use bonsaidb_core::transaction::Operation;

    let settings = blog::limits().require_verification();
    let mut site = Site::open_blog(tempdir().unwrap(), settings).await;
    let (sender, inbox) = mpsc::unbounded_channel();
    site.server
        .enable_mail("https://example.org/app/", Postbox(sender))
        .unwrap();
    site.inbox = inbox.into();
    let id = site.sign_up("ada").await.expect(201)["id"]
        .as_u64()
        .unwrap();
    let (mail, admin) = (site.mail().await, site.server.admin().await);
    let records = CollectionName::new("bonsaidb", "end-users");
    let record = async || {
        let found = admin.get_from_collection(DocumentId::from_u64(id), &records);
        found.await.unwrap().unwrap().contents.into_vec()
    };
    let user = User::get_async(&id, &admin).await.unwrap().unwrap();
    let Stored::Map(mut fields) = Stored::from_slice(&record().await).unwrap() else {
        panic!("a record is a struct");
    };
    site.follow("verify", &mail, PASSWORD).await.expect(204);
    let mut ada = site.log_in("ada", PASSWORD).await.expect(200);
    ada["id"] = id.into();
    site.write(&ada, 10).await.expect(201);

    // Both documents come back, after the time of the expiry.
    let due_at = fields
        .iter_mut()
        .find(|(name, _)| *name == Stored::from("due_at"));
    due_at.unwrap().1 = Stored::Unsigned(1);
    let due = to_vec(&Stored::Map(fields)).unwrap();
    user.contents
        .overwrite_into_async(&id, &admin)
        .await
        .unwrap();
    let restore = Operation::overwrite(records.clone(), DocumentId::from_u64(id), due.clone());
    admin.apply_transaction(restore.into()).await.unwrap();
    eventually(async || record().await != due).await;
    assert_eq!(site.log_in("ada", PASSWORD).await.kind(), "not-verified");
}

#[tokio::test]
async fn mail_never_changes_an_account_with_permissions() {
    let site = Site::new(settings()).await;
    site.operator().await;
    site.claim("Boss", PASSWORD, "boss@example.com")
        .await
        .expect(400);
    let id = site.verified_user("ada").await["id"].as_u64().unwrap();
    let (mail, admin) = (site.reset_mail().await, site.server.admin().await);
    let mut user = User::get_async(&id, &admin).await.unwrap().unwrap();
    user.contents.groups.push(1);
    user.update_async(&admin).await.unwrap();
    site.follow("reset", &mail, NEW_PASSWORD).await.expect(403);
}

#[tokio::test]
async fn the_page_of_the_links_is_served_without_the_console() {
    let site = Site::new(settings()).await;
    for file in ["", "main.js", "style.css"] {
        let page = request_to(
            &site.server.http(),
            &Method::GET,
            &format!("/api/account/{file}"),
        )
        .send()
        .await;
        assert_eq!(
            (page.status, page.header("referrer-policy")),
            (200, "no-referrer")
        );
    }
}

#[tokio::test]
async fn one_account_cannot_use_up_the_mails_of_a_mailbox() {
    let site = Site::new(settings()).await;
    site.verified_user("eve").await;
    for _ in 0..5 {
        site.claim("eve", PASSWORD, "ada@example.com")
            .await
            .expect(204);
    }
    site.sign_up("ada").await.expect(201);
    for name in ["eve", "eve", "ada"] {
        assert_eq!(site.mail().await.username, name);
    }
}
