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
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{io, thread};

use bonsaidb_wire::Identity;

pub use self::channel::{Channel, is_timeout};
use self::socket::Listener;
pub use self::socket::{FILE_NAME, Stream, connect, remove};
use crate::sync::lock;

/// The identity of each process that shares a storage.
pub const GUEST: Identity = *b"bonsaidb sharing";
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The most connections in a handshake. Every local user can begin one on the loopback interface, so a new one evicts the oldest.
const HANDSHAKES_MAX: usize = 64;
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

struct Acceptor {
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
            is_closed: AtomicBool::new(false),
        });
        let socket = Self {
            folder,
            process_id: std::process::id(),
            acceptor: Arc::clone(&acceptor),
        };
        spawn("bonsaidb-accept", move || acceptor.run())?;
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
            self.acceptor.is_closed.store(true, Ordering::Release);
            self.acceptor.listener.interrupt();
            remove(&self.folder);
        }
    }
}

impl Acceptor {
    fn run(self: Arc<Self>) {
        loop {
            let (accepted, this) = (self.listener.accept(), Arc::clone(&self));
            if self.is_closed.load(Ordering::Acquire) {
                return;
            }
            let serve = |stream| spawn("bonsaidb-serve", move || this.serve(stream));
            if let Err(error) = accepted.and_then(serve) {
                tracing::debug!(%error, "the control socket cannot accept a connection");
                thread::sleep(ACCEPT_RETRY_DELAY);
            }
        }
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
