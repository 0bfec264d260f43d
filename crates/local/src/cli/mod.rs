//! Storage subcommands for [`clap`]: backups, accounts and schemas. `bonsaidb::cli` includes them.
//!
//! ```no_run
//! use bonsaidb_core::schema::Collection;
//! use bonsaidb_local::cli::StorageCommand;
//! use bonsaidb_local::config::{Builder, StorageConfiguration};
//! use clap::Parser;
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Debug, Serialize, Deserialize, Collection)]
//! #[collection(name = "notes")]
//! struct Note(String);
//!
//! #[derive(Parser)]
//! struct Arguments {
//!     #[command(subcommand)]
//!     command: StorageCommand,
//! }
//!
//! fn main() -> Result<(), bonsaidb_local::Error> {
//!     let configuration = StorageConfiguration::new("notes.bonsaidb").with_schema::<Note>()?;
//!     Arguments::parse().command.execute(configuration)
//! }
//! ```

pub mod admin;
mod location;
#[cfg(feature = "password-hashing")]
mod password;
pub mod schema;
pub(crate) mod time;

use clap::Subcommand;

pub use self::location::Location;
#[cfg(feature = "password-hashing")]
pub use self::password::{ReadPasswordError, read_password_from_stdin};
use crate::AsyncStorage;
use crate::config::StorageConfiguration;
use crate::{Result, Storage};

/// Commands for a storage.
#[derive(Subcommand, Debug)]
pub enum StorageCommand {
    /// Make an unencrypted backup that replaces the last such one. On a running node, it has the whole cluster
    #[command(subcommand)]
    Backup(Location),
    /// Restore the last backup
    #[command(subcommand)]
    Restore(Location),
    /// Manage accounts and permissions
    #[command(subcommand)]
    Admin(admin::Command),
    /// Show schemas, their collections and views
    Schema(schema::Command),
}

impl StorageCommand {
    /// Returns whether the command is read-only.
    #[must_use]
    pub const fn only_reads(&self) -> bool {
        match self {
            Self::Backup(_) | Self::Schema(_) => true,
            Self::Restore(_) => false,
            Self::Admin(command) => command.only_reads(),
        }
    }

    /// Opens the storage, runs the command and closes it again.
    ///
    /// # Errors
    ///
    /// Those of [`Storage::open`] and of the command.
    pub fn execute(self, configuration: StorageConfiguration) -> Result<()> {
        let storage = Storage::open(configuration)?;
        self.execute_on(&storage)?;
        storage.close()
    }

    /// Runs the command on an open storage.
    ///
    /// # Errors
    ///
    /// Those of the command.
    pub fn execute_on(self, storage: &Storage) -> Result<()> {
        if matches!(self, Self::Backup(_)) && !storage.is_node() {
            for name in storage.databases_elsewhere()? {
                eprintln!("database `{name}` is skipped: it is stored on other nodes");
            }
        }
        match self {
            Self::Backup(location) => location.backup(storage),
            Self::Restore(location) => location.restore(storage),
            Self::Admin(command) => command.execute(storage),
            Self::Schema(command) => command.execute(storage),
        }
    }

    /// Runs the command on an open storage.
    ///
    /// # Errors
    ///
    /// Those of the command.
    pub async fn execute_on_async(self, storage: &AsyncStorage) -> Result<()> {
        // A password prompt blocks too.
        storage.block(move |storage| self.execute_on(storage)).await
    }
}
