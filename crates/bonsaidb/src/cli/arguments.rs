//! The arguments of a program: which commands there are, and where they go.

use std::fmt::Debug;
use std::path::{Path, PathBuf};

use anyhow::Context;
use bonsaidb_client::fabruic::Certificate;
use bonsaidb_client::url::Url;
use bonsaidb_local::cli::StorageCommand;
use bonsaidb_server::{Backend, cli};
use clap::{ArgMatches, CommandFactory, Error, FromArgMatches, Parser, Subcommand};

use super::documents::DocumentCommand;
use super::failure::{Failure, USAGE, inner};
use super::output::Output;
use super::target::{Login, Target, connect, naming};
use super::{CommandLine, serving, shell};
use crate::AnyServerConnection;

/// The commands of a server, those for documents, and those of a program. Where two have one name, it is that of the program.
#[derive(Debug)]
pub enum Command<Cli: CommandLine> {
    /// A command for the server and its storage.
    Server(cli::Command<Cli::Backend>),
    /// A command of the program.
    External(Cli::Subcommand),
    /// A command for what is in databases.
    Documents(DocumentCommand),
}

/// The arguments of a program.
#[derive(Parser, Debug)]
#[command(about = "Commands for a storage, here or on a server elsewhere", long_about = None)]
pub struct Args<Cli: CommandLine> {
    /// The server to connect to, instead of the storage of this program
    #[arg(long)]
    pub url: Option<Url>,
    /// The file with the certificate that the server has to have, in DER
    #[arg(short = 'c', long)]
    pub pinned_certificate: Option<PathBuf>,
    #[allow(clippy::doc_markdown)] // it is shown as it is
    /// Log in with this token. Its secret is in the environment variable BONSAIDB_TOKEN_SECRET
    #[arg(short, long = "token")]
    pub token_id: Option<u64>,
    /// Log in as this user. The password is asked for
    #[arg(short, long, conflicts_with = "token_id")]
    pub username: Option<String>,
    /// What to do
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
        let certificate = match &self.pinned_certificate {
            Some(path) => {
                let read = tokio::fs::read(path).await;
                let bytes = read.with_context(|| format!("cannot read {}", path.display()))?;
                let certificate = Certificate::from_der(bytes);
                Some(certificate.with_context(|| format!("{} is no certificate", path.display()))?)
            }
            None => None,
        };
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
        #[cfg(feature = "keystorage-s3")]
        bonsaidb_local::BackupPlace::support_s3(|bucket, prefix| {
            bonsaidb_local::BackupPlace::new(
                bonsaidb_keystorage_s3::S3BackupLocation::new(bucket).path(prefix),
            )
        });
        if pinned_certificate.is_some() && server_url.is_none() {
            return Err(no_certificate_needed().into());
        }
        let login = Login {
            username,
            token_id,
            secret: None,
        };
        let login = match &server_url {
            Some(_) => login.or_from_environment()?,
            None => login,
        };
        match self {
            Self::Documents(command) => {
                if let Some(shell) = command.completions() {
                    let mut program = Args::<Cli>::command();
                    let name = std::env::args_os().next().map(PathBuf::from);
                    let name = name
                        .as_deref()
                        .and_then(Path::file_stem)
                        .unwrap_or_default();
                    let name = name.to_string_lossy().into_owned();
                    let mut text = Vec::new();
                    clap_complete::generate(*shell, &mut program, name, &mut text);
                    let output = Output::new(true);
                    output.print_lines(&text);
                    return output.finish();
                }
                let target = match server_url {
                    Some(url) => Target::at(url, pinned_certificate)?,
                    None => Target::open(cli.open_storage(command.only_reads()).await)?,
                };
                Self::Documents(command)
                    .execute_on(target.log_in(login).await?, cli)
                    .await
            }
            Self::Server(command) if server_url.is_none() && login.is_given() && !takes_login(&command) => {
Err(Failure::new(USAGE, "this command runs as the owner of the folder, and takes no `--username` or `--token`").into())
}
Self::Server(command) => match (server_url, command) {
                (Some(url), command) => {
                    let target = Target::at(url, pinned_certificate)?.log_in(login).await?;
                    Self::Server(command).execute_on(target, cli).await
                }
                #[cfg(all(feature = "cluster", unix))]
                (None, cli::Command::Cluster(command)) => {
                    Ok(command.execute(cli.configuration().await?).await?)
                }
                (None, cli::Command::Serve(command)) => serving::serve(&command, cli).await,
                (None, cli::Command::Storage(command)) if !matches!(command, StorageCommand::Backups(_)) => {
let target = Target::open(cli.open_storage(command.only_reads()).await)?;
let (target, command) = (target.log_in(login).await?, cli::Command::<Cli::Backend>::Storage(command));
                    let done = target.execute(command).await;
                    target.close().await?;
                    done
                }
                (None, command) => match cli.open_server().await {
                    Ok(server) => command.execute_on(server).await.map_err(inner),
                    // The one that runs does it.
                    Err(error) => Target::running(error)?.execute(command).await,
                },
            },
            Self::External(command) => {
                let connection = match server_url.clone() {
                    Some(url) => AnyServerConnection::Networked(connect(url, pinned_certificate)?),
                    None => AnyServerConnection::Local(cli.open_server().await?),
                };
                let connection = login.apply(connection).await;
                let connection = connection.map_err(|error| match &server_url {
                    Some(url) => naming(error, url),
                    None => error,
                })?;
                cli.execute(command, connection).await
            }
        }
    }
}

impl<Cli: CommandLine> Command<Cli> {
    /// Runs the command on an open storage, or on a server elsewhere.
    pub(super) async fn execute_on(self, target: Target, mut cli: Cli) -> anyhow::Result<()> {
        match self {
            Self::Documents(command) => {
                let done = if command.is_shell() {
                    shell::run(&target, command.settings).await
                } else {
                    command.execute(&target).await
                };
                target.close().await?;
                done
            }
            Self::Server(command) => target.execute(command).await,
            Self::External(command) => match target {
                Target::There { client, .. } => {
                    let connection = AnyServerConnection::Networked(client);
                    cli.execute(command, connection).await
                }
                Target::Here(_) => anyhow::bail!("this command is for a server elsewhere"),
            },
        }
    }

    /// Whether there is a command of this name.
    pub(super) fn has_command(name: &str) -> bool {
        <Self as Subcommand>::has_subcommand(name)
    }
}

/// Whether a command on a folder does what a login allows.
const fn takes_login<B: Backend>(command: &cli::Command<B>) -> bool {
    matches!(command, cli::Command::Storage(command) if !matches!(command, StorageCommand::Backups(_)))
}

pub(super) fn no_certificate_needed() -> Failure {
    Failure::new(
        USAGE,
        "`--pinned-certificate` is for a server that is named by its address",
    )
}

/// Adds the commands of `ours` that the program does not have itself.
fn add_others(mut all: clap::Command, ours: &clap::Command) -> clap::Command {
    for command in ours.get_subcommands() {
        if all.find_subcommand(command.get_name()).is_none() {
            all = all.subcommand(command.clone());
        }
    }
    all
}

impl<Cli: CommandLine> Subcommand for Command<Cli> {
    fn augment_subcommands(command: clap::Command) -> clap::Command {
        let own = Cli::Subcommand::augment_subcommands(command);
        let documents = DocumentCommand::augment_subcommands(clap::Command::new("documents"));
        let server =
            cli::Command::<Cli::Backend>::augment_subcommands(clap::Command::new("server"));
        let all = add_others(add_others(own, &documents), &server);
        all.subcommand_required(true).arg_required_else_help(true)
    }

    fn augment_subcommands_for_update(command: clap::Command) -> clap::Command {
        Self::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        Cli::Subcommand::has_subcommand(name)
            || DocumentCommand::has_subcommand(name)
            || cli::Command::<Cli::Backend>::has_subcommand(name)
    }
}

impl<Cli: CommandLine> FromArgMatches for Command<Cli> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let name = matches.subcommand_name().unwrap_or_default();
        if Cli::Subcommand::has_subcommand(name) {
            Cli::Subcommand::from_arg_matches(matches).map(Self::External)
        } else if DocumentCommand::has_subcommand(name) {
            DocumentCommand::from_arg_matches(matches).map(Self::Documents)
        } else {
            cli::Command::from_arg_matches(matches).map(Self::Server)
        }
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}
