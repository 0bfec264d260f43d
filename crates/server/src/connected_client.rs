//! The application's handle to a connected client: its address, sessions and application data, and pushing messages to
//! it.

use std::net::SocketAddr;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use bonsaidb_core::api::Api;
use bonsaidb_core::connection::{Session, SessionId};
use bonsaidb_core::serialization;
use bonsaidb_wire::{ApiMessage, encode};

use crate::client::Client;
use crate::{Backend, NoBackend, Result, Transport};

pub(crate) type ClientData<B> = tokio::sync::Mutex<Option<<B as Backend>::ClientData>>;

/// A connected client. Clones refer to the same client.
#[derive(Debug)]
pub struct ConnectedClient<B: Backend = NoBackend> {
    client: Arc<Client>,
    data: Arc<ClientData<B>>,
}

impl<B: Backend> ConnectedClient<B> {
    pub(crate) fn new(client: &Arc<Client>) -> Self {
        // The type differs only for a handle from `CustomServer::erased`, which has no client data.
        let data = Arc::clone(&client.data).downcast().unwrap_or_default();
        Self {
            client: Arc::clone(client),
            data,
        }
    }

    /// Returns the client's address.
    pub fn address(&self) -> &SocketAddr {
        self.client.address()
    }

    /// Returns the client's transport.
    pub fn transport(&self) -> &Transport {
        self.client.transport()
    }

    /// Returns whether the client is still connected.
    #[must_use]
    pub fn connected(&self) -> bool {
        self.client.connected()
    }

    /// Sends an unsolicited API response. The client receives it if it has registered a callback for the API.
    ///
    /// # Errors
    ///
    /// [`Error::InternalCommunication`](crate::Error::InternalCommunication) if the client has disconnected, or 1,024 responses are queued for it.
    pub fn send<A: Api>(&self, _session: Option<&Session>, response: &A::Response) -> Result<()> {
        self.client.send_message(encode_message::<A>(response)?)
    }

    /// Locks the backend's data for this client.
    pub async fn client_data(&self) -> LockedClientDataGuard<'_, B::ClientData> {
        LockedClientDataGuard(self.data.lock().await)
    }

    /// Sets the backend's data for this client.
    pub async fn set_client_data(&self, data: B::ClientData) {
        *self.data.lock().await = Some(data);
    }

    /// Returns a session of the client. `None` selects the anonymous session.
    #[must_use]
    pub fn session(&self, id: Option<SessionId>) -> Option<Session> {
        let sessions = self.all_sessions::<Vec<_>>();
        sessions.into_iter().find(|session| session.id == id)
    }

    /// Returns all sessions of the client, including the anonymous one.
    pub fn all_sessions<C: FromIterator<Session>>(&self) -> C {
        self.client.all_sessions().into_iter().collect()
    }
}

impl<B: Backend> Clone for ConnectedClient<B> {
    fn clone(&self) -> Self {
        Self::new(&self.client)
    }
}

/// Encodes an unsolicited response of a custom API.
pub(crate) fn encode_message<A: Api>(response: &A::Response) -> Result<Vec<u8>> {
    let (name, response) = (A::name(), serialization::to_vec(response)?.into());
    Ok(encode(&ApiMessage { name, response })?)
}

/// A lock guard for the backend's data of a client.
#[derive(Debug)]
pub struct LockedClientDataGuard<'a, ClientData>(tokio::sync::MutexGuard<'a, Option<ClientData>>);

impl<ClientData> Deref for LockedClientDataGuard<'_, ClientData> {
    type Target = Option<ClientData>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<ClientData> DerefMut for LockedClientDataGuard<'_, ClientData> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}
