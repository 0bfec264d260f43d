//! The execution of one parsed command: it connects to the server that `--url` names, or opens the application's data
//! directory, and runs the command there.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use bonsaidb_client::AsyncClient;
use bonsaidb_client::fabruic::Certificate;
use bonsaidb_client::url::Url;
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::internal::boxed;
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::config::StorageConfiguration;
use bonsaidb_local::internal::vfs::{DATA_FILE, DiskFolder, Folder};
use bonsaidb_server::Server;
use bonsaidb_server::internal::HOSTED;

use crate::backups::BackupCommand;
use crate::command::Command;
use crate::failure::{USAGE, failure, unwrap_backend};
use crate::output::Output;
use crate::schema::{Action, SchemaCommand};
use crate::serve::ServeCommand;
use crate::shell;
use crate::target::{Address, Login, Target};

/// The application, without its type parameters. Commands are therefore compiled here, and not in each of its builds.
#[async_trait]
pub trait Application: Send {
    /// Opens the server.
    async fn open_server(&mut self) -> Result<Server>;
    /// Opens the storage, which may be read-only for a command that `only_reads`.
    async fn open_storage(&mut self, only_reads: bool) -> Result<AsyncStorage>;
    /// Returns the configuration without opening anything.
    async fn storage_configuration(&mut self) -> Result<StorageConfiguration>;
    /// Returns all arguments and commands, for shell completions.
    fn parser(&self) -> clap::Command;
}

/// The server and the credentials that the global options select.
#[derive(Debug)]
pub struct Invocation {
    /// `None` selects the application's storage.
    pub(crate) address: Option<Address>,
    /// The credentials.
    pub login: Login,
}

impl Invocation {
    /// # Errors
    ///
    /// Fails for a certificate without a URL, and for a malformed token in the environment.
    pub fn new(
        url: Option<Url>,
        certificate: Option<Certificate>,
        username: Option<String>,
        token_id: Option<u64>,
    ) -> Result<Self> {
        #[cfg(feature = "keystorage-s3")]
        bonsaidb_local::internal::DynLocation::support_s3(|bucket, prefix| {
            bonsaidb_local::internal::DynLocation::new(
                bonsaidb_keystorage_s3::S3BackupLocation::new(bucket).path(prefix),
            )
        });
        let mut login = Login {
            username,
            token_id,
            secret: None,
        };
        if url.is_some() {
            login = login.or_from_environment()?;
        } else if certificate.is_some() {
            return Err(certificate_without_url());
        }
        let address = url.map(|url| Address::Url { url, certificate });
        Ok(Self { address, login })
    }

    /// Connects and logs in, if a server was selected.
    ///
    /// # Errors
    ///
    /// Fails if the server is unreachable or refuses the login.
    #[boxed]
    pub async fn connect(&self) -> Result<Option<AsyncClient>> {
        let Some(address) = &self.address else {
            return Ok(None);
        };
        address.connect(&self.login).await.map(Some)
    }

    /// Connects to the server that has the application's storage open, after opening it has failed with `error`.
    /// Returns `None` if that server has stopped since: the caller opens the storage again.
    ///
    /// # Errors
    ///
    /// `error` if there is no such server, and those of [`connect`](Self::connect).
    #[boxed]
    pub async fn connect_after(&self, error: anyhow::Error) -> Result<Option<AsyncClient>> {
        match find_server(error).await? {
            Some(address) => address.connect(&self.login).await.map(Some),
            None => Ok(None),
        }
    }

    /// Runs a command. If a server has the application's storage open, that server runs it.
    ///
    /// # Errors
    ///
    /// Those of opening, connecting, logging in and the command.
    #[boxed]
    pub async fn run(self, command: Command, application: &mut dyn Application) -> Result<()> {
        if let Command::Documents(command) = &command
            && let Some(shell) = command.completions()
        {
            return print_completions(*shell, application.parser());
        }
        if let Command::Schema(SchemaCommand {
            action: Some(Action::Check(check)),
            ..
        }) = command
        {
            let configuration = application.storage_configuration().await?;
            return check.run(self.address, &self.login, configuration).await;
        }
        if let Some(address) = self.address {
            return run_on(Target::connect(address, &self.login).await?, command).await;
        }
        let error = match command {
            Command::Documents(_)
            | Command::EndUsers(_)
            | Command::Backup(BackupCommand::Path { .. })
            | Command::Restore(_)
            | Command::Admin(_)
            | Command::Schema(_) => match application.open_storage(command.only_reads()).await {
                Ok(storage) => {
                    return run_on(Target::Local(self.login.apply(storage).await?), command).await;
                }
                Err(error) => error,
            },
            _ if self.login.is_given() => {
                let text = "this command runs as the owner of the folder, and takes no \
                            `--username` or `--token`";
                return Err(failure(USAGE, text));
            }
            #[cfg(feature = "cluster")]
            Command::Cluster(command) => {
                let configuration = application.storage_configuration().await?;
                return Ok(command.execute(configuration).await?);
            }
            Command::Backup(ref backup) => {
                let only_reads = matches!(
                    backup,
                    BackupCommand::List { .. } | BackupCommand::Verify { .. }
                );
                match application.open_storage(only_reads).await {
                    Ok(storage) => return run_on(Target::Local(storage), command).await,
                    Err(error) => error,
                }
            }
            _ => {
                let opened = match &command {
                    Command::Serve(ServeCommand(serve)) => {
                        serve.open(application.open_server()).await
                    }
                    _ => application.open_server().await,
                };
                match opened {
                    Ok(server) => return run_on_server(server, command).await,
                    Err(error) => error,
                }
            }
        };
        if folder_in_use(&error).is_none() {
            // A server does not open if its own database is lost or damaged, so the plain storage deletes that.
            let restores = matches!(
                error.downcast_ref(),
                Some(bonsaidb_core::Error::Storage { .. })
            ) && replaces_lost_hosted(
                &command,
                application.storage_configuration().await?.path,
            );
            if restores
                || matches!(&command, Command::Documents(command) if command.deletes(HOSTED))
            {
                let storage =
                    AsyncStorage::open(application.storage_configuration().await?).await?;
                let storage = self.login.apply(storage).await?;
                storage.delete_database(HOSTED).await?;
                if restores {
                    storage.close().await?;
                    run_on_server(application.open_server().await?, command).await?;
                }
                return Ok(());
            }
        }
        match find_server(error).await? {
            Some(address) => run_on(Target::connect(address, &self.login).await?, command).await,
            None => self.run(command, application).await,
        }
    }
}

/// The reason that a folder was not opened, and its lock not awaited.
#[derive(Debug)]
struct ServedFolder(PathBuf);

impl std::fmt::Display for ServedFolder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "a running server has {} open", self.0.display())
    }
}

/// Checks that no server takes commands for a storage. It would not release its lock, and executes the command instead.
///
/// # Errors
///
/// The error that leads an [`Invocation`] to that server.
pub async fn check_not_served(storage: &StorageConfiguration) -> Result<()> {
    match &storage.path {
        Some(folder) if !storage.memory_only && Address::of_folder(folder).await.is_some() => {
            Err(anyhow::Error::msg(ServedFolder(folder.clone())))
        }
        _ => Ok(()),
    }
}

/// Returns the server that has caused this error of opening a folder, or `None` if it has stopped since.
async fn find_server(error: anyhow::Error) -> Result<Option<Address>> {
    let Some(folder) = folder_in_use(&error) else {
        return Err(error);
    };
    match Address::of_folder(folder).await {
        None if !error.is::<ServedFolder>() => Err(error),
        address => Ok(address),
    }
}

/// Whether the file of the server's own database is lost, and `command` replaces it from a backup.
fn replaces_lost_hosted(command: &Command, folder: Option<PathBuf>) -> bool {
    let Command::Backup(BackupCommand::Restore {
        only,
        name: None,
        replace: true,
        ..
    }) = command
    else {
        return false;
    };
    let is_lost = |folder: PathBuf| {
        matches!(
            DiskFolder::new(folder.join(HOSTED)).exists(DATA_FILE),
            Ok(false)
        )
    };
    only.as_ref().is_none_or(|only| only == HOSTED) && folder.is_some_and(is_lost)
}

fn folder_in_use(error: &anyhow::Error) -> Option<&Path> {
    if let Some(ServedFolder(folder)) = error.downcast_ref() {
        return Some(folder);
    }
    error
        .downcast_ref()
        .and_then(bonsaidb_local::Error::folder_in_use)
}

async fn run_on(target: Target, command: Command) -> Result<()> {
    let result = match command {
        Command::Documents(command) if command.is_shell() => {
            shell::run(&target, command.settings).await
        }
        command => command.execute(&target).await,
    };
    target.close().await?;
    result
}

async fn run_on_server(server: Server, command: Command) -> Result<()> {
    // The application may keep using its server after another command.
    let must_close = matches!(command, Command::Serve(_)) || server.state().node_id().is_some();
    let result = match command {
        Command::Serve(ServeCommand(serve)) => serve.execute(&server).await.map_err(unwrap_backend),
        Command::Certificate(command) => command.execute(&server).await.map_err(unwrap_backend),
        command => command.execute(&Target::Local((*server).clone())).await,
    };
    if !must_close {
        return result;
    }
    // Dropping the server would hide write errors.
    result.and(server.close().await.map_err(Into::into))
}

fn print_completions(shell: clap_complete::Shell, mut parser: clap::Command) -> Result<()> {
    let program = PathBuf::from(std::env::args_os().next().unwrap_or_default());
    let name = program.file_stem().unwrap_or_default().to_string_lossy();
    let mut text = Vec::new();
    clap_complete::generate(shell, &mut parser, name, &mut text);
    let output = Output::new(true);
    output.print_lines(&text);
    output.finish()
}

/// Reads the DER file of `--pinned-certificate`, if there is one.
///
/// # Errors
///
/// Fails if the file is unreadable or is not a certificate.
pub fn read_certificate(path: Option<&Path>) -> Result<Option<Certificate>> {
    let Some(path) = path else { return Ok(None) };
    let bytes = std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    let certificate = Certificate::from_der(bytes).map(Some);
    certificate.with_context(|| format!("{} is not a certificate", path.display()))
}

pub(crate) fn certificate_without_url() -> anyhow::Error {
    failure(
        USAGE,
        "`--pinned-certificate` is for a server that is named by its address",
    )
}
