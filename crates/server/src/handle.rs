//! `ServerHandle`: the internal core of the public server type, which listeners and connections use. It opens and
//! closes the server, admits clients, and calls the application's hooks.
//!
//! Listeners and connections use this handle instead of `CustomServer<B>`, so they are compiled once, in this crate.

use std::any::Any;
use std::fmt::Debug;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, OnceLock};

use ::bonsaidb_core as core;
use async_trait::async_trait;
use bonsaidb_core::api::ApiName;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{HasSession, Session};
use bonsaidb_core::internal::boxed;
use bonsaidb_core::internal::support::opaque::Opaque;
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::internal::Limiter;
use bonsaidb_wire::Fault;

use crate::client::Client;
use crate::format::Format;
use crate::gateway::Gateway;
use crate::quota::{Meter, Principal};
use crate::shutdown::Shutdown;
use crate::state::{Options, ServerState};
use crate::{Result, Transport};

/// A `Backend` and its API handlers, without their types.
#[async_trait]
pub(crate) trait Hooks: Send + Sync {
    fn new_client_data(&self) -> Arc<dyn Any + Send + Sync>;

    /// Calls the backend's method for `event`. Returns `false` if it rejects a new client.
    async fn notify(
        &self,
        server: ServerHandle,
        client: &Arc<Client>,
        event: ClientEvent,
    ) -> Result<bool, HookError>;

    fn api_names(&self) -> &[ApiName];

    #[cfg(feature = "schemars")]
    fn api_schemas(&self) -> &ApiSchemas;

    async fn call_api(&self, server: ServerHandle, call: ApiCall) -> Result<Bytes, Fault>;
}

/// The JSON Schemas of the request, the response and the error of each custom API.
#[cfg(feature = "schemars")]
pub(crate) type ApiSchemas =
    std::collections::BTreeMap<ApiName, [Option<bonsaidb_core::internal::catalog::Describe>; 3]>;

pub(crate) type HookError = Box<dyn std::error::Error + Send + Sync>;

/// A step in the life cycle of a client.
pub(crate) enum ClientEvent {
    Connected,
    Authenticated(Session),
    LoggedOut(Session),
    /// A session ended because its client disconnected.
    SessionClosed(Session),
    Disconnected,
}

/// A request to a custom API.
#[derive(Debug)]
pub struct ApiCall {
    pub client: Arc<Client>,
    /// The handle of the caller's session.
    pub storage: AsyncStorage,
    pub name: ApiName,
    pub request: Bytes,
    pub format: Format,
}

/// A handle to a server, with the permissions of `storage`.
#[derive(Clone)]
pub struct ServerHandle {
    pub state: Opaque<Arc<ServerState>>,
    /// Set when the application enables the JSON API.
    pub gateway: Arc<OnceLock<Arc<dyn Gateway>>>,
    pub(crate) storage: AsyncStorage,
    hooks: Arc<dyn Hooks>,
    /// Set in the handles of the application and of listeners. Those of connections do not keep the server open.
    _owner: Option<Arc<Owner>>,
}

/// Closes all connections when the application and its listeners have dropped the server.
struct Owner(Arc<Shutdown>);

impl Drop for Owner {
    fn drop(&mut self) {
        self.0.force();
    }
}

impl ServerHandle {
    #[boxed]
    pub(crate) async fn open(options: Options, hooks: Arc<dyn Hooks>) -> Result<Self> {
        let state = ServerState::open(options).await?;
        #[cfg(feature = "cluster")]
        crate::cluster_sync::start(&state)?;
        Ok(Self {
            gateway: Arc::default(),
            storage: state.storage.clone(),
            hooks,
            _owner: Some(Arc::new(Owner(Arc::clone(&state.shutdown)))),
            state: Opaque::new(state),
        })
    }

    #[boxed]
    pub(crate) async fn close(self) -> Result<()> {
        self.state.shutdown.end(None).await;
        #[cfg(feature = "cluster")]
        self.state.cluster.stop().await;
        let storage = self.state.storage.clone();
        drop(self);
        Ok(storage.close().await?)
    }

    /// Returns a handle with the permissions of `storage`.
    pub(crate) fn acting_as(&self, storage: AsyncStorage) -> Self {
        Self {
            storage,
            ..self.clone()
        }
    }

    /// Returns a handle that does not keep the server open.
    #[must_use]
    pub fn for_connection(&self) -> Self {
        Self {
            _owner: None,
            ..self.clone()
        }
    }

    /// Creates a client with the default permissions, or with those of this handle if it is restricted.
    #[must_use]
    pub fn new_client(&self, address: SocketAddr, transport: Transport) -> Arc<Client> {
        let permissions = self.state.default_permissions.clone();
        let limited = self.storage.with_effective_permissions(permissions);
        let anonymous = limited.as_ref().unwrap_or(&self.storage);
        let data = self.hooks.new_client_data();
        Arc::new(Client::new(address, transport, anonymous, data))
    }

    /// Checks that a client may connect and that the backend accepts it. The error is a text for the client.
    pub async fn admit(&self, client: &Arc<Client>) -> Result<(), String> {
        client.check_connect_permission()?;
        match self.notify(client, ClientEvent::Connected).await {
            Some(true) => Ok(()),
            Some(false) => Err("the server rejected this client".to_owned()),
            None => Err("the server failed to accept this client".to_owned()),
        }
    }

    pub async fn notify_authenticated(&self, client: &Arc<Client>, session: &Session) {
        let event = ClientEvent::Authenticated(session.clone());
        self.notify(client, event).await;
    }

    pub(crate) async fn notify_logged_out(&self, client: &Arc<Client>, session: Session) {
        self.notify(client, ClientEvent::LoggedOut(session)).await;
    }

    /// Ends the sessions of a disconnected client.
    pub async fn notify_disconnected(&self, client: &Arc<Client>) {
        for session in client.disconnect() {
            self.notify(client, ClientEvent::SessionClosed(session))
                .await;
        }
        self.notify(client, ClientEvent::Disconnected).await;
    }

    /// Calls the backend. Its errors are logged, and never sent to a client.
    async fn notify(&self, client: &Arc<Client>, event: ClientEvent) -> Option<bool> {
        let hook = match event {
            ClientEvent::Connected => "client_connected",
            ClientEvent::Authenticated(_) => "client_authenticated",
            ClientEvent::LoggedOut(_) | ClientEvent::SessionClosed(_) => "client_session_ended",
            ClientEvent::Disconnected => "client_disconnected",
        };
        let result = self.hooks.notify(self.clone(), client, event).await;
        result
            .inspect_err(|error| tracing::error!(%error, hook, "the backend failed"))
            .ok()
    }

    /// Returns the names of the custom APIs.
    pub fn api_names(&self) -> &[ApiName] {
        self.hooks.api_names()
    }

    /// Returns the JSON Schemas of the custom APIs.
    #[cfg(feature = "schemars")]
    pub fn api_schemas(&self) -> &ApiSchemas {
        self.hooks.api_schemas()
    }

    /// Runs the handler of a custom API to completion, even if the returned future is dropped.
    #[boxed]
    pub async fn call_api(&self, call: ApiCall) -> Result<Bytes, Fault> {
        let server = self.acting_as(self.state.storage.clone());
        let name = call.name.clone();
        // The handler runs in a task of its own, which the meter of the request does not see.
        let principal = match call.storage.session().and_then(Session::identity) {
            None => Principal::Address(Limiter::address_of(*call.client.address())),
            identity => Principal::of(identity),
        };
        let quota = self.state.quotas.of(principal);
        let memory = quota.handlers.admit(call.request.len()).await;
        let task = tokio::spawn(async move {
            let _memory = memory;
            let response = pin!(server.hooks.call_api(server.clone(), call));
            Meter::of(&quota).run(response).await
        });
        task.await.map_err(|_| {
            let text = format!("the handler of `{name}` has panicked");
            Fault::from(&core::Error::internal(text))
        })?
    }

    /// Sends an encoded API response to all clients, in a cluster to those of all nodes.
    pub(crate) fn broadcast(&self, message: &[u8]) {
        self.state.clients.send_to_all(message);
        #[cfg(feature = "cluster")]
        crate::cluster_sync::broadcast(&self.state, message);
    }
}

impl Debug for ServerHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Server")
            .field("name", &self.state.certificates.host())
            .field("storage", &self.storage)
            .finish_non_exhaustive()
    }
}
