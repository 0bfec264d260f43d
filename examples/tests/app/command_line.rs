//! A regression test: the commands of a `CommandLine` failed with "storage-id is in use" while its server ran.

use std::time::Duration;

use bonsaidb::AnyServerConnection;
use bonsaidb::cli::CommandLine;
use bonsaidb::core::async_trait::async_trait;
use bonsaidb::prelude::*;
use bonsaidb::server::{NoBackend, Server, ServerConfiguration};

use super::node::Node;
use super::tracker::tracker;

#[derive(Debug, clap::Subcommand)]
enum Commands {
    Hire { name: String },
}

struct Program(ServerConfiguration);

#[async_trait]
impl CommandLine for Program {
    type Backend = NoBackend;
    type Subcommand = Commands;

    async fn configuration(&mut self) -> anyhow::Result<ServerConfiguration> {
        Ok(self.0.clone())
    }

    async fn open_server(&mut self) -> anyhow::Result<Server> {
        Ok(Server::open(self.0.clone()).await?)
    }

    async fn execute(
        &mut self,
        Commands::Hire { name }: Commands,
        connection: AnyServerConnection<NoBackend>,
    ) -> anyhow::Result<()> {
        connection.create_user(&name).await?;
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn custom_and_builtin_commands_work_while_it_serves() {
    let node = Node::serving(tracker);
    let folder = node.home.path().join("tracker.bonsaidb");
    for words in ["program hire ada", "program admin user create ben"] {
        let program = Program(ServerConfiguration::new(&folder).lock_wait(Duration::ZERO));
        program.run_from(words.split(' ')).await.unwrap();
    }
    let users = node.run("admin user list").unwrap();
    assert!(users.contains("ada") && users.contains("ben"), "{users}");
}
