//! Routes for authentication tokens.

use std::time::Duration;

use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_local::Error::NameNotFound;
use bonsaidb_local::internal::accounts::tokens::{self, Owner};
use serde::Deserialize;
use serde_json::json;

use super::status::rfc3339;
use super::{Problem, Query, RequestContext, Response, Result, non_null};

/// Lists the tokens, without their secrets.
pub async fn list(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let tokens = tokens::list_async(&context.storage.admin().await).await?;
    let tokens = tokens.iter().map(|token| {
        let mut json = json!({ "id": token.id.to_string(), "created": rfc3339(token.created)? });
        if let Some(expires) = token.expires {
            json["expires"] = json!(rfc3339(expires).ok());
        }
        json[token.owner_kind] = json!(token.owner);
        Ok(json)
    });
    Ok(Response::json(200, &tokens.collect::<Result<Vec<_>>>()?)?)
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
    let owner = match (&request.user, &request.role) {
        (Some(user), None) => Owner::User(user),
        (None, Some(role)) => Owner::Role(role),
        _ => {
            let detail = "a token is for a `user` or a `role`: specify exactly one";
            return Err(Problem::invalid(detail));
        }
    };
    let lifetime = request
        .expires_in
        .map(|seconds| Duration::from_secs(seconds.get().into()));
    let (id, text) = tokens::create_async(owner, lifetime, &admin).await?;
    let created = json!({ "id": id.to_string(), "token": text.as_str() });
    Ok(Response::json(201, &created)?)
}

/// Deletes a token, which revokes its sessions.
pub async fn delete(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let admin = context.storage.admin().await;
    let missing =
        |id: &str| Problem::new(404, "token-not-found", format!("there is no token `{id}`"));
    // The full token is accepted too. Errors must not echo its secret.
    let id = tokens::parse_id(context.param(0)).ok_or_else(|| missing(context.param(0)))?;
    match tokens::delete_async(id, &admin).await {
        Err(NameNotFound { name, .. }) => Err(missing(&name)),
        deleted => Ok(deleted.map(|()| Response::no_content())?),
    }
}
