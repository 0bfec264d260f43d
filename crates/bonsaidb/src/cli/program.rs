//! The entry points of the command line: `main` for one schema, and the binary `bonsaidb`.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::Context;
use bonsaidb_client::fabruic::Certificate;
use bonsaidb_client::url::Url;
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::connection::{AsyncStorageConnection, AuthenticationMethod, StorageConnection};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::{Schema, SchemaName};
use bonsaidb_local::cli::{BackupsCommand, StorageCommand};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{AsyncStorage, Storage};
use bonsaidb_server::{CustomServer, NoBackend, ServerConfiguration, cli};
use clap::{CommandFactory, FromArgMatches};

use super::arguments::{Args, no_certificate_needed};
use super::failure::{Failure, NOT_FOUND, UNREACHABLE, USAGE, exit_code, inner, told};
use super::target::{BACKUPS_ADVICE, Login, Target};
use super::{Command, CommandLine, NoSubcommand, logins};
use crate::AnyServerConnection;

/// How long connections may take to close after a command.
const GOODBYE: Duration = Duration::from_millis(500);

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
    main_with::<S>(name, Ok)
}

/// The same program as [`main`], with a configuration of your own.
///
/// `configure` gets the configuration that [`main`] uses, with the folder, the schema and the permission to log in. It is called when
/// a command needs it. It must keep the path: the command line chooses the folder.
///
/// ```no_run
/// use std::process::ExitCode;
///
/// use bonsaidb::local::config::Builder;
/// # type Note = ();
///
/// fn main() -> ExitCode {
///     bonsaidb::cli::main_with::<Note>("notes", |configuration| {
///         Ok(configuration.keep_history(true))
///     })
/// }
/// ```
pub fn main_with<S: Schema>(
    name: &str,
    configure: impl Fn(ServerConfiguration) -> anyhow::Result<ServerConfiguration>
    + Send
    + Sync
    + 'static,
) -> ExitCode {
    let database = OwnDatabase {
        name: name.to_owned(),
        schema: S::schema_name(),
        register: StorageConfiguration::register_schema::<S>,
        open: |storage, name| storage.database::<S>(name).map(drop),
    };
    let program = Program {
        database: Some(database),
        configure: Box::new(configure),
        ..Program::new(format!("{name}.bonsaidb").into())
    };
    run(program, name)
}

/// The binary `bonsaidb`: `bonsaidb [FOLDER|ADDRESS|LOGIN] COMMAND`. The folder is `db.bonsaidb` unless it is named.
#[doc(hidden)]
#[must_use]
pub fn run_binary() -> ExitCode {
    run(Program::new("db.bonsaidb".into()), "bonsaidb")
}

fn run(program: Program, name: &str) -> ExitCode {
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

async fn execute(
    mut program: Program,
    name: &str,
    mut arguments: Vec<OsString>,
) -> anyhow::Result<()> {
    let command = || {
        let usage = format!("{name} [FOLDER|ADDRESS|LOGIN] <COMMAND>");
        Args::<Program>::command()
            .name(name.to_owned())
            .bin_name(name)
            .version(concat!("(BonsaiDb) ", env!("CARGO_PKG_VERSION")))
            .override_usage(usage)
    };
    // What comes before a command, and is none itself.
    let is_command = |text: &OsString| Command::<Program>::has_command(&text.to_string_lossy());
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
    let arguments =
        Args::<Program>::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let Some(target) = target else {
        return on_folder(arguments, program).await;
    };
    let text = target.to_string_lossy();
    if arguments.url.is_some() {
        return Err(Failure::new(
            USAGE,
            format!("the command is for `{text}`, and takes no `--url` as well"),
        )
        .into());
    }
    if text.contains("://") {
        let url = Url::parse(&text).with_context(|| format!("`{text}` is no address"))?;
        let url = Some(url);
        return at_url(Args { url, ..arguments }, program).await;
    }
    let folder = Path::new(&target);
    // A login may be called like any folder.
    if folder.is_dir() && (has_storage(folder) || logins::find(&text)?.is_none()) {
        program.folder = folder.to_owned();
        return on_folder(arguments, program).await;
    }
    let kept = logins::expect(&text)?;
    if arguments.username.is_some()
        || arguments.token_id.is_some()
        || arguments.pinned_certificate.is_some()
    {
        let text = format!(
            "the login `{text}` has its own token and certificate: name the address instead"
        );
        return Err(Failure::new(USAGE, text).into());
    }
    let certificate = kept.certificate.map(Certificate::from_der).transpose()?;
    let login = Login {
        username: None,
        token_id: Some(kept.token),
        secret: Some(kept.secret),
    };
    let target = Target::at(Url::parse(&kept.url)?, certificate)?;
    let done = match target.log_in(login).await {
        Ok(target) => arguments.command.execute_on(target, program).await,
        Err(error) => Err(error),
    };
    say_goodbye().await;
    done
}

/// Runs a command on the server whose address is among the arguments.
async fn at_url(arguments: Args<Program>, program: Program) -> anyhow::Result<()> {
    let done = arguments.execute(program).await;
    say_goodbye().await;
    done
}

/// Lets the tasks of dropped clients close their connections. By QUIC, a server does not notice that a process has ended.
async fn say_goodbye() {
    let (runtime, begin) = (tokio::runtime::Handle::current().metrics(), Instant::now());
    while runtime.num_alive_tasks() > 0 && begin.elapsed() < GOODBYE {
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Whether there is a storage in a folder.
fn has_storage(folder: &Path) -> bool {
    folder.join("storage-id").exists() || folder.join("_admin").exists()
}

/// Runs a command on the folder of the program: by the server that has it open, if there is one.
async fn on_folder(arguments: Args<Program>, mut program: Program) -> anyhow::Result<()> {
    program.creates_database = creates_database(&arguments.command);
    let running = match &arguments.url {
        Some(_) => return at_url(arguments, program).await,
        None if arguments.pinned_certificate.is_some() => {
            return Err(no_certificate_needed().into());
        }
        None if is_about_cluster(&arguments.command) => None,
        None => Target::running_on(&program.folder),
    };
    let Some(running) = running else {
        let only_reads = match &arguments.command {
            Command::Documents(command) => command.only_reads() && !command.is_shell(),
            Command::Server(cli::Command::Storage(command)) => command.only_reads(),
            _ => false,
        };
        let is_for_nodes = match &arguments.command {
            Command::Server(cli::Command::Serve(_)) => true,
            command => only_reads || is_about_cluster(command),
        };
        if !is_for_nodes && is_node(&program.folder) {
            return on_stopped_node(arguments.command, program).await;
        }
        if only_reads && !has_storage(&program.folder) {
            let folder = &program.folder;
            let text = format!(
                "there is no storage {}: `add` and `import` make it",
                folder.display()
            );
            return Err(Failure::new(NOT_FOUND, text).into());
        }
        program.memory_only = !has_storage(&program.folder)
            && matches!(
                arguments.command,
                Command::Server(cli::Command::Storage(StorageCommand::Backups(
                    BackupsCommand::List { .. } | BackupsCommand::Verify { .. }
                )))
            );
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

/// When the database of the program is created before a command.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Creation {
    Never,
    /// Unless the storage has a database of its schema, under whatever name.
    IfNoneFits,
    IfMissing,
}

/// Commands that read create no database. Nor do those that lead up to a restore: into an existing database that is one transaction,
/// which limits its size.
const fn creates_database(command: &Command<Program>) -> Creation {
    match command {
        Command::Server(
            cli::Command::Serve(_)
            | cli::Command::Storage(StorageCommand::Backups(BackupsCommand::Add { .. })),
        ) => Creation::IfMissing,
        Command::Documents(command) if command.needs_database() => Creation::IfNoneFits,
        _ => Creation::Never,
    }
}

/// Runs or refuses a command that would open the folder of a cluster node for writing.
async fn on_stopped_node(command: Command<Program>, mut program: Program) -> anyhow::Result<()> {
    match command {
        // A running server does not take this command, so the node runs for its duration.
        Command::Server(cli::Command::Certificate(command)) if cfg!(feature = "cluster") => {
            eprintln!("Starting this node for the command. The cluster needs a leader.");
            let server = program.open_server().await?;
            let done = command.execute(&server).await.map_err(inner);
            server.close().await?;
            done
        }
        Command::Server(cli::Command::Storage(StorageCommand::Backups(_))) => {
            anyhow::bail!("this storage is part of a cluster. {BACKUPS_ADVICE}")
        }
        _ => Err(is_not_served(&program.folder).into()),
    }
}

/// Whether the process that has the folder open takes the command otherwise.
#[cfg_attr(not(all(feature = "cluster", unix)), allow(unused_variables))]
const fn is_about_cluster(command: &Command<Program>) -> bool {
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
        "the storage {} is part of a cluster, and its server is off or waits for the others: start it by `serve`, or see `cluster status`. If it runs with `vault_key_storage`, pass `--url` and log in",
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

/// It has no type parameter, so the server and the commands are compiled here, and not with each build of a program.
struct Program {
    folder: PathBuf,
    /// None for the binary, which knows no schema.
    database: Option<OwnDatabase>,
    creates_database: Creation,
    /// Set for a command that reads backups alone, where there is no storage.
    memory_only: bool,
    configure: Box<Configure>,
}

type Configure = dyn Fn(ServerConfiguration) -> anyhow::Result<ServerConfiguration> + Send + Sync;

struct OwnDatabase {
    name: String,
    schema: SchemaName,
    register: fn(&mut StorageConfiguration) -> Result<(), bonsaidb_local::Error>,
    /// Fails if the database exists with another schema.
    open: fn(&Storage, &str) -> Result<(), bonsaidb_core::Error>,
}

impl Program {
    fn new(folder: PathBuf) -> Self {
        Self {
            folder,
            database: None,
            creates_database: Creation::IfMissing,
            memory_only: false,
            configure: Box::new(anyhow::Ok::<ServerConfiguration>),
        }
    }

    async fn create_database(&self, storage: &AsyncStorage) -> anyhow::Result<()> {
        let Some(OwnDatabase {
            name, schema, open, ..
        }) = &self.database
        else {
            return Ok(());
        };
        let is_needed = match self.creates_database {
            Creation::Never => false,
            Creation::IfNoneFits => !storage
                .list_databases()
                .await?
                .iter()
                .any(|database| database.schema == *schema),
            Creation::IfMissing => true,
        };
        if is_needed {
            storage
                .create_database_with_schema(name, schema.clone(), true)
                .await?;
            open(storage.as_blocking(), name)?;
        }
        Ok(())
    }
}

#[async_trait]
impl CommandLine for Program {
    type Backend = NoBackend;
    type Subcommand = NoSubcommand;

    async fn open_server(&mut self) -> anyhow::Result<CustomServer> {
        let configuration = self.configuration().await?;
        let server = CustomServer::open(configuration).await.map_err(inner)?;
        self.create_database(&server).await?;
        Ok(server)
    }

    async fn open_storage(&mut self, only_reads: bool) -> anyhow::Result<AsyncStorage> {
        let (folder, is_node) = (self.folder.clone(), is_node(&self.folder));
        if !only_reads {
            return Ok((*self.open_server().await?).clone());
        }
        // With its schema, a read may update views. What a node of a cluster has is read as it is.
        if self.database.is_some() && !is_node {
            match AsyncStorage::open(self.configuration().await?.into_storage()?).await {
                Ok(storage) => {
                    self.create_database(&storage).await?;
                    return Ok(storage);
                }
                Err(error) if error.folder_in_use().is_some() => return Err(error.into()),
                // The disk may be full or read-only. Any other error comes again.
                Err(_) => {}
            }
        }
        anyhow::ensure!(folder.is_dir(), "there is no folder {}", folder.display());
        let configuration = self.configuration().await?.storage.read_only();
        let opened = AsyncStorage::open(configuration).await;
        opened.map_err(|error| match error.folder_in_use() {
            Some(_) if is_node => is_not_served(&folder).into(),
            _ => inner::<std::convert::Infallible>(error.into()),
        })
    }

    async fn configuration(&mut self) -> anyhow::Result<ServerConfiguration> {
        let mut configuration =
            ServerConfiguration::new(&self.folder).default_permissions(strangers());
        if let Some(database) = &self.database {
            (database.register)(&mut configuration.storage)?;
        }
        let mut configuration = (self.configure)(configuration)?;
        configuration.storage.memory_only |= self.memory_only;
        anyhow::ensure!(
            configuration.storage.path.as_ref() == Some(&self.folder),
            "the configuration of `main_with` must keep its path: name the folder before the command"
        );
        Ok(configuration)
    }

    async fn execute(
        &mut self,
        command: NoSubcommand,
        _: AnyServerConnection<NoBackend>,
    ) -> anyhow::Result<()> {
        match command {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_program_configures_everything_but_its_folder() {
        let folder = tempfile::tempdir().unwrap();
        let mut program = Program::new(folder.path().to_owned());
        program.configure = Box::new(|usual: ServerConfiguration| Ok(usual.server_name("notes")));
        assert_eq!(program.configuration().await.unwrap().server_name, "notes");

        program.configure = Box::new(|usual: ServerConfiguration| Ok(usual.path("elsewhere")));
        let error = program.configuration().await.unwrap_err();
        assert!(error.to_string().contains("keep its path"), "{error}");
    }
}
