//! Regression: a command failed while its server was stopping, instead of waiting for the folder.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bonsaidb::AnyServerConnection;
use bonsaidb::cli::{Args, Command, CommandLine};
use bonsaidb::core::async_trait::async_trait;
use bonsaidb::local::config::Builder;
use bonsaidb::server::cli::serve::Serve;
use bonsaidb::server::internal::{AnyTcpService, Extension, Task, admits_clients};
use bonsaidb::server::{NoBackend, Server, ServerConfiguration, cli};
use clap::Parser;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

#[derive(Debug, clap::Subcommand)]
enum Commands {
    Own,
}

struct Program(PathBuf);

#[async_trait]
impl CommandLine for Program {
    type Backend = NoBackend;
    type Subcommand = Commands;

    async fn configuration(&mut self) -> anyhow::Result<ServerConfiguration> {
        Ok(ServerConfiguration::new(&self.0))
    }

    async fn execute(
        &mut self,
        _: Commands,
        connection: AnyServerConnection<NoBackend>,
    ) -> anyhow::Result<()> {
        assert!(matches!(connection, AnyServerConnection::Local(_)));
        Ok(())
    }
}

/// A program whose server stops just after a command has found it.
struct Unlucky(Program, Option<(Server, JoinHandle<()>)>);

#[async_trait]
impl CommandLine for Unlucky {
    type Backend = NoBackend;
    type Subcommand = Commands;

    async fn open_server(&mut self) -> anyhow::Result<Server> {
        let opened = self.0.open_server().await;
        if let Some((server, serving)) = self.1.take() {
            assert!(opened.is_err());
            server.shutdown(None).await?;
            serving.await?;
        }
        opened
    }

    async fn configuration(&mut self) -> anyhow::Result<ServerConfiguration> {
        self.0.configuration().await
    }

    async fn execute(
        &mut self,
        command: Commands,
        connection: AnyServerConnection<NoBackend>,
    ) -> anyhow::Result<()> {
        self.0.execute(command, connection).await
    }
}

/// Runs a test in a process of its own, since `serve` installs a logger and signal handlers.
fn isolated(test: impl Future<Output = ()>) {
    bonsaidb_testkit::process::isolated(|| tokio::runtime::Runtime::new().unwrap().block_on(test));
}

fn serve_command() -> Serve {
    let line = "program serve -l 127.0.0.1:0 --http 127.0.0.1:0";
    match Args::<Program>::parse_from(line.split(' ')).command {
        Command::Server(cli::Command::Serve(command)) => command,
        _ => panic!("another command"),
    }
}

async fn serve(folder: &Path) -> (Server, JoinHandle<()>) {
    let server = Server::open(ServerConfiguration::new(folder))
        .await
        .unwrap();
    let (command, handle) = (serve_command(), server.clone());
    let serving = tokio::spawn(async move { command.execute(&handle).await.unwrap() });
    while !admits_clients(folder).await {
        assert!(!serving.is_finished());
        sleep(Duration::from_millis(10)).await;
    }
    (server, serving)
}

#[test]
fn a_command_opens_the_folder_if_its_server_has_stopped() {
    isolated(async {
        let folder = tempfile::tempdir().unwrap();
        for command in ["program own", "program admin user create ada"] {
            let program = Unlucky(
                Program(folder.path().to_owned()),
                Some(serve(folder.path()).await),
            );
            program.run_from(command.split(' ')).await.unwrap();
        }
    });
}

#[test]
fn the_wait_for_the_lock_begins_when_clients_have_finished() {
    isolated(async {
        let folder = tempfile::tempdir().unwrap();
        let (server, serving) = serve(folder.path()).await;
        let shutdown = &server.state().shutdown;
        let slow_client = shutdown.track_connection();
        let probe = async {
            shutdown.begun().await;
            let mut probe = Box::pin(admits_clients(folder.path()));
            assert!(
                timeout(Duration::from_millis(200), &mut probe)
                    .await
                    .is_err()
            );
            drop(slow_client);
            assert!(!probe.await);
        };
        tokio::join!(server.shutdown(Some(Duration::from_secs(100))), probe)
            .0
            .unwrap();
        serving.await.unwrap();
    });
}

/// Begins a shutdown after the control socket has opened, and before the listeners start.
#[derive(Debug)]
struct EarlyShutdown;

#[async_trait]
impl Extension for EarlyShutdown {
    async fn start(
        &self,
        _: &Serve,
        server: &Server,
    ) -> Result<(Arc<dyn AnyTcpService>, Task), bonsaidb::server::Error> {
        let handle = server.clone();
        tokio::spawn(async move { handle.shutdown(None).await });
        server.state().shutdown.begun().await;
        Ok((Arc::new(()), Box::pin(async { Ok(()) })))
    }
}

/// Regression: `serve` failed with "cannot listen any more".
#[test]
fn a_shutdown_during_the_start_is_no_error() {
    isolated(async {
        let folder = tempfile::tempdir().unwrap();
        let server = Server::open(ServerConfiguration::new(folder.path()))
            .await
            .unwrap();
        let mut command = serve_command();
        command.extension = Some(Arc::new(EarlyShutdown));
        command.execute(&server).await.unwrap();
        assert!(!admits_clients(folder.path()).await);
        assert!(command.execute(&server).await.is_err());
    });
}
