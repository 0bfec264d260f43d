//! Whole programs: one for a schema in one line, and the binary `bonsaidb`.

use std::ffi::OsString;
use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use bonsaidb_client::fabruic::Certificate;
use bonsaidb_client::url::Url;
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::connection::{AsyncStorageConnection, AuthenticationMethod};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::Schema;
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::cli::StorageCommand;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_server::{CustomServer, NoBackend, ServerConfiguration, cli};
use clap::{CommandFactory, FromArgMatches};

use super::arguments::Args;
use super::failure::{Failure, NOT_FOUND, UNREACHABLE, exit_code, inner, told};
use super::target::{Login, Target};
use super::{Command, CommandLine, NoSubcommand, logins};
use crate::AnyServerConnection;

/// A program with commands for one database, whose schema is `S`. It is in the folder `NAME.bonsaidb`, and is called like that.
///
/// ```no_run
/// use std::process::ExitCode;
///
/// use bonsaidb::core::schema::Collection;
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "notes")]
/// struct Note {
///     text: String,
/// }
///
/// fn main() -> ExitCode {
///     bonsaidb::cli::main::<Note>("notes")
/// }
/// ```
///
/// Clients that have not logged in may connect and log in, and nothing else. `admin user create` and `admin` groups say who may do more.
pub fn main<S: Schema>(name: &str) -> ExitCode {
    let program = Program::<S> {
        name: name.to_owned(),
        folder: PathBuf::from(format!("{name}.bonsaidb")),
        schema: PhantomData,
    };
    run(program, name)
}

/// The binary `bonsaidb`: `bonsaidb [FOLDER|ADDRESS|LOGIN] COMMAND`. The folder is `db.bonsaidb` unless it is named.
#[doc(hidden)]
#[must_use]
pub fn run_binary() -> ExitCode {
    run(Binary(PathBuf::from("db.bonsaidb")), "bonsaidb")
}

fn run<Cli: CommandLine + OnFolder>(program: Cli, name: &str) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build();
    let done = runtime.map_err(anyhow::Error::from).and_then(|runtime| {
        runtime.block_on(execute(program, name, std::env::args_os().collect()))
    });
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {}", told(&error));
            exit_code(&error)
        }
    }
}

/// A program whose storage may be in another folder.
trait OnFolder {
    fn folder(&self) -> PathBuf;
    fn set_folder(&mut self, folder: &Path);
}

async fn execute<Cli: CommandLine + OnFolder>(
    mut program: Cli,
    name: &str,
    mut arguments: Vec<OsString>,
) -> anyhow::Result<()> {
    let command = || {
        let usage = format!("{name} [FOLDER|ADDRESS|LOGIN] <COMMAND>");
        Args::<Cli>::command()
            .name(name.to_owned())
            .bin_name(name)
            .override_usage(usage)
    };
    // What comes before a command, and is none itself.
    let is_command = |text: &OsString| Command::<Cli>::has_command(&text.to_string_lossy());
    let is_target = |text: &OsString| !text.to_string_lossy().starts_with('-') && !is_command(text);
    let is_known =
        |text: &OsString| text.to_string_lossy().contains("://") || Path::new(text).is_dir();
    let target = match arguments.as_slice() {
        [_, first, rest @ ..]
            if is_target(first) && (is_known(first) || rest.first().is_some_and(is_command)) =>
        {
            Some(arguments.remove(1))
        }
        _ => None,
    };
    let matches = command().get_matches_from(arguments);
    let arguments = Args::<Cli>::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let Some(target) = target else {
        return on_folder(arguments, program).await;
    };
    let text = target.to_string_lossy();
    if text.contains("://") {
        let url = Url::parse(&text).with_context(|| format!("`{text}` is no address"))?;
        let url = Some(url);
        return Args { url, ..arguments }.execute(program).await;
    }
    let folder = Path::new(&target);
    // A login may be called like any folder.
    if folder.is_dir() && (has_storage(folder) || logins::find(&text)?.is_none()) {
        program.set_folder(Path::new(&target));
        return on_folder(arguments, program).await;
    }
    let kept = logins::expect(&text)?;
    let certificate = kept.certificate.map(Certificate::from_der).transpose()?;
    let login = Login {
        username: None,
        token_id: Some(kept.token),
        secret: Some(kept.secret),
    };
    let target = Target::at(Url::parse(&kept.url)?, certificate)?;
    arguments
        .command
        .execute_on(target.log_in(login).await?, program)
        .await
}

/// Whether there is a storage in a folder.
fn has_storage(folder: &Path) -> bool {
    folder.join("storage-id").exists() || folder.join("_admin").exists()
}

/// Runs a command on the folder of the program: by the server that has it open, if there is one.
async fn on_folder<Cli: CommandLine + OnFolder>(
    arguments: Args<Cli>,
    program: Cli,
) -> anyhow::Result<()> {
    let running = match &arguments.url {
        Some(_) => None,
        None if is_about_cluster(&arguments.command) => None,
        None => Target::running_on(&program.folder()),
    };
    let Some(running) = running else {
        let only_reads = match &arguments.command {
            Command::Documents(command) => command.only_reads() && !command.is_shell(),
            _ => false,
        };
        let is_for_nodes = match &arguments.command {
            Command::Server(
                cli::Command::Serve(_) | cli::Command::Storage(StorageCommand::Backup(_)),
            ) => true,
            command => only_reads || is_about_cluster(command),
        };
        if arguments.url.is_none() && !is_for_nodes && is_node(&program.folder()) {
            return Err(is_not_served(&program.folder()).into());
        }
        if only_reads && arguments.url.is_none() && !has_storage(&program.folder()) {
            let folder = program.folder();
            let text = format!(
                "there is no storage {}: `add` and `import` make it",
                folder.display()
            );
            return Err(Failure::new(NOT_FOUND, text).into());
        }
        return arguments.execute(program).await;
    };
    let login = Login {
        username: arguments.username,
        token_id: arguments.token_id,
        secret: None,
    };
    let target = running?.log_in(login).await?;
    arguments.command.execute_on(target, program).await
}

/// Whether the process that has the folder open takes the command otherwise.
#[cfg_attr(not(all(feature = "cluster", unix)), allow(unused_variables))]
const fn is_about_cluster<Cli: CommandLine>(command: &Command<Cli>) -> bool {
    #[cfg(all(feature = "cluster", unix))]
    return matches!(
        command,
        Command::Server(bonsaidb_server::cli::Command::Cluster(_))
    );
    #[cfg(not(all(feature = "cluster", unix)))]
    false
}

fn is_not_served(folder: &Path) -> Failure {
    let text = format!(
        "the storage {} is part of a cluster, and its server is off or waits for the others: start it by `serve`, or see `cluster status`",
        folder.display()
    );
    Failure::new(UNREACHABLE, text)
}

/// Whether a storage is part of a cluster, so that it is not for commands to open.
fn is_node(folder: &Path) -> bool {
    #[cfg(feature = "cluster")]
    return bonsaidb_server::cluster::is_node(folder);
    #[cfg(not(feature = "cluster"))]
    folder.join("cluster-node").exists()
}

/// What those may do who have not logged in: connect, and log in.
fn strangers() -> Permissions {
    let log_in = [
        AuthenticationMethod::PasswordHash,
        AuthenticationMethod::Token,
    ];
    let actions = log_in.map(ServerAction::Authenticate).into_iter();
    let actions = actions.chain([ServerAction::Connect]);
    let statement = actions.fold(Statement::for_any(), |statement, action| {
        statement.allowing(&BonsaiAction::Server(action))
    });
    Permissions::from(statement)
}

struct Program<S> {
    /// That of the database.
    name: String,
    folder: PathBuf,
    schema: PhantomData<fn() -> S>,
}

impl<S> OnFolder for Program<S> {
    fn folder(&self) -> PathBuf {
        self.folder.clone()
    }

    fn set_folder(&mut self, folder: &Path) {
        folder.clone_into(&mut self.folder);
    }
}

#[async_trait]
impl<S: Schema> CommandLine for Program<S> {
    type Backend = NoBackend;
    type Subcommand = NoSubcommand;

    async fn open_server(&mut self) -> anyhow::Result<CustomServer> {
        let configuration = self.configuration().await?;
        let server = CustomServer::open(configuration).await.map_err(inner)?;
        server.create_database::<S>(&self.name, true).await?;
        Ok(server)
    }

    async fn open_storage(&mut self, only_reads: bool) -> anyhow::Result<AsyncStorage> {
        if !(only_reads && is_node(&self.folder)) {
            return Ok((*self.open_server().await?).clone());
        }
        // What a node of a cluster has can be read without it.
        let configuration = StorageConfiguration::new(&self.folder).with_schema::<S>()?;
        let opened = AsyncStorage::open(configuration.read_only()).await;
        opened.map_err(|error| match error.folder_in_use() {
            Some(_) => is_not_served(&self.folder).into(),
            None => inner::<std::convert::Infallible>(error.into()),
        })
    }

    async fn configuration(&mut self) -> anyhow::Result<ServerConfiguration> {
        Ok(ServerConfiguration::new(self.folder())
            .with_schema::<S>()?
            .default_permissions(strangers()))
    }

    async fn execute(
        &mut self,
        command: NoSubcommand,
        _: AnyServerConnection<NoBackend>,
    ) -> anyhow::Result<()> {
        match command {}
    }
}

/// A storage whose schemas are not known.
struct Binary(PathBuf);

impl OnFolder for Binary {
    fn folder(&self) -> PathBuf {
        self.0.clone()
    }

    fn set_folder(&mut self, folder: &Path) {
        folder.clone_into(&mut self.0);
    }
}

#[async_trait]
impl CommandLine for Binary {
    type Backend = NoBackend;
    type Subcommand = NoSubcommand;

    async fn open_storage(&mut self, only_reads: bool) -> anyhow::Result<AsyncStorage> {
        if !only_reads {
            return Ok((*self.open_server().await?).clone());
        }
        anyhow::ensure!(self.0.is_dir(), "there is no folder {}", self.0.display());
        let configuration = StorageConfiguration::new(&self.0).read_only();
        let opened = AsyncStorage::open(configuration).await;
        opened.map_err(|error| inner::<std::convert::Infallible>(error.into()))
    }

    async fn configuration(&mut self) -> anyhow::Result<ServerConfiguration> {
        Ok(ServerConfiguration::new(&self.0).default_permissions(strangers()))
    }

    async fn execute(
        &mut self,
        command: NoSubcommand,
        _: AnyServerConnection<NoBackend>,
    ) -> anyhow::Result<()> {
        match command {}
    }
}
