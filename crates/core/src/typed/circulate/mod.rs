//! The in-process pub/sub broker. The module is named after the crate `circulate`, which BonsaiDb 0.5 re-exported here.
//!
//! A [`Relay`] delivers each message to the subscribers of its topic. Each database has one, which programs use through
//! [`pubsub`](crate::pubsub). A program can also create a relay without a database.

mod message;
pub(crate) mod queue;
mod relay;

pub use flume;
pub use message::{Message, SerializationError};
pub(crate) use queue::{Backlog, Queue};
pub use relay::{Relay, Subscriber};
