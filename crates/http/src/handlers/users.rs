//! Routes for users and their group and role memberships.

use bonsaidb_core::Error;
use bonsaidb_core::connection::{AsyncStorageConnection, SensitiveString};
use bonsaidb_local::internal::PASSWORD_BYTES_MAX;
use bonsaidb_local::internal::accounts::users::{self, Settings};
use serde::Deserialize;
use serde_json::json;

use super::{Query, RequestContext, Response, Result, non_null};

/// Lists the staff accounts.
pub async fn list(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let users = users::list_async(&context.storage.admin().await).await?;
    let users = users.iter().map(|user| {
        json!({
            "name": user.name,
            "groups": user.groups,
            "roles": user.roles,
            "password": user.has_password,
        })
    });
    Ok(Response::json(200, &users.collect::<Vec<_>>())?)
}

/// The user fields of a request.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct UserJson {
    #[serde(default, deserialize_with = "non_null")]
    name: Option<String>,
    #[serde(default, deserialize_with = "non_null")]
    password: Option<SensitiveString>,
    #[serde(default, deserialize_with = "non_null")]
    groups: Option<Vec<String>>,
    #[serde(default, deserialize_with = "non_null")]
    roles: Option<Vec<String>>,
}

impl UserJson {
    /// Returns the name and the settings.
    fn into_parts(self) -> Result<(Option<String>, Settings)> {
        if let Some(password) = &self.password {
            if password.is_empty() {
                return Err(Error::invalid_json("`password` is empty").into());
            }
            check_length(password)?;
        }
        let settings = Settings {
            password: self.password,
            groups: self.groups,
            roles: self.roles,
        };
        Ok((self.name, settings))
    }
}

/// Rejects an overlong new password with 422.
pub fn check_length(password: &SensitiveString) -> Result<()> {
    let max = PASSWORD_BYTES_MAX;
    if password.len() > max {
        return Err(Error::invalid_json(format!("a password may have at most {max} bytes")).into());
    }
    Ok(())
}

/// Creates a user.
pub async fn create(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let (name, settings) = context.body::<UserJson>()?.into_parts()?;
    let name = name.ok_or_else(|| Error::invalid_json("`name` is missing"))?;
    users::create_async(&name, settings, context.storage).await?;
    Ok(Response::json(201, &json!({ "name": name }))?)
}

/// Updates the fields that the body has.
pub async fn change(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let (new_name, settings) = context.body::<UserJson>()?.into_parts()?;
    users::change_async(context.param(0), new_name, settings, context.storage).await?;
    Ok(Response::no_content())
}

/// Deletes a user.
pub async fn delete(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    users::delete_async(context.param(0), context.storage).await?;
    Ok(Response::no_content())
}
