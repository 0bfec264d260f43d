//! The blocking client API: storage, database and subscriber handles that wrap the async ones, and park the calling
//! thread.

use std::time::Duration;

use bonsaidb_core::api::Api;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection;
use bonsaidb_core::connection::{
    Authentication, HasSchema, HasSession, IdentityReference, Range, Session, StorageConnection,
};
use bonsaidb_core::internal::request::page::{AsyncPages, Page, Pages, Selection};
use bonsaidb_core::internal::request::{
    AsyncService, Request, Response, Service, StorageRequest, block_on,
};
use bonsaidb_core::internal::typed::handle::{
    AsyncDatabaseHandle, AsyncPubSubHandle, AsyncStorageHandle, DatabaseHandle, PubSubHandle,
    StorageHandle,
};
use bonsaidb_core::pubsub::{AsyncSubscriber, Receiver, Subscriber};
use bonsaidb_core::schema::{CollectionName, Schema, SchemaSummary, Schematic};
use bonsaidb_core::{Error, Result};

use crate::api::call;

use crate::{ApiError, AsyncClient, AsyncRemoteDatabase, AsyncRemoteSubscriber};

/// A storage on a server, for blocking programs. See [`AsyncClient`].
///
/// Its methods can be called anywhere, but in an async task they block a thread of the runtime.
///
/// ```no_run
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use bonsaidb_client::BlockingClient;
/// use bonsaidb_client::url::Url;
/// use bonsaidb_core::connection::StorageConnection;
///
/// let client = BlockingClient::new(Url::parse("bonsaidb://db.example.com")?)?;
/// for database in client.list_databases()? {
///     println!("{}", database.name);
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct BlockingClient(AsyncClient);

/// A database on a server, for blocking programs.
#[derive(Clone, Debug)]
pub struct BlockingRemoteDatabase(AsyncRemoteDatabase);

/// A subscriber of a database on a server. Dropping it ends its subscriptions.
#[derive(Debug)]
pub struct BlockingRemoteSubscriber(AsyncRemoteSubscriber);

struct BlockingPages(Box<dyn AsyncPages>);

impl Pages for BlockingPages {
    fn next_page(&mut self) -> Result<Option<Page>> {
        wait(self.0.next_page())
    }
}

/// Blocks the thread on a request. Inside a task, Tokio's cooperative budget would otherwise run out, and never be refilled.
fn wait<O>(request: impl Future<Output = O>) -> O {
    block_on(tokio::task::unconstrained(request))
}

impl BlockingClient {
    /// Returns the async handle.
    pub const fn as_async(&self) -> &AsyncClient {
        &self.0
    }

    /// Sets the request timeout of this handle and of its later clones.
    pub fn set_request_timeout(&mut self, timeout: impl Into<Duration>) {
        self.0.set_request_timeout(timeout);
    }

    /// Returns a handle whose databases read at this level if the server is a node of a cluster.
    pub fn with_read_level(&self, level: connection::ReadLevel) -> Self {
        Self(self.0.with_read_level(level))
    }

    /// Sends a request of a custom API, and returns its response.
    ///
    /// # Errors
    ///
    /// [`ApiError::Api`] if the handler returns an error, and [`ApiError::Client`] for all other failures.
    pub fn send_api_request<A: Api>(&self, request: &A) -> Result<A::Response, ApiError<A::Error>> {
        wait(self.0.send_api_request(request))
    }

    /// Sends a request of a custom API without waiting. A failure is only logged.
    ///
    /// # Errors
    ///
    /// [`Error::Core`](crate::Error::Core) if the request cannot be serialized.
    pub fn invoke_api_request<A: Api>(&self, request: &A) -> Result<(), crate::Error> {
        let (client, call) = (self.0.clone(), call(request)?);
        self.0.link.runtime.spawn(async move {
            if let Err(error) = client.control::<Bytes>(call).await {
                tracing::warn!(%error, "a request without a waiting caller has failed");
            }
        });
        Ok(())
    }
}

impl From<BlockingClient> for AsyncClient {
    fn from(client: BlockingClient) -> Self {
        client.0
    }
}

impl From<AsyncClient> for BlockingClient {
    fn from(client: AsyncClient) -> Self {
        Self(client)
    }
}

impl HasSession for BlockingClient {
    fn session(&self) -> Option<&Session> {
        self.0.session()
    }
}

impl BlockingRemoteDatabase {
    /// Returns a handle that reads at this level if the server is a node of a cluster.
    #[must_use]
    pub fn with_read_level(&self, level: connection::ReadLevel) -> Self {
        Self(self.0.with_read_level(level))
    }
}

impl HasSession for BlockingRemoteDatabase {
    fn session(&self) -> Option<&Session> {
        self.0.session()
    }
}

impl HasSchema for BlockingRemoteDatabase {
    fn schematic(&self) -> &Schematic {
        self.0.schematic()
    }

    fn unknown_collections(&self) -> Result<Vec<CollectionName>> {
        let schemas = match self.parent().list_available_schemas() {
            Err(Error::PermissionDenied(_)) => Vec::new(),
            schemas => schemas?,
        };
        let own = self.schematic();
        let served = schemas
            .iter()
            .filter(|schema| schema.name == own.name)
            .flat_map(SchemaSummary::collections);
        let is_empty = |name: &CollectionName| {
            let count = self.call(Request::count(name, &Range::default()));
            matches!(count.and_then(Response::into_count), Ok(0))
        };
        Ok(served
            .map(|collection| collection.name.clone())
            .filter(|name| own.collection(name).is_err() && !is_empty(name))
            .collect())
    }
}

impl Service for BlockingRemoteDatabase {
    fn call(&self, request: Request) -> Result<Response> {
        wait(self.0.call(request))
    }

    fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn Pages>> {
        let pages = wait(self.0.scan(selection, page_bytes))?;
        Ok(Box::new(BlockingPages(pages)))
    }

    fn identity(&self) -> Option<u64> {
        AsyncService::identity(&self.0)
    }

    fn clone_handle(&self) -> Option<Self> {
        Some(self.clone())
    }
}

impl DatabaseHandle for BlockingRemoteDatabase {
    type Parent = BlockingClient;

    fn parent(&self) -> Self::Parent {
        BlockingClient(self.0.parent())
    }
}

impl PubSubHandle for BlockingRemoteDatabase {
    type Subscription = BlockingRemoteSubscriber;

    fn subscription(&self) -> Result<Self::Subscription> {
        wait(self.0.subscription()).map(BlockingRemoteSubscriber)
    }
}

impl Subscriber for BlockingRemoteSubscriber {
    fn subscribe_to_bytes(&self, topic: Vec<u8>) -> Result<()> {
        wait(self.0.subscribe_to_bytes(topic))
    }

    fn unsubscribe_from_bytes(&self, topic: &[u8]) -> Result<()> {
        wait(self.0.unsubscribe_from_bytes(topic))
    }

    fn receiver(&self) -> &Receiver {
        self.0.receiver()
    }
}

impl StorageHandle for BlockingClient {
    type Child = BlockingRemoteDatabase;

    fn execute(&self, request: StorageRequest) -> Result<Response> {
        wait(self.0.execute(request))
    }

    fn admin_handle(&self) -> Self::Child {
        BlockingRemoteDatabase(self.0.admin_handle())
    }

    fn database_handle<DB: Schema>(&self, name: &str) -> Result<Self::Child> {
        wait(self.0.database_handle::<DB>(name)).map(BlockingRemoteDatabase)
    }

    fn assumed(&self, identity: IdentityReference<'static>) -> Result<Self> {
        wait(self.0.assumed(identity)).map(Self)
    }

    fn authenticated(&self, authentication: Authentication) -> Result<Self> {
        wait(self.0.authenticated(authentication)).map(Self)
    }
}
