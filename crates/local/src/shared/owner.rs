//! [`Owner`]: the connections of guests in the process that has the folder open, each on its own thread.
//!
//! `Bye` promises that the connection's unanswered call has not run. So a guest can send any call to the next owner.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, OnceLock, PoisonError, RwLock, Weak};
use std::time::Duration;

use bonsaidb_core::Error;
use bonsaidb_store::platform::OPEN_DATABASES_MAX;
use bonsaidb_store::{DiskFolder, Folder};
use bonsaidb_wire::{Event, Fault, Identity, Side, decode, encode};

use super::admission::{Join, WriteProof};
use super::call::{Call, Process};
use super::executor::Executor;
use crate::Storage;
use crate::config::StorageConfiguration;
use crate::control::{self, Accepted, Channel, ControlSocket};
use crate::message_log::MessageLog;
use crate::sharing::Serving;
use crate::storage::StorageState;
use crate::sync::lock;

/// Half of the usual limit on the open files of a process.
const CONNECTIONS_MAX: usize = 2 * OPEN_DATABASES_MAX;
/// The activities for which an exit waits, and the longest time for each.
const STOP_TIMEOUTS: [(Activity, Duration); 2] = [
    (Activity::Unrepeatable, Duration::from_secs(2)),
    (Activity::Responding, Duration::from_millis(200)),
];

pub struct Owner {
    messages: MessageLog,
    yields: bool,
    tasks: RwLock<()>,
    /// Set when the opening has ended. Until then, guests only get a hello, which keeps them waiting.
    storage: OnceLock<Weak<StorageState>>,
    connections: Mutex<BTreeMap<Identity, (Arc<Channel>, Activity)>>,
    /// It changes under the lock of `connections`.
    is_stopping: AtomicBool,
    changed: Condvar,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Activity {
    Idle,
    /// It executes a call that the next owner can repeat.
    Repeatable,
    /// It sends the response to such a call. That takes long only if the guest is suspended.
    Responding,
    /// It executes or answers any other call.
    Unrepeatable,
}

impl Owner {
    /// With `has_waited`, another process may have just yielded the folder.
    pub fn new(configuration: &StorageConfiguration, has_waited: bool) -> io::Result<Arc<Self>> {
        Ok(Arc::new(Self {
            messages: MessageLog::new(
                control::random()?,
                configuration.subscriber_bytes,
                has_waited,
            ),
            tasks: RwLock::default(),
            yields: configuration.yields(),
            storage: OnceLock::new(),
            connections: Mutex::default(),
            is_stopping: AtomicBool::new(false),
            changed: Condvar::new(),
        }))
    }
}

impl Serving for Owner {
    fn yields(&self) -> bool {
        self.yields
    }

    fn tasks(&self) -> &RwLock<()> {
        &self.tasks
    }

    fn messages(&self) -> &MessageLog {
        &self.messages
    }

    fn listen(self: Arc<Self>, folder: &dyn Folder) -> io::Result<ControlSocket> {
        if folder.exists(control::FILE_NAME)? {
            WriteProof::remove_all(folder); // The last owner was killed.
        }
        let (owner, path) = (self, folder.locate(""));
        let files = DiskFolder::new(&path);
        let serve = move |accepted| drop(owner.serve(accepted, &files));
        ControlSocket::open(&path, Some(Arc::new(serve)), None)
    }

    fn start(&self, storage: Weak<StorageState>) {
        self.storage.get_or_init(|| storage);
    }

    fn is_stopping(&self) -> bool {
        self.is_stopping.load(Ordering::Acquire)
    }

    fn stop(&self) {
        self.start(Weak::new());
        self.messages.close();
        let mut connections = lock(&self.connections);
        self.is_stopping.store(true, Ordering::Release);
        for (awaited, timeout) in STOP_TIMEOUTS {
            let waited = self
                .changed
                .wait_timeout_while(connections, timeout, |all| {
                    all.values().any(|(_, activity)| *activity == awaited)
                });
            (connections, _) = waited.unwrap_or_else(PoisonError::into_inner);
        }
        for (channel, activity) in std::mem::take(&mut *connections).into_values() {
            match activity {
                Activity::Idle => channel.close(),
                _ => channel.abort(),
            }
        }
    }
}

impl Owner {
    fn serve(&self, accepted: Accepted, folder: &dyn Folder) -> io::Result<()> {
        let challenge = control::random()?;
        let channel = Arc::new(Channel::new(
            accepted.stream,
            Side::Server,
            challenge,
            &accepted.head,
        )?);
        let proof = WriteProof::of(folder, &challenge);
        let (id, body) = next_request(&channel)?;
        let may_write = proof.exists();

        let Some(state) = self.storage.wait().upgrade() else {
            return Ok(());
        };
        let mut executor = Executor::new(Storage::of(&state), may_write, Some(challenge));
        let admitted =
            decode::<Join>(&body).and_then(|join| join.check(&challenge, &executor.storage));
        match admitted.and_then(|()| self.register(challenge, &channel)) {
            Ok(true) => {}
            Ok(false) => return Ok(()),
            Err(refusal) => return respond(&channel, id, Err(refusal.into())),
        }
        let served = respond(
            &channel,
            id,
            encode(&Process::current()).map_err(Fault::from),
        )
        .map(|()| drop(proof))
        .and_then(|()| self.serve_calls(&challenge, &channel, &mut executor));
        lock(&self.connections).remove(&challenge);
        self.changed.notify_all();
        served
    }

    /// Returns false if the owner is stopping.
    fn register(&self, key: Identity, channel: &Arc<Channel>) -> Result<bool, Error> {
        let mut connections = lock(&self.connections);
        if connections.len() >= CONNECTIONS_MAX {
            return Err(Error::limit_exceeded(format!(
                "{} owns the folder, and has {CONNECTIONS_MAX} connections: one for each live \
                 query, stream and concurrent call of the other processes",
                Process::current()
            )));
        }
        if !self.is_stopping() {
            connections.insert(key, (Arc::clone(channel), Activity::Idle));
        }
        Ok(!self.is_stopping())
    }

    fn serve_calls(
        &self,
        key: &Identity,
        channel: &Channel,
        executor: &mut Executor,
    ) -> io::Result<()> {
        loop {
            let (id, body) = next_request(channel)?;
            let call = decode::<Call>(&body);
            drop(body);
            let activity = match &call {
                Ok(call) if !call.is_repeatable() => Activity::Unrepeatable,
                _ => Activity::Repeatable,
            };
            // Otherwise `stop` sends `Bye`.
            if !self.set_activity(key, activity) {
                continue;
            }
            let result = call
                .map_err(Fault::from)
                .and_then(|call| executor.execute(call));
            // With its response, the guest may send a call that must not meet an abort.
            if activity == Activity::Repeatable && !self.set_activity(key, Activity::Responding) {
                return Ok(());
            }
            respond(channel, id, result)?;
            self.set_activity(key, Activity::Idle);
        }
    }

    /// Returns false if the owner is stopping. A connection can then only become idle.
    fn set_activity(&self, key: &Identity, activity: Activity) -> bool {
        let mut connections = lock(&self.connections);
        let is_stopping = self.is_stopping();
        if let Some((_, current)) = connections.get_mut(key)
            && (!is_stopping || activity == Activity::Idle)
        {
            *current = activity;
        }
        if is_stopping {
            self.changed.notify_all();
        }
        !is_stopping
    }
}

fn next_request(channel: &Channel) -> io::Result<(u32, Vec<u8>)> {
    loop {
        match channel.event()? {
            Some(Event::Request(id, body)) => return Ok((id, body)),
            Some(Event::Large(id, length)) => _ = channel.send(|wire| wire.admit(id, length))?,
            _ => {}
        }
    }
}

fn respond(channel: &Channel, id: u32, result: Result<Vec<u8>, Fault>) -> io::Result<()> {
    channel.send(|wire| match result {
        Ok(body) => wire.respond(id, body, false),
        Err(fault) => wire.fault(id, encode(&fault).unwrap_or_default()),
    })
}
