//! RPC between cluster nodes: the multiplexed protocol of `bonsaidb-wire`, on one long-lived QUIC stream for each peer
//! and traffic class ([`Lane`]).
//!
//! A response is any number of pushes, which are subject to flow control, and one final message. A failure has no body: callers retry.
//! Cancelling a call only stops its pushes, so that no handler is interrupted in the middle of a change.

use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};

use bonsaidb_wire::{Driver, Event, Identity, Limits, Side, Unsent};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::{JoinSet, unconstrained};

use super::decode;
use crate::lock;

/// The most handlers that run for one connection, including those of cancelled calls. Further requests fail.
const HANDLERS_MAX: usize = 10_000;
const JOIN_BYTES_MAX: u32 = 4 << 10;
/// Nodes identify each other by their certificates instead.
pub const IDENTITY: Identity = [0; 16];

/// A class of requests. Each has its own stream, so that none queues behind another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Lane {
    /// Join requests: the only lane that is open to non-members.
    Join,
    /// Heartbeats, which also pass between epochs.
    Gossip,
    /// Small requests that leases, read barriers and administration wait for.
    Control,
    /// Forwarded requests and pub/sub messages, of any size.
    Data,
}

/// Members limit requests where they accept them from clients. A shared limit here would let one stalled database block all others.
const fn unlimited(side: Side) -> Limits {
    Limits {
        body_bytes: u32::MAX,
        requests: u32::MAX,
        request_credit: u32::MAX,
        ..Limits::new(side)
    }
}

type Calls = Mutex<HashMap<u32, mpsc::UnboundedSender<Vec<u8>>>>;

/// The calling side of a connection. Dropping it closes the connection.
#[derive(Debug)]
pub struct Client {
    driver: Arc<Driver>,
    /// The task owns the open calls, so they fail however it ends.
    calls: Weak<Calls>,
    _task: JoinSet<String>,
}

impl Client {
    /// Starts the connection, and waits for the peer's hello.
    pub async fn connect(
        stream: impl AsyncRead + AsyncWrite + Send + 'static,
    ) -> io::Result<Arc<Self>> {
        let driver = Arc::new(Driver::new(Side::Client, IDENTITY, unlimited(Side::Client)));
        let (open, (ready, mut hello)) = (Arc::new(Calls::default()), mpsc::channel(1));
        let calls = Arc::downgrade(&open);
        let on_event = move |event| match event {
            Event::Ready(_) => _ = ready.try_send(()),
            Event::Push(id, body) => _ = lock(&open).get(&id).map(|call| call.send(body)),
            Event::Response(id, body) => _ = lock(&open).remove(&id).map(|call| call.send(body)),
            Event::Fault(id, _) => _ = lock(&open).remove(&id),
            _ => {}
        };
        let (mut task, running) = (JoinSet::new(), Arc::clone(&driver));
        task.spawn(async move { running.run(stream, on_event).await });
        hello.recv().await.ok_or(ErrorKind::ConnectionRefused)?;
        Ok(Arc::new(Self {
            driver,
            calls,
            _task: task,
        }))
    }

    pub fn is_open(&self) -> bool {
        self.calls.strong_count() > 0
    }

    pub fn send(self: Arc<Self>, request: Vec<u8>) -> io::Result<Call> {
        let calls = self.calls.upgrade().ok_or(ErrorKind::NotConnected)?;
        let (sender, messages) = mpsc::unbounded_channel();
        // Locked first, so that the response finds its call.
        let mut calls = lock(&calls);
        let id = self.driver.with(|wire| wire.request(request, false));
        let id = id.map_err(|_| ErrorKind::InvalidInput)?;
        calls.insert(id, sender);
        Ok(Call {
            client: self,
            id,
            messages,
        })
    }
}

/// A request in flight. Any thread may poll it, and dropping it cancels the request.
pub struct Call {
    client: Arc<Client>,
    id: u32,
    messages: mpsc::UnboundedReceiver<Vec<u8>>,
}

impl Call {
    /// Returns the next message of the response. It is cancel-safe.
    pub async fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        // A blocking caller may be inside a task, whose cooperative budget would never be refilled.
        let message = unconstrained(self.messages.recv()).await;
        let message = message.ok_or(ErrorKind::UnexpectedEof)?;
        if !self.messages.is_closed() {
            let driver = &self.client.driver;
            driver.with(|wire| wire.return_credit(self.id, message.len()));
        }
        decode(&message)
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        if let Some(calls) = self.client.calls.upgrade()
            && lock(&calls).remove(&self.id).is_some()
        {
            self.client.driver.with(|wire| wire.cancel(self.id));
        }
    }
}

struct Server {
    driver: Driver,
    /// Wakes the pushes that wait for credit.
    progress: Notify,
    is_closed: AtomicBool,
}

/// Passes requests to `handle`, which must not block. Returns when the connection ends, or at the first request that is not admitted.
pub async fn serve(
    stream: impl AsyncRead + AsyncWrite,
    lane: Lane,
    is_admitted: impl Fn() -> bool + Sync,
    handle: impl Fn(Vec<u8>, Responder) + Sync,
) {
    let (mut limits, mut handlers) = (unlimited(Side::Server), HANDLERS_MAX);
    if lane == Lane::Join {
        (limits.body_bytes, limits.request_credit) = (JOIN_BYTES_MAX, JOIN_BYTES_MAX);
        (limits.requests, handlers) = (1, 1);
    }
    let (handlers, rejected) = (Arc::new(Semaphore::new(handlers)), Notify::new());
    let server = Arc::new(Server {
        driver: Driver::new(Side::Server, IDENTITY, limits),
        progress: Notify::new(),
        is_closed: AtomicBool::new(false),
    });
    let on_event = |event| match event {
        Event::Request(..) if !is_admitted() => rejected.notify_one(),
        Event::Request(id, request) => {
            let responder = Responder {
                server: Arc::clone(&server),
                id,
                response: None,
                permit: Arc::clone(&handlers).try_acquire_owned().ok(),
            };
            if responder.permit.is_some() {
                handle(request, responder);
            }
        }
        Event::Large(id, length) => _ = server.driver.with(|wire| wire.admit(id, length)),
        Event::Credit(_) | Event::Cancelled(_) => server.progress.notify_waiters(),
        _ => {}
    };
    tokio::select! {
        reason = server.driver.run(stream, on_event) => tracing::debug!(reason, ?lane, "a peer's RPC connection has ended"),
        () = rejected.notified() => {}
    }
    server.is_closed.store(true, Ordering::Release);
    server.progress.notify_waiters();
}

/// The serving side of one request. The request fails if this is dropped without a response.
pub struct Responder {
    server: Arc<Server>,
    id: u32,
    response: Option<Vec<u8>>,
    permit: Option<OwnedSemaphorePermit>,
}

impl Responder {
    /// Sends a message ahead of the final one, once the caller has credit for it. Fails if the caller has cancelled.
    pub async fn push(&self, mut message: Vec<u8>) -> io::Result<()> {
        loop {
            let progress = self.server.progress.notified();
            let is_open = !self.server.is_closed.load(Ordering::Acquire);
            match self.server.driver.with(|wire| wire.push(self.id, message)) {
                Ok(()) if is_open => return Ok(()),
                Err(Unsent::Full(unsent)) if is_open => message = unsent,
                _ => return Err(ErrorKind::BrokenPipe.into()),
            }
            progress.await;
        }
    }

    pub fn respond(mut self, response: Vec<u8>) {
        self.response = Some(response);
    }
}

impl Drop for Responder {
    fn drop(&mut self) {
        self.permit = None;
        self.server.driver.with(|wire| match self.response.take() {
            Some(body) if body.len() <= wire.response_bytes_max() => {
                wire.respond(self.id, body, false);
            }
            _ => wire.fault(self.id, Vec::new()),
        });
    }
}
