//! The server's lists of open connections: all connected clients, and a bounded queue of not yet authorized
//! connections, which are evicted under a flood.

use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::{Arc, Mutex};

use bonsaidb_engine::sync::lock;
use bonsaidb_wire::{Health, Identity};
use tokio::sync::{Notify, watch};

use crate::client::Client;
use crate::quota::REQUEST_BYTES;

/// The maximum number of unprivileged connections.
const UNPRIVILEGED_MAX: usize = 1_024;
/// The bounds of a client's flow-control window, in bytes.
const CREDIT_MIN: usize = 64 << 10;
const CREDIT_MAX: usize = 1 << 20;

/// The connected clients.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    by_connection: Mutex<HashMap<u64, Arc<Client>>>,
    /// The close signal of each client's newest connection.
    by_identity: Mutex<HashMap<Identity, Arc<Notify>>>,
    /// The health of this server, for the clients that can fail over.
    pub health: watch::Sender<Health>,
}

impl Clients {
    pub fn insert(&self, connection: u64, client: &Arc<Client>) {
        lock(&self.by_connection).insert(connection, Arc::clone(client));
    }

    /// Closes the client's previous connection, whose requests must not run concurrently with their retries.
    pub fn identify(&self, identity: Identity, close_signal: &Arc<Notify>) {
        let previous = lock(&self.by_identity).insert(identity, Arc::clone(close_signal));
        if let Some(previous) = previous {
            previous.notify_one();
        }
    }

    pub fn remove(&self, connection: u64, identity: Option<&Identity>, close_signal: &Arc<Notify>) {
        lock(&self.by_connection).remove(&connection);
        let mut by_identity = lock(&self.by_identity);
        if let Some(identity) = identity
            && let Some(newest) = by_identity.get(identity)
            && Arc::ptr_eq(newest, close_signal)
        {
            by_identity.remove(identity);
        }
    }

    pub fn all(&self) -> Vec<Arc<Client>> {
        lock(&self.by_connection).values().cloned().collect()
    }

    pub fn send_to_all(&self, message: &[u8]) {
        for client in self.all() {
            let _ = client.send_message(message.to_vec()); // The client may have disconnected.
        }
    }

    /// Returns the flow-control window for a new client, in bytes. It shrinks as clients connect.
    pub fn request_credit(&self) -> u32 {
        let share = REQUEST_BYTES / (lock(&self.by_connection).len() + 1);
        u32::try_from(share.clamp(CREDIT_MIN, CREDIT_MAX)).unwrap_or(u32::MAX)
    }
}

/// The addresses and close signals of connections that have not sent a hello, or may do nothing but log in. Oldest first.
#[derive(Debug, Default)]
pub struct UnprivilegedConnections(Mutex<VecDeque<(Option<IpAddr>, Arc<Notify>)>>);

impl UnprivilegedConnections {
    /// Adds a connection. A full queue evicts the oldest connection of the address that has the most.
    pub fn add(&self, address: Option<IpAddr>, connection: &Arc<Notify>) {
        let mut unprivileged = lock(&self.0);
        if unprivileged.len() >= UNPRIVILEGED_MAX {
            let mut counts = HashMap::<_, usize>::new();
            for (address, _) in &*unprivileged {
                *counts.entry(*address).or_default() += 1;
            }
            let oldest = (0..unprivileged.len())
                .rev()
                .max_by_key(|index| counts[&unprivileged[*index].0]);
            if let Some((_, oldest)) = oldest.and_then(|index| unprivileged.remove(index)) {
                oldest.notify_one();
            }
        }
        unprivileged.push_back((address, Arc::clone(connection)));
    }

    pub fn remove(&self, connection: &Arc<Notify>) {
        let mut unprivileged = lock(&self.0);
        if let Some(index) = unprivileged
            .iter()
            .rposition(|(_, one)| Arc::ptr_eq(one, connection))
        {
            unprivileged.remove(index);
        }
    }

    /// Runs `work` while it counts as an unprivileged connection. Returns `None` if it is evicted.
    pub async fn run<F: Future>(&self, address: Option<IpAddr>, work: F) -> Option<F::Output> {
        struct Entry<'a>(&'a UnprivilegedConnections, Arc<Notify>);
        impl Drop for Entry<'_> {
            fn drop(&mut self) {
                self.0.remove(&self.1);
            }
        }
        let entry = Entry(self, Arc::default());
        self.add(address, &entry.1);
        tokio::select! {
            done = work => Some(done),
            () = entry.1.notified() => None,
        }
    }
}
