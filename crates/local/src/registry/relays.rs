//! The table of in-process pub/sub brokers (*relays*), one for each open database. Subscriptions thus survive when
//! replication makes a database reopen, or a restore replaces it.

use std::collections::HashMap;
use std::ops::Deref;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, Weak};

use bonsaidb_core::circulate::Relay;

use crate::sync::lock;

/// The relays of a storage, by the names of their databases.
pub struct Relays {
    open: Mutex<HashMap<String, Weak<OpenRelay>>>,
    /// The relays of replaced databases, until their successors open.
    retained: Mutex<HashMap<String, Arc<OpenRelay>>>,
    subscriber_bytes: usize,
    /// The number of messages that all subscribers have lost to overflow.
    pub messages_lost: Arc<AtomicU64>,
}

/// A relay that closes with the last handle of its database.
#[derive(Default)]
pub struct OpenRelay(Relay);

impl Relays {
    pub fn new(subscriber_bytes: usize) -> Self {
        Self {
            open: Mutex::default(),
            retained: Mutex::default(),
            subscriber_bytes,
            messages_lost: Arc::default(),
        }
    }

    pub fn open(&self, database: &str) -> Arc<OpenRelay> {
        if let Some(relay) = lock(&self.retained).remove(database) {
            return relay;
        }
        let relay = Relay::with_queue_bytes_max(self.subscriber_bytes, self.messages_lost.clone());
        let relay = Arc::new(OpenRelay(relay));
        let mut relays = lock(&self.open);
        if relays.len().is_power_of_two() {
            relays.retain(|_, relay| relay.strong_count() > 0);
        }
        relays.insert(database.to_owned(), Arc::downgrade(&relay));
        relay
    }

    /// Keeps a relay for the next database of this name.
    pub fn retain(&self, database: &str, relay: &Arc<OpenRelay>) {
        lock(&self.retained).insert(database.to_owned(), Arc::clone(relay));
    }

    /// Closes the relay of a deleted database.
    pub fn remove(&self, database: &str) {
        let relay = lock(&self.open).remove(database);
        if let Some(relay) = relay.and_then(|relay| relay.upgrade()) {
            relay.close();
        }
        lock(&self.retained).remove(database);
    }

    pub fn close_retained(&self) {
        for relay in lock(&self.retained).values() {
            relay.close();
        }
    }

    /// Whether `relay` still serves this name: only restores have deleted its database.
    pub fn is_current(&self, database: &str, relay: &Arc<OpenRelay>) -> bool {
        lock(&self.open)
            .get(database)
            .is_some_and(|open| open.as_ptr() == Arc::as_ptr(relay))
    }

    pub fn find(&self, database: &str) -> Option<Relay> {
        let relay = lock(&self.open).get(database)?.upgrade()?;
        Some(relay.0.clone())
    }
}

impl Deref for OpenRelay {
    type Target = Relay;

    fn deref(&self) -> &Relay {
        &self.0
    }
}

impl Drop for OpenRelay {
    fn drop(&mut self) {
        self.0.close();
    }
}
