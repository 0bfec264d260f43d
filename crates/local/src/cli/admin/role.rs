//! The `admin role` commands, which list, create and delete access control roles, and assign their permission groups.

use bonsaidb_core::admin::{PermissionGroup, Role};
use bonsaidb_core::connection::{
    AsyncConnection, AsyncStorageConnection, Connection, StorageConnection,
};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_macros::twin;
use clap::Subcommand;

use super::{find, find_async, name_taken};
use crate::Result;

/// Commands for roles.
#[derive(Subcommand, Debug)]
pub enum RoleCommand {
    /// List roles, with the groups they are in
    List,
    /// Create a role without groups
    Create {
        /// The name of the new role
        name: String,
    },
    /// Make a role a member of a group
    AddGroup {
        /// The name of the role
        role: String,
        /// The name of the group
        group: String,
    },
    /// Remove a role from a group
    RemoveGroup {
        /// The name of the role
        role: String,
        /// The name of the group
        group: String,
    },
    /// Delete a role, and remove it from its users
    Delete {
        /// The name of the role
        name: String,
    },
}

#[twin(methods)]
impl RoleCommand {
    /// Runs the command, and prints its result.
    ///
    /// # Errors
    ///
    /// Those of reading and storing roles.
    pub async fn execute_async<SC: AsyncStorageConnection>(self, storage: &SC) -> Result<()> {
        let admin = storage.admin().await;
        match self {
            Self::List => {
                for role in Role::all_async(&admin).query().await? {
                    let groups = role.contents.groups.iter();
                    let groups = PermissionGroup::get_multiple_async(groups, &admin).await?;
                    let groups = groups.into_iter().map(|group| group.contents.name);
                    let groups = groups.collect::<Vec<_>>().join(", ");
                    println!("{}  groups: {groups}", role.contents.name);
                }
            }
            Self::Create { name } => {
                let created = Role::named(&name).push_into_async(&admin).await;
                created.map_err(|error| name_taken(error.error, "role", &name))?;
                println!("created role `{name}`");
            }
            Self::AddGroup { role, group } => {
                set_group_async(&admin, &role, &group, true).await?;
                println!("role `{role}` is in the group `{group}`");
            }
            Self::RemoveGroup { role, group } => {
                set_group_async(&admin, &role, &group, false).await?;
                println!("role `{role}` is not in the group `{group}`");
            }
            Self::Delete { name } => {
                let role = find_async::<Role>("role", &name, &admin).await?;
                crate::delete_with_references_async(&role, &admin).await?;
                println!("deleted role `{name}`");
            }
        }
        Ok(())
    }
}

#[twin]
async fn set_group_async<C: AsyncConnection>(
    admin: &C,
    role_name: &str,
    group_name: &str,
    is_member: bool,
) -> Result<()> {
    let mut role = find_async::<Role>("role", role_name, admin).await?;
    let group = find_async::<PermissionGroup>("group", group_name, admin).await?;
    let group = group.header.id;
    role.contents.groups.retain(|other| *other != group);
    if is_member {
        role.contents.groups.push(group);
    }
    Ok(role.update_async(admin).await?)
}
