//! The groups of roles.

use bonsaidb_core::admin::{PermissionGroup, Role};
use bonsaidb_core::connection::{AsyncConnection, Connection};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_macros::twin;

use super::named;
use crate::Result;

/// Returns the name of each role, and those of its groups.
#[twin]
pub async fn list_async(admin: &impl AsyncConnection) -> Result<Vec<(String, Vec<String>)>> {
    let roles = Role::all_async(admin).query().await?;
    let ids = roles
        .iter()
        .flat_map(|role| role.contents.groups.clone())
        .collect();
    let groups = named::names_async::<PermissionGroup>(ids, admin).await?;
    let roles = roles.into_iter().map(|role| role.contents);
    Ok(roles
        .map(|role| (role.name, groups.list(&role.groups)))
        .collect())
}

/// Adds a role to a group, or removes it.
#[twin]
pub async fn set_group_async(
    role: &str,
    group: &str,
    is_member: bool,
    admin: &impl AsyncConnection,
) -> Result<()> {
    let mut role = named::find_async::<Role>(role, admin).await?;
    let group = named::find_async::<PermissionGroup>(group, admin)
        .await?
        .header
        .id;
    role.contents.groups.retain(|other| *other != group);
    role.contents.groups.extend(is_member.then_some(group));
    Ok(role.update_async(admin).await?)
}
