//! Clients that are connected, as the program of the server sees them.

use std::any::Any;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use bonsaidb_core::connection::{HasSession, Session};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction, bonsaidb_resource_name};
use bonsaidb_local::AsyncStorage;
use tokio::sync::mpsc;

use crate::Error;
use crate::login_limiter::{counted_address, for_address};
use crate::sync::lock;

/// How many messages of custom APIs may wait for a client.
const MESSAGES_MAX: usize = 1_024;

/// How a client is connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// By QUIC, or by a socket of this machine.
    Bonsai,
    /// By HTTP: with a WebSocket, or with single requests.
    #[cfg(feature = "websockets")]
    WebSocket,
}

/// The state of one connected client.
#[derive(Debug)]
pub struct Client {
    address: SocketAddr,
    transport: Transport,
    is_connected: AtomicBool,
    /// What requests without a session run as.
    anonymous: AsyncStorage,
    sessions: Mutex<HashMap<u64, AsyncStorage>>,
    has_rights: OnceLock<bool>,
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
            anonymous: for_address(anonymous, counted_address(address)),
            has_rights: OnceLock::new(),
            sessions: Mutex::default(),
            data,
            sender,
            receiver: Mutex::new(Some(receiver)),
        }
    }

    /// Returns the address of the client.
    pub fn address(&self) -> &SocketAddr {
        &self.address
    }

    /// Returns how it is connected.
    pub fn transport(&self) -> &Transport {
        &self.transport
    }

    /// Returns whether it is still there.
    pub fn connected(&self) -> bool {
        self.is_connected.load(Ordering::Acquire)
    }

    pub(crate) fn send_message(&self, message: Vec<u8>) -> Result<(), Error> {
        let is_sent = self.connected() && self.sender.try_send(message).is_ok();
        is_sent.then_some(()).ok_or(Error::InternalCommunication)
    }

    /// Returns what APIs send to the client, once.
    pub(crate) fn take_messages(&self) -> Option<mpsc::Receiver<Vec<u8>>> {
        lock(&self.receiver).take()
    }

    pub(crate) fn sessions(&self) -> MutexGuard<'_, HashMap<u64, AsyncStorage>> {
        lock(&self.sessions)
    }

    /// What requests without a session run as.
    pub(crate) fn anonymous(&self) -> &AsyncStorage {
        &self.anonymous
    }

    /// Whether the client may do more without a login than connect and log in.
    pub(crate) fn has_anonymous_rights(&self) -> bool {
        *self.has_rights.get_or_init(|| {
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

    /// Takes note that the client is gone, and returns the sessions that end with it.
    pub(crate) fn disconnect(&self) -> Vec<Session> {
        self.is_connected.store(false, Ordering::Release);
        let sessions = std::mem::take(&mut *self.sessions());
        let ended = sessions.values().chain([&self.anonymous]);
        ended
            .filter_map(|storage| storage.session().cloned())
            .collect()
    }

    /// Fails, with a text for the client, unless the default permissions allow `Connect`.
    pub fn check_connect_permission(&self) -> Result<(), String> {
        let action = BonsaiAction::Server(ServerAction::Connect);
        if self.anonymous.allowed_to(bonsaidb_resource_name(), &action) {
            return Ok(());
        }
        let text = "clients may not connect: `default_permissions` of the server do not allow it";
        Err(text.to_owned())
    }
}
