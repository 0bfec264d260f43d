//! Logins: who asks, and how to be someone else.

use std::fmt::Debug;

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::connection::{HasSession, Identity, SensitiveString};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::asked::Asked;
use crate::message::Response;
use crate::problem::Problem;
use crate::query::Query;

/// Logins, where a server keeps them for clients that have no connection of their own.
#[async_trait]
pub trait Logins: Debug + Sync {
    /// Proves a user by its password.
    ///
    /// # Errors
    ///
    /// The status 401 if they do not belong together.
    async fn log_in(&self, username: &str, password: SensitiveString) -> Result<LoggedIn, Problem>;

    /// Whether the first administrator is awaited, who has a secret for it.
    async fn awaits_first(&self) -> bool;

    /// Creates the first administrator, who is logged in at once.
    ///
    /// # Errors
    ///
    /// The status 403 if the secret is another one, too old, or was used.
    async fn log_in_first(
        &self,
        secret: &SensitiveString,
        username: &str,
        password: SensitiveString,
    ) -> Result<LoggedIn, Problem>;

    /// Gives the user of the request another password, which ends all its sessions, and begins one.
    ///
    /// # Errors
    ///
    /// The status 401 if the present password is another one, or the request came with no user's login.
    async fn change_password(
        &self,
        present: SensitiveString,
        new: SensitiveString,
    ) -> Result<LoggedIn, Problem>;

    /// Ends the session that the request came with. Returns the header `Set-Cookie` that has a browser forget it.
    ///
    /// # Errors
    ///
    /// Those of storing it.
    async fn log_out(&self) -> Result<String, Problem>;

    /// Returns a text that stands for the session in the address of one request.
    ///
    /// # Errors
    ///
    /// The status 401 without a session.
    fn ticket(&self) -> Result<String, Problem>;
}

/// A session that has begun.
#[derive(Debug)]
pub struct LoggedIn {
    /// The name of the user.
    pub username: String,
    /// What proves it in the header `Authorization`.
    pub token: SensitiveString,
    /// The header `Set-Cookie` by which a browser proves it.
    pub cookie: String,
}

fn logins<'a>(asked: &Asked<'a>) -> Result<&'a dyn Logins, Problem> {
    asked.access.logins.ok_or_else(|| {
        let detail = "logins are kept by a server for those who ask by HTTP";
        Problem::new(404, "no-such-path", detail)
    })
}

fn read<T: DeserializeOwned>(asked: &Asked<'_>) -> Result<T, Problem> {
    Ok(bonsaidb_core::json::parse(&asked.request.body)?)
}

fn identity(identity: Option<&Identity>) -> Value {
    match identity {
        Some(Identity::User { username, .. }) => json!({ "user": username }),
        Some(Identity::Role { name, .. }) => json!({ "role": name }),
        _ => json!({}),
    }
}

/// Says who asks.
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

/// Begins a session, which is proven by a token, or by a cookie if the query says so.
pub async fn log_in(asked: Asked<'_>, query: &mut Query) -> Result<Response, Problem> {
    let has_cookie = query.take_flag("cookie")?;
    let Credentials { username, password } = read(&asked)?;
    let begun = logins(&asked)?.log_in(&username, password).await?;
    tell(begun, has_cookie)
}

/// Answers with what proves a session: in the body, or where scripts of a page do not get to see it.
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

/// Changes the password of the user who asks.
pub async fn change_password(asked: Asked<'_>, query: &mut Query) -> Result<Response, Problem> {
    let has_cookie = query.take_flag("cookie")?;
    let Passwords { password, new } = read(&asked)?;
    if new.as_str().is_empty() {
        return Err(Error::invalid_json("new: a password is not empty").into());
    }
    crate::users::check_length(&new)?;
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
    } = read(&asked)?;
    if username.trim().is_empty() || password.as_str().is_empty() {
        let error = Error::invalid_json("an administrator has a name and a password");
        return Err(error.into());
    }
    crate::users::check_length(&password)?;
    let begun = logins(&asked)?.log_in_first(&secret, &username, password);
    tell(begun.await?, true)
}

/// Ends the session.
pub async fn log_out(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    let cookie = logins(&asked)?.log_out().await?;
    Ok(Response::done().with_header("set-cookie", cookie))
}

/// Gives out a ticket.
pub async fn ticket(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    let ticket = logins(&asked)?.ticket()?;
    Ok(Response::json(200, &json!({ "ticket": ticket }))?)
}
