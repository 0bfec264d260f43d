//! One connection to a server: the table of requests in flight, and the delivery of their responses.

mod reading;

use std::collections::HashMap;
use std::fmt::{self, Debug};
use std::ops::Deref;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bonsaidb_core as core;
use bonsaidb_core::networking;
use bonsaidb_wire::runtime::Handle;
use bonsaidb_wire::{
    Connection as Driven, Driver, Event, Fault, Identity, Limits, Refused, Side, decode,
};
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::{Notify, oneshot, watch};

use self::reading::Part;
pub(crate) use self::reading::Reading;
use crate::Error;
use crate::connect::Stream;
use crate::deadline::within;

/// The encoded response to a request, in one or several pages.
#[derive(Debug)]
pub(crate) struct Answer {
    /// All pages but the last one.
    pub pages: Vec<Vec<u8>>,
    pub last: Vec<u8>,
    /// The number of the connection that delivered it.
    pub connection: u64,
}

/// The reason why a request got no response.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The server did not get the request.
    Unsent,
    /// The connection has ended, and the request may have been executed.
    Lost,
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
    asked: Mutex<Asked>,
    /// Notified when another request may be sent.
    room: Notify,
    runtime: Handle,
    /// The identity of the server, after the handshake.
    server: watch::Sender<Option<Identity>>,
}

#[derive(Default)]
struct Asked {
    waiting: HashMap<u32, Waiting>,
    listening: HashMap<u32, OnMessage>,
    /// The server's reason for rejecting this client.
    refused: Option<Error>,
    is_over: bool,
    /// Whether the server has announced its shutdown.
    has_shut_down: bool,
}

/// The receiver of a response.
enum Waiting {
    /// It collects all pages.
    Whole {
        answer: oneshot::Sender<Result<Answer, Failure>>,
        pages: Vec<Vec<u8>>,
        /// The total length of the pages.
        bytes: usize,
        /// Receives the messages that follow the response.
        on_message: Option<OnMessage>,
    },
    /// It streams the pages. Flow control bounds the queue.
    InPages(UnboundedSender<Result<Part, Failure>>),
}

/// A guard that closes the connection when it is dropped.
#[derive(Debug)]
pub(crate) struct InUse(Arc<Connection>);

impl Deref for InUse {
    type Target = Arc<Connection>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl Drop for InUse {
    fn drop(&mut self) {
        // Requests in flight still get their responses.
        self.0.driver.with(|connection| connection.bye(0, ""));
    }
}

/// A guard that fails all waiters when the task ends, also if its runtime drops it.
struct Carried(Arc<Connection>);

impl Drop for Carried {
    fn drop(&mut self) {
        self.0.end();
    }
}

/// A guard that cancels a request when its future is dropped.
struct Pending<'a>(&'a Connection, u32);

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        self.0.give_up(self.1);
    }
}

/// The limit on the total length of a response's pages.
const ANSWER_BYTES: usize = Limits::new(Side::Client).body_bytes as usize;

/// The code of the goodbye of a server that shuts down.
const GOING_DOWN: u16 = 0;
/// The code of a goodbye to a rejected client.
const NOT_WANTED: u16 = 1;

impl Connection {
    /// Starts a connection over `stream`, and spawns its task on `runtime`.
    pub fn start(
        stream: Box<dyn Stream>,
        client: Identity,
        limits: Limits,
        runtime: &Handle,
    ) -> InUse {
        static LAST: AtomicU64 = AtomicU64::new(0);
        let _context = runtime.enter(); // for its clock
        let connection = Arc::new(Self {
            number: LAST.fetch_add(1, Ordering::Relaxed) + 1,
            driver: Driver::new(Side::Client, client, limits),
            asked: Mutex::default(),
            room: Notify::new(),
            runtime: runtime.clone(),
            server: watch::Sender::new(None),
        });
        let carried = Arc::clone(&connection);
        runtime.spawn(async move {
            let Carried(carried) = &Carried(carried);
            let take = |event| carried.take(event);
            let end = carried.driver.run(stream, take).await;
            tracing::debug!(number = carried.number, end, "a connection has ended");
        });
        InUse(connection)
    }

    /// Waits for the handshake, and returns the identity of the server.
    pub async fn server(&self) -> Result<Identity, Error> {
        let mut server = self.server.subscribe();
        let said = server.wait_for(|server| server.is_some() || self.is_over());
        let said = said.await.ok().and_then(|server| *server);
        said.ok_or_else(|| self.why_over())
    }

    /// Whether the connection accepts no more requests.
    pub fn is_over(&self) -> bool {
        self.lock().is_over
    }

    /// Whether the server has announced its shutdown.
    pub fn has_shut_down(&self) -> bool {
        self.lock().has_shut_down
    }

    /// Sends a request, and ignores its response.
    pub fn tell(self: &Arc<Self>, request: Vec<u8>) {
        let sent = self
            .driver
            .with(|connection| connection.request(request, false));
        if let Err(Refused::Busy(request)) = sent {
            let connection = Arc::clone(self);
            self.runtime
                .spawn(async move { connection.ask(request).await });
        }
    }

    /// Takes no new requests, and ends all subscribers.
    pub fn stop_listening(&self) {
        let mut asked = self.lock();
        asked.is_over = true;
        let listening = std::mem::take(&mut asked.listening);
        drop(asked);
        for id in listening.into_keys() {
            self.driver.with(|connection| connection.cancel(id));
        }
    }

    fn why_over(&self) -> Error {
        let refused = self.lock().refused.clone();
        refused.unwrap_or_else(disconnected)
    }

    fn lock(&self) -> MutexGuard<'_, Asked> {
        self.asked.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Cancels a request that is still in flight.
    fn give_up(&self, id: u32) {
        if self.lock().waiting.remove(&id).is_some() {
            self.driver.with(|connection| connection.cancel(id));
            self.room.notify_one();
        }
    }

    fn end(&self) {
        let mut asked = self.lock();
        asked.is_over = true;
        let waiting = std::mem::take(&mut asked.waiting);
        let listening = std::mem::take(&mut asked.listening);
        let refused = asked.refused.clone();
        drop(asked);
        for (_, waiting) in waiting {
            waiting.fail(refused.clone().map_or(Failure::Lost, Failure::Final));
        }
        drop(listening); // This disconnects the subscribers.
        self.server.send_modify(|_| ());
        self.room.notify_waiters();
    }

    fn take(&self, event: Event) {
        match event {
            Event::Ready(server) => _ = self.server.send_replace(Some(server)),
            Event::Answer(id, last) => {
                let mut asked = self.lock();
                match asked.waiting.remove(&id) {
                    Some(Waiting::Whole {
                        answer,
                        pages,
                        on_message,
                        ..
                    }) => {
                        let listening = on_message.map(|on_message| (id, on_message));
                        asked.listening.extend(listening);
                        let connection = self.number;
                        let _ = answer.send(Ok(Answer {
                            pages,
                            last,
                            connection,
                        }));
                    }
                    Some(Waiting::InPages(parts)) => _ = parts.send(Ok(Part::Last(last))),
                    None => _ = asked.listening.remove(&id), // A second response ends a subscriber.
                }
            }
            Event::Fault(id, fault) => {
                if let Some(waiting) = self.lock().waiting.remove(&id) {
                    waiting.fail(Failure::Final(error_of(&fault)));
                }
            }
            Event::Push(id, message) => return self.take_message(id, message),
            Event::Bye(code, text) => {
                let mut asked = self.lock();
                if code == NOT_WANTED {
                    asked.refused = Some(Error::transport("server", text));
                }
                asked.has_shut_down = code == GOING_DOWN;
                // Requests in flight complete; the next one uses a new connection.
                asked.is_over = true;
            }
            Event::Request(..)
            | Event::Large(..)
            | Event::Cancelled(_)
            | Event::Room(_)
            | Event::Drained => {}
        }
        self.room.notify_one();
    }

    /// Handles a push: a page of a response, or a message after it.
    fn take_message(&self, id: u32, message: Vec<u8>) {
        let length = message.len();
        let mut asked = self.lock();
        match asked.waiting.get_mut(&id) {
            Some(Waiting::Whole { pages, bytes, .. }) => {
                *bytes += length;
                pages.push(message);
                if *bytes > ANSWER_BYTES
                    && let Some(waiting) = asked.waiting.remove(&id)
                {
                    drop(asked);
                    let text = format!("the answer has more than {ANSWER_BYTES} bytes");
                    waiting.fail(Failure::Final(core::Error::LimitExceeded(text).into()));
                    return self.driver.with(|connection| connection.cancel(id));
                }
            }
            Some(Waiting::InPages(parts)) => {
                let _ = parts.send(Ok(Part::More(message)));
                return; // Credit is returned when the program consumes the page.
            }
            None => {
                if let Some(on_message) = asked.listening.get_mut(&id) {
                    on_message(message);
                }
            }
        }
        drop(asked);
        self.driver.with(|connection| connection.taken(id, length));
    }

    /// Sends a request once the server's limit allows it, and returns its id.
    async fn send(&self, mut request: Vec<u8>, waiting: Waiting) -> Result<u32, Failure> {
        let is_kept = matches!(&waiting, Waiting::Whole { on_message, .. } if on_message.is_some());
        loop {
            let room = self.room.notified();
            tokio::pin!(room);
            room.as_mut().enable();
            {
                // Locked until the waiter is registered: the response may arrive at once.
                let mut asked = self.lock();
                if asked.is_over {
                    let refused = asked.refused.clone();
                    return Err(refused.map_or(Failure::Unsent, Failure::Final));
                }
                let send = |connection: &mut Driven| connection.request(request, is_kept);
                match self.driver.with(send) {
                    Ok(id) => {
                        asked.waiting.insert(id, waiting);
                        return Ok(id);
                    }
                    Err(Refused::Busy(back)) => request = back,
                    Err(Refused::TooLarge(limit)) => {
                        let text =
                            format!("the request is too long: the server takes {limit} bytes");
                        return Err(Failure::Final(core::Error::LimitExceeded(text).into()));
                    }
                    Err(Refused::Closed) => return Err(Failure::Unsent),
                }
            }
            room.await;
        }
    }

    /// Sends a request, and returns its id and its response. `on_message` receives later pushes under that id.
    async fn ask_whole(
        &self,
        request: Vec<u8>,
        on_message: Option<OnMessage>,
    ) -> Result<(u32, Answer), Failure> {
        let (sender, answer) = oneshot::channel();
        let waiting = Waiting::Whole {
            answer: sender,
            pages: Vec::new(),
            bytes: 0,
            on_message,
        };
        let id = self.send(request, waiting).await?;
        let _pending = Pending(self, id);
        Ok((id, answer.await.unwrap_or(Err(Failure::Lost))?))
    }

    /// Sends a request and returns its response.
    pub async fn ask(&self, request: Vec<u8>) -> Result<Answer, Failure> {
        Ok(self.ask_whole(request, None).await?.1)
    }

    /// The same, with a timeout.
    pub async fn ask_within(&self, request: Vec<u8>, time: Duration) -> Result<Answer, Error> {
        let answer = async { Ok(self.ask(request).await?) };
        within(&self.runtime, time, answer).await
    }

    /// Sends a request that opens a stream of messages for `on_message`. Returns its id.
    pub async fn listen(&self, request: Vec<u8>, on_message: OnMessage) -> Result<u32, Failure> {
        Ok(self.ask_whole(request, Some(on_message)).await?.0)
    }
}

impl Waiting {
    fn fail(self, failure: Failure) {
        // The caller may be gone.
        match self {
            Self::Whole { answer, .. } => _ = answer.send(Err(failure)),
            Self::InPages(parts) => _ = parts.send(Err(failure)),
        }
    }
}

pub(crate) fn disconnected() -> Error {
    core::Error::Networking(networking::Error::Disconnected).into()
}

fn error_of(fault: &[u8]) -> Error {
    match decode::<Fault>(fault) {
        Ok(fault) => match fault.into_api_error() {
            Ok((name, error)) => Error::Api { name, error },
            Err(fault) => core::Error::from(fault).into(),
        },
        Err(error) => error.into(),
    }
}

impl Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection")
            .field("number", &self.number)
            .finish_non_exhaustive()
    }
}
