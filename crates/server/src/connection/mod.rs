//! The server side of one wire-protocol connection: admission, request tasks and teardown.

mod channel;
mod control;
mod envelope;
mod gateway;
mod limits;
mod requests;
mod sessions;

use std::collections::{HashMap, VecDeque};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::task::{Context, Waker};
use std::time::Duration;

use bonsaidb_core::boxed;
use bonsaidb_local::CpuMeter;
use bonsaidb_local::Subscriber;
use bonsaidb_wire::Secret;
use bonsaidb_wire::{Connection as Driven, Driver, Event, Identity, Limits, Side};
use tokio::sync::{Notify, Semaphore};
use tokio::task::AbortHandle;
use tokio::time::Instant;

use crate::Transport;
use crate::client::Client;
use crate::handle::ServerHandle;
use crate::login_limiter::counted_address;
use crate::metrics::Protocol;
use crate::quota::{ConnectionPermit, MemoryPermit, Meter, Principal, Quota, Unsent};
use crate::service::ByteStream;

/// Codes of a goodbye.
const SHUTTING_DOWN: u16 = 0;
const REJECTED: u16 = 1;
/// The time for sending the goodbye at shutdown.
const GOODBYE_TIMEOUT: Duration = Duration::from_millis(50);
/// The time that a rejected client gets to read the reason.
const REJECTION_TIMEOUT: Duration = Duration::from_secs(5);

/// The CPU time charged to an unproven connection for receiving a large request.
const UNPROVEN_NANOSECONDS_PER_BYTE: u64 = 4;

/// The state that a connection's I/O task shares with its request tasks.
struct Connection {
    number: u64,
    server: ServerHandle,
    client: Arc<Client>,
    driver: Driver,
    /// The client's id, which is the same across reconnects.
    identity: OnceLock<Identity>,
    state: Mutex<State>,
    /// Notified when the client grants flow-control credit.
    credit: Notify,
    /// Notified when the connection must close: it was replaced or evicted, or exceeded a limit.
    close_signal: Arc<Notify>,
    /// The per-client limit on concurrent requests.
    permits: Semaphore,
    /// Whether others cannot read the connection, so that it may carry passwords.
    is_private: bool,
    /// See [`limits`].
    is_proven: AtomicBool,
    unproven_meter: Arc<Meter>,
    address_quota: Arc<Quota>,
    address_permit: OnceLock<ConnectionPermit>,
    identity_permit: OnceLock<ConnectionPermit>,
}

struct State {
    /// Requests that wait for admission, or for the send buffer to drain.
    waiting: Option<VecDeque<(u32, Vec<u8>)>>,
    running: HashMap<u32, AbortHandle>,
    subscribers: HashMap<u32, Subscriber>,
    /// The memory reserved for each large request, and the deadline for receiving it.
    long: HashMap<u32, (MemoryPermit, Option<Instant>)>,
    unsent: Option<Unsent>,
    /// The secrets of sessions, by their numbers.
    secrets: HashMap<u64, Secret>,
    last_session: u64,
}

/// Serves a client until it disconnects. Passwords are refused unless the connection `is_private`.
#[boxed]
pub(crate) async fn serve(
    server: &ServerHandle,
    stream: Pin<Box<dyn ByteStream + '_>>,
    address: SocketAddr,
    transport: Transport,
    is_private: bool,
) {
    static LAST: AtomicU64 = AtomicU64::new(0);
    let shutdown = &server.state.shutdown;
    let _counted = shutdown.count();
    if shutdown.has_begun() {
        return;
    }
    let _connected = server
        .state
        .metrics
        .connect(Protocol::of(transport, &address));
    let limits = Limits {
        request_credit: server.state.clients.request_credit(),
        ..Limits::new(Side::Server)
    };
    let client = server.new_client(address, transport);
    let connection = Arc::new(Connection {
        number: LAST.fetch_add(1, Ordering::Relaxed) + 1,
        server: server.for_connection(),
        client,
        driver: Driver::new(Side::Server, server.state.identity, limits),
        identity: OnceLock::new(),
        state: Mutex::new(State {
            waiting: Some(VecDeque::new()),
            running: HashMap::new(),
            subscribers: HashMap::new(),
            long: HashMap::new(),
            unsent: None,
            secrets: HashMap::new(),
            last_session: 0,
        }),
        credit: Notify::new(),
        close_signal: Arc::default(),
        permits: Semaphore::new(server.state.requests_per_client),
        is_private,
        is_proven: AtomicBool::new(false),
        unproven_meter: Arc::default(),
        address_quota: server
            .state
            .quotas
            .of(Principal::Address(counted_address(address))),
        address_permit: OnceLock::new(),
        identity_permit: OnceLock::new(),
    });
    server
        .state
        .clients
        .insert(connection.number, &connection.client);
    server
        .state
        .unproven
        .add(counted_address(address), &connection.close_signal);
    let end = connection.drive(stream).await;
    tracing::debug!(%address, end, "a connection has ended");
    connection.end().await;
}

impl Connection {
    fn lock(&self) -> MutexGuard<'_, State> {
        crate::sync::lock(&self.state)
    }

    async fn drive(self: &Arc<Self>, stream: Pin<Box<dyn ByteStream + '_>>) -> String {
        let shutdown = &self.server.state.shutdown;
        let driven = self.driver.run(stream, |event| self.handle_event(event));
        tokio::pin!(driven);
        let driven = self.limited(driven);
        tokio::pin!(driven);
        tokio::select! {
            end = &mut driven => return end,
            () = self.close_signal.notified() => return "it was replaced, or has exceeded a limit".to_owned(),
            () = shutdown.begun() => {}
        }
        self.driver
            .with(|connection| connection.bye(SHUTTING_DOWN, "the server shuts down"));
        let goodbye = tokio::time::sleep(GOODBYE_TIMEOUT);
        tokio::select! {
                    end = driven => end,
                    _ = async { tokio::join!(shutdown.over(), goodbye) } => "the server has shut down".to_owned(),
        }
    }

    fn handle_event(self: &Arc<Self>, event: Event) {
        match event {
            Event::Ready(identity) => {
                let _ = self.identity.set(identity); // There is one hello.

                self.server
                    .state
                    .clients
                    .identify(identity, &self.close_signal);
                let connection = Arc::clone(self);
                self.run(0, async move { connection.accept().await });
            }
            Event::Request(id, body) => {
                let is_full = self.driver.with_quietly(Driven::is_full);
                let mut state = self.lock();
                if let Some((_, deadline)) = state.long.get_mut(&id) {
                    *deadline = None;
                }
                if is_full && state.waiting.is_none() {
                    state.waiting = Some(VecDeque::new());
                }
                if let Some(waiting) = &mut state.waiting {
                    return waiting.push_back((id, body));
                }
                drop(state);
                self.begin(id, body);
            }
            Event::Drained => self.begin_waiting(),
            Event::Large(id, length) => {
                let connection = Arc::clone(self);
                self.run(id, async move { connection.admit(id, length).await });
            }
            Event::Cancelled(id) => {
                let mut state = self.lock();
                if let Some(waiting) = &mut state.waiting {
                    waiting.retain(|(waiting, _)| *waiting != id);
                }
                let running = state.running.remove(&id);
                let gone = (state.long.remove(&id), state.subscribers.remove(&id));
                drop(state);
                drop(gone);
                if let Some(running) = running {
                    running.abort();
                }
            }
            Event::Room(_) => self.credit.notify_waiters(),
            _ => {}
        }
    }

    /// Starts a request.
    fn begin(self: &Arc<Self>, id: u32, body: Vec<u8>) {
        let connection = Arc::clone(self);
        self.run(id, async move { connection.answer(id, body).await });
    }

    /// Polls `work` once, and spawns a task only if it is pending. This saves two wake-ups for short requests.
    fn run(self: &Arc<Self>, id: u32, work: impl Future<Output = ()> + Send + 'static) {
        let mut work = Box::pin(work);
        let mut context = Context::from_waker(Waker::noop());
        if work.as_mut().poll(&mut context).is_ready() {
            return;
        }
        let connection = Arc::clone(self);
        let mut state = self.lock();
        let task = tokio::spawn(async move {
            work.await;
            let mut state = connection.lock();
            // The id may have another task by now.
            let running = state.running.get(&id);
            if running.is_some_and(|task| task.id() == tokio::task::id()) {
                state.running.remove(&id);
            }
        });
        state.running.insert(id, task.abort_handle());
    }

    /// Admits or rejects the client, and then starts its requests.
    async fn accept(self: &Arc<Self>) {
        let mut admitted = self.server.admit(&self.client).await;
        if admitted.is_ok() && self.client.has_anonymous_rights() {
            admitted = self.prove_anonymous().map_err(|error| error.to_string());
        }
        if let Err(refusal) = admitted {
            self.driver
                .with(|connection| connection.bye(REJECTED, &refusal));
            tokio::time::sleep(REJECTION_TIMEOUT).await;
            return self.close_signal.notify_one();
        }
        self.begin_waiting();
    }

    /// Starts waiting requests until the send buffer is full.
    fn begin_waiting(self: &Arc<Self>) {
        loop {
            let mut state = self.lock();
            let Some(waiting) = &mut state.waiting else {
                return;
            };
            if self.driver.with_quietly(Driven::is_full) {
                return;
            }
            let Some((id, body)) = waiting.pop_front() else {
                state.waiting = None;
                return;
            };
            drop(state);
            self.begin(id, body);
        }
    }

    /// Reserves memory for a large request, and then lets the client send it.
    async fn admit(&self, id: u32, length: u32) {
        if !self.is_proven() {
            // Charge in advance, so that throttling starts before most of the request is sent.
            self.unproven_meter.add(Duration::from_nanos(
                u64::from(length) * UNPROVEN_NANOSECONDS_PER_BYTE,
            ));
        }
        let room = self.quota().reserve_request_memory(length as usize).await;
        // Hold the lock, so that a cancellation finds the reservation.
        let mut state = self.lock();
        if self.driver.with(|connection| connection.admit(id, length)) {
            state
                .long
                .insert(id, (room, Some(limits::deadline(length))));
        }
    }

    /// Cancels the client's requests, releases its resources, and notifies the backend.
    async fn end(&self) {
        let server = &self.server.state;
        let (running, subscribers, secrets) = {
            let mut state = self.lock();
            state.long.clear();
            state.unsent = None;
            let running = std::mem::take(&mut state.running);
            let subscribers = std::mem::take(&mut state.subscribers);
            (running, subscribers, std::mem::take(&mut state.secrets))
        };
        for (_, task) in running {
            task.abort();
        }
        drop(subscribers);
        for secret in secrets.values() {
            server.sessions.detach(self.number, secret);
        }
        server
            .clients
            .remove(self.number, self.identity.get(), &self.close_signal);
        server.unproven.remove(&self.close_signal);

        self.server.notify_disconnected(&self.client).await;
    }
}
