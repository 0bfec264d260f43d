//! The three ways in which two programs with different types share a database: a server and its client, two nodes, and one folder.

use std::net::TcpStream;
use std::time::{Duration, Instant};

use bonsaidb::client::{BlockingClient, BlockingRemoteDatabase};
use bonsaidb::core::Error;
use bonsaidb::core::connection::{
    AsyncStorageConnection, IdentityReference, ReadLevel, StorageConnection,
};
use bonsaidb::core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb::core::permissions::{ActionName, Permissions, Statement};
use bonsaidb::core::schema::Schema;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use bonsaidb::local::{Database, Storage};
use bonsaidb::server::cluster::{Mode, Node, PlacementPolicy};
use bonsaidb::server::{Server, ServerConfiguration};
use bonsaidb_testkit::ports::free_address;
use tempfile::TempDir;
use tokio::runtime::Runtime;

/// A server with one database.
pub struct Served {
    url: String,
    _runtime: Runtime,
    _folder: TempDir,
}

impl Served {
    pub fn with<S: Schema>() -> Self {
        Self::with_shards::<S>(1)
    }

    pub fn with_shards<S: Schema>(shards: u16) -> Self {
        Self::start::<S>(shards, Permissions::allow_all())
    }

    /// Returns a server whose clients do not bypass access rules.
    pub fn with_rules<S: Schema>(shards: u16) -> Self {
        let statement = Statement::for_any()
            .allowing(&ActionName(vec!["Database".into()]))
            .allowing(&BonsaiAction::Server(ServerAction::Connect))
            .allowing(&BonsaiAction::Server(ServerAction::CreateUser))
            .allowing(&BonsaiAction::Server(ServerAction::AssumeIdentity));
        Self::start::<S>(shards, vec![statement].into())
    }

    fn start<S: Schema>(shards: u16, permissions: Permissions) -> Self {
        let (runtime, folder) = (Runtime::new().unwrap(), tempfile::tempdir().unwrap());
        let configuration = ServerConfiguration::new(folder.path())
            .default_permissions(permissions.clone())
            .authenticated_permissions(permissions)
            .with_schema::<S>();
        let server = runtime.block_on(async {
            let server = Server::open(configuration.unwrap()).await.unwrap();
            let created = server.create_sharded_database::<S>("work", shards, true);
            created.await.unwrap();
            server
        });
        let address = free_address();
        runtime.spawn(async move { server.listen_for_websockets_on(address, false).await });
        wait(|| TcpStream::connect(address));
        Self {
            url: format!("ws://{address}"),
            _runtime: runtime,
            _folder: folder,
        }
    }

    pub fn connect(&self) -> BlockingClient {
        BlockingClient::new(self.url.parse().unwrap()).unwrap()
    }

    /// Creates a user, and returns its id and its connection.
    pub fn user(&self, name: &str) -> (u64, BlockingClient) {
        let client = self.connect();
        let id = client.create_user(name).unwrap();
        let user = client.assume_identity(IdentityReference::user(id).unwrap());
        (id, user.unwrap())
    }

    /// Returns a new connection of a program that has the types `S`.
    pub fn client<S: Schema>(&self) -> BlockingRemoteDatabase {
        self.connect().database::<S>("work").unwrap()
    }
}

/// Two nodes, and the handle of each for one database.
pub struct Nodes {
    pub leader: Database,
    pub follower: Database,
    members: [Node; 2],
    runtime: Runtime,
    _folders: [TempDir; 2],
}

impl Nodes {
    pub fn with<Leader: Schema, Follower: Schema>() -> Self {
        let runtime = Runtime::new().unwrap();
        let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [first, second] = folders.each_ref().map(StorageConfiguration::new);
        let first = Storage::open(first.with_schema::<Leader>().unwrap()).unwrap();
        let second = Storage::open(second.with_schema::<Follower>().unwrap()).unwrap();
        let [address, other] = [(); 2].map(|()| free_address().to_string());
        let host = runtime.block_on(Node::bootstrap(&first, &address)).unwrap();
        runtime.block_on(host.set_mode(Mode::Leader)).unwrap();
        let leader = first.create_database::<Leader>("work", false).unwrap();
        let invitation = host.invite().unwrap();
        let guest = runtime.block_on(Node::join(&second, &other, &address, &invitation));
        runtime.block_on(host.wait_converged()).unwrap();
        let follower = wait(|| second.database::<Follower>("work"));
        Self {
            leader,
            follower: follower.with_read_level(ReadLevel::Current),
            members: [host, guest.unwrap()],
            runtime,
            _folders: folders,
        }
    }

    /// Makes the follower forward its reads too.
    pub fn remove_replica(&self) {
        let leader = &self.members[0];
        let policy = PlacementPolicy::default().with_nodes([leader.id()]);
        self.runtime.block_on(leader.place("work", policy)).unwrap();
        self.runtime.block_on(leader.wait_converged()).unwrap();
    }
}

/// Opens the folder of an embedded program with the types `S`.
pub fn open<S: Schema>(folder: &TempDir) -> Database {
    Database::open::<S>(StorageConfiguration::new(folder)).unwrap()
}

/// Asserts that a request was refused, with a message that has this text.
#[track_caller]
pub fn refused<T, E: Into<Error>>(text: &str, result: Result<T, E>) {
    match result.map(drop).map_err(Into::into) {
        Err(Error::NewerDocument(newer)) => assert!(newer.to_string().contains(text), "{newer}"),
        other => panic!("{other:?}"),
    }
}

#[track_caller]
fn wait<T, E: std::fmt::Debug>(mut attempt: impl FnMut() -> Result<T, E>) -> T {
    let started = Instant::now();
    loop {
        match attempt() {
            Ok(found) => return found,
            Err(error) => assert!(started.elapsed() < Duration::from_secs(60), "{error:?}"),
        }
        std::thread::sleep(Duration::from_millis(10));
    }
}
