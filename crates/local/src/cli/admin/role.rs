//! The `admin role` commands, which list, create and delete access control roles, and assign their permission groups.

use bonsaidb_core::admin::Role;
use bonsaidb_core::connection::{AsyncStorageConnection, StorageConnection};
use bonsaidb_macros::twin;
use clap::Subcommand;

use crate::Result;
use crate::accounts::{named, roles};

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
                for (name, groups) in roles::list_async(&admin).await? {
                    println!("{name}  groups: {}", groups.join(", "));
                }
            }
            Self::Create { name } => {
                named::create_async(Role::named(&name), &admin).await?;
                println!("created role `{name}`");
            }
            Self::AddGroup { role, group } => {
                roles::set_group_async(&role, &group, true, &admin).await?;
                println!("role `{role}` is in the group `{group}`");
            }
            Self::RemoveGroup { role, group } => {
                roles::set_group_async(&role, &group, false, &admin).await?;
                println!("role `{role}` is not in the group `{group}`");
            }
            Self::Delete { name } => {
                named::delete_async::<Role>(&name, &admin).await?;
                println!("deleted role `{name}`");
            }
        }
        Ok(())
    }
}
