//! `CustomServer`: the public API to open and shut down a server, list its clients and broadcast to them.

mod certificates;
#[cfg(feature = "cluster")]
mod cluster;
mod hooks;
mod listen;
mod storage;

use std::fmt::{self, Debug};
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::api::Api;
use bonsaidb_core::connection::{AsyncStorageConnection, HasSession, Session};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_local::{AsyncStorage, Storage};

use self::hooks::BackendHooks;
use crate::backend::BackendResult;
use crate::connected_client::encode_message;
use crate::handle::ServerHandle;
use crate::state::{Options, ServerState};
use crate::{
    Backend, ConnectedClient, NoBackend, Result, ServerConfiguration, ServerDatabase, signals,
};

/// A storage that clients reach over a network. Clones are handles to the same server.
///
/// ```no_run
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// use bonsaidb_core::permissions::Permissions;
/// use bonsaidb_local::config::Builder;
/// use bonsaidb_server::{Server, ServerConfiguration};
///
/// let configuration = ServerConfiguration::new("server-data.bonsaidb")
///     .default_permissions(Permissions::allow_all());
/// let server = Server::open(configuration).await?;
/// if server.certificate_chain().await.is_err() {
///     server.install_self_signed_certificate(false).await?;
/// }
/// server.listen_on(5645).await?;
/// # Ok(())
/// # }
/// ```
#[must_use]
pub struct CustomServer<B: Backend = NoBackend> {
    handle: ServerHandle,
    backend: Arc<B>,
}

/// A server without a custom backend.
pub type Server = CustomServer<NoBackend>;

impl<B: Backend> CustomServer<B> {
    /// Opens the storage of a server. Clients reach it when it listens. With the feature `cluster`, and a storage that
    /// is part of one, it waits until this node can serve reads: in quorum mode, until it reaches a leader.
    ///
    /// # Errors
    ///
    /// Those of [`Storage::open`] and of the backend.
    ///
    /// # Panics
    ///
    /// Panics outside of a Tokio runtime.
    pub async fn open(configuration: ServerConfiguration<B>) -> BackendResult<B, Self> {
        let configuration = B::configure(configuration)?;
        let options = Options {
            storage: configuration.storage,
            server_name: configuration.server_name,
            default_permissions: configuration.default_permissions.into(),
            requests_per_client: configuration.client_simultaneous_request_limit,
            request_workers: configuration.request_workers,
            #[cfg(feature = "acme")]
            acme: configuration.acme,
            #[cfg(feature = "cluster")]
            selector: configuration.selector,
        };
        let backend = Arc::new(configuration.backend);
        let hooks = Arc::new(BackendHooks {
            backend: Arc::clone(&backend),
            api_names: configuration.handlers.keys().cloned().collect(),
            #[cfg(feature = "schemars")]
            api_schemas: configuration.api_schemas,
            handlers: configuration.handlers,
        });
        let server = Self::new(ServerHandle::open(options, hooks).await?, &backend);
        backend.initialize(&server).await?;
        Ok(server)
    }

    /// Closes the server and its storage, so that both can be opened again.
    ///
    /// # Errors
    ///
    /// Those of closing the storage.
    #[doc(hidden)]
    pub async fn close(self) -> Result<()> {
        drop(self.backend); // It may hold storage handles.
        self.handle.close().await
    }

    /// Returns the backend.
    pub fn backend(&self) -> &B {
        &self.backend
    }

    /// Returns the database of users, roles and databases.
    pub async fn admin(&self) -> ServerDatabase<B> {
        ServerDatabase::new(self.clone(), self.handle.storage.admin().await)
    }

    /// Returns a handle limited to `effective_permissions`, or `None` if this one already acts for a session. Anonymous
    /// clients of its listeners get these permissions.
    #[must_use]
    pub fn with_effective_permissions(&self, effective_permissions: Permissions) -> Option<Self> {
        let storage = self
            .handle
            .storage
            .with_effective_permissions(effective_permissions)?;
        Some(self.acting_as(storage))
    }

    /// Returns a handle with the permissions of `storage`.
    pub(crate) fn acting_as(&self, storage: AsyncStorage) -> Self {
        Self::new(self.handle.acting_as(storage), &self.backend)
    }

    fn new(handle: ServerHandle, backend: &Arc<B>) -> Self {
        let backend = Arc::clone(backend);
        Self { handle, backend }
    }

    /// Returns the same server without the type of its backend, whose hooks and APIs stay in effect.
    #[doc(hidden)]
    pub fn erased(&self) -> Server {
        Server::new(self.handle.clone(), &Arc::new(NoBackend))
    }

    #[doc(hidden)]
    pub const fn handle(&self) -> &ServerHandle {
        &self.handle
    }

    #[doc(hidden)]
    pub fn state(&self) -> &ServerState {
        &self.handle.state
    }

    /// Returns the clients that are connected.
    pub fn connected_clients(&self) -> Vec<ConnectedClient<B>> {
        let clients = self.state().clients.all();
        clients.iter().map(ConnectedClient::new).collect()
    }

    /// Sends an unsolicited API response to all clients with a callback for the API, in a cluster on all nodes.
    pub fn broadcast<A: Api>(&self, response: &A::Response) {
        match encode_message::<A>(response) {
            Ok(message) => self.handle.broadcast(&message),
            Err(error) => {
                tracing::error!(api = %A::name(), %error, "a response cannot be serialized");
            }
        }
    }

    /// Shuts the server down. With a `timeout`, it refuses new clients, completes requests in flight, and closes the
    /// remaining connections after that time. Without one, it closes all connections at once.
    ///
    /// # Errors
    ///
    /// None at present.
    pub async fn shutdown(&self, timeout: Option<Duration>) -> Result<()> {
        self.state().shutdown.end(timeout).await;
        Ok(())
    }

    /// Waits for a signal or for [`shutdown`](Self::shutdown). SIGINT (Ctrl+C) starts a graceful shutdown of up to 30
    /// seconds. A second signal, SIGTERM or SIGQUIT forces it. On Windows, so do Ctrl+Break, closing the console, and the
    /// shutdown of the system.
    ///
    /// # Errors
    ///
    /// [`Error::Io`](crate::Error::Io) if signals cannot be received.
    pub async fn listen_for_shutdown(&self) -> Result<()> {
        Ok(signals::listen(&self.state().shutdown, false).await?)
    }
}

impl<B: Backend> Clone for CustomServer<B> {
    fn clone(&self) -> Self {
        Self::new(self.handle.clone(), &self.backend)
    }
}

impl<B: Backend> Deref for CustomServer<B> {
    type Target = AsyncStorage;

    fn deref(&self) -> &Self::Target {
        &self.handle.storage
    }
}

impl<B: Backend> HasSession for CustomServer<B> {
    fn session(&self) -> Option<&Session> {
        self.handle.storage.session()
    }
}

bonsaidb_core::internal::impl_from! { for Storage:
    [B: Backend] |server: CustomServer<B>| server.handle.storage.into_blocking();
    [B: Backend] |server: &CustomServer<B>| server.handle.storage.to_blocking();
}

impl<B: Backend> Debug for CustomServer<B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.handle.fmt(f)
    }
}
