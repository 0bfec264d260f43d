//! Messages: published to topics, received by the subscribers that are there.
//!
//! Nothing is stored: a message reaches the subscribers of the moment. Topics belong to one database and are compared as
//! serialized, so `"a"` and `String::from("a")` are the same one.

#[allow(clippy::module_inception)] // the room's main traits
mod pubsub;
mod receiver;

#[cfg(feature = "async")]
pub use pubsub::{AsyncPubSub, AsyncSubscriber};
pub use pubsub::{PubSub, Subscriber};
pub use receiver::{Disconnected, Receiver, TryReceiveError};

pub use crate::circulate::Message;

/// The topic of one database among those of several: its name, NUL, the topic.
#[doc(hidden)]
#[must_use]
pub fn database_topic(database: &str, topic: &[u8]) -> Vec<u8> {
    [database.as_bytes(), &[0], topic].concat()
}
