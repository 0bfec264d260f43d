//! The `admin` commands: users, groups, roles and tokens, over any storage connection.

mod action;
mod can;
mod group;
mod resource;
mod role;
#[cfg(feature = "token-authentication")]
mod token;
mod user;

use bonsaidb_core as core;
use bonsaidb_core::connection::{
    AsyncConnection, AsyncStorageConnection, Connection, StorageConnection,
};
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::schema::{NamedCollection, SerializedCollection};
use bonsaidb_macros::twin;
use clap::Subcommand;

pub use self::can::Can;
pub use self::group::GroupCommand;
pub use self::role::RoleCommand;
#[cfg(feature = "token-authentication")]
pub use self::token::TokenCommand;
pub use self::user::UserCommand;
use crate::{Error, Result};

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
    pub(super) const fn only_reads(&self) -> bool {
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

/// Turns a unique-key violation into [`Error::NameTaken`].
fn name_taken(error: core::Error, kind: &'static str, name: &str) -> Error {
    match error {
        core::Error::UniqueKeyViolation { .. } => Error::NameTaken {
            kind,
            name: name.to_owned(),
        },
        error => error.into(),
    }
}

fn not_found(kind: &'static str, name: &str) -> Error {
    Error::NameNotFound {
        kind,
        name: name.to_owned(),
    }
}

/// Loads a user, group or role by name. `kind` is the word for it in the error.
#[twin]
async fn find_async<C>(
    kind: &'static str,
    name: &str,
    admin: &impl AsyncConnection,
) -> Result<CollectionDocument<C>>
where
    C: NamedCollection + SerializedCollection + 'static,
{
    let found = C::load_async(name, admin).await?;
    found.ok_or_else(|| not_found(kind, name))
}
