//! The connection manager that all handles of a client share. It opens the connection on demand, and handles
//! reconnects, retries, timeouts, and failover between server addresses.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bonsaidb_core as core;
use bonsaidb_core::connection::{Bookmark, ReadLevel};
use bonsaidb_core::networking;
use bonsaidb_core::request::Effect;
use bonsaidb_wire::runtime::{Handle, Instant, sleep};
use bonsaidb_wire::{
    ApiMessage, ClusterOptions, Control, Envelope, Identity, Limits, Side, WriteNumber, decode,
    encode,
};
use tokio::sync::{mpsc, watch};

use crate::api::Callbacks;
use crate::bookmarks::Bookmarks;
use crate::connect::{Connect, race};
use crate::connection::{
    Connection, ConnectionGuard, EncodedResponse, Failure, ResponseStream, disconnected,
    encode_control,
};
use crate::deadline::{pause, within};
use crate::session::RemoteSession;
use crate::write_slots::{WriteSlot, WriteSlots};
use crate::{Error, Result};

/// The time for which a request is retried after its connection was lost.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
/// The time that a request waits for the only server to return from an announced shutdown.
const RESTART_TIMEOUT: Duration = Duration::from_secs(2);
/// The longest timeout. Much longer ones overflow the clock.
const TIMEOUT_MAX: Duration = Duration::from_secs(30 * 365 * 24 * 60 * 60);
/// The number of lost connections per address after which a request fails.
const RETRIES_MAX: usize = 2;
/// The first and the longest backoff after a failed connection attempt.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

/// The state that all handles of a client share.
pub(crate) struct Link {
    pub options: Options,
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
}

#[derive(Debug)]
pub(crate) struct Options {
    /// The addresses of one server or cluster.
    pub connectors: Vec<Arc<dyn Connect>>,
    pub connect_timeout: Duration,
    /// Whether sessions are resumed after a reconnect.
    pub resumes_sessions: bool,
    pub callbacks: Arc<Callbacks>,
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
    pub effect: Effect,
    pub timeout: Duration,
    pub level: Option<ReadLevel>,
}

impl Link {
    pub fn new(options: Options, runtime: Handle) -> Result<Arc<Self>> {
        let mut identity = Identity::default();
        let filled = getrandom::fill(&mut identity);
        filled.map_err(core::Error::no_entropy)?;
        Ok(Arc::new(Self {
            options,
            runtime,
            identity,
            current: Mutex::new(State::None),
            preferred: AtomicUsize::new(0),
            is_down: AtomicBool::new(false),
            server: Mutex::default(),
            write_slots: WriteSlots::default(),
            bookmarks: Bookmarks::default(),
        }))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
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
                let connecting = self.connect();
                self.runtime.spawn(async move {
                    let connected = connecting.await;
                    let Some(link) = link.upgrade() else {
                        return;
                    };
                    if let Ok((_, connection)) = &connected {
                        link.record_server(connection.server().await.unwrap_or_default());
                    }
                    let connected = connected.map(|(connector, connection)| {
                        link.preferred.store(connector, Ordering::Relaxed);
                        link.is_down.store(false, Ordering::Relaxed);
                        Arc::new(connection)
                    });
                    *link.lock() = match &connected {
                        Ok(connection) => State::Connected(Arc::clone(connection)),
                        Err(_) => State::None,
                    };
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
        () = pause(&self.runtime, limit.saturating_duration_since(Instant::now())) => Err(disconnected()),
        }
    }

    /// Whether the server of the last connection has announced its shutdown.
    fn has_shut_down(&self) -> bool {
        match &*self.lock() {
            State::Connected(connection) => connection.has_shut_down(),
            _ => self.is_down.load(Ordering::Relaxed),
        }
    }

    /// Connects to the first server that responds, and returns its index.
    fn connect(&self) -> impl Future<Output = Result<(usize, ConnectionGuard)>> + Send + use<> {
        let connectors = &self.options.connectors;
        let first = self.preferred.load(Ordering::Relaxed);
        let connectors = connectors.iter().cloned().enumerate().collect::<Vec<_>>();
        let (before, from) = connectors.split_at(first.min(connectors.len()));
        let (identity, runtime) = (self.identity, self.runtime.clone());
        let callbacks = Arc::clone(&self.options.callbacks);
        let time = self.options.connect_timeout;
        let timeout = pause(&self.runtime, time);
        let limits = Limits::new(Side::Client);
        let limits = if connectors.len() > 1 {
            limits.with_failover()
        } else {
            limits
        };
        let attempts = [from, before].concat().into_iter();
        let attempts = attempts.map(move |(number, connector)| {
            let (runtime, callbacks) = (runtime.clone(), Arc::clone(&callbacks));
            async move {
                let connection = handshake(&*connector, identity, limits, &runtime).await?;
                listen_to_apis(&connection, callbacks, &runtime).await?;
                Ok((number, connection))
            }
        });
        let attempts = attempts.collect::<Vec<_>>();
        async move {
            tokio::select! {
                connected = race::first(attempts, disconnected(), time) => connected,
                () = timeout => {
                    Err(core::Error::Networking(networking::Error::ConnectTimeout).into())
                }
            }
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
        let response = self.call_until(prepared, Instant::now() + timeout, call);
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

    async fn call_until<A, F>(
        self: &Arc<Self>,
        prepared: &PreparedCall<'_>,
        deadline: Instant,
        call: impl Fn(Arc<ConnectionGuard>, Vec<u8>) -> F,
    ) -> Result<A>
    where
        F: Future<Output = Result<A, Failure>>,
    {
        let write = if prepared.effect == Effect::Read {
            None
        } else {
            Some(self.write_slots.begin().await)
        };
        let mut retry = None::<RetryState>;
        // The deadline for the only server to return. It is well before the timeout, so that the error names the cause.
        let mut reconnect_by = None::<Instant>;
        let deadline_after = |time: Duration| {
            let now = Instant::now();
            now + time.min(deadline.saturating_duration_since(now) / 2)
        };
        loop {
            if !self.can_fail_over() && self.has_shut_down() {
                let limit = deadline_after(RESTART_TIMEOUT);
                reconnect_by = Some(reconnect_by.map_or(limit, |earlier| earlier.min(limit)));
            }
            let connection = match self.connection_until(reconnect_by).await {
                Ok(connection) => connection,
                Err(error) => match &mut retry {
                    Some(retry)
                        if retry.may_wait()
                            && !self.is_closed()
                            && reconnect_by
                                .is_none_or(|by| Instant::now() + retry.backoff < by) =>
                    {
                        pause(&self.runtime, retry.next_backoff()).await;
                        continue;
                    }
                    _ => return Err(error),
                },
            };
            reconnect_by = None;
            let first_server = retry.as_ref().map(|retry| retry.server);
            let number = write.as_ref().map(WriteSlot::number);
            let failure = match self
                .request(prepared, &connection, number, first_server, deadline)
                .await
            {
                Ok(request) => match call(Arc::clone(&connection), request).await {
                    Ok(response) => return Ok(response),
                    Err(failure) => failure,
                },
                Err(failure) => failure,
            };
            let unavailable = match failure {
                Failure::Unsent => continue,
                Failure::Lost => {
                    let time = if connection.has_shut_down() {
                        RESTART_TIMEOUT
                    } else {
                        RETRY_TIMEOUT
                    };
                    reconnect_by = (!self.can_fail_over()).then(|| deadline_after(time));
                    None
                }
                Failure::Final(Error::Core(error))
                    if error.is_unavailable() && self.can_fail_over() =>
                {
                    Some(error)
                }
                Failure::Final(error) => return Err(error),
            };
            let server = connection.server().await?;
            let retry = retry.get_or_insert_with(|| RetryState::new(server));
            let is_safe = prepared.effect.is_retryable_elsewhere(true);
            // Only the same server knows the outcome of other writes, so it is tried first.
            if is_safe || unavailable.is_some() {
                self.fail_over(&connection);
            }
            match unavailable {
                Some(_) if is_safe && retry.may_wait() => {
                    pause(&self.runtime, retry.next_backoff()).await;
                }
                Some(error) => return Err(error.into()),
                None if retry.attempts < RETRIES_MAX * self.options.connectors.len() => {
                    retry.attempts += 1;
                }
                None => return Err(disconnected()), // This request may be what crashes the servers.
            }
        }
    }

    /// Whether there are other addresses to fail over to.
    pub fn can_fail_over(&self) -> bool {
        self.options.connectors.len() > 1
    }

    fn has_cluster_options(&self, prepared: &PreparedCall<'_>) -> bool {
        self.can_fail_over() || prepared.level.is_some()
    }

    /// Fails over to the next address, if there is one. Requests in flight still complete.
    fn fail_over(&self, connection: &Connection) {
        let mut current = self.lock();
        if self.can_fail_over()
            && matches!(&*current, State::Connected(one) if one.number == connection.number)
        {
            let next = (self.preferred.load(Ordering::Relaxed) + 1) % self.options.connectors.len();
            self.preferred.store(next, Ordering::Relaxed);
            *current = State::None;
            drop(current);
            connection.stop_listening();
        }
    }

    /// Encodes one attempt. `first_server` received an earlier one.
    async fn request(
        &self,
        prepared: &PreparedCall<'_>,
        connection: &Arc<Connection>,
        write: Option<WriteNumber>,
        first_server: Option<Identity>,
        deadline: Instant,
    ) -> Result<Vec<u8>, Failure> {
        let has_cluster_options = self.has_cluster_options(prepared);
        if let Some(first) = first_server
            && !(has_cluster_options || prepared.effect.is_retryable_elsewhere(false))
            && connection.server().await.map_err(Failure::Final)? != first
        {
            // The server has restarted, and does not know the outcome.
            return Err(Failure::Final(disconnected()));
        }
        let session = match prepared.session {
            Some(session) => session
                .number_on(connection)
                .await
                .map_err(Failure::Final)?,
            None => 0,
        };
        if session == 0 && prepared.session.is_some() && first_server.is_some() && write.is_some() {
            // Without its session, the client may neither learn the outcome nor retry.
            return Err(if connection.is_closed() {
                Failure::Lost
            } else {
                Failure::Final(disconnected())
            });
        }
        let left = deadline.saturating_duration_since(Instant::now());
        let cluster = has_cluster_options.then(|| ClusterOptions {
            level: prepared.level,
            bookmark: self.bookmarks.of(prepared.database),
            first_server,
        });
        let envelope = Envelope {
            session,
            timeout_ms: u32::try_from(left.as_millis()).unwrap_or(u32::MAX),
            write,
            cluster,
            ..Envelope::new(prepared.database, &prepared.operation)
        };
        encode(&envelope).map_err(|error| Failure::Final(error.into()))
    }
}

/// Connects, and waits for the server's hello. It retries, since a server with too many new connections closes the
/// oldest.
async fn handshake(
    connector: &dyn Connect,
    identity: Identity,
    limits: Limits,
    runtime: &Handle,
) -> Result<ConnectionGuard> {
    let mut pause = BACKOFF.0;
    loop {
        let connection = Connection::start(connector.connect().await?, identity, limits, runtime);
        match connection.server().await {
            Ok(_) => return Ok(connection),
            Err(Error::Core(core::Error::Networking(error)))
                if !matches!(error, networking::Error::Connect(_)) && pause < BACKOFF.1 =>
            {
                sleep(pause).await;
                pause *= 2;
            }
            Err(error) => return Err(error),
        }
    }
}

fn runtime_ended() -> Error {
    core::Error::internal("the Tokio runtime of this client has ended").into()
}

/// The retry state of a request whose connection was lost.
struct RetryState {
    /// The server that got the first attempt.
    server: Identity,
    since: Instant,
    backoff: Duration,
    attempts: usize,
}

impl RetryState {
    fn new(server: Identity) -> Self {
        Self {
            server,
            since: Instant::now(),
            backoff: BACKOFF.0,
            attempts: 0,
        }
    }

    fn may_wait(&self) -> bool {
        self.since.elapsed() < RETRY_TIMEOUT
    }

    fn next_backoff(&mut self) -> Duration {
        let pause = self.backoff;
        self.backoff = BACKOFF.1.min(pause * 2);
        pause
    }
}

/// Subscribes the client's callbacks to the pushes of custom APIs.
async fn listen_to_apis(
    connection: &Connection,
    callbacks: Arc<Callbacks>,
    runtime: &Handle,
) -> Result<()> {
    if callbacks.is_empty() {
        return Ok(());
    }
    let (sender, mut messages) = mpsc::unbounded_channel::<Vec<u8>>();
    runtime.spawn(async move {
        while let Some(message) = messages.recv().await {
            match decode::<ApiMessage>(&message) {
                Ok(message) => callbacks.dispatch(message).await,
                Err(error) => {
                    tracing::warn!(%error, "failed to decode a response pushed by the server");
                }
            }
        }
    });
    let on_message = Box::new(move |message| _ = sender.send(message));
    let request = encode_control(0, &Control::ListenToApis)?;
    connection.listen(request, on_message).await?;
    Ok(())
}

bonsaidb_core::debug_fields!(self => Link { connectors: self.options.connectors });
