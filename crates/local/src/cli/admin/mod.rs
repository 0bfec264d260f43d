//! Commands for those who may use a storage, here or on a server.

mod can;
mod group;
mod role;
#[cfg(feature = "token-authentication")]
mod token;
mod user;

use bonsaidb_core as core;
use bonsaidb_core::connection::{AsyncStorageConnection, StorageConnection};
use bonsaidb_macros::twin;
use clap::Subcommand;

pub use self::can::Can;
pub use self::group::GroupCommand;
pub use self::role::RoleCommand;
#[cfg(feature = "token-authentication")]
pub use self::token::TokenCommand;
pub use self::user::UserCommand;
use crate::Error;

/// Commands for those who may use a storage.
#[derive(Subcommand, Debug)]
pub enum Command {
    /// Manage users
    #[command(subcommand)]
    User(UserCommand),
    /// Manage groups, which say what their members may do
    #[command(subcommand)]
    Group(GroupCommand),
    /// Manage roles, each of which is a member of groups, for the users that have it
    #[command(subcommand)]
    Role(RoleCommand),
    /// Manage tokens, by which programs log in
    #[cfg(feature = "token-authentication")]
    #[command(subcommand)]
    Token(TokenCommand),
    /// Say whether a user may do something, and what allows it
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
    /// Those of the method of the connection that does it, and [`core::Error::Password`] if none was given.
    pub async fn execute_async<SC: AsyncStorageConnection>(
        self,
        storage: &SC,
    ) -> Result<(), Error> {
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

/// Says of a name that is taken which one it is.
fn taken(error: core::Error, kind: &'static str, name: &str) -> Error {
    match error {
        core::Error::UniqueKeyViolation { .. } => Error::NameTaken {
            kind,
            name: name.to_owned(),
        },
        error => error.into(),
    }
}

/// There is nothing of this name.
fn missing(kind: &'static str, name: &str) -> Error {
    Error::NameNotFound {
        kind,
        name: name.to_owned(),
    }
}
