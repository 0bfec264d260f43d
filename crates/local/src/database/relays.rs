//! The subscribers of each open database. They stay when a replicated database is opened anew.

use std::collections::HashMap;
use std::ops::Deref;
use std::sync::{Arc, Mutex, Weak};

use bonsaidb_core::circulate::Relay;

use crate::sync::lock;

/// The relays of a storage, by the names of their databases.
#[derive(Default)]
pub(crate) struct Relays(Mutex<HashMap<String, Weak<OpenRelay>>>);

/// A relay that is closed with the last handle of its database: nothing can be published then.
pub(crate) struct OpenRelay(Relay);

impl Relays {
    pub fn add(&self, database: &str, relay: Relay) -> Arc<OpenRelay> {
        let relay = Arc::new(OpenRelay(relay));
        let mut relays = lock(&self.0);
        if relays.len().is_power_of_two() {
            relays.retain(|_, relay| relay.strong_count() > 0);
        }
        relays.insert(database.to_owned(), Arc::downgrade(&relay));
        relay
    }

    pub fn find(&self, database: &str) -> Option<Relay> {
        let relay = lock(&self.0).get(database)?.upgrade()?;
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
