//! Routes for permission groups and roles.

use bonsaidb_core::admin::{PermissionGroup, Role};
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::schema::SerializedCollection;
use serde::Deserialize;
use serde_json::json;

use super::named::{self, Names};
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
    named::check(context.param(0))?;
    let group = PermissionGroup::named(context.param(0));
    let mut group = group.with_group_ids(statements.map(Statement::from));
    for resource in group
        .statements
        .iter_mut()
        .flat_map(|statement| &mut statement.resources)
    {
        *resource = resource.clone().with_typed_id_async(context.storage).await;
    }
    named::put(&context.storage.admin().await, group).await
}

/// Deletes a group.
pub async fn delete(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    named::delete::<PermissionGroup>(&context.storage.admin().await, context.param(0)).await
}

/// Lists the roles.
pub async fn list_roles(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let admin = context.storage.admin().await;
    let roles = Role::all_async(&admin).query().await?;
    let groups = roles.iter().flat_map(|role| role.contents.groups.clone());
    let groups = Names::of::<PermissionGroup>(&admin, groups.collect()).await?;
    let roles = roles.iter().map(|role| {
        let Role { name, groups: ids } = &role.contents;
        json!({ "name": name, "groups": groups.list(ids) })
    });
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
    let groups = named::ids::<PermissionGroup>(&admin, &groups).await?;
    named::check(context.param(0))?;
    let role = Role::named(context.param(0)).with_group_ids(groups);
    named::put(&admin, role).await
}

/// Deletes a role.
pub async fn delete_role(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    named::delete::<Role>(&context.storage.admin().await, context.param(0)).await
}
