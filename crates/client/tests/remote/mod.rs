//! A test fixture: a server and its clients in one process, over each transport.

use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_client::internal::{Connect, Stream};
use bonsaidb_client::url::Url;
use bonsaidb_client::{AsyncClient, AsyncRemoteDatabase, Builder, Error};
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb_core::schema::Schema;
use bonsaidb_local::argon2::ParamsBuilder;
use bonsaidb_local::config::{ArgonParams, Builder as _};
use bonsaidb_server::{Server, ServerConfiguration, Transport};
use bonsaidb_testkit::ports::free_address;
use bonsaidb_testkit::suite::{AsyncFixture, Registry, Schemas};
use tempfile::TempDir;

/// A transport between a client and a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TestTransport {
    /// A pipe in memory.
    Pipe,
    Quic,
    WebSocket,
    Socket,
}

impl TestTransport {
    /// The usual transport within one machine. Windows has no Unix sockets.
    pub const LOCAL: Self = if cfg!(unix) {
        Self::Socket
    } else {
        Self::WebSocket
    };
}

#[derive(Debug)]
struct Pipe(Server);

#[async_trait]
impl Connect for Pipe {
    async fn connect(&self) -> Result<Box<dyn Stream>, Error> {
        let (near, far) = tokio::io::duplex(10_000);
        let server = self.0.clone();
        let address = (Ipv4Addr::LOCALHOST, 0).into();
        tokio::spawn(async move { server.serve(far, address, Transport::Bonsai).await });
        Ok(Box::new(near))
    }
}

/// Starts a listener on `server`, and returns a client builder for it.
pub async fn start_listener(
    server: &Server,
    transport: TestTransport,
) -> Builder<bonsaidb_client::Async> {
    let listening = server.clone();
    match transport {
        TestTransport::Pipe => Builder::over(Arc::new(Pipe(server.clone()))),
        TestTransport::Quic => {
            let address = free_address();
            if server.certificate_chain().await.is_err() {
                server.install_self_signed_certificate(false).await.unwrap();
            }
            let chain = server.certificate_chain().await.unwrap();
            tokio::spawn(async move { listening.listen_on(address).await.unwrap() });
            let url = Url::parse(&format!("bonsaidb://{address}")).unwrap();
            AsyncClient::build(url).with_certificate(chain.into_end_entity_certificate())
        }
        TestTransport::WebSocket => {
            let address = free_address();
            let listen = async move {
                let listening = listening.listen_for_websockets_on(address, false);
                listening.await.unwrap();
            };
            tokio::spawn(listen);
            while tokio::net::TcpStream::connect(address).await.is_err() {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            AsyncClient::build(Url::parse(&format!("ws://{address}/path")).unwrap())
        }
        TestTransport::Socket => {
            let address = free_address();
            let path = std::env::temp_dir().join(format!("bonsaidb-{address}.socket"));
            let url = format!("bonsaidb+unix://{}", path.display());
            let _ = std::fs::remove_file(&path); // of a former process with the same port
            let socket = path.clone();
            tokio::spawn(async move {
                let listening = listening.listen_on_socket(socket, 0o600);
                listening.await.unwrap();
            });
            while !path.exists() {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            AsyncClient::build(Url::parse(&url).unwrap())
        }
    }
}

/// A configuration that lets everybody do everything and hashes passwords quickly.
pub fn permissive_configuration(folder: &TempDir) -> ServerConfiguration {
    let mut configuration = ServerConfiguration::new(folder.path().join("server"))
        .default_permissions(Permissions::allow_all());
    let mut params = ParamsBuilder::new();
    params.m_cost(8).t_cost(1).p_cost(1);
    configuration.storage.argon.params = ArgonParams::Params(params);
    configuration
}

pub struct Remote {
    transport: TestTransport,
    folder: TempDir,
    server: Mutex<Option<Server>>,
}

impl Remote {
    pub fn by(transport: TestTransport) -> Self {
        Self {
            transport,
            folder: tempfile::tempdir().unwrap(),
            server: Mutex::default(),
        }
    }
}

#[async_trait]
impl AsyncFixture for Remote {
    type Storage = AsyncClient;
    type Database = AsyncRemoteDatabase;

    async fn open(&self, schemas: Schemas) -> AsyncClient {
        let configuration = permissive_configuration(&self.folder).memory_only();
        let Configuration(configuration) = schemas.register(Configuration(configuration));
        let server = Server::open(configuration).await.unwrap();
        *self.server.lock().unwrap() = Some(server.clone());
        start_listener(&server, self.transport)
            .await
            .build()
            .unwrap()
    }

    fn is_remote(&self) -> bool {
        true
    }

    async fn restricted(&self, _: &AsyncClient, permissions: Permissions) -> AsyncClient {
        let server = self.server.lock().unwrap().clone().unwrap();
        let connect = Statement::for_any().allowing(&BonsaiAction::Server(ServerAction::Connect));
        let permissions = Permissions::merged([&permissions, &Permissions::from(connect)]);
        let limited = server.with_effective_permissions(permissions).unwrap();
        start_listener(&limited, self.transport)
            .await
            .build()
            .unwrap()
    }
}

struct Configuration(ServerConfiguration);

impl Registry for Configuration {
    fn with<S: Schema>(self) -> Self {
        Self(self.0.with_schema::<S>().unwrap())
    }
}
