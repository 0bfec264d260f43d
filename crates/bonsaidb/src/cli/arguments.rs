//! The argument parsing and dispatch of an application's command line, which merges its own subcommands with the
//! built-in ones of `bonsaidb-cli`.

use std::path::PathBuf;

use bonsaidb_cli::Command as Builtin;
use bonsaidb_cli::internal::{
    Application, Invocation, ServeCommand, read_certificate, unwrap_backend,
};
use bonsaidb_client::fabruic::Certificate;
use bonsaidb_client::url::Url;
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::config::StorageConfiguration;
use bonsaidb_server::Error::Database;
use bonsaidb_server::{Backend, BackendError, Server, cli};
use clap::{ArgMatches, CommandFactory, Error, FromArgMatches, Parser, Subcommand};

use super::CommandLine;
use crate::AnyServerConnection;

/// A built-in command, or one of the application. The application's commands override built-in ones of the same name.
#[derive(Debug)]
#[allow(clippy::large_enum_variant)] // parsed once, and 0.5 has these fields
pub enum Command<Cli: CommandLine> {
    /// A command for the server and its storage.
    Server(cli::Command<Cli::Backend>),
    /// A command of the program.
    External(Cli::Subcommand),
    /// Any other built-in command: those for data, backups and clusters.
    Builtin(Builtin),
}

/// The arguments of a program.
#[derive(Parser, Debug)]
#[command(about = "Commands for a local storage or a remote server", long_about = None)]
pub struct Args<Cli: CommandLine> {
    /// The server to connect to, instead of the storage of this program
    #[arg(long)]
    pub url: Option<Url>,
    /// The DER file of the server's pinned certificate
    #[arg(short = 'c', long)]
    pub pinned_certificate: Option<PathBuf>,
    #[allow(clippy::doc_markdown)] // clap prints the text verbatim
    /// Log in with this token. Its secret is in the environment variable BONSAIDB_TOKEN_SECRET
    #[arg(short, long = "token")]
    pub token_id: Option<u64>,
    /// Log in as this user. Prompts for the password
    #[arg(short, long, conflicts_with = "token_id")]
    pub username: Option<String>,
    /// The command
    #[command(subcommand)]
    pub command: Command<Cli>,
}

impl<Cli: CommandLine> Args<Cli> {
    /// Runs the command.
    ///
    /// # Errors
    ///
    /// Those of the command, of connecting and of logging in.
    pub async fn execute(self, cli: Cli) -> anyhow::Result<()> {
        let certificate = read_certificate(self.pinned_certificate.as_deref())?;
        let (url, username, token_id) = (self.url, self.username, self.token_id);
        let command = self.command;
        command
            .execute(url, certificate, username, token_id, cli)
            .await
    }
}

impl<Cli: CommandLine> Command<Cli> {
    /// Runs the command on the server at `server_url`, or on the storage of the program.
    ///
    /// # Errors
    ///
    /// Those of the command, of connecting and of logging in.
    pub async fn execute(
        self,
        server_url: Option<Url>,
        pinned_certificate: Option<Certificate>,
        username: Option<String>,
        token_id: Option<u64>,
        mut cli: Cli,
    ) -> anyhow::Result<()> {
        let invocation = Invocation::new(server_url, pinned_certificate, username, token_id)?;
        let command = match self {
            Self::Builtin(command) => command,
            Self::Server(cli::Command::Certificate(command)) => Builtin::Certificate(command),
            Self::Server(cli::Command::Serve(serve)) => {
                Builtin::Serve(ServeCommand(serve.for_backend()))
            }
            Self::Server(cli::Command::Storage(command)) => command.into(),
            Self::External(command) => {
                let connection = connect(&invocation, &mut cli).await?;
                return cli.execute(command, connection).await;
            }
        };
        invocation.run(command, &mut Erased(cli)).await
    }
}

/// Returns the connection for a command of the program: to the named server, its own storage, or the server that has that open.
async fn connect<Cli: CommandLine>(
    invocation: &Invocation,
    cli: &mut Cli,
) -> anyhow::Result<AnyServerConnection<Cli::Backend>> {
    if let Some(client) = invocation.connect().await? {
        return Ok(AnyServerConnection::Networked(client));
    }
    loop {
        match cli.open_server().await.map_err(cause::<Cli::Backend>) {
            Ok(server) => {
                // The command may start listeners of its own.
                bonsaidb_cli::internal::HttpExt::enable_json_api(&server);
                return Ok(AnyServerConnection::Local(
                    invocation.login.apply(server).await?,
                ));
            }
            Err(error) => {
                if let Some(client) = invocation.connect_after(error).await? {
                    return Ok(AnyServerConnection::Networked(client));
                }
            }
        }
    }
}

/// Unwraps the error of a program's own `open_server`, so that a storage in use is recognized.
fn cause<B: Backend>(error: anyhow::Error) -> anyhow::Error {
    match error.downcast_ref::<BackendError<B::Error>>() {
        Some(BackendError::Server(Database(cause))) if cause.folder_in_use().is_some() => error
            .downcast()
            .map_or_else(|error| error, unwrap_backend::<B::Error>),
        _ => error,
    }
}

struct Erased<Cli>(Cli);

#[async_trait]
impl<Cli: CommandLine> Application for Erased<Cli> {
    async fn open_server(&mut self) -> anyhow::Result<Server> {
        Ok(self
            .0
            .open_server()
            .await
            .map_err(cause::<Cli::Backend>)?
            .erased())
    }

    async fn open_storage(&mut self, _only_reads: bool) -> anyhow::Result<AsyncStorage> {
        Ok((*self.open_server().await?).clone())
    }

    async fn storage_configuration(&mut self) -> anyhow::Result<StorageConfiguration> {
        // The backend may register schemas.
        let configuration = Cli::Backend::configure(self.0.configuration().await?);
        Ok(configuration.map_err(unwrap_backend)?.storage)
    }

    fn parser(&self) -> clap::Command {
        Args::<Cli>::command()
    }
}

/// Adds the built-in commands that the application does not override.
fn add_builtin(mut all: clap::Command) -> clap::Command {
    for command in Builtin::augment_subcommands(clap::Command::new("")).get_subcommands() {
        if all.find_subcommand(command.get_name()).is_none() {
            all = all.subcommand(command.clone());
        }
    }
    all
}

impl<Cli: CommandLine> Subcommand for Command<Cli> {
    fn augment_subcommands(command: clap::Command) -> clap::Command {
        let all = add_builtin(Cli::Subcommand::augment_subcommands(command));
        all.subcommand_required(true).arg_required_else_help(true)
    }

    fn augment_subcommands_for_update(command: clap::Command) -> clap::Command {
        Self::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        Cli::Subcommand::has_subcommand(name) || Builtin::has_subcommand(name)
    }
}

impl<Cli: CommandLine> FromArgMatches for Command<Cli> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let name = matches.subcommand_name().unwrap_or_default();
        if Cli::Subcommand::has_subcommand(name) {
            return Cli::Subcommand::from_arg_matches(matches).map(Self::External);
        }
        Ok(Self::Server(match Builtin::from_arg_matches(matches)? {
            Builtin::Certificate(command) => cli::Command::Certificate(command),
            Builtin::Serve(ServeCommand(serve)) => cli::Command::Serve(serve.for_backend()),
            command => match command.try_into() {
                Ok(command) => cli::Command::Storage(command),
                Err(command) => return Ok(Self::Builtin(command)),
            },
        }))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}
