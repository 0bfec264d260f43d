//! Messages between the parts of one process, by topic.
//!
//! A [`Relay`] hands each message to the subscribers of its topic. Databases have one each, which programs use through
//! [`pubsub`](crate::pubsub); one of a program's own needs no database.

mod message;
mod queue;
mod relay;

pub use flume;
pub use message::{Message, SerializationError};
pub use queue::{Backlog, Queue};
pub use relay::{Relay, Subscriber};
