//! The `admin` commands: users, groups, roles and tokens, over any storage connection.

mod action;
mod can;
mod group;
mod resource;
mod role;
#[cfg(feature = "token-authentication")]
mod token;
mod user;

use bonsaidb_core::connection::{AsyncStorageConnection, StorageConnection};
use bonsaidb_macros::twin;
use clap::Subcommand;

pub use self::can::Can;
pub use self::group::GroupCommand;
pub use self::role::RoleCommand;
#[cfg(feature = "token-authentication")]
pub use self::token::TokenCommand;
pub use self::user::UserCommand;
use crate::Result;

/// Commands for accounts and permissions.
#[derive(Subcommand, Debug)]
pub enum Command {
    /// Manage users
    #[command(subcommand)]
    User(UserCommand),
    /// Manage permission groups
    #[command(subcommand)]
    Group(GroupCommand),
    /// Manage roles, which give their users the permissions of groups
    #[command(subcommand)]
    Role(RoleCommand),
    /// Manage authentication tokens
    #[cfg(feature = "token-authentication")]
    #[command(subcommand)]
    Token(TokenCommand),
    /// Check a user's permission, and show the statements that grant it
    Can(Can),
}

impl Command {
    /// Returns whether the command is read-only.
    #[must_use]
    pub const fn only_reads(&self) -> bool {
        match self {
            Self::User(UserCommand::List)
            | Self::Group(GroupCommand::List)
            | Self::Role(RoleCommand::List)
            | Self::Can(_) => true,
            #[cfg(feature = "token-authentication")]
            Self::Token(TokenCommand::List) => true,
            _ => false,
        }
    }
}

#[twin(methods)]
impl Command {
    /// Runs the command.
    ///
    /// # Errors
    ///
    /// Those of the connection, and of reading a password.
    pub async fn execute_async<SC: AsyncStorageConnection>(self, storage: &SC) -> Result<()> {
        match self {
            Self::User(command) => command.execute_async(storage).await,
            Self::Group(command) => command.execute_async(storage).await,
            Self::Role(command) => command.execute_async(storage).await,
            #[cfg(feature = "token-authentication")]
            Self::Token(command) => command.execute_async(storage).await,
            Self::Can(can) => can.execute_async(storage).await,
        }
    }
}
