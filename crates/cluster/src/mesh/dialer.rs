//! The standing connections to one peer, and the task that opens, pings and replaces them.
//!
//! Silence does not tell a broken path from a starved peer, and TCP's retransmission back-off keeps a connection silent
//! long after a partition has healed. So the dialer tests a *suspect* connection by opening another:
//!
//! | the new connection | diagnosis | the suspect one |
//! |---|---|---|
//! | is refused, or times out | the peer is unreachable | is closed, and calls fail at once |
//! | waits in its handshake | the peer's process is slow | stays |
//! | is established | the old one is stuck | is replaced |

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use tokio::runtime::{self, Handle};
use tokio::sync::Notify;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{sleep, timeout};

use super::connection::Connection;
use super::hello::{Hello, Role};
use super::multiplexer::{Limits, Multiplexer};
use super::sockets::{Handshake, Sockets};
use super::stream::CLASSES;
use super::ticks::{CONNECT_TICKS, PING_TICKS, SILENCE_TICKS, SUSPECT_TICKS, TICK, within};
use crate::{Member, ProtocolVersions, lock};

/// The interval of attempts to connect. They overlap, since TCP repeats a lost SYN only after a second or more.
const CONNECT_INTERVAL: Duration = Duration::from_millis(400);
/// The wait for a handshake, before another one starts beside it.
const HANDSHAKE_INTERVAL: Duration = Duration::from_secs(2);
/// The pause after a failed handshake.
const REFUSAL_DELAY: Duration = Duration::from_secs(1);
/// The last chance of a suspect connection: a peer that resumes serves its sockets in any order.
const GRACE_PERIOD: Duration = Duration::from_millis(100);
/// Limits the rate of dials to a peer that closes each connection at once.
const REDIAL_DELAY: Duration = Duration::from_millis(20);

/// What all connections of a node share.
pub(super) struct Endpoint {
    pub sockets: Box<dyn Sockets>,
    pub versions: ProtocolVersions,
    /// Whether a peer has reported that this node was removed.
    pub is_removed: AtomicBool,
}

impl Endpoint {
    pub const fn hello(&self, role: Role) -> Hello {
        Hello {
            versions: self.versions,
            role,
        }
    }

    pub async fn connect(&self, member: &Member) -> io::Result<Handshake> {
        within(CONNECT_TICKS, self.sockets.connect(&member.address)).await
    }
}

pub(super) struct Dialer {
    pub member: Member,
    endpoint: Arc<Endpoint>,
    state: Mutex<State>,
    changed: Notify,
    retry: Notify,
}

#[derive(Default)]
struct State {
    /// The classes that are kept open.
    classes: Range<usize>,
    connections: [Option<Arc<Connection>>; CLASSES],
    /// The error of the last dial. Callers without a connection get it instead of waiting.
    failure: Option<(ErrorKind, String)>,
    versions: Option<ProtocolVersions>,
    is_closed: bool,
    delegates: Vec<Delegate>,
}

/// A dialer of one class to the same peer, on another runtime.
struct Delegate {
    key: (runtime::Id, usize),
    dialer: Arc<Dialer>,
    task: JoinHandle<()>,
}

impl State {
    fn open(&self, class: usize) -> Option<&Arc<Connection>> {
        self.connections[class]
            .as_ref()
            .filter(|connection| connection.is_open())
    }

    fn healthy(&self, class: usize) -> Option<&Arc<Connection>> {
        self.open(class)
            .filter(|connection| connection.silent_ticks() < SUSPECT_TICKS)
    }

    /// The classes whose connections are missing or suspect.
    fn unhealthy(&self) -> Vec<usize> {
        self.classes
            .clone()
            .filter(|class| self.healthy(*class).is_none())
            .collect()
    }

    fn give_up_suspects(&mut self) {
        let unhealthy = self.unhealthy();
        if unhealthy.len() == self.classes.len() {
            self.versions = None; // The peer may return with another build.
        }
        self.disconnect(unhealthy);
    }

    fn disconnect(&mut self, classes: impl IntoIterator<Item = usize>) {
        for connection in classes
            .into_iter()
            .filter_map(|class| self.connections[class].take())
        {
            connection.close();
        }
    }
}

impl Dialer {
    pub fn new(endpoint: &Arc<Endpoint>, member: Member, classes: Range<usize>) -> Arc<Self> {
        Arc::new(Self {
            member,
            endpoint: Arc::clone(endpoint),
            state: Mutex::new(State {
                classes,
                ..State::default()
            }),
            changed: Notify::new(),
            retry: Notify::new(),
        })
    }

    /// Returns the connection of a class. It waits for a dial, unless the previous one has failed.
    pub async fn connection(&self, class: usize) -> io::Result<Arc<Connection>> {
        self.wait_for(|state| match (state.open(class), &state.failure) {
            (Some(connection), _) => Some(Ok(Arc::clone(connection))),
            (None, Some((kind, text))) => Some(Err(io::Error::new(*kind, text.clone()))),
            (None, None) => state.is_closed.then(|| Err(ErrorKind::NotConnected.into())),
        })
        .await
    }

    /// Returns a healthy connection whose task is on the current runtime. The first call there begins to dial it.
    pub fn connection_here(&self, class: usize) -> Option<Arc<Connection>> {
        let (runtime, mut state) = (Handle::try_current().ok()?, lock(&self.state));
        let key = (runtime.id(), class);
        if let Some(delegate) = state.delegates.iter().find(|one| one.key == key) {
            let state = lock(&delegate.dialer.state);
            return state.healthy(class).cloned();
        }
        if !state.is_closed {
            let dialer = Self::new(&self.endpoint, self.member.clone(), class..class + 1);
            let task = runtime.spawn(Arc::clone(&dialer).run());
            state.delegates.retain(|one| !one.task.is_finished());
            state.delegates.push(Delegate { key, dialer, task });
        }
        None
    }

    pub fn versions(&self) -> Option<ProtocolVersions> {
        lock(&self.state).versions
    }

    /// Ends the pause between two dials, since the peer has just connected to this node.
    pub fn retry_now(&self) {
        lock(&self.state).failure = None;
        self.retry.notify_one();
    }

    /// Closes the connections, and ends the task.
    pub fn close(&self) {
        self.update(|state| {
            state.is_closed = true;
            state.disconnect(0..CLASSES);
            for delegate in state.delegates.drain(..) {
                delegate.dialer.close();
            }
        });
    }

    fn update(&self, change: impl FnOnce(&mut State)) {
        change(&mut lock(&self.state));
        self.changed.notify_waiters();
    }

    async fn wait_for<T>(&self, check: impl Fn(&State) -> Option<T>) -> T {
        loop {
            let changed = self.changed.notified();
            if let Some(found) = check(&lock(&self.state)) {
                return found;
            }
            changed.await;
        }
    }

    /// Keeps a connection of each class open, until the dialer is closed.
    pub async fn run(self: Arc<Self>) {
        let repair = async {
            loop {
                tokio::select! {
                    biased;
                    () = self.wait_for(|state| state.unhealthy().is_empty().then_some(())) => {}
                    () = self.redial() => {}
                }
                sleep(REDIAL_DELAY).await;
                self.wait_for(|state| state.unhealthy().pop()).await;
            }
        };
        tokio::select! {
            biased;
            () = self.wait_for(|state| state.is_closed.then_some(())) => {}
            () = self.keep_alive() => {}
            () = repair => {}
        }
    }

    async fn keep_alive(&self) {
        for tick in (0..SILENCE_TICKS / 4).cycle() {
            sleep(TICK).await;
            self.update(|state| {
                for connection in (0..CLASSES).filter_map(|class| state.open(class)) {
                    // The listener times out as well, so it gets a few pings even while it sends.
                    if connection.tick(1) == PING_TICKS || tick == 0 {
                        connection.with(Multiplexer::ping);
                    }
                }
            });
        }
    }

    /// Dials until one attempt has opened all that it has tried.
    async fn redial(self: &Arc<Self>) {
        let mut attempts = JoinSet::new();
        loop {
            let first = self.reach().await;
            attempts.spawn(Arc::clone(self).establish_unhealthy(first));
            match timeout(HANDSHAKE_INTERVAL, attempts.join_next()).await {
                Ok(Some(Ok(Ok(())))) => return,
                Ok(Some(Ok(Err(error)))) => {
                    self.record_failure(&error);
                    let _ = timeout(REFUSAL_DELAY, self.retry.notified()).await;
                }
                _ => {}
            }
        }
    }

    /// Connects until the peer's kernel accepts.
    async fn reach(&self) -> Handshake {
        let mut attempts = FuturesUnordered::new();
        loop {
            attempts.push(self.endpoint.connect(&self.member));
            let connected = async {
                loop {
                    match attempts.next().await? {
                        Ok(handshake) => return Some(handshake),
                        Err(error) => self.record_failure(&error),
                    }
                    self.update(State::give_up_suspects);
                }
            };
            tokio::select! {
                biased;
                Some(handshake) = connected => return handshake,
                _ = timeout(CONNECT_INTERVAL, self.retry.notified()) => {}
            }
        }
    }

    fn record_failure(&self, error: &io::Error) {
        let failure = Some((error.kind(), error.to_string()));
        if lock(&self.state).failure != failure {
            tracing::debug!(address = self.member.address, %error, "cannot connect to a peer");
        }
        self.update(|state| state.failure = failure);
    }

    async fn establish_unhealthy(self: Arc<Self>, first: Handshake) -> io::Result<()> {
        let (classes, mut first) = (lock(&self.state).unhealthy(), Some(first));
        let attempts = classes
            .into_iter()
            .map(|class| self.establish(class, first.take()));
        join_all(attempts).await.into_iter().collect()
    }

    /// Opens a connection, and uses it unless the class has recovered in the meantime.
    async fn establish(
        self: &Arc<Self>,
        class: usize,
        handshake: Option<Handshake>,
    ) -> io::Result<()> {
        let handshake = match handshake {
            Some(handshake) => handshake,
            None => self.endpoint.connect(&self.member).await?,
        };
        let hello = self.endpoint.hello(Role::Member);
        let (socket, reply) = hello.exchange(handshake, self.member.certificate).await?;
        self.record_reply(reply);
        let connection = Connection::new(hello.agree(reply)?, Limits::LISTENER);
        if lock(&self.state).open(class).is_some() {
            sleep(GRACE_PERIOD).await;
        }
        self.update(|state| {
            if state.is_closed || state.healthy(class).is_some() {
                return;
            }
            let (task, dialer) = (connection.run(socket, |_, _| {}), Arc::clone(self));
            tokio::spawn(async move {
                task.await;
                dialer.changed.notify_waiters();
            });
            state.disconnect([class]);
            (state.connections[class], state.failure) = (Some(connection), None);
        });
        Ok(())
    }

    fn record_reply(&self, Hello { versions, role }: Hello) {
        if role == Role::Removed {
            self.endpoint.is_removed.store(true, Ordering::Release);
        }
        let is_new = lock(&self.state).versions.replace(versions) != Some(versions);
        let own = self.endpoint.versions;
        if is_new && own.negotiate(versions).is_none() {
            tracing::error!(
                address = self.member.address,
                "a peer is incompatible: {}",
                own.mismatch(versions)
            );
        }
    }
}
