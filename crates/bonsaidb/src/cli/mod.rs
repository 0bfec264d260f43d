//! The command line of an application: the built-in commands and its own, on a local storage or a remote server.
//!
//! ```no_run
//! use bonsaidb::AnyServerConnection;
//! use bonsaidb::cli::CommandLine;
//! use bonsaidb::core::async_trait::async_trait;
//! use bonsaidb::core::connection::AsyncStorageConnection;
//! use bonsaidb::local::config::Builder;
//! use bonsaidb::server::{NoBackend, ServerConfiguration};
//!
//! #[derive(Debug, clap::Subcommand)]
//! enum Commands {
//!     /// List the databases
//!     Databases,
//! }
//!
//! #[derive(Debug)]
//! struct Program;
//!
//! #[async_trait]
//! impl CommandLine for Program {
//!     type Backend = NoBackend;
//!     type Subcommand = Commands;
//!
//!     async fn configuration(&mut self) -> anyhow::Result<ServerConfiguration> {
//!         Ok(ServerConfiguration::new("program.bonsaidb"))
//!     }
//!
//!     async fn execute(
//!         &mut self,
//!         command: Commands,
//!         connection: AnyServerConnection<NoBackend>,
//!     ) -> anyhow::Result<()> {
//!         let Commands::Databases = command;
//!         for database in connection.list_databases().await? {
//!             println!("{}", database.name);
//!         }
//!         Ok(())
//!     }
//! }
//!
//! #[tokio::main]
//! async fn main() -> anyhow::Result<()> {
//!     Program.run().await
//! }
//! ```

mod arguments;

use std::ffi::OsString;
use std::fmt::Debug;

use anyhow::Context;
use bonsaidb_cli::internal::{check_not_served, unwrap_backend};
pub use bonsaidb_cli::{BackupCommand, Command as BuiltinCommand, exit_code, main};
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_server::{Backend, CustomServer, NoBackend, ServerConfiguration};
use clap::{Parser, Subcommand};

pub use self::arguments::{Args, Command};
use crate::AnyServerConnection;

/// A program with commands for its server.
///
/// Your commands override those of the same name. This trait and `cli::run` leave more to the program than `cli::main`
/// does:
///
/// - They take no folder, address or login name before the command. The configuration names the folder, and `--url` a
///   server.
/// - They create no database, and have no `--accept-missing-log` or `--scan-budget`: the configuration sets both.
/// - Clients can connect and log in only if `default_permissions` allows it.
/// - They return the error. `cli::exit_code` turns it into an exit status.
///
/// While `serve` runs, your commands get a client of that server, with all permissions. If you override `open_server`,
/// each command first waits for `lock_wait`.
#[async_trait]
pub trait CommandLine: Sized + Send + Sync {
    /// The backend of the server.
    type Backend: Backend;
    /// The commands of the program.
    type Subcommand: Subcommand + Send + Sync + Debug;

    /// Parses the arguments of the process, and runs the command.
    async fn run(self) -> anyhow::Result<()> {
        Args::<Self>::parse().execute(self).await
    }

    /// Parses `arguments`, and runs the command. The first one is the name of the program.
    async fn run_from<I, T>(self, arguments: I) -> anyhow::Result<()>
    where
        I: IntoIterator<Item = T> + Send,
        T: Into<OsString> + Clone + Send,
    {
        let arguments = Args::<Self>::parse_from(arguments);
        arguments.execute(self).await
    }

    /// Opens the server. A program may start services of its own here.
    async fn open_server(&mut self) -> anyhow::Result<CustomServer<Self::Backend>> {
        let configuration = self.configuration().await?;
        check_not_served(&configuration.storage).await?;
        CustomServer::open(configuration)
            .await
            .map_err(unwrap_backend)
    }

    /// Returns the configuration of the server.
    async fn configuration(&mut self) -> anyhow::Result<ServerConfiguration<Self::Backend>>;

    /// Runs a command of the program. While a server has the storage open, `connection` is a client of that server.
    async fn execute(
        &mut self,
        command: Self::Subcommand,
        connection: AnyServerConnection<Self::Backend>,
    ) -> anyhow::Result<()>;
}

/// No commands.
#[derive(Subcommand, Debug)]
pub enum NoSubcommand {}

#[async_trait]
impl CommandLine for NoBackend {
    type Backend = Self;
    type Subcommand = NoSubcommand;

    async fn configuration(&mut self) -> anyhow::Result<ServerConfiguration> {
        Ok(ServerConfiguration::default())
    }

    async fn execute(
        &mut self,
        command: NoSubcommand,
        _: AnyServerConnection<Self>,
    ) -> anyhow::Result<()> {
        match command {}
    }
}

/// Runs the command line with only the built-in commands.
///
/// # Errors
///
/// Those of the command.
pub async fn run<B: Backend>(configuration: ServerConfiguration<B>) -> anyhow::Result<()> {
    Plain(Some(configuration)).run().await
}

struct Plain<B: Backend>(Option<ServerConfiguration<B>>);

#[async_trait]
impl<B: Backend> CommandLine for Plain<B> {
    type Backend = B;
    type Subcommand = NoSubcommand;

    async fn open_server(&mut self) -> anyhow::Result<CustomServer<B>> {
        // The configuration stays for another attempt.
        if let Some(configuration) = &self.0 {
            check_not_served(&configuration.storage).await?;
        }
        CustomServer::open(self.configuration().await?)
            .await
            .map_err(unwrap_backend)
    }

    async fn configuration(&mut self) -> anyhow::Result<ServerConfiguration<B>> {
        self.0.take().context("the server was opened already")
    }

    async fn execute(
        &mut self,
        command: NoSubcommand,
        _: AnyServerConnection<B>,
    ) -> anyhow::Result<()> {
        match command {}
    }
}
