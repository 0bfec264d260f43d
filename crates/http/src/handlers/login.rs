//! The `/login` routes: login, logout, the caller's identity, password changes, single-use URL credentials (*tickets*)
//! and first-run setup.

use bonsaidb_core::Error;
use bonsaidb_core::connection::{HasSession, Identity, SensitiveString};
use bonsaidb_local::internal::Hashers;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{LoggedIn, Logins, Problem, Query, RequestContext, Response, Result};

pub(super) fn logins<'a>(context: &RequestContext<'a>) -> Result<&'a dyn Logins> {
    context.access.logins.ok_or_else(|| {
        let detail = "these logins are only available over HTTP";
        Problem::no_such_path(detail)
    })
}

fn identity(identity: Option<&Identity>) -> Value {
    match identity {
        Some(Identity::User { id, username }) => json!({ "user": username, "id": id }),
        Some(Identity::Role { name, .. }) => json!({ "role": name }),
        _ => json!({}),
    }
}

/// Returns the caller's identity.
pub async fn whoami(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let session = context.storage.session();
    let mut whoami = identity(session.and_then(|session| session.identity()));
    if let Some((end_users, id)) = context.access.end_users.zip(whoami["id"].as_u64())
        && let Some(record) = end_users.record(id).await?
    {
        whoami["end_user"] = json!(true);
        #[cfg(feature = "oidc")]
        if let names @ [_, ..] = &*end_users.provider_names(Some(&record.contents)) {
            whoami["linked"] = json!(names);
        }
        whoami["usage"] = super::end_users::usage(&context, id).await;
        whoami["email"] = json!(record.contents.email());
        whoami["verified"] = json!(record.contents.verified_email.is_some());
    }
    #[cfg(feature = "oidc")]
    if let Some(end_users) = context.access.end_users
        && let names @ [_, ..] = &*end_users.provider_names(None)
    {
        whoami["providers"] = json!(names);
    }
    if let Some(logins) = context.access.logins
        && logins.is_setup_pending().await
    {
        whoami["first"] = json!(true);
    }
    let may_sign_up = context.access.end_users.is_some() && whoami["id"].is_null();
    if may_sign_up || whoami["first"] == true {
        // A page asks this before it shows its form, so the calibration runs while the visitor types.
        Hashers(context.storage).prepare();
    }
    Ok(Response::json(200, &whoami)?)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Credentials {
    username: String,
    password: SensitiveString,
}

/// Creates a session, and returns a bearer token, or with `?cookie` sets a cookie.
pub async fn log_in(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let has_cookie = query.take_flag("cookie")?;
    let Credentials { username, password } = context.body()?;
    let username = match context.access.end_users {
        Some(end_users) => end_users.login_name(username).await?,
        None => username,
    };
    let login = logins(&context)?.log_in(&username, password.clone()).await;
    if let (Err(Problem { status: 401, .. }), Some(end_users)) = (&login, context.access.end_users)
    {
        let detail = "verify your email address first, by the link that was sent to it";
        match end_users.find_unverified(&username, password).await {
            Ok(Some(_)) => return Err(Problem::new(403, "not-verified", detail)),
            Err(suspended @ Problem { status: 403, .. }) => return Err(suspended),
            _ => {}
        }
    }
    credentials_response(login?, has_cookie)
}

/// Returns the credentials in the body, or in an `HttpOnly` cookie.
fn credentials_response(login: LoggedIn, has_cookie: bool) -> Result<Response> {
    if has_cookie {
        let response = Response::json(200, &json!({ "user": login.username }))?;
        return Ok(response.with_header("set-cookie", login.cookie));
    }
    let response = json!({ "user": login.username, "token": login.token.as_str() });
    Ok(Response::json(200, &response)?)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Passwords {
    password: SensitiveString,
    new: SensitiveString,
}

/// Changes the caller's password.
pub async fn change_password(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let has_cookie = query.take_flag("cookie")?;
    let Passwords { password, new } = context.body()?;
    if new.as_str().is_empty() {
        return Err(Error::invalid_json("new: a password must not be empty").into());
    }
    super::users::check_length(&new)?;
    let login = logins(&context)?.change_password(password, new);
    credentials_response(login.await?, has_cookie)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SetupRequest {
    secret: SensitiveString,
    username: String,
    password: SensitiveString,
}

/// Creates the first administrator.
pub async fn complete_setup(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let SetupRequest {
        secret,
        username,
        password,
    } = context.body()?;
    if username.trim().is_empty() || password.as_str().is_empty() {
        let error = Error::invalid_json("an administrator needs a name and a password");
        return Err(error.into());
    }
    super::users::check_length(&password)?;
    let login = logins(&context)?.complete_setup(&secret, &username, password);
    credentials_response(login.await?, true)
}

/// Ends the session.
pub async fn log_out(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let cookie = logins(&context)?.log_out().await?;
    Ok(Response::no_content().with_header("set-cookie", cookie))
}

/// Issues a ticket.
pub async fn ticket(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let ticket = logins(&context)?.ticket()?;
    Ok(Response::json(200, &json!({ "ticket": ticket }))?)
}
