//! The server's record of one connected client: its address, its login sessions, and the queue of messages to push to
//! it.

use std::any::Any;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};

use bonsaidb_core::connection::{HasSession, Session};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction, bonsaidb_resource_name};
use bonsaidb_engine::sync::lock;
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::internal::{Clients, Credentials, Limiter};
use bonsaidb_wire::Secret;
use tokio::sync::mpsc;

use crate::{Error, Result};

/// The capacity of a client's queue of API responses.
const MESSAGES_MAX: usize = 1_024;

/// The transport of a client's connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// QUIC or a Unix socket.
    Bonsai,
    /// A WebSocket or plain HTTP requests.
    #[cfg(feature = "websockets")]
    WebSocket,
}

/// The state of one connected client.
#[derive(Debug)]
pub struct Client {
    address: SocketAddr,
    transport: Transport,
    is_connected: AtomicBool,
    /// The handle for requests without a session.
    anonymous: AsyncStorage,
    /// The sessions with their resumption secrets. Their numbers are local to the connection, and start at 1.
    sessions: Mutex<HashMap<u64, (AsyncStorage, Secret)>>,
    last_session: AtomicU64,
    has_permissions: OnceLock<bool>,
    /// The backend's data for this client.
    pub(crate) data: Arc<dyn Any + Send + Sync>,
    /// Unsolicited responses of custom APIs, queued until the client reads them.
    sender: mpsc::Sender<Vec<u8>>,
    receiver: Mutex<Option<mpsc::Receiver<Vec<u8>>>>,
}

impl Client {
    pub(crate) fn new(
        address: SocketAddr,
        transport: Transport,
        anonymous: &AsyncStorage,
        data: Arc<dyn Any + Send + Sync>,
    ) -> Self {
        let (sender, receiver) = mpsc::channel(MESSAGES_MAX);
        Self {
            address,
            transport,
            is_connected: AtomicBool::new(true),
            anonymous: Clients(anonymous).for_address(Limiter::address_of(address)),
            has_permissions: OnceLock::new(),
            sessions: Mutex::default(),
            last_session: AtomicU64::new(0),
            data,
            sender,
            receiver: Mutex::new(Some(receiver)),
        }
    }

    /// Returns the address of the client.
    pub fn address(&self) -> &SocketAddr {
        &self.address
    }

    /// Returns the transport of the client.
    pub fn transport(&self) -> &Transport {
        &self.transport
    }

    /// Returns whether the client is still connected.
    pub fn connected(&self) -> bool {
        self.is_connected.load(Ordering::Acquire)
    }

    pub(crate) fn send_message(&self, message: Vec<u8>) -> Result<()> {
        let is_sent = self.connected() && self.sender.try_send(message).is_ok();
        is_sent.then_some(()).ok_or(Error::InternalCommunication)
    }

    /// Takes the receiver of unsolicited API responses. Later calls return `None`.
    pub(crate) fn take_messages(&self) -> Option<mpsc::Receiver<Vec<u8>>> {
        lock(&self.receiver).take()
    }

    pub(crate) fn sessions(&self) -> MutexGuard<'_, HashMap<u64, (AsyncStorage, Secret)>> {
        lock(&self.sessions)
    }

    /// Returns the handle for requests without a session.
    pub fn anonymous(&self) -> &AsyncStorage {
        &self.anonymous
    }

    /// Whether the anonymous session has permissions beyond connecting and logging in.
    pub fn has_anonymous_permissions(&self) -> bool {
        *self.has_permissions.get_or_init(|| {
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
            self.anonymous.session().is_none_or(|session| {
                session
                    .check_any_within(&bonsaidb_resource_name(), others)
                    .is_ok()
            })
        })
    }

    /// Marks the client as disconnected, and returns the sessions that this ends.
    pub(crate) fn disconnect(&self) -> Vec<Session> {
        self.is_connected.store(false, Ordering::Release);
        let ended = self.all_sessions();
        let _dropped_unlocked = std::mem::take(&mut *self.sessions());
        ended
    }

    /// Returns all sessions, the anonymous one last.
    pub(crate) fn all_sessions(&self) -> Vec<Session> {
        let sessions = self.sessions();
        let all = sessions.values().map(|one| &one.0).chain([&self.anonymous]);
        all.filter_map(HasSession::session).cloned().collect()
    }

    pub(crate) fn next_session_number(&self) -> u64 {
        self.last_session.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Returns the handle of a session. An unknown or ended session gets the anonymous handle.
    pub(crate) fn storage_for(&self, session: u64) -> AsyncStorage {
        match self.sessions().get(&session) {
            Some((storage, _)) => storage.clone(),
            None => self.anonymous.clone(),
        }
    }

    /// Whether the connection has logins, all of them are revoked, and it may do nothing without one.
    pub(crate) fn is_revoked(&self) -> bool {
        let sessions = self.sessions();
        let mut logins = sessions
            .values()
            .map(|(storage, _)| storage)
            .filter(|storage| storage.session().and_then(Session::identity).is_some())
            .peekable();
        !self.has_anonymous_permissions()
            && logins.peek().is_some()
            && logins.all(|storage| Credentials(storage).is_revoked())
    }

    /// Fails, with a text for the client, unless the default permissions allow `Connect`.
    #[doc(hidden)]
    pub fn check_connect_permission(&self) -> Result<(), String> {
        let action = BonsaiAction::Server(ServerAction::Connect);
        if self.anonymous.allowed_to(bonsaidb_resource_name(), &action) {
            return Ok(());
        }
        let text = "clients may not connect: `default_permissions` of the server do not allow it";
        Err(text.to_owned())
    }
}
