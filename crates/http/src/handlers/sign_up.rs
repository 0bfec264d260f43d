//! The public routes of end users: sign-up, verification of an address, password reset, and deletion of the account.

use std::net::IpAddr;
use std::sync::Arc;

use bonsaidb_core::connection::{
    AsyncStorageConnection, HasSession, Identity, SensitiveString, Session,
};
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_local::internal::END_USER_IDS;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;

use super::login::logins;
use super::{Problem, Query, RequestContext, Response, Result};
use crate::end_users::record::now;
use crate::end_users::{EndUsers, NewUser};
use crate::restriction::unrestricted;

/// The time for which a login by a provider replaces the password.
const RECENT_LOGIN_S: u64 = 5 * 60;

/// Returns the end users and the client's address, if the connection may carry passwords.
fn begin<'a>(context: &RequestContext<'a>) -> Result<(&'a Arc<EndUsers>, Option<IpAddr>)> {
    let disabled = || Problem::no_such_path("this server has no sign-up");
    Ok((
        context.access.end_users.ok_or_else(disabled)?,
        logins(context)?.confidential_address()?,
    ))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Form {
    username: String,
    password: SensitiveString,
    email: Option<String>,
    profile: Option<IgnoredAny>,
}

/// Creates an end user, who is logged in unless the address has to be verified first.
pub async fn sign_up(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let (end_users, address) = begin(&context)?;
    let has_cookie = query.take_flag("cookie")?;
    let Form {
        username,
        password,
        email,
        profile,
    } = context.body()?;
    // The codec of the collection reads the profile from its text.
    let fields = profile.and(Json::parse(&context.request.body)?.fields());
    let profile = fields
        .into_iter()
        .flatten()
        .find(|(name, _)| name == "profile");
    let new = NewUser {
        username: username.clone(),
        password,
        email,
        identity: None,
        profile: profile.map(|(_, json)| json.as_str().to_owned()),
    };
    let (id, may_log_in) = end_users.sign_up(address, new).await?;
    let mut body = json!({ "id": id, "user": username });
    if may_log_in {
        let login = logins(&context)?.log_in_as(&username, id).await?;
        if has_cookie {
            return Ok(Response::json(201, &body)?.with_header("set-cookie", login.cookie));
        }
        body["token"] = json!(login.token.as_str());
    } else {
        body["must_verify"] = json!(true);
    }
    Ok(Response::json(201, &body)?)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Claim {
    username: String,
    password: SensitiveString,
    email: String,
}

/// Sends a verification link. It takes a password instead of a session, which an unverified user may not have.
pub async fn claim_email(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let (end_users, address) = begin(&context)?;
    let Claim {
        username,
        password,
        email,
    } = context.body()?;
    end_users.admit_mail(address, &email)?;
    let username = end_users.login_name(username).await?;
    let id = match end_users
        .find_unverified(&username, password.clone())
        .await?
    {
        Some(id) => id,
        None => logins(&context)?.identify(&username, password).await?,
    };
    end_users.claim_email(id, email).await?;
    Ok(Response::no_content())
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Forgotten {
    email: String,
}

/// Sends a reset link. The response is the same for an unknown address.
pub async fn request_reset(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let (end_users, address) = begin(&context)?;
    let Forgotten { email } = context.body()?;
    end_users.admit_mail(address, &email)?;
    end_users.request_reset(&email)?;
    Ok(Response::no_content())
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LinkUse {
    secret: SensitiveString,
    password: SensitiveString,
}

/// Uses a verification link.
pub async fn verify(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let (end_users, _) = begin(&context)?;
    let LinkUse { secret, password } = context.body()?;
    end_users.verify(&secret, password).await?;
    Ok(Response::no_content())
}

/// Uses a reset link.
pub async fn reset(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let (end_users, _) = begin(&context)?;
    let LinkUse { secret, password } = context.body()?;
    end_users.reset(&secret, password).await?;
    Ok(Response::no_content())
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Confirmation {
    password: Option<SensitiveString>,
}

/// Deletes the caller's account, which ends its sessions. Recovery then deletes the profile.
pub async fn delete_account(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let (id, logins) = (confirm(&context).await?, logins(&context)?);
    let cookie = logins.log_out().await?;
    unrestricted(context.storage).delete_user(id).await?;
    Ok(Response::no_content().with_header("set-cookie", cookie))
}

/// Returns the id of the calling end user, who has given the password, or whose session a provider has just begun.
pub async fn confirm(context: &RequestContext<'_>) -> Result<u64> {
    let (end_users, _) = begin(context)?;
    let Confirmation { password } = context.body()?;
    let identity = context.storage.session().and_then(Session::identity);
    let Some(Identity::User { id, username }) = identity else {
        return Err(Problem::new(
            401,
            "invalid-credentials",
            "log in as a user first",
        ));
    };
    if !END_USER_IDS.contains(id) {
        return Err(Problem::invalid(
            "only end users can delete or link their own accounts",
        ));
    }
    if let Some(password) = password {
        return logins(context)?
            .identify(username, password)
            .await
            .map(|_| *id);
    }
    match end_users.active(*id).await?.record.contents.provider_login {
        Some((session, time))
            if logins(context)?.session() == Some(session) && now() < time + RECENT_LOGIN_S =>
        {
            Ok(*id)
        }
        _ => Err(Problem::new(
            403,
            "confirmation-needed",
            "give your password, or log in by your provider again",
        )),
    }
}
