//! The enum of the built-in top-level commands, such as `serve`, `cluster` and `backups`, and their execution on a data
//! directory or a remote server.

use anyhow::Result;
use bonsaidb_local::Error;
use bonsaidb_local::cli::{Location, StorageCommand};
use bonsaidb_server::cli::certificate;
use clap::Subcommand;

use crate::backups::{self, BackupsCommand};
use crate::data::DataCommand;
use crate::end_users::EndUsersCommand;
use crate::failure::{UNREACHABLE, failure};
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
    /// Create, list, verify and restore incremental backups
    #[command(subcommand)]
    Backups(BackupsCommand),
    /// List, search and delete the users who have signed up
    #[command(subcommand)]
    EndUsers(EndUsersCommand),
    /// Commands for full backups, accounts and schemas
    #[command(flatten)]
    Storage(StorageCommand),
}

impl Command {
    pub(crate) const fn only_reads(&self) -> bool {
        match self {
            Self::Documents(command) => command.only_reads(),
            Self::Storage(command) => command.only_reads(),
            Self::EndUsers(EndUsersCommand::List { .. }) => true,
            _ => false,
        }
    }

    pub(crate) async fn execute(self, target: &Target) -> Result<()> {
        let refusal = match (self, target) {
            (Self::Documents(command), _) => return command.execute(target).await,
            (Self::Storage(command), _) => return execute_storage_command(command, target).await,
            (Self::Backups(command), _) => return backups::execute(command, target).await,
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

async fn execute_storage_command(command: StorageCommand, target: &Target) -> Result<()> {
    let classify = |error| match (error, target) {
        (
            Error::Core(error),
            Target::Remote {
                client, address, ..
            },
        ) => address.classify(client, error),
        (error, _) => anyhow::Error::from(error),
    };
    match (command, target) {
        (StorageCommand::Backup(Location::Path { path }), _) => {
            backups::execute_full("backup", path, target).await?;
        }
        (StorageCommand::Restore(Location::Path { path }), _) => {
            backups::execute_full("restore", path, target).await?;
        }
        (command, Target::Local(storage)) => command.execute_on_async(storage).await?,
        (StorageCommand::Admin(command), Target::Remote { client, .. }) => {
            command.execute_async(client).await.map_err(classify)?;
        }
        (StorageCommand::Schema(command), Target::Remote { client, .. }) => {
            command.execute_async(client).await.map_err(classify)?;
        }
    }
    Ok(())
}
