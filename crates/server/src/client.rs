//! Clients that are connected, as the program of the server sees them.

use std::collections::HashMap;
use std::fmt::{self, Debug};
use std::net::SocketAddr;
use std::ops::{Deref, DerefMut};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use bonsaidb_core::api::Api;
use bonsaidb_core::connection::{HasSession, Session, SessionId};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction, bonsaidb_resource_name};
use bonsaidb_core::serialization;
use bonsaidb_local::AsyncStorage;
use bonsaidb_wire::encode;
use bonsaidb_wire::handles::ApiMessage;
use tokio::sync::mpsc;

use crate::login_limiter::{counted_address, for_address};
use crate::sync::lock;
use crate::{Backend, Error, NoBackend};

/// How many messages of custom APIs may wait for a client.
const MESSAGES_MAX: usize = 1_024;

/// A client that is connected. Clones are the same client.
#[derive(Debug)]
pub struct ConnectedClient<B: Backend = NoBackend>(Arc<Connected<B>>);

/// How a client is connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// By QUIC, or by a socket of this machine.
    Bonsai,
    /// By HTTP: with a WebSocket, or with single requests.
    #[cfg(feature = "websockets")]
    WebSocket,
}

#[derive(Debug)]
struct Connected<B: Backend> {
    address: SocketAddr,
    transport: Transport,
    is_connected: AtomicBool,
    /// What requests without a session run as.
    anonymous: AsyncStorage,
    sessions: Mutex<HashMap<u64, AsyncStorage>>,
    has_rights: OnceLock<bool>,
    data: tokio::sync::Mutex<Option<B::ClientData>>,
    messages: Outbox,
}

/// What custom APIs send, until the client takes it.
struct Outbox {
    sender: mpsc::Sender<Vec<u8>>,
    receiver: Mutex<Option<mpsc::Receiver<Vec<u8>>>>,
}

impl<B: Backend> ConnectedClient<B> {
    pub(crate) fn new(address: SocketAddr, transport: Transport, anonymous: &AsyncStorage) -> Self {
        let (sender, receiver) = mpsc::channel(MESSAGES_MAX);
        Self(Arc::new(Connected {
            address,
            transport,
            is_connected: AtomicBool::new(true),
            anonymous: for_address(anonymous, counted_address(address)),
            has_rights: OnceLock::new(),
            sessions: Mutex::default(),
            data: tokio::sync::Mutex::default(),
            messages: Outbox {
                sender,
                receiver: Mutex::new(Some(receiver)),
            },
        }))
    }

    /// Returns the address of the client.
    #[must_use]
    pub fn address(&self) -> &SocketAddr {
        &self.0.address
    }

    /// Returns how it is connected.
    #[must_use]
    pub fn transport(&self) -> &Transport {
        &self.0.transport
    }

    /// Returns whether it is still there.
    #[must_use]
    pub fn connected(&self) -> bool {
        self.0.is_connected.load(Ordering::Acquire)
    }

    /// Sends a response of an API that the client has not asked for. It gets there if the client has a callback for the
    /// API.
    ///
    /// # Errors
    ///
    /// [`Error::InternalCommunication`] if the client is gone, or does not take what was sent before.
    pub fn send<A: Api>(
        &self,
        _session: Option<&Session>,
        response: &A::Response,
    ) -> Result<(), Error> {
        let response = serialization::to_vec(response)?.into();
        self.send_message(encode(&ApiMessage {
            name: A::name(),
            response,
        })?)
    }

    pub(crate) fn send_message(&self, message: Vec<u8>) -> Result<(), Error> {
        let is_sent = self.connected() && self.0.messages.sender.try_send(message).is_ok();
        is_sent.then_some(()).ok_or(Error::InternalCommunication)
    }

    /// Returns what APIs send to the client, once.
    pub(crate) fn take_messages(&self) -> Option<mpsc::Receiver<Vec<u8>>> {
        lock(&self.0.messages.receiver).take()
    }

    /// Locks what the program keeps for this client.
    pub async fn client_data(&self) -> LockedClientDataGuard<'_, B::ClientData> {
        LockedClientDataGuard(self.0.data.lock().await)
    }

    /// Sets what the program keeps for this client.
    pub async fn set_client_data(&self, data: B::ClientData) {
        *self.0.data.lock().await = Some(data);
    }

    /// Returns a session of the client, or without an id the one of those who have not logged in.
    #[must_use]
    pub fn session(&self, id: Option<SessionId>) -> Option<Session> {
        let sessions = self.all_sessions::<Vec<_>>();
        sessions.into_iter().find(|session| session.id == id)
    }

    /// Returns all sessions of the client, the one of those who have not logged in included.
    #[must_use]
    pub fn all_sessions<C: FromIterator<Session>>(&self) -> C {
        let sessions = self.sessions();
        let all = sessions.values().chain([&self.0.anonymous]);
        all.filter_map(|storage| storage.session().cloned())
            .collect()
    }

    pub(crate) fn sessions(&self) -> MutexGuard<'_, HashMap<u64, AsyncStorage>> {
        lock(&self.0.sessions)
    }

    /// What requests without a session run as.
    pub(crate) fn anonymous(&self) -> &AsyncStorage {
        &self.0.anonymous
    }

    /// Whether the client may do more without a login than connect and log in.
    pub(crate) fn has_anonymous_rights(&self) -> bool {
        *self.0.has_rights.get_or_init(|| {
            let is_login = |action: &BonsaiAction| {
                matches!(
                    action,
                    BonsaiAction::Server(ServerAction::Connect | ServerAction::Authenticate(_))
                )
            };
            let others = BonsaiAction::EVERY
                .iter()
                .copied()
                .filter(|action| !is_login(action));
            self.0.anonymous.session().is_none_or(|session| {
                session
                    .check_any_within(&bonsaidb_resource_name(), others)
                    .is_ok()
            })
        })
    }

    /// Takes note that the client is gone, and returns the sessions that end with it.
    pub(crate) fn disconnect(&self) -> Vec<(u64, Session)> {
        self.0.is_connected.store(false, Ordering::Release);
        let sessions = std::mem::take(&mut *self.sessions());
        let anonymous = (0, self.0.anonymous.clone());
        let ended = sessions.into_iter().chain([anonymous]);
        ended
            .filter_map(|(number, storage)| Some((number, storage.session()?.clone())))
            .collect()
    }
}

impl<B: Backend> Clone for ConnectedClient<B> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl Debug for Outbox {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Outbox").finish_non_exhaustive()
    }
}

/// What a program keeps for a client, locked.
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
