//! Tests of a `CommandLine` with custom commands.

use std::sync::{Arc, Mutex};

use bonsaidb::AnyServerConnection;
use bonsaidb::cli::CommandLine;
use bonsaidb::core::connection::HasSession;
use bonsaidb::server::CustomServer;

use super::*;

#[derive(Debug, clap::Subcommand)]
enum Commands {
    /// Create a user, and tell who does it
    CreateUser { name: String },
}

/// A program that records the kind of server and the user of its command.
#[derive(Clone, Debug)]
struct Program {
    configuration: ServerConfiguration,
    seen: Arc<Mutex<Vec<(bool, bool)>>>,
}

#[async_trait]
impl CommandLine for Program {
    type Backend = NoBackend;
    type Subcommand = Commands;

    async fn configuration(&mut self) -> anyhow::Result<ServerConfiguration> {
        Ok(self.configuration.clone())
    }

    async fn execute(
        &mut self,
        Commands::CreateUser { name }: Commands,
        connection: AnyServerConnection<NoBackend>,
    ) -> anyhow::Result<()> {
        connection.create_user(&name).await?;
        let is_here = matches!(connection, AnyServerConnection::Local(_));
        let has_login = connection
            .session()
            .is_some_and(|session| session.id.is_some());
        self.seen.lock().unwrap().push((is_here, has_login));
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn custom_commands_work_locally_and_remotely() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = ServerConfiguration::new(folder.path())
        .server_name("localhost")
        .default_permissions(Permissions::allow_all());
    let seen = Arc::new(Mutex::new(Vec::new()));
    let program = Program {
        configuration: configuration.clone(),
        seen: Arc::clone(&seen),
    };
    let create = ["program", "create-user", "ada"];
    program.clone().run_from(create).await.unwrap();

    let server = CustomServer::open(configuration).await.unwrap();
    server.install_self_signed_certificate(false).await.unwrap();
    let port = bonsaidb_testkit::ports::free_address().port();
    let listening = server.clone();
    let listening = tokio::spawn(async move { listening.listen_on(port).await });
    let certificate = server.pinned_certificate_path();
    let url = format!("bonsaidb://localhost:{port}");
    let certificate = certificate.to_str().unwrap();
    let create = [
        "program",
        "--url",
        &url,
        "-c",
        certificate,
        "create-user",
        "ben",
    ];
    program.clone().run_from(create).await.unwrap();
    assert_eq!(*seen.lock().unwrap(), [(true, false), (false, false)]);
    // The first user exists, so both commands reached the same storage.
    let create = [
        "program",
        "--url",
        &url,
        "-c",
        certificate,
        "create-user",
        "ada",
    ];
    assert!(program.run_from(create).await.is_err());
    server.shutdown(None).await.unwrap();
    listening.await.unwrap().unwrap();
}
