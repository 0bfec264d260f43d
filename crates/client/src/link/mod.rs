//! The connection manager that all handles of a client share. It opens the connection on demand, and replaces it when
//! it is lost, or when another server is healthier.

mod dialer;
mod health;
mod retry;

use std::any::TypeId;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bonsaidb_core as core;
use bonsaidb_core::connection::ReadLevel;
use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::request::{Bookmark, Effect};
use bonsaidb_core::networking;
use bonsaidb_core::schema::{Schema, Schematic};
use bonsaidb_wire::runtime::{Handle, Instant};
use bonsaidb_wire::{Identity, decode};
use tokio::sync::watch;

pub(crate) use self::dialer::Options;
use self::dialer::{Dialed, Dialer, random};
use crate::bookmarks::Bookmarks;
use crate::connection::{
    Connection, ConnectionGuard, EncodedResponse, Failure, ResponseStream, disconnected,
};
use crate::deadline::{pause, within};
use crate::session::RemoteSession;
use crate::write_slots::WriteSlots;
use crate::{Error, Result};

/// The longest timeout. Much longer ones overflow the clock.
const TIMEOUT_MAX: Duration = Duration::from_secs(30 * 365 * 24 * 60 * 60);

/// The state that all handles of a client share.
pub(crate) struct Link {
    pub options: Arc<Options>,
    pub runtime: Handle,
    /// The random id of this client, the same on all its connections.
    identity: Identity,
    current: Mutex<State>,
    /// The address that worked last.
    preferred: AtomicUsize,
    /// Set from a server's shutdown announcement until the next connection.
    is_down: AtomicBool,
    /// The server of the last connection, and the number of times that it was another than before.
    server: Mutex<(Option<Identity>, u64)>,
    write_slots: WriteSlots,
    bookmarks: Bookmarks,
    /// The schemas of the handles. Describing their types takes longer than a request.
    schematics: Mutex<BTreeMap<TypeId, Arc<Schematic>>>,
}

type Connected = Result<Arc<ConnectionGuard>>;

enum State {
    None,
    /// A task is connecting, and notifies all waiting requests.
    Connecting(watch::Receiver<Option<Connected>>),
    Connected(Arc<ConnectionGuard>),
    /// The client's runtime has shut down.
    Stopped,
}

/// An encoded operation and its options, independent of any connection.
pub(crate) struct PreparedCall<'a> {
    pub session: Option<&'a RemoteSession>,
    pub database: Option<&'a str>,
    pub operation: Vec<u8>,
    /// The types that the operation was written for, if they matter.
    pub types: Option<Arc<CallerTypes>>,
    pub effect: Effect,
    /// Whether the response to an attempt still counts after a retry was sent.
    pub may_hedge: bool,
    pub timeout: Duration,
    pub level: Option<ReadLevel>,
}

impl Link {
    pub fn new(options: Options, runtime: Handle) -> Result<Arc<Self>> {
        Ok(Arc::new(Self {
            options: Arc::new(options),
            runtime,
            identity: random()?,
            current: Mutex::new(State::None),
            preferred: AtomicUsize::new(0),
            is_down: AtomicBool::new(false),
            server: Mutex::default(),
            write_slots: WriteSlots::default(),
            bookmarks: Bookmarks::default(),
            schematics: Mutex::default(),
        }))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the definition of a schema, which is built once.
    pub fn schematic<S: Schema>(&self) -> core::Result<Arc<Schematic>> {
        let all = || {
            self.schematics
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
        };
        if let Some(known) = all().get(&TypeId::of::<S>()) {
            return Ok(Arc::clone(known));
        }
        let schematic = Arc::new(S::schematic()?);
        all().insert(TypeId::of::<S>(), Arc::clone(&schematic));
        Ok(schematic)
    }

    fn is_closed(&self) -> bool {
        matches!(*self.lock(), State::Stopped)
    }

    fn record_server(&self, server: Identity) {
        let (last, switches) = &mut *self.server.lock().unwrap_or_else(PoisonError::into_inner);
        *switches += u64::from(last.replace(server).is_some_and(|last| last != server));
    }

    /// Returns how often a connection has reached another server than the one before.
    pub fn server_switches(&self) -> u64 {
        self.server.lock().unwrap_or_else(PoisonError::into_inner).1
    }

    /// Whether requests could be sent at once.
    pub fn is_connected(&self) -> bool {
        matches!(&*self.lock(), State::Connected(connection) if !connection.is_closed())
    }

    /// Returns the current connection, or opens one.
    pub async fn connection(self: &Arc<Self>) -> Connected {
        let mut connecting = match &mut *self.lock() {
            State::Connected(connection) if !connection.is_closed() => {
                return Ok(Arc::clone(connection));
            }
            State::Connecting(connecting) => connecting.clone(),
            State::Stopped => return Err(runtime_ended()),
            current => {
                if matches!(current, State::Connected(last) if last.has_shut_down()) {
                    self.is_down.store(true, Ordering::Relaxed);
                }
                let (sender, receiver) = watch::channel(None);
                *current = State::Connecting(receiver.clone());
                let link = Arc::downgrade(self);
                let (dialer, first) = (self.dialer(), self.preferred.load(Ordering::Relaxed));
                self.runtime.spawn(async move {
                    let connected = dialer.connect_to_any(first).await;
                    let Some(link) = link.upgrade() else {
                        return;
                    };
                    let mut current = link.lock();
                    let connected = connected.map(|dialed| link.adopt(dialed));
                    *current = connected.clone().map_or(State::None, State::Connected);
                    drop(current);
                    sender.send_replace(Some(connected));
                });
                receiver
            }
        };
        let connected = connecting.wait_for(Option::is_some).await;
        let connected = connected.ok().and_then(|connected| connected.clone());
        connected.unwrap_or_else(|| {
            *self.lock() = State::Stopped;
            Err(runtime_ended())
        })
    }

    /// Returns or opens the connection, with a deadline: with QUIC, a dead server sends no refusal.
    async fn connection_until(self: &Arc<Self>, limit: Option<Instant>) -> Connected {
        let Some(limit) = limit else {
            return self.connection().await;
        };
        tokio::select! {
        connected = self.connection() => connected,
        () = pause(&self.runtime, limit.saturating_duration_since(Instant::now())) =>
            Err(disconnected()),
        }
    }

    /// Whether the server of the last connection has announced its shutdown.
    fn has_shut_down(&self) -> bool {
        match &*self.lock() {
            State::Connected(connection) => connection.has_shut_down(),
            _ => self.is_down.load(Ordering::Relaxed),
        }
    }

    /// Sends a request within its timeout. After a lost connection it is retried, unless it could be executed twice.
    pub async fn call(self: &Arc<Self>, prepared: &PreparedCall<'_>) -> Result<EncodedResponse> {
        let call = |connection: Arc<ConnectionGuard>, request| async move {
            connection.call(request).await
        };
        let mut response = self.call_with(prepared, call).await?;
        if self.has_cluster_options(prepared) && prepared.effect != Effect::Read {
            let (bookmark, inner) = decode::<(Bookmark, &[u8])>(&response.last)?;
            self.bookmarks.record(prepared.database, bookmark);
            response.last = inner.to_vec();
        }
        Ok(response)
    }

    /// Sends a request with a streamed response. It is retried only until the first page arrives.
    pub async fn read(
        self: &Arc<Self>,
        prepared: &PreparedCall<'_>,
    ) -> Result<(Option<Vec<u8>>, ResponseStream)> {
        self.call_with(prepared, ResponseStream::begin).await
    }

    /// Runs the retry loop around a custom way of sending.
    pub async fn call_with<A, F>(
        self: &Arc<Self>,
        prepared: &PreparedCall<'_>,
        call: impl Fn(Arc<ConnectionGuard>, Vec<u8>) -> F,
    ) -> Result<A>
    where
        F: Future<Output = Result<A, Failure>>,
    {
        let timeout = prepared.timeout.min(TIMEOUT_MAX);
        let was_sent = AtomicBool::new(false);
        let sent = &was_sent;
        let call = move |connection: Arc<ConnectionGuard>, request: Vec<u8>| {
            sent.store(true, Ordering::Relaxed);
            call(connection, request)
        };
        let response = retry::run(self, prepared, Instant::now() + timeout, call);
        match within(&self.runtime, timeout, response).await {
            // It was never sent, and the connect timeout has passed as well.
            Err(Error::Core(core::Error::Networking(networking::Error::RequestTimeout)))
                if timeout >= self.options.connect_timeout
                    && !was_sent.load(Ordering::Relaxed)
                    && !self.is_connected() =>
            {
                Err(core::Error::Networking(networking::Error::ConnectTimeout).into())
            }
            response => response,
        }
    }

    /// Whether there are other addresses to fail over to.
    pub fn can_fail_over(&self) -> bool {
        self.options.connectors.len() > 1
    }

    fn has_cluster_options(&self, prepared: &PreparedCall<'_>) -> bool {
        self.can_fail_over() || prepared.level.is_some()
    }

    /// Fails over to the next address, if there is one.
    fn fail_over(&self, connection: &Connection) {
        if self.can_fail_over() {
            self.replace(connection, || {
                let next =
                    (self.preferred.load(Ordering::Relaxed) + 1) % self.options.connectors.len();
                self.preferred.store(next, Ordering::Relaxed);
                State::None
            });
        }
    }

    /// Starts the search for a healthier server whenever that of `connection` needs one.
    fn supervise(self: &Arc<Self>, address: usize, connection: &Arc<Connection>) {
        let (link, dialer, connection) =
            (Arc::downgrade(self), self.dialer(), Arc::clone(connection));
        self.runtime.spawn(async move {
            let next = health::find_replacement(&dialer, address, &connection).await?;

            let link = link.upgrade()?;
            link.replace(&connection, || State::Connected(link.adopt(next)));
            Some(())
        });
    }

    /// Records the connection that is about to become the current one.
    fn adopt(self: &Arc<Self>, dialed: Dialed) -> Arc<ConnectionGuard> {
        let Dialed {
            address,
            server,
            connection,
        } = dialed;
        self.record_server(server);
        self.preferred.store(address, Ordering::Relaxed);
        self.is_down.store(false, Ordering::Relaxed);
        if self.can_fail_over() {
            self.supervise(address, &connection);
        }
        Arc::new(connection)
    }

    /// Retires a connection in favor of the `next` state, unless it was replaced already.
    fn replace(&self, connection: &Connection, next: impl FnOnce() -> State) {
        let mut current = self.lock();
        if matches!(&*current, State::Connected(one) if one.number == connection.number) {
            *current = next();
        }
        drop(current);
        connection.retire();
    }

    fn dialer(&self) -> Dialer {
        Dialer {
            options: Arc::clone(&self.options),
            identity: self.identity,
            runtime: self.runtime.clone(),
        }
    }
}

fn runtime_ended() -> Error {
    core::Error::internal("the Tokio runtime of this client has ended").into()
}

bonsaidb_core::internal::debug_fields!(self => Link { connectors: self.options.connectors });
