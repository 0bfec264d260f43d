//! One connection to a server: the table of requests in flight, and the delivery of their responses.

mod response_stream;

use std::collections::HashMap;
use std::ops::Deref;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bonsaidb_core as core;
use bonsaidb_core::networking;
use bonsaidb_wire::runtime::Handle;
use bonsaidb_wire::{
    Connection as Protocol, Control, Driver, Envelope, Event, Fault, Identity, Limits, Refused,
    Side, decode, encode,
};
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::{Notify, oneshot, watch};

use self::response_stream::Part;
pub(crate) use self::response_stream::ResponseStream;
use crate::connect::Stream;
use crate::deadline::within;
use crate::{Error, Result};

/// The encoded response to a request, in one or several pages.
#[derive(Debug)]
pub(crate) struct EncodedResponse {
    /// All pages but the last one.
    pub pages: Vec<Vec<u8>>,
    pub last: Vec<u8>,
}

/// The reason why a request got no response.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The server did not get the request.
    Unsent,
    /// The connection has ended, and the request may have been executed.
    Lost,
    /// The server has executed nothing, and asks for the description of the request's types.
    UnknownTypes,
    /// A retry does not help.
    Final(Error),
}

/// A callback for the messages that follow a response under the same id.
pub(crate) type OnMessage = Box<dyn FnMut(Vec<u8>) + Send>;

/// A connection to a server. A task drives it.
pub(crate) struct Connection {
    /// Unique within the process.
    pub number: u64,
    driver: Driver,
    in_flight: Mutex<InFlight>,
    /// Notified when another request may be sent.
    capacity: Notify,
    runtime: Handle,
    /// The identity of the server, after the handshake.
    server: watch::Sender<Option<Identity>>,
    /// Whether the connection has ended, or the client has left it for another.
    is_retired: watch::Sender<bool>,
}

#[derive(Default)]
struct InFlight {
    waiting: HashMap<u32, Waiter>,
    listening: HashMap<u32, OnMessage>,
    /// The server's reason for rejecting this client.
    rejection: Option<Error>,
    is_closed: bool,
    /// Whether the server has announced its shutdown.
    has_shut_down: bool,
}

/// The receiver of a response.
enum Waiter {
    /// It collects all pages.
    Buffered {
        response: oneshot::Sender<Result<EncodedResponse, Failure>>,
        pages: Vec<Vec<u8>>,
        /// The total length of the pages.
        bytes: usize,
        /// Receives the messages that follow the response.
        on_message: Option<OnMessage>,
    },
    /// It streams the pages. Flow control bounds the queue.
    Streamed(UnboundedSender<Result<Part, Failure>>),
}

/// A guard that closes the connection when it is dropped.
#[derive(Debug)]
pub(crate) struct ConnectionGuard(Arc<Connection>);

impl Deref for ConnectionGuard {
    type Target = Arc<Connection>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        // Requests in flight still get their responses.
        self.0.driver.with(|connection| connection.bye(0, ""));
    }
}

/// A guard that fails all waiters when the task ends, also if its runtime drops it.
struct TaskGuard(Arc<Connection>);

impl Drop for TaskGuard {
    fn drop(&mut self) {
        self.0.end();
    }
}

/// A guard that cancels a request when its future is dropped.
struct CancelOnDrop<'a>(&'a Connection, u32);

impl Drop for CancelOnDrop<'_> {
    fn drop(&mut self) {
        self.0.cancel(self.1);
    }
}

/// The limit on the total length of a response's pages.
const RESPONSE_BYTES_MAX: usize = Limits::new(Side::Client).body_bytes as usize;

/// The code of the `Bye` frame at a server's shutdown.
const BYE_SHUTDOWN: u16 = 0;
/// The code of the `Bye` frame that rejects a client.
const BYE_REJECTED: u16 = 1;

impl Connection {
    /// Starts a connection over `stream`, and spawns its task on `runtime`.
    pub fn start(
        stream: Box<dyn Stream>,
        client: Identity,
        limits: Limits,
        runtime: &Handle,
    ) -> ConnectionGuard {
        static LAST: AtomicU64 = AtomicU64::new(0);
        let _context = runtime.enter(); // the driver reads the runtime's clock
        let connection = Arc::new(Self {
            number: LAST.fetch_add(1, Ordering::Relaxed) + 1,
            driver: Driver::new(Side::Client, client, limits),
            in_flight: Mutex::default(),
            capacity: Notify::new(),
            runtime: runtime.clone(),
            server: watch::Sender::new(None),
            is_retired: watch::Sender::new(false),
        });
        let driven = Arc::clone(&connection);
        runtime.spawn(async move {
            let TaskGuard(driven) = &TaskGuard(driven);
            let on_event = |event| driven.handle_event(event);
            let end = driven.driver.run(stream, on_event).await;
            tracing::debug!(number = driven.number, end, "a connection has ended");
        });
        ConnectionGuard(connection)
    }

    /// Waits for the handshake, and returns the identity of the server.
    pub async fn server(&self) -> Result<Identity> {
        let mut server = self.server.subscribe();
        let identity = server.wait_for(|server| server.is_some() || self.is_closed());
        let identity = identity.await.ok().and_then(|server| *server);
        identity.ok_or_else(|| self.close_reason())
    }

    /// Whether the connection accepts no more requests.
    pub fn is_closed(&self) -> bool {
        self.lock().is_closed
    }

    /// Whether the server has announced its shutdown.
    pub fn has_shut_down(&self) -> bool {
        self.lock().has_shut_down
    }

    /// Sends a request, and ignores its response.
    pub fn send_and_forget(self: &Arc<Self>, request: Vec<u8>) {
        let sent = self
            .driver
            .with(|connection| connection.request(request, false));
        if let Err(Refused::Busy(request)) = sent {
            let connection = Arc::clone(self);
            self.runtime
                .spawn(async move { connection.call(request).await });
        }
    }

    /// Returns the time for which the server has not answered a ping.
    pub fn silence(&self) -> Duration {
        self.driver.silence()
    }

    /// Waits until the connection has ended, or the client has left it.
    pub async fn retired(&self) {
        let _ = self
            .is_retired
            .subscribe()
            .wait_for(|is_retired| *is_retired)
            .await;
    }

    /// Awaits `work`, unless the connection is retired first.
    pub async fn unless_retired<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            output = work => Some(output),
            () = self.retired() => None,
        }
    }

    /// Takes no new requests, and ends all subscribers. Requests in flight may still complete.
    pub fn retire(&self) {
        let mut in_flight = self.lock();
        in_flight.is_closed = true;
        let listening = std::mem::take(&mut in_flight.listening);
        drop(in_flight);
        self.is_retired.send_replace(true);
        self.capacity.notify_waiters();
        for id in listening.into_keys() {
            self.driver.with(|connection| connection.cancel(id));
        }
    }

    fn close_reason(&self) -> Error {
        let rejection = self.lock().rejection.clone();
        rejection.unwrap_or_else(disconnected)
    }

    fn lock(&self) -> MutexGuard<'_, InFlight> {
        self.in_flight
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Cancels a request that is still in flight.
    fn cancel(&self, id: u32) {
        if self.lock().waiting.remove(&id).is_some() {
            self.driver.with(|connection| connection.cancel(id));
            self.capacity.notify_one();
        }
    }

    fn end(&self) {
        let mut in_flight = self.lock();
        in_flight.is_closed = true;
        let waiting = std::mem::take(&mut in_flight.waiting);
        let listening = std::mem::take(&mut in_flight.listening);
        let rejection = in_flight.rejection.clone();
        drop(in_flight);
        for (_, waiting) in waiting {
            waiting.fail(rejection.clone().map_or(Failure::Lost, Failure::Final));
        }
        drop(listening); // This disconnects the subscribers.
        self.server.send_modify(|_| ());
        self.is_retired.send_replace(true);
        self.capacity.notify_waiters();
    }

    fn handle_event(&self, event: Event) {
        match event {
            Event::Ready(server) => _ = self.server.send_replace(Some(server)),
            Event::Response(id, last) => {
                let mut in_flight = self.lock();
                match in_flight.waiting.remove(&id) {
                    Some(Waiter::Buffered {
                        response,
                        pages,
                        on_message,
                        ..
                    }) => {
                        let listening = on_message.map(|on_message| (id, on_message));
                        in_flight.listening.extend(listening);

                        let _ = response.send(Ok(EncodedResponse { pages, last }));
                    }
                    Some(Waiter::Streamed(parts)) => _ = parts.send(Ok(Part::Last(last))),
                    None => _ = in_flight.listening.remove(&id), // A second response ends a subscriber.
                }
            }
            Event::Fault(id, fault) => {
                if let Some(waiting) = self.lock().waiting.remove(&id) {
                    waiting.fail(decode_fault(&fault));
                }
            }
            Event::Push(id, message) => return self.handle_push(id, message),
            Event::Bye(code, text) => {
                let mut in_flight = self.lock();
                if code == BYE_REJECTED {
                    in_flight.rejection = Some(Error::rejected(&text));
                }
                in_flight.has_shut_down = code == BYE_SHUTDOWN;
                // Requests in flight complete; the next one uses a new connection.
                in_flight.is_closed = true;
            }
            Event::Request(..)
            | Event::Large(..)
            | Event::Cancelled(_)
            | Event::Credit(_)
            | Event::Drained => {}
        }
        self.capacity.notify_one();
    }

    /// Handles a push: a page of a response, or a message after it.
    fn handle_push(&self, id: u32, message: Vec<u8>) {
        let length = message.len();
        let mut in_flight = self.lock();
        match in_flight.waiting.get_mut(&id) {
            Some(Waiter::Buffered { pages, bytes, .. }) => {
                *bytes += length;
                pages.push(message);
                if *bytes > RESPONSE_BYTES_MAX
                    && let Some(waiting) = in_flight.waiting.remove(&id)
                {
                    drop(in_flight);
                    let text = format!("the response exceeds {RESPONSE_BYTES_MAX} bytes");
                    waiting.fail(Failure::Final(core::Error::LimitExceeded(text).into()));
                    return self.driver.with(|connection| connection.cancel(id));
                }
            }
            Some(Waiter::Streamed(parts)) => {
                let _ = parts.send(Ok(Part::More(message)));
                return; // Credit is returned when the program consumes the page.
            }
            None => {
                if let Some(on_message) = in_flight.listening.get_mut(&id) {
                    on_message(message);
                }
            }
        }
        drop(in_flight);
        self.driver
            .with(|connection| connection.return_credit(id, length));
    }

    /// Sends a request once the server's limit allows it, and returns its id.
    async fn send(&self, mut request: Vec<u8>, waiting: Waiter) -> Result<u32, Failure> {
        let is_stream =
            matches!(&waiting, Waiter::Buffered { on_message, .. } if on_message.is_some());
        loop {
            let capacity = self.capacity.notified();
            tokio::pin!(capacity);
            capacity.as_mut().enable();
            {
                // Locked until the waiter is registered: the response may arrive at once.
                let mut in_flight = self.lock();
                if in_flight.is_closed {
                    let rejection = in_flight.rejection.clone();
                    return Err(rejection.map_or(Failure::Unsent, Failure::Final));
                }
                let send = |connection: &mut Protocol| connection.request(request, is_stream);
                match self.driver.with(send) {
                    Ok(id) => {
                        in_flight.waiting.insert(id, waiting);
                        return Ok(id);
                    }
                    Err(Refused::Busy(back)) => request = back,
                    Err(Refused::TooLarge(limit)) => {
                        let text = format!(
                            "the request is too long: the server accepts at most {limit} bytes"
                        );
                        return Err(Failure::Final(core::Error::LimitExceeded(text).into()));
                    }
                    Err(Refused::Closed) => return Err(Failure::Unsent),
                }
            }
            capacity.await;
        }
    }

    /// Sends a request, and returns its id and its response. `on_message` receives later pushes under that id.
    async fn exchange(
        &self,
        request: Vec<u8>,
        on_message: Option<OnMessage>,
    ) -> Result<(u32, EncodedResponse), Failure> {
        let (sender, response) = oneshot::channel();
        let waiting = Waiter::Buffered {
            response: sender,
            pages: Vec::new(),
            bytes: 0,
            on_message,
        };
        let id = self.send(request, waiting).await?;
        let _pending = CancelOnDrop(self, id);
        Ok((id, response.await.unwrap_or(Err(Failure::Lost))?))
    }

    /// Sends a request and returns its response.
    pub async fn call(&self, request: Vec<u8>) -> Result<EncodedResponse, Failure> {
        Ok(self.exchange(request, None).await?.1)
    }

    /// Sends a request with a timeout, and returns its response. Fails if the connection is retired.
    pub async fn call_within(&self, request: Vec<u8>, time: Duration) -> Result<EncodedResponse> {
        let response = async {
            Ok(self
                .unless_retired(self.call(request))
                .await
                .ok_or(Failure::Lost)??)
        };
        within(&self.runtime, time, response).await
    }

    /// Sends a request that opens a stream of messages for `on_message`. Returns its id.
    pub async fn listen(&self, request: Vec<u8>, on_message: OnMessage) -> Result<u32, Failure> {
        Ok(self.exchange(request, Some(on_message)).await?.0)
    }
}

impl Waiter {
    fn fail(self, failure: Failure) {
        // The caller may have cancelled.
        match self {
            Self::Buffered { response, .. } => _ = response.send(Err(failure)),
            Self::Streamed(parts) => _ = parts.send(Err(failure)),
        }
    }
}

pub(crate) fn disconnected() -> Error {
    core::Error::Networking(networking::Error::Disconnected).into()
}

fn decode_fault(fault: &[u8]) -> Failure {
    Failure::Final(match decode::<Fault>(fault) {
        Ok(fault) if fault.is_unknown_types() => return Failure::UnknownTypes,
        Ok(fault) => match fault.into_api_error() {
            Ok((name, error)) => Error::Api { name, error },
            Err(fault) => core::Error::from(fault).into(),
        },
        Err(error) => error.into(),
    })
}

bonsaidb_core::internal::debug_fields!(self => Connection { number: self.number });

/// Encodes an operation that is valid on one connection only.
pub(crate) fn encode_control(session: u64, control: &Control) -> Result<Vec<u8>> {
    Ok(encode(&Envelope {
        session,
        ..Envelope::new(None, &encode(control)?)
    })?)
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Final(error) => error,
            Failure::Unsent | Failure::Lost => disconnected(),
            Failure::UnknownTypes => core::Error::protocol(
                "the server asks for types that it has, or that the request lacks",
            )
            .into(),
        }
    }
}
