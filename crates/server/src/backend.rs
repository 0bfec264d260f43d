//! The `Backend` trait: application hooks for server startup and client life cycles.

use std::convert::Infallible;
use std::fmt::Debug;

use async_trait::async_trait;
use bonsaidb_core::connection::Session;

use crate::{BackendError, ConnectedClient, CustomServer, ServerConfiguration};

/// Application hooks for a server. All methods have defaults.
///
/// Errors of the `client_*` methods are logged, and never sent to a client.
#[async_trait]
pub trait Backend: Debug + Send + Sync + Sized + 'static {
    /// The backend's error type.
    type Error: std::error::Error + Send + Sync;
    /// Data that is attached to each client while it is connected.
    type ClientData: Send + Sync + Debug;

    /// Changes the configuration before the server opens, for example to register schemas and APIs.
    ///
    /// # Errors
    ///
    /// An error prevents the server from opening.
    fn configure(
        configuration: ServerConfiguration<Self>,
    ) -> BackendResult<Self, ServerConfiguration<Self>> {
        Ok(configuration)
    }

    /// Prepares the server once it is open, for example by creating databases.
    ///
    /// # Errors
    ///
    /// An error prevents the server from opening.
    async fn initialize(&self, _server: &CustomServer<Self>) -> BackendResult<Self> {
        Ok(())
    }

    /// Accepts or rejects a client, before its first request.
    ///
    /// # Errors
    ///
    /// An error rejects the client.
    async fn client_connected(
        &self,
        client: &ConnectedClient<Self>,
        _server: &CustomServer<Self>,
    ) -> BackendResult<Self, ConnectionHandling> {
        tracing::debug!(
            address = %client.address(),
            transport = ?client.transport(),
            "a client has connected"
        );
        Ok(ConnectionHandling::Accept)
    }

    /// Called when a client logs in, or resumes a session after reconnecting.
    ///
    /// # Errors
    ///
    /// Errors are logged.
    async fn client_authenticated(
        &self,
        client: ConnectedClient<Self>,
        session: &Session,
        _server: &CustomServer<Self>,
    ) -> BackendResult<Self> {
        let identity = session.identity();
        tracing::info!(address = %client.address(), ?identity, "a client has logged in");
        Ok(())
    }

    /// Called when a session ends, by a logout or because the client is `disconnecting`. This includes the anonymous
    /// session, which has no id.
    ///
    /// # Errors
    ///
    /// Errors are logged.
    async fn client_session_ended(
        &self,
        session: Session,
        client: &ConnectedClient<Self>,
        disconnecting: bool,
        _server: &CustomServer<Self>,
    ) -> BackendResult<Self> {
        let identity = session.identity();
        tracing::debug!(
            address = %client.address(),
            ?identity,
            disconnecting,
            "a session has ended"
        );
        Ok(())
    }

    /// Called after a client has disconnected.
    ///
    /// # Errors
    ///
    /// Errors are logged.
    async fn client_disconnected(
        &self,
        client: ConnectedClient<Self>,
        _server: &CustomServer<Self>,
    ) -> BackendResult<Self> {
        tracing::debug!(address = %client.address(), "a client has disconnected");
        Ok(())
    }
}

/// The backend of servers that need none.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoBackend;

impl Backend for NoBackend {
    type ClientData = ();
    type Error = Infallible;
}

pub(crate) type BackendResult<B, T = ()> = Result<T, BackendError<<B as Backend>::Error>>;

/// The backend's decision about a new client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionHandling {
    /// Serve the client.
    Accept,
    /// Close the connection.
    Reject,
}
