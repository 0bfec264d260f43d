//! What the backend of the program is asked and told about clients. Its errors are logged, and no client hears of them.

use bonsaidb_core::connection::{HasSession, Session};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction, bonsaidb_resource_name};

use crate::{Backend, ConnectedClient, ConnectionHandling, CustomServer};

impl<B: Backend> CustomServer<B> {
    /// Whether a client may connect, and the backend wants it. The error is for the client.
    pub(crate) async fn admit(&self, client: &ConnectedClient<B>) -> Result<(), String> {
        check_connect_permission(client)?;
        match self.backend().client_connected(client, self).await {
            Ok(ConnectionHandling::Accept) => Ok(()),
            Ok(ConnectionHandling::Reject) => {
                Err("the server does not want this client".to_owned())
            }
            Err(error) => {
                tracing::error!(%error, "a client was turned away because the backend failed");
                Err("the server cannot take this client".to_owned())
            }
        }
    }

    pub(crate) async fn notify_authenticated(
        &self,
        client: &ConnectedClient<B>,
        session: &Session,
    ) {
        let backend = self.backend();
        let told = backend.client_authenticated(client.clone(), session, self);
        if let Err(error) = told.await {
            tracing::error!(%error, "the backend failed when a client had logged in");
        }
    }

    pub(crate) async fn notify_session_ended(
        &self,
        client: &ConnectedClient<B>,
        session: Session,
        disconnecting: bool,
    ) {
        let backend = self.backend();
        let told = backend.client_session_ended(session, client, disconnecting, self);
        if let Err(error) = told.await {
            tracing::error!(%error, "the backend failed when a session had ended");
        }
    }

    /// Ends the sessions of a client that is gone.
    pub(crate) async fn notify_disconnected(&self, client: &ConnectedClient<B>) {
        for (_, session) in client.disconnect() {
            self.notify_session_ended(client, session, true).await;
        }
        let told = self.backend().client_disconnected(client.clone(), self);
        if let Err(error) = told.await {
            tracing::error!(%error, "the backend failed when a client was gone");
        }
    }
}

/// Fails unless strangers may connect.
pub(crate) fn check_connect_permission<B: Backend>(
    client: &ConnectedClient<B>,
) -> Result<(), String> {
    let action = BonsaiAction::Server(ServerAction::Connect);
    if client
        .anonymous()
        .allowed_to(bonsaidb_resource_name(), &action)
    {
        return Ok(());
    }
    let text = "clients may not connect: `default_permissions` of the server do not allow it";
    Err(text.to_owned())
}
