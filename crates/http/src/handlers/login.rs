//! The `/login` routes: login, logout, password changes, tickets and first-run setup.

use bonsaidb_core::Error;
use bonsaidb_core::connection::{HasSession, Identity, SensitiveString};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Asked, LoggedIn, Logins, Problem, Query, Response};

fn logins<'a>(asked: &Asked<'a>) -> Result<&'a dyn Logins, Problem> {
    asked.access.logins.ok_or_else(|| {
        let detail = "these logins are only available over HTTP";
        Problem::new(404, "no-such-path", detail)
    })
}

fn identity(identity: Option<&Identity>) -> Value {
    match identity {
        Some(Identity::User { username, .. }) => json!({ "user": username }),
        Some(Identity::Role { name, .. }) => json!({ "role": name }),
        _ => json!({}),
    }
}

/// Returns the caller's identity.
pub async fn who(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    let session = asked.storage.session();
    let mut who = identity(session.and_then(|session| session.identity()));
    if let Some(logins) = asked.access.logins
        && logins.awaits_first().await
    {
        who["first"] = json!(true);
    }
    Ok(Response::json(200, &who)?)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Credentials {
    username: String,
    password: SensitiveString,
}

/// Creates a session, and returns a bearer token, or with `?cookie` sets a cookie.
pub async fn log_in(asked: Asked<'_>, query: &mut Query) -> Result<Response, Problem> {
    let has_cookie = query.take_flag("cookie")?;
    let Credentials { username, password } = asked.body()?;
    let begun = logins(&asked)?.log_in(&username, password).await?;
    tell(begun, has_cookie)
}

/// Returns the credentials in the body, or in an `HttpOnly` cookie.
fn tell(begun: LoggedIn, has_cookie: bool) -> Result<Response, Problem> {
    if has_cookie {
        let response = Response::json(200, &json!({ "user": begun.username }))?;
        return Ok(response.with_header("set-cookie", begun.cookie));
    }
    let answer = json!({ "user": begun.username, "token": begun.token.as_str() });
    Ok(Response::json(200, &answer)?)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Passwords {
    password: SensitiveString,
    new: SensitiveString,
}

/// Changes the caller's password.
pub async fn change_password(asked: Asked<'_>, query: &mut Query) -> Result<Response, Problem> {
    let has_cookie = query.take_flag("cookie")?;
    let Passwords { password, new } = asked.body()?;
    if new.as_str().is_empty() {
        return Err(Error::invalid_json("new: a password is not empty").into());
    }
    super::users::check_length(&new)?;
    let begun = logins(&asked)?.change_password(password, new);
    tell(begun.await?, has_cookie)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct First {
    secret: SensitiveString,
    username: String,
    password: SensitiveString,
}

/// Creates the first administrator.
pub async fn log_in_first(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    let First {
        secret,
        username,
        password,
    } = asked.body()?;
    if username.trim().is_empty() || password.as_str().is_empty() {
        let error = Error::invalid_json("an administrator has a name and a password");
        return Err(error.into());
    }
    super::users::check_length(&password)?;
    let begun = logins(&asked)?.log_in_first(&secret, &username, password);
    tell(begun.await?, true)
}

/// Ends the session.
pub async fn log_out(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    let cookie = logins(&asked)?.log_out().await?;
    Ok(Response::done().with_header("set-cookie", cookie))
}

/// Issues a ticket.
pub async fn ticket(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    let ticket = logins(&asked)?.ticket()?;
    Ok(Response::json(200, &json!({ "ticket": ticket }))?)
}
