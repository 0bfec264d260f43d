//! The `/can` and `/actions` routes: a user's permissions, with the statements that grant them.

use bonsaidb_core::permissions::ActionName;
use bonsaidb_core::permissions::bonsai::{parse_action_name, parse_resource_name};
use bonsaidb_local::internal::accounts::permissions;
use serde_json::json;

use super::{Problem, Query, RequestContext, Response, Result, statement};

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
    let verdict = permissions::check_async(&user, &action, resource, context.storage).await?;
    let grants = verdict.grants.into_iter().map(|grant| {
        let statement = statement::to_json(&grant.statement);
        let mut json = json!({ "group": grant.group, "statement": statement });
        if let Some(role) = grant.role {
            json["role"] = json!(role);
        }
        json
    });
    let response = json!({
        "allowed": verdict.decision.is_ok(),
        "by": grants.collect::<Vec<_>>(),
    });
    Ok(Response::json(200, &response)?)
}

/// Lists the names of all actions and their prefixes.
#[allow(clippy::unused_async)] // the signature of all handlers
pub async fn actions(_: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let mut names = Vec::<String>::new();
    for ActionName(segments) in permissions::builtin_actions() {
        for length in 1..=segments.len() {
            let name = ActionName(segments[..length].to_vec()).to_string();
            if !names.contains(&name) {
                names.push(name);
            }
        }
    }
    Ok(Response::json(200, &names)?)
}
