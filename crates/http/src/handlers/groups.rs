//! Routes for permission groups and roles.

use bonsaidb_core::admin::{PermissionGroup, Role};
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::internal::accounts::{named, roles};
use serde::Deserialize;
use serde_json::json;

use super::statement::{self, StatementJson};
use super::{Query, RequestContext, Response, Result};

/// Lists the groups.
pub async fn list(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let admin = context.storage.admin().await;
    let groups = PermissionGroup::all_async(&admin).query().await?;
    let groups = groups.iter().map(|group| {
        let statements = group.contents.statements.iter().map(statement::to_json);
        json!({ "name": group.contents.name, "statements": statements.collect::<Vec<_>>() })
    });
    Ok(Response::json(200, &groups.collect::<Vec<_>>())?)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Group {
    statements: Vec<StatementJson>,
}

/// Creates a group, or replaces its statements.
pub async fn put(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let statements = context.body::<Group>()?.statements.into_iter();
    let group = PermissionGroup::named(context.param(0));
    let mut group = group.with_group_ids(statements.map(Statement::from));
    for resource in group
        .statements
        .iter_mut()
        .flat_map(|statement| &mut statement.resources)
    {
        *resource = resource.clone().with_typed_id_async(context.storage).await;
    }
    named::put_async(group, &context.storage.admin().await).await?;
    Ok(Response::no_content())
}

/// Deletes a group.
pub async fn delete(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let admin = context.storage.admin().await;
    named::delete_async::<PermissionGroup>(context.param(0), &admin).await?;
    Ok(Response::no_content())
}

/// Lists the roles.
pub async fn list_roles(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let roles = roles::list_async(&context.storage.admin().await).await?;
    let roles = roles
        .iter()
        .map(|(name, groups)| json!({ "name": name, "groups": groups }));
    Ok(Response::json(200, &roles.collect::<Vec<_>>())?)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Membership {
    groups: Vec<String>,
}

/// Creates a role, or replaces its groups.
pub async fn put_role(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let admin = context.storage.admin().await;
    let groups = context.body::<Membership>()?.groups;
    let groups = named::ids_async::<PermissionGroup>(&groups, &admin).await?;
    let role = Role::named(context.param(0)).with_group_ids(groups);
    named::put_async(role, &admin).await?;
    Ok(Response::no_content())
}

/// Deletes a role.
pub async fn delete_role(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let admin = context.storage.admin().await;
    named::delete_async::<Role>(context.param(0), &admin).await?;
    Ok(Response::no_content())
}
