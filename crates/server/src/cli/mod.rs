//! Server subcommands for [`clap`]: serving, certificates, and those of the [storage](bonsaidb_local::cli).
//!
//! `bonsaidb::cli` includes them. It adds commands for data and clusters, and gives `serve` the JSON API, the console
//! and scheduled backups.

pub(crate) mod address;
pub mod certificate;
pub(crate) mod extension;
mod log;
mod redirect;
pub mod serve;
#[cfg(feature = "cluster")]
mod startup;
pub(crate) mod tcp_port;

use bonsaidb_local::cli::StorageCommand;
use clap::Parser;

pub use self::log::Log;

use crate::backend::BackendResult;
use crate::{Backend, CustomServer, NoBackend, ServerConfiguration};

/// Commands for a server.
#[derive(Parser, Debug)]
pub enum Command<B: Backend = NoBackend> {
    /// Manage the server's certificate
    #[command(subcommand)]
    Certificate(certificate::Command),
    /// Serve clients until the process is stopped
    Serve(serve::Serve<B>),
    /// Commands for the storage
    #[command(flatten)]
    Storage(StorageCommand),
}

impl<B: Backend> Command<B> {
    /// Opens a server and runs the command.
    ///
    /// # Errors
    ///
    /// Those of [`CustomServer::open`] and of the command.
    pub async fn execute(self, configuration: ServerConfiguration<B>) -> BackendResult<B> {
        let server = CustomServer::open(configuration).await?;
        self.execute_on(server).await
    }

    /// Runs the command on an open server.
    ///
    /// # Errors
    ///
    /// Those of the command.
    pub async fn execute_on(self, server: CustomServer<B>) -> BackendResult<B> {
        match self {
            Self::Certificate(command) => command.execute(&server).await,
            Self::Serve(command) => command.execute(&server).await,
            Self::Storage(command) => Ok(command.execute_on_async(&server).await?),
        }
    }
}
