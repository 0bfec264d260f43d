//! The `admin user` commands, which list, create and delete users, and set their passwords, groups and roles.

use bonsaidb_core::admin::{PermissionGroup, Role, User};
use bonsaidb_core::connection::{AsyncStorageConnection, StorageConnection};
use bonsaidb_core::schema::{NamedCollection, SerializedCollection};
use bonsaidb_macros::twin;
use clap::Subcommand;

use super::{name_taken, not_found};
#[cfg(feature = "password-hashing")]
use crate::cli::read_password_from_stdin;
use crate::{Error, Result, core};

/// Commands for users.
#[derive(Subcommand, Debug)]
pub enum UserCommand {
    /// List users, with their groups and roles
    List,
    /// Create a user
    Create {
        /// The name of the new user
        username: String,
        /// Prompt for a password
        #[cfg(feature = "password-hashing")]
        #[arg(long)]
        password: bool,
    },
    /// Prompt for a user's new password
    #[cfg(feature = "password-hashing")]
    SetPassword {
        /// The name of the user
        username: String,
    },
    /// Give a user a role
    AddRole {
        /// The name of the user
        username: String,
        /// The name of the role
        role: String,
    },
    /// Remove a role from a user
    RemoveRole {
        /// The name of the user
        username: String,
        /// The name of the role
        role: String,
    },
    /// Make a user a member of a group
    AddGroup {
        /// The name of the user
        username: String,
        /// The name of the group
        group: String,
    },
    /// Remove a user from a group
    RemoveGroup {
        /// The name of the user
        username: String,
        /// The name of the group
        group: String,
    },
    /// Delete a user
    Delete {
        /// The name of the user
        username: String,
    },
}

#[twin(methods)]
impl UserCommand {
    /// Runs the command, and prints its result.
    ///
    /// # Errors
    ///
    /// Those of the connection, and of reading a password.
    pub async fn execute_async<SC: AsyncStorageConnection>(self, storage: &SC) -> Result<()> {
        let result = self.run_async(storage).await;
        if !matches!(result, Err(Error::Core(core::Error::UserNotFound))) {
            return result;
        }
        // That error does not say which name is unknown.
        let (username, kind, name) = match &self {
            Self::AddRole { username, role } | Self::RemoveRole { username, role } => {
                (username, "role", role)
            }
            Self::AddGroup { username, group } | Self::RemoveGroup { username, group } => {
                (username, "group", group)
            }
            #[cfg(feature = "password-hashing")]
            Self::SetPassword { username } => return Err(not_found("user", username)),
            Self::Delete { username } => return Err(not_found("user", username)),
            Self::List | Self::Create { .. } => return result,
        };
        match User::load_async(username, &storage.admin().await).await {
            Ok(Some(_)) => Err(not_found(kind, name)),
            Ok(None) => Err(not_found("user", username)),
            Err(_) => result, // The session may not read users.
        }
    }

    async fn run_async<SC: AsyncStorageConnection>(&self, storage: &SC) -> Result<()> {
        match self {
            Self::List => {
                let admin = storage.admin().await;
                for user in crate::auth::staff::staff_async(&admin, u32::MAX).await? {
                    let User {
                        username,
                        groups,
                        roles,
                        ..
                    } = &user.contents;
                    let groups = PermissionGroup::get_multiple_async(groups, &admin).await?;
                    let groups = groups.into_iter().map(|group| group.contents.name);
                    let roles = Role::get_multiple_async(roles, &admin).await?;
                    let roles = roles.into_iter().map(|role| role.contents.name);
                    let list = |names: Vec<String>| names.join(", ");
                    let (groups, roles) = (list(groups.collect()), list(roles.collect()));
                    println!("{username}  groups: {groups}  roles: {roles}");
                }
            }
            #[cfg(feature = "password-hashing")]
            Self::Create {
                username,
                password: true,
            } => {
                // Prompt first, so that cancelling creates no user.
                let password = read_password_from_stdin(true)?;
                let id = storage.create_user(username).await;
                let id = id.map_err(|error| name_taken(error, "user", username))?;
                storage.set_user_password(id, password).await?;
                println!("created user `{username}` with the password; its id is {id}");
            }
            Self::Create { username, .. } => {
                let id = storage.create_user(username).await;
                let id = id.map_err(|error| name_taken(error, "user", username))?;
                println!("created user `{username}`; its id is {id}");
            }
            #[cfg(feature = "password-hashing")]
            Self::SetPassword { username } => {
                let password = read_password_from_stdin(true)?;
                storage.set_user_password(username, password).await?;
                println!("user `{username}` has a new password");
            }
            Self::AddRole { username, role } => {
                storage.add_role_to_user(username, role).await?;
                println!("user `{username}` has the role `{role}`");
            }
            Self::RemoveRole { username, role } => {
                storage.remove_role_from_user(username, role).await?;
                println!("user `{username}` does not have the role `{role}`");
            }
            Self::AddGroup { username, group } => {
                storage
                    .add_permission_group_to_user(username, group)
                    .await?;
                println!("user `{username}` is in the group `{group}`");
            }
            Self::RemoveGroup { username, group } => {
                storage
                    .remove_permission_group_from_user(username, group)
                    .await?;
                println!("user `{username}` is not in the group `{group}`");
            }
            Self::Delete { username } => {
                storage.delete_user(username).await?;
                println!("deleted user `{username}`");
            }
        }
        Ok(())
    }
}
