//! BonsaiDb through one blocking client, which all threads share. It reaches a server in this process by QUIC on loopback.

use std::net::UdpSocket;
use std::path::Path;
use std::time::Duration;

use bonsaidb::client::BlockingClient;
use bonsaidb::client::url::Url;
use bonsaidb::core::connection::{AsyncStorageConnection, StorageConnection};
use bonsaidb::local::config::Builder;
use bonsaidb::server::{BonsaiListenConfig, DefaultPermissions, Server, ServerConfiguration};
use tokio::runtime::Runtime;

use crate::Result;
use crate::bonsai::Bonsai;
use crate::engine::Engine;
use crate::schema::Tpcc;

/// The name that `Database::open` gives its database.
const DATABASE: &str = "default";

pub fn open(folder: &Path) -> Result<Box<dyn Engine>> {
    let runtime = Runtime::new()?;
    let configuration = ServerConfiguration::new(folder)
        .server_name("localhost")
        .default_permissions(DefaultPermissions::AllowAll)
        .with_schema::<Tpcc>()?;
    let server = runtime.block_on(Server::open(configuration))?;
    runtime.block_on(server.install_self_signed_certificate(true))?;
    let chain = runtime.block_on(server.certificate_chain())?;
    drop(runtime.block_on(server.create_database::<Tpcc>(DATABASE, true))?);

    let address = UdpSocket::bind("127.0.0.1:0")?.local_addr()?;
    let mut listen = BonsaiListenConfig::default();
    listen.address = address;
    let listener = server.clone();
    let listening = runtime.spawn(async move { listener.listen_on(listen).await });
    std::thread::sleep(Duration::from_millis(200));

    let url = Url::parse(&format!("bonsaidb://localhost:{}", address.port()))?;
    let client = BlockingClient::build(url)
        .with_certificate(chain.into_end_entity_certificate())
        .build()?;
    Ok(Box::new(Bonsai {
        database: client.database::<Tpcc>(DATABASE)?,
        shut_down: Box::new(move || {
            runtime.block_on(server.shutdown(None))?;
            runtime.block_on(listening)??;
            drop(server);
            drop(runtime); // This waits until the storage is closed.
            Ok(())
        }),
    }))
}
