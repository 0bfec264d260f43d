//! Routes for authentication tokens.

use std::time::SystemTime;

use bonsaidb_core::Error;
use bonsaidb_core::admin::{AuthenticationToken, Role, User};
use bonsaidb_core::connection::{AsyncStorageConnection, IdentityId, IdentityReference};
use bonsaidb_core::schema::SerializedCollection;
use serde::Deserialize;
use serde_json::json;

use super::named::{self, Names};
use super::status::rfc3339;
use super::{Problem, Query, RequestContext, Response, Result, non_null};

/// Lists the tokens, without their secrets.
pub async fn list(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let admin = context.storage.admin().await;
    let tokens = AuthenticationToken::all_async(&admin).query().await?;
    let (mut users, mut roles) = (Vec::new(), Vec::new());
    for token in &tokens {
        match token.contents.identity {
            IdentityId::User(id) => users.push(id),
            IdentityId::Role(id) => roles.push(id),
            _ => {}
        }
    }
    let users = Names::of::<User>(&admin, users).await?;
    let roles = Names::of::<Role>(&admin, roles).await?;
    let tokens = tokens.iter().map(|token| {
        let contents = &token.contents;
        let created = SystemTime::try_from(contents.created_at);
        let created = rfc3339(created.map_err(Error::internal)?)?;
        let mut json = json!({ "id": token.header.id.to_string(), "created": created });
        if let Some(expiry) = contents.expiry()
            && let Some(expiry) = SystemTime::UNIX_EPOCH.checked_add(expiry)
        {
            json["expires"] = json!(rfc3339(expiry).ok());
        }
        match &contents.identity {
            IdentityId::User(id) => json["user"] = json!(users.get(*id)),
            IdentityId::Role(id) => json["role"] = json!(roles.get(*id)),
            _ => {}
        }
        Ok(json)
    });
    let tokens = tokens.collect::<Result<Vec<_>>>()?;
    Ok(Response::json(200, &tokens)?)
}

/// The request for a token, with either a user or a role.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TokenRequest {
    #[serde(default, deserialize_with = "non_null")]
    user: Option<String>,
    #[serde(default, deserialize_with = "non_null")]
    role: Option<String>,
    /// In seconds.
    #[serde(default, deserialize_with = "non_null")]
    expires_in: Option<std::num::NonZeroU32>,
}

/// Creates a token. Its text is not shown again.
pub async fn create(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let admin = context.storage.admin().await;
    let request = context.body::<TokenRequest>()?;
    let identity = match (&request.user, &request.role) {
        (Some(user), None) => {
            IdentityReference::user(named::find::<User>(&admin, user).await?.header.id)
        }
        (None, Some(role)) => {
            IdentityReference::role(named::find::<Role>(&admin, role).await?.header.id)
        }
        _ => {
            let detail = "a token is for a `user` or a `role`: specify exactly one";
            return Err(Problem::invalid(detail));
        }
    };
    let lifetime = request
        .expires_in
        .map(|seconds| std::time::Duration::from_secs(seconds.get().into()));
    let token = AuthenticationToken::create_expiring_async(&identity?, lifetime, &admin).await?;
    let id = token.header.id;
    let text = AuthenticationToken::to_text(id, &token.contents.token);
    let created = json!({ "id": id.to_string(), "token": text.as_str() });
    Ok(Response::json(201, &created)?)
}

/// Deletes a token, which revokes its sessions.
pub async fn delete(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let admin = context.storage.admin().await;
    // The full token is accepted too. Errors must not echo its secret.
    let text = AuthenticationToken::from_text(context.param(0))
        .map_or_else(|| context.param(0).to_owned(), |(id, _)| id.to_string());
    let token = match text.parse::<u64>() {
        Ok(id) => AuthenticationToken::get_async(&id, &admin).await?,
        Err(_) => None,
    };
    let Some(token) = token else {
        let detail = format!("there is no token `{text}`");
        return Err(Problem::new(404, "token-not-found", detail));
    };
    token.delete_async(&admin).await?;
    Ok(Response::no_content())
}
