//! [`Inbox`]: the subscribers of a guest, which get their messages from the owner's [log](crate::message_log).

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_core::Result;
use bonsaidb_core::circulate::Relay;
use bonsaidb_wire::decode;

use super::Link;
use super::call::{Call, Operation};
use crate::control::spawn;
use crate::message_log::{Batch, Cursor, WAIT_MAX};
use crate::sync::lock;

/// The relays by the names of their databases.
#[derive(Default)]
pub struct Inbox(Mutex<State>);

#[derive(Default)]
struct State {
    relays: HashMap<String, Relay>,
    /// The next publication to deliver.
    cursor: Option<Cursor>,
    has_thread: bool,
}

impl Inbox {
    /// Disconnects the subscribers of all databases.
    pub fn close(&self) {
        lock(&self.0)
            .relays
            .drain()
            .for_each(|(_, relay)| relay.close());
    }

    /// Delivers the answer to a request for `asked`. Several threads may have got the same publications.
    fn deliver(&self, asked: Option<Cursor>, (start, publications): Batch) {
        let State { relays, cursor, .. } = &mut *lock(&self.0);
        let cursor = cursor.get_or_insert(start);
        let mut lost = 0;
        if cursor.log != start.log {
            if asked.is_none_or(|asked| asked.log != cursor.log) {
                return; // Another thread has reached a later owner.
            }
            // Nobody knows whether the former owner has had more.
            (*cursor, lost) = (Cursor { number: 0, ..start }, 1);
        } else if asked.is_none() {
            return;
        }
        lost += start.number.saturating_sub(cursor.number);
        cursor.number = cursor.number.max(start.number);
        for relay in relays.values().filter(|_| lost > 0) {
            relay.add_lost(None, lost);
        }
        let delivered = usize::try_from(cursor.number - start.number).unwrap_or(usize::MAX);
        for publication in publications.into_iter().skip(delivered) {
            cursor.number += 1;
            let Some(payload) = publication.payload else {
                relays.remove(&publication.database).inspect(Relay::close);
                continue;
            };
            if let Some(relay) = relays.get(&publication.database) {
                relay.publish_raw_to_all(publication.topics, payload.into_vec());
            }
        }
    }
}

impl Link {
    /// Returns the relay of a database. From now on, a thread fetches all messages.
    pub fn relay(self: &Arc<Self>, database: &str, queue_bytes: usize) -> Result<Relay> {
        self.fetch_messages(Duration::ZERO)?;
        let (link, mut state) = (Arc::clone(self), lock(&self.inbox.0));
        if !state.has_thread {
            spawn("bonsaidb-inbox", move || link.follow_messages()).map_err(crate::Error::from)?;
            state.has_thread = true;
        }
        let relay = state.relays.entry(database.to_owned());
        Ok(relay
            .or_insert_with(|| Relay::with_queue_bytes_max(queue_bytes, Arc::default()))
            .clone())
    }

    /// Delivers all messages that have been published, or waits for the next.
    pub fn fetch_messages(&self, wait: Duration) -> Result<()> {
        let (reader, after) = (self.id, lock(&self.inbox.0).cursor);
        let response = self.call(Call::new(
            Operation::Messages {
                reader,
                after,
                wait,
            },
            None,
        ))?;
        self.subscriptions.check_all();
        self.inbox.deliver(after, decode(&response)?);
        Ok(())
    }

    /// Lets the subscribers of this process see the effect of a call before it returns, as those of the owner do.
    pub fn update_subscribers(&self) {
        if lock(&self.inbox.0).cursor.is_some() {
            let _ = self.fetch_messages(Duration::ZERO);
        }
    }

    fn follow_messages(&self) {
        while self.check_open().is_ok() {
            if let Err(error) = self.fetch_messages(WAIT_MAX) {
                tracing::debug!(%error, "cannot get the messages of a shared storage");
                std::thread::sleep(WAIT_MAX);
            }
        }
    }
}
