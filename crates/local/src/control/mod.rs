//! The control socket `_control`, by which other processes reach the one that has a folder open.
//!
//! It speaks the wire protocol, and the identity in a peer's hello selects a service: that of a shared storage, or a server's
//! commands. It needs no async runtime.

mod channel;
mod loopback;
mod platform;
mod socket;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::net::Shutdown;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{io, thread};

use bonsaidb_wire::Identity;

pub use self::channel::{Channel, is_timeout};
pub use self::platform::{FileId, locker};
use self::socket::Listener;
pub use self::socket::{FILE_NAME, Stream, connect, remove};
use crate::sync::lock;

/// The identity of each process that shares a storage.
pub const GUEST: Identity = *b"bonsaidb sharing";
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The most connections in a handshake. Every local user can begin one on the loopback interface, so a new one evicts the oldest.
const HANDSHAKES_MAX: usize = 64;
/// The most threads that wait for a connection. With two, a series of brief processes starts no thread.
const IDLE_THREADS_MAX: usize = 2;

const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// A connection whose hello has arrived, and is not answered yet.
#[derive(Debug)]
pub struct Accepted {
    /// The identity in the hello.
    pub identity: Identity,
    /// The bytes that have been read.
    pub head: Vec<u8>,
    /// The rest.
    pub stream: Stream,
}

/// The handler of connections. Each call has its own thread.
pub type Service = Arc<dyn Fn(Accepted) + Send + Sync>;

/// A listening control socket. Its owner has the exclusive lock of the folder, and drops this before that.
pub struct ControlSocket {
    folder: PathBuf,
    process_id: u32,
    acceptor: Arc<Acceptor>,
}

/// A pool of threads, each of which serves the connection that it has accepted.
struct Acceptor {
    idle_threads: AtomicUsize,
    listener: Listener,
    guests: Option<Service>,
    commands: Mutex<Option<Service>>,
    handshakes: Mutex<VecDeque<Arc<Stream>>>,
    is_closed: AtomicBool,
}

impl ControlSocket {
    /// Creates the socket, in the place of a stale one, and accepts connections on a thread.
    pub fn open(
        folder: &Path,
        guests: Option<Service>,
        commands: Option<Service>,
    ) -> io::Result<Self> {
        // The working directory may change, and differs between processes.
        let folder = bonsaidb_store::platform::resolve(folder);
        let acceptor = Arc::new(Acceptor {
            listener: Listener::bind(&folder)?,
            guests,
            commands: Mutex::new(commands),
            handshakes: Mutex::default(),
            idle_threads: AtomicUsize::new(0),
            is_closed: AtomicBool::new(false),
        });
        let socket = Self {
            folder,
            process_id: std::process::id(),
            acceptor: Arc::clone(&acceptor),
        };
        acceptor.add_thread()?;
        Ok(socket)
    }

    /// Replaces the service of all identities but [`GUEST`].
    pub fn set_commands(&self, commands: Option<Service>) {
        *lock(&self.acceptor.commands) = commands;
    }
}

impl Drop for ControlSocket {
    fn drop(&mut self) {
        // A child of `fork` leaves the socket of its parent.
        if std::process::id() == self.process_id {
            self.acceptor.is_closed.store(true, SeqCst);
            for _ in 0..self.acceptor.idle_threads.load(SeqCst) {
                self.acceptor.listener.interrupt();
            }
            remove(&self.folder);
        }
    }
}

impl Acceptor {
    fn add_thread(self: &Arc<Self>) -> io::Result<()> {
        let mut next = Some(Arc::clone(self));
        spawn("bonsaidb-serve", move || {
            while let Some(this) = next {
                next = this.serve_next();
            }
        })
    }

    /// Accepts and serves one connection. Returns `None` if this thread is not needed any more.
    fn serve_next(self: Arc<Self>) -> Option<Arc<Self>> {
        let one_more = |idle| (idle < IDLE_THREADS_MAX).then_some(idle + 1);
        self.idle_threads
            .fetch_update(SeqCst, SeqCst, one_more)
            .ok()?;
        let is_open = || !self.is_closed.load(SeqCst);
        let mut accepted = is_open()
            .then(|| self.listener.accept())
            .filter(|_| is_open())?;
        if self.idle_threads.fetch_sub(1, SeqCst) == 1 && accepted.is_ok() {
            accepted = self.add_thread().and(accepted);
        }
        let this = Arc::downgrade(&self);
        match accepted {
            Ok(stream) => self.serve(stream),
            Err(error) => {
                tracing::debug!(%error, "the control socket cannot accept a connection");
                thread::sleep(ACCEPT_RETRY_DELAY);
            }
        }
        this.upgrade()
    }

    fn serve(self: Arc<Self>, stream: Stream) {
        let Some(accepted) = self.handshake(stream) else {
            return;
        };
        let service = match accepted.identity {
            GUEST => self.guests.clone(),
            _ => lock(&self.commands).clone(),
        };
        drop(self); // A connection must not keep the listener open.
        if let Some(service) = service {
            service(accepted);
        }
    }

    fn handshake(&self, stream: Stream) -> Option<Accepted> {
        stream.set_read_timeout(Some(HANDSHAKE_TIMEOUT)).ok()?;
        let (stream, mut handshakes) = (Arc::new(stream), lock(&self.handshakes));
        if handshakes.len() == HANDSHAKES_MAX
            && let Some(oldest) = handshakes.pop_front()
        {
            let _ = oldest.shutdown(Shutdown::Both);
        }
        handshakes.push_back(Arc::clone(&stream));
        drop(handshakes);
        let authenticated = self.listener.authenticate(&stream);
        lock(&self.handshakes).retain(|other| !Arc::ptr_eq(other, &stream));
        let (identity, head) = authenticated
            .and_then(|()| channel::read_hello(&stream))
            .ok()?;
        stream.set_read_timeout(None).ok()?;
        let stream = Arc::into_inner(stream)?;
        Some(Accepted {
            identity,
            head,
            stream,
        })
    }
}

/// Starts a thread that nobody joins.
pub fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    thread::Builder::new()
        .name(name.to_owned())
        .spawn(work)
        .map(drop)
}

/// Returns bytes that nobody can guess.
pub fn random<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(io::Error::other)?;
    Ok(bytes)
}
