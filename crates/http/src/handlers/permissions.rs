//! The `/can` and `/actions` routes: a user's permissions, with the statements that grant them.

use bonsaidb_core::admin::User;
use bonsaidb_core::connection::{AsyncStorageConnection, HasSession};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, parse_action_name, parse_resource_name};
use bonsaidb_core::permissions::{Action, ActionName};
use serde_json::json;

use super::{Problem, Query, RequestContext, Response, Result, named, statement};

/// Returns whether a user may do an action, and which statements allow it.
pub async fn can(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let [user, action, resource] = [
        query.take_required("user")?,
        query.take_required("action")?,
        query.take_required("resource")?,
    ];
    let wrong = |name: &str, error: String| Problem::invalid(format!("`{name}`: {error}"));
    let action = parse_action_name(&action).map_err(|error| wrong(&action, error))?;
    let resource = parse_resource_name(&resource).map_err(|error| wrong(&resource, error))?;
    let resource = resource.with_typed_id_async(context.storage).await;
    let admin = context.storage.admin().await;
    let user = named::find::<User>(&admin, &user).await?;
    let session = User::assume_identity_async(user.header.id, context.storage).await?;
    let grants = user.contents.grants_async(&resource, &action, &admin);
    let grants = grants.await?.into_iter().map(|grant| {
        let statement = statement::to_json(&grant.statement);
        let mut json = json!({ "group": grant.group, "statement": statement });
        if let Some(role) = grant.role {
            json["role"] = json!(role);
        }
        json
    });
    let response = json!({
        "allowed": session.allowed_to(&resource, &action),
        "by": grants.collect::<Vec<_>>(),
    });
    Ok(Response::json(200, &response)?)
}

/// Lists the names of all actions and their prefixes.
#[allow(clippy::unused_async)] // the signature of all handlers
pub async fn actions(_: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let mut names = Vec::<String>::new();
    for action in BonsaiAction::EVERY {
        let segments = action.name().0;
        for length in 1..=segments.len() {
            let name = ActionName(segments[..length].to_vec()).to_string();
            if !names.contains(&name) {
                names.push(name);
            }
        }
    }
    names.push(bonsaidb_local::list_end_users_action().to_string());
    names.extend(["Access.Bypass", "Encrypt", "Decrypt"].map(str::to_owned));
    Ok(Response::json(200, &names)?)
}
