//! The enum of the built-in top-level commands, such as `serve`, `cluster` and `backup`, and their execution on a data
//! directory or a remote server.

use anyhow::Result;
use bonsaidb_local::Error;
use bonsaidb_local::cli::{Location, StorageCommand, admin};
use bonsaidb_server::cli::certificate;
use clap::Subcommand;

use crate::backups::{self, BackupCommand};
use crate::data::DataCommand;
use crate::end_users::EndUsersCommand;
use crate::failure::{UNREACHABLE, USAGE, failure};
use crate::schema::SchemaCommand;
use crate::serve::ServeCommand;
use crate::target::Target;

/// A built-in command.
#[derive(Subcommand, Debug)]
#[allow(clippy::large_enum_variant)] // A process parses one.
pub enum Command {
    /// Commands for documents, views, the key-value store and pub/sub
    #[command(flatten)]
    Documents(DataCommand),
    /// Manage the server's certificate
    #[command(subcommand)]
    Certificate(certificate::Command),
    /// Manage a cluster: nodes, failover and placement
    #[cfg(feature = "cluster")]
    #[command(subcommand)]
    Cluster(crate::cluster::Command),
    /// Serve clients until the process is stopped
    Serve(ServeCommand),
    /// Make, list, verify and restore backups
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Restore the last backup, as `backup restore` does without options
    #[command(subcommand)]
    Restore(Location),
    /// List, search and delete the users who have signed up
    #[command(subcommand)]
    EndUsers(EndUsersCommand),
    /// Manage accounts and permissions
    #[command(subcommand)]
    Admin(admin::Command),
    /// Show schemas, their collections and views, or check this program against the data
    Schema(SchemaCommand),
}

impl From<StorageCommand> for Command {
    fn from(command: StorageCommand) -> Self {
        match command {
            StorageCommand::Backup(Location::Path { path }) => {
                Self::Backup(BackupCommand::Path { folder: path })
            }
            StorageCommand::Restore(location) => Self::Restore(location),
            StorageCommand::Admin(command) => Self::Admin(command),
            StorageCommand::Schema(show) => Self::Schema(SchemaCommand { action: None, show }),
        }
    }
}

/// Gives the form that a command has in BonsaiDb 0.5, or returns the command.
impl TryFrom<Command> for StorageCommand {
    type Error = Command;

    fn try_from(command: Command) -> Result<Self, Command> {
        match command {
            Command::Backup(BackupCommand::Path { folder }) => {
                Ok(Self::Backup(Location::Path { path: folder }))
            }
            Command::Restore(location) => Ok(Self::Restore(location)),
            Command::Admin(command) => Ok(Self::Admin(command)),
            Command::Schema(SchemaCommand { action: None, show }) => Ok(Self::Schema(show)),
            command => Err(command),
        }
    }
}

impl Command {
    pub(crate) const fn only_reads(&self) -> bool {
        match self {
            Self::Documents(command) => command.only_reads(),
            Self::Admin(command) => command.only_reads(),
            Self::Backup(BackupCommand::Path { .. })
            | Self::EndUsers(EndUsersCommand::List { .. })
            | Self::Schema(_) => true,
            _ => false,
        }
    }

    pub(crate) async fn execute(self, target: &Target) -> Result<()> {
        let refusal = match (self, target) {
            (Self::Documents(command), _) => return command.execute(target).await,
            (Self::Backup(command), _) => return backups::execute(command, target).await,
            (Self::Restore(Location::Path { path }), _) => {
                return backups::execute(BackupCommand::restore(path), target).await;
            }
            (Self::Admin(command), Target::Local(storage)) => {
                return Ok(StorageCommand::Admin(command)
                    .execute_on_async(storage)
                    .await?);
            }
            (Self::Admin(command), Target::Remote { client, .. }) => {
                return classify(command.execute_async(client).await, target);
            }
            (Self::Schema(command), _) if command.action.is_some() => {
                return Err(failure(USAGE, "run `schema check` outside of the shell"));
            }
            (Self::Schema(command), Target::Local(storage)) => {
                return Ok(command.show.execute_async(storage).await?);
            }
            (Self::Schema(command), Target::Remote { client, .. }) => {
                return classify(command.show.execute_async(client).await, target);
            }
            (Self::EndUsers(command), _) => return command.execute(target).await,
            (Self::Serve(_), _) => "there is a server for this storage already",
            #[cfg(feature = "cluster")]
            (Self::Cluster(_), _) => {
                "run `cluster` commands on a node, with its storage folder instead of an address"
            }
            (Self::Certificate(_), _) => {
                "the server is running: stop it, then run `certificate` on its folder"
            }
        };
        Err(failure(UNREACHABLE, refusal))
    }
}

/// Gives the error of a remote command its exit status.
fn classify(result: Result<(), Error>, target: &Target) -> Result<()> {
    result.map_err(|error| match (error, target) {
        (
            Error::Core(error),
            Target::Remote {
                client, address, ..
            },
        ) => address.classify(client, error),
        (error, _) => error.into(),
    })
}
