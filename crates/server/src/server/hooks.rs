//! The forwarding of client events, such as connects and logins, and of custom API calls to the application's
//! [`Backend`] callbacks and API handlers.

use std::any::Any;
use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::api::ApiName;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_wire::Fault;

use crate::api::{HandlerSession, Handlers};
use crate::client::Client;
use crate::connected_client::ClientData;
use crate::handle::{ApiCall, ClientEvent, HookError, Hooks, ServerHandle};
use crate::{Backend, ConnectedClient, ConnectionHandling, CustomServer};

pub(super) struct BackendHooks<B: Backend> {
    pub backend: Arc<B>,
    pub api_names: Vec<ApiName>,
    #[cfg(feature = "schemars")]
    pub api_schemas: crate::handle::ApiSchemas,
    pub handlers: Handlers<B>,
}

#[async_trait]
impl<B: Backend> Hooks for BackendHooks<B> {
    fn new_client_data(&self) -> Arc<dyn Any + Send + Sync> {
        Arc::new(ClientData::<B>::default())
    }

    async fn notify(
        &self,
        server: ServerHandle,
        client: &Arc<Client>,
        event: ClientEvent,
    ) -> Result<bool, HookError> {
        let (backend, client) = (&self.backend, ConnectedClient::new(client));
        let server = &CustomServer::new(server, backend);
        let disconnecting = matches!(event, ClientEvent::SessionClosed(_));
        match event {
            ClientEvent::Connected => {
                let handling = backend.client_connected(&client, server).await?;
                return Ok(handling == ConnectionHandling::Accept);
            }
            ClientEvent::Authenticated(session) => {
                backend.client_authenticated(client, &session, server).await
            }
            ClientEvent::LoggedOut(session) | ClientEvent::SessionClosed(session) => {
                backend
                    .client_session_ended(session, &client, disconnecting, server)
                    .await
            }
            ClientEvent::Disconnected => backend.client_disconnected(client, server).await,
        }?;
        Ok(true)
    }

    fn api_names(&self) -> &[ApiName] {
        &self.api_names
    }

    #[cfg(feature = "schemars")]
    fn api_schemas(&self) -> &crate::handle::ApiSchemas {
        &self.api_schemas
    }

    async fn call_api(&self, server: ServerHandle, call: ApiCall) -> Result<Bytes, Fault> {
        let Some(handler) = self.handlers.get(&call.name) else {
            return Err(Fault::from(&Error::ApiNotFound(call.name)));
        };
        let server = &CustomServer::new(server, &self.backend);
        let session = HandlerSession {
            server,
            as_client: server.acting_as(call.storage),
            client: &ConnectedClient::new(&call.client),
        };
        handler(session, &call.request, call.format).await
    }
}
