//! The `admin user` commands, which list, create and delete users, and set their passwords, groups and roles.

use bonsaidb_core::connection::{AsyncStorageConnection, StorageConnection};
use bonsaidb_macros::twin;
use clap::Subcommand;

use crate::Result;
use crate::accounts::users::Membership::{Group, Role};
use crate::accounts::users::{self, Settings};
#[cfg(feature = "password-hashing")]
use crate::cli::read_password_from_stdin;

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
        match &self {
            Self::List => {
                for user in users::list_async(&storage.admin().await).await? {
                    let (groups, roles) = (user.groups.join(", "), user.roles.join(", "));
                    println!("{}  groups: {groups}  roles: {roles}", user.name);
                }
            }
            #[cfg(feature = "password-hashing")]
            Self::Create {
                username,
                password: true,
            } => {
                let id = users::create_async(username, prompt_password()?, storage).await?;
                println!("created user `{username}` with the password; its id is {id}");
            }
            Self::Create { username, .. } => {
                let id = users::create_async(username, Settings::default(), storage).await?;
                println!("created user `{username}`; its id is {id}");
            }
            #[cfg(feature = "password-hashing")]
            Self::SetPassword { username } => {
                users::change_async(username, None, prompt_password()?, storage).await?;
                println!("user `{username}` has a new password");
            }
            Self::AddRole { username, role } => {
                users::set_membership_async(username, Role(role), true, storage).await?;
                println!("user `{username}` has the role `{role}`");
            }
            Self::RemoveRole { username, role } => {
                users::set_membership_async(username, Role(role), false, storage).await?;
                println!("user `{username}` does not have the role `{role}`");
            }
            Self::AddGroup { username, group } => {
                users::set_membership_async(username, Group(group), true, storage).await?;
                println!("user `{username}` is in the group `{group}`");
            }
            Self::RemoveGroup { username, group } => {
                users::set_membership_async(username, Group(group), false, storage).await?;
                println!("user `{username}` is not in the group `{group}`");
            }
            Self::Delete { username } => {
                users::delete_async(username, storage).await?;
                println!("deleted user `{username}`");
            }
        }
        Ok(())
    }
}

#[cfg(feature = "password-hashing")]
fn prompt_password() -> Result<Settings> {
    Ok(Settings {
        password: Some(read_password_from_stdin(true)?),
        ..Settings::default()
    })
}
