//! The server side of one wire-protocol connection: admission, request tasks and teardown.

mod channel;
mod control;
mod envelope;
mod gateway;
mod limits;
mod pipeline;
mod quota;
mod requests;

use std::collections::{HashMap, VecDeque};
use std::mem::take;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::task::{Context, Waker};
use std::time::Duration;

use bonsaidb_core::internal::boxed;
use bonsaidb_core::internal::request::Request;
use bonsaidb_engine::sync::lock;
use bonsaidb_local::Subscriber;
use bonsaidb_local::internal::Limiter;
use bonsaidb_wire::{
    Connection as WireConnection, Driver, Event, Identity, KnownTypes, Limits, Side,
};
use tokio::sync::Notify;
use tokio::task::AbortHandle;

use self::channel::Channel;
use self::pipeline::Pipeline;
use self::quota::ConnectionQuota;
use crate::Transport;
use crate::client::Client;
use crate::handle::ServerHandle;
use crate::metrics::Protocol;
use crate::service::ByteStream;

/// The reason codes of a `Bye` frame.
const SHUTTING_DOWN: u16 = 0;
const REJECTED: u16 = 1;
/// The time for sending the `Bye` frame at shutdown.
const GOODBYE_TIMEOUT: Duration = Duration::from_millis(50);
/// The time that a rejected client gets to read the reason.
const REJECTION_TIMEOUT: Duration = Duration::from_secs(5);

/// The state that a connection's I/O task shares with its request tasks.
struct Connection {
    number: u64,
    server: ServerHandle,
    client: Arc<Client>,
    channel: Channel,
    quota: Arc<ConnectionQuota>,
    /// The client's id, which is the same across reconnects.
    identity: OnceLock<Identity>,
    state: Mutex<State>,
    types: KnownTypes,

    /// Whether the connection is confidential, so that it may carry passwords.
    is_confidential: bool,
}

#[derive(Default)]
struct State {
    is_admitted: bool,
    watches_health: bool,
    /// Requests that wait for admission, or for the send buffer to drain.
    waiting: Option<VecDeque<(u32, Vec<u8>)>>,
    running: HashMap<u32, AbortHandle>,
    subscribers: HashMap<u32, Subscriber>,
}

/// Serves a client until it disconnects. Passwords are refused unless the connection `is_confidential`.
#[boxed]
pub(crate) async fn serve(
    server: &ServerHandle,
    stream: Pin<Box<dyn ByteStream + '_>>,
    address: SocketAddr,
    transport: Transport,
    is_confidential: bool,
) {
    static LAST: AtomicU64 = AtomicU64::new(0);
    let (state, shutdown) = (&*server.state, &server.state.shutdown);
    let _counted = shutdown.track_connection();
    if shutdown.has_begun() {
        return;
    }
    let _connected = state.metrics.connect(Protocol::of(transport, &address));
    let limits = Limits {
        request_credit: server.state.clients.request_credit(),
        ..Limits::new(Side::Server)
    };
    let client = server.new_client(address, transport);
    let quota = Arc::new(ConnectionQuota::new(state, Limiter::address_of(address)));
    let connection = Arc::new(Connection {
        number: LAST.fetch_add(1, Ordering::Relaxed) + 1,
        server: server.for_connection(),
        channel: Channel {
            driver: Driver::new(Side::Server, state.identity, limits),
            client: Arc::clone(&client),
            quota: Arc::clone(&quota),
            credit: Notify::new(),
            buffers: Mutex::default(),
        },
        client,
        quota,
        identity: OnceLock::new(),
        state: Mutex::default(),
        types: KnownTypes::new(1),
        is_confidential,
    });
    state.clients.insert(connection.number, &connection.client);
    let end = connection.drive(stream).await;
    tracing::debug!(%address, end, "a connection has ended");
    connection.end().await;
}

impl Connection {
    fn lock(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    async fn drive(self: &Arc<Self>, stream: Pin<Box<dyn ByteStream + '_>>) -> String {
        let shutdown = &self.server.state.shutdown;
        let pipeline = Mutex::default();
        let io = self
            .channel
            .driver
            .run(stream, |event| self.handle_event(event, &pipeline));
        tokio::pin!(io);
        let driven = std::future::poll_fn(|context| {
            self.poll_pipeline(&mut lock(&pipeline), context);
            let polled = io.as_mut().poll(context);
            self.poll_pipeline(&mut lock(&pipeline), context);
            polled
        });
        tokio::pin!(driven);
        let driven = self.channel.limited(driven);
        tokio::pin!(driven);
        tokio::select! {
            end = &mut driven => return end,
            () = self.quota.close_signal.notified() =>
                return "it was replaced, or has exceeded a limit".to_owned(),
            () = shutdown.begun() => {}
        }
        self.channel
            .driver
            .with(|connection| connection.bye(SHUTTING_DOWN, "the server is shutting down"));
        let goodbye = tokio::time::sleep(GOODBYE_TIMEOUT);
        tokio::select! {
            end = driven => end,
            _ = async { tokio::join!(shutdown.closed(), goodbye) } =>
                "the server has shut down".to_owned(),
        }
    }

    fn handle_event(self: &Arc<Self>, event: Event, pipeline: &Mutex<Pipeline>) {
        match event {
            Event::Ready(identity) => {
                let _ = self.identity.set(identity); // A connection has only one hello.

                self.server
                    .state
                    .clients
                    .identify(identity, &self.quota.close_signal);
                let connection = Arc::clone(self);
                self.run(0, async move { connection.accept().await });
            }
            Event::Request(id, body) => {
                let is_full = self.channel.driver.with_no_wake(WireConnection::is_full);
                if let Some((_, deadline)) = lock(&self.channel.buffers).large.get_mut(&id) {
                    *deadline = None;
                }
                let mut state = self.lock();
                if (is_full || !state.is_admitted) && state.waiting.is_none() {
                    state.waiting = Some(VecDeque::new());
                }
                if let Some(waiting) = &mut state.waiting {
                    return waiting.push_back((id, body));
                }
                drop(state);
                self.start(id, body, &mut lock(pipeline));
            }
            Event::Drained if self.lock().is_admitted => self.start_queued(),
            Event::Large(id, length) => {
                let connection = Arc::clone(self);
                self.run(id, async move { connection.admit_large(id, length).await });
            }
            Event::Cancelled(id) => {
                lock(pipeline).retain(|(_, executed)| executed.id != id);
                let mut state = self.lock();
                if let Some(waiting) = &mut state.waiting {
                    waiting.retain(|(waiting, _)| *waiting != id);
                }
                let running = state.running.remove(&id);
                let _subscriber = state.subscribers.remove(&id);
                drop(state);
                let _memory = lock(&self.channel.buffers).large.remove(&id);
                if let Some(running) = running {
                    running.abort();
                }
            }
            Event::Credit(_) => self.channel.credit.notify_waiters(),
            _ => {}
        }
    }

    /// Starts a request as a future. Its operation may be `decoded` already.
    fn begin(self: &Arc<Self>, id: u32, body: Vec<u8>, decoded: Option<Request>) {
        let connection = Arc::clone(self);
        self.run(id, async move { connection.serve(id, body, decoded).await });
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
        if admitted.is_ok() && self.client.has_anonymous_permissions() {
            admitted = self
                .quota
                .promote_anonymous()
                .map_err(|error| error.to_string());
        }
        if let Err(refusal) = admitted {
            self.channel
                .driver
                .with(|connection| connection.bye(REJECTED, &refusal));
            tokio::time::sleep(REJECTION_TIMEOUT).await;
            return self.quota.close_signal.notify_one();
        }
        self.lock().is_admitted = true;
        self.start_queued();
    }

    /// Starts waiting requests until the send buffer is full.
    fn start_queued(self: &Arc<Self>) {
        loop {
            let mut state = self.lock();
            let Some(waiting) = &mut state.waiting else {
                return;
            };
            if self.channel.driver.with_no_wake(WireConnection::is_full) {
                return;
            }
            let Some((id, body)) = waiting.pop_front() else {
                state.waiting = None;
                return;
            };
            drop(state);
            self.begin(id, body, None);
        }
    }

    /// Cancels the client's requests, releases its resources, and notifies the backend.
    async fn end(&self) {
        let server = &self.server.state;
        drop(take(&mut *lock(&self.channel.buffers)));
        let state = take(&mut *self.lock());
        state.running.values().for_each(AbortHandle::abort);
        drop(state);
        for (_, secret) in self.client.sessions().values() {
            server.sessions.detach(self.number, secret);
        }
        server
            .clients
            .remove(self.number, self.identity.get(), &self.quota.close_signal);
        server.unprivileged.remove(&self.quota.close_signal);

        self.server.notify_disconnected(&self.client).await;
    }
}
