//! The use of accounts in a program's own routes: mail, logins, and writes that validators check.

use axum::Router;
use axum::extract::Path;
use axum::routing::post;
use bonsaidb_http::{Accounts, LogIn, MailPurpose, Problem, Unrestricted};

use super::*;

async fn invite(user: bonsaidb_http::User, accounts: Accounts) -> Result<(), Problem> {
    let text = format!(
        "{:?} {}",
        accounts.email(user.id).await?,
        accounts.public_url()?
    );
    accounts
        .send_mail_for(user.id, "ben@example.com", "Join", &text)
        .await
}

async fn insult(Unrestricted(database): Unrestricted) -> Result<(), Problem> {
    Profile {
        motto: "rude".into(),
        ..Profile::default()
    }
    .push_into_async(&database)
    .await?;
    Ok(())
}

#[tokio::test]
async fn a_route_begins_a_session_and_sends_mail() {
    let site = Site::new(settings()).await;
    let (boss, ada) = (site.operator().await, site.verified_user("ada").await);
    let router = Router::new()
        .route("/invite", post(invite))
        .route("/insult", post(insult))
        .route("/as/{id}", post(async |Path(id)| (LogIn(id), ())));
    let http = site.server.http().with_routes("site", router);
    let call = |path: &str, cookie: &str| {
        request_to(&http, &Method::POST, path)
            .with("sec-fetch-site", "same-origin")
            .with("cookie", cookie)
            .send()
    };
    assert_eq!(call("/insult", "").await.expect(422)["field"], "motto");

    let as_ada = format!("/as/{}", ada["id"]);
    let login = call(&as_ada, "").await;
    for status in [200, 200, 200, 429] {
        call("/invite", login.header("set-cookie"))
            .await
            .expect(status);
    }
    let mail = site.mail().await;
    assert_eq!(
        (mail.purpose, mail.text.as_str()),
        (
            MailPurpose::Application,
            "Some(\"ada@example.com\") https://example.org/app"
        )
    );

    call(
        &format!("/as/{}", site.get(&boss, "login").await.json()["id"]),
        "",
    )
    .await
    .expect(401);
    site.send(
        &boss,
        Method::PATCH,
        "end-users/ada",
        json!({"suspended": true}),
    )
    .await
    .expect(204);
    call("/invite", login.header("set-cookie"))
        .await
        .expect(401);
    call(&as_ada, "").await.expect(403);
}
