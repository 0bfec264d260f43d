//! Pub/sub: messages published to the topics of a database.
//!
//! Messages are not stored: they reach only current subscribers. Topics are compared in serialized form, so `"a"` and
//! `String::from("a")` are the same topic.

#[allow(clippy::module_inception)] // named after its main trait
mod pubsub;
mod receiver;

#[cfg(feature = "async")]
pub use pubsub::{AsyncPubSub, AsyncSubscriber};
pub use pubsub::{PubSub, Subscriber};
pub use receiver::{Disconnected, Receiver, TryReceiveError};

pub use crate::typed::circulate::Message;

/// Returns a topic qualified by its database: the name, NUL, the topic.
#[doc(hidden)]
#[must_use]
pub fn database_topic(database: &str, topic: &[u8]) -> Vec<u8> {
    [database.as_bytes(), &[0], topic].concat()
}
