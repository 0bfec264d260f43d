//! The receiving end of a pub/sub subscription.

use std::thread;

use crate::typed::circulate::{Backlog, Message, Queue, Subscriber, flume};

/// The number of times that a receiver yields before it blocks.
const YIELDS: usize = 4;

/// Receives the messages of a subscriber. Clones share one queue: each message goes to one of them.
///
/// It is an iterator of messages, which waits for the next one and ends when the subscriber is dropped.
///
/// The queue is bounded: over its memory limit, the oldest messages are dropped, and [`lost`](Self::lost) counts them.
#[derive(Clone, Debug)]
#[must_use]
pub struct Receiver {
    messages: flume::Receiver<Message>,
    backlog: Option<Backlog>,
    strips_prefixes: bool,
    /// The process whose threads send the messages. A child of `fork` has none of them.
    process: Option<u32>,
}

/// The subscriber or the database is closed, and the queue is empty.
#[derive(Debug, Clone, Eq, PartialEq, thiserror::Error)]
#[error("the subscriber is disconnected, and no message is left")]
pub struct Disconnected;

/// An error of [`Receiver::try_receive`].
#[derive(Debug, Clone, Eq, PartialEq, thiserror::Error)]
pub enum TryReceiveError {
    /// The subscriber is disconnected, and its queue is empty.
    #[error("the subscriber is disconnected, and no message is left")]
    Disconnected,
    /// The queue is empty.
    #[error("no message has arrived yet")]
    Empty,
}

/// The id of this process, on systems that have `fork`.
fn process_id() -> Option<u32> {
    crate::support::platform::HAS_FORK.then(std::process::id)
}

impl Receiver {
    #[doc(hidden)]
    pub const fn new(messages: flume::Receiver<Message>) -> Self {
        Self {
            messages,
            backlog: None,
            strips_prefixes: false,
            process: None,
        }
    }

    /// Drops everything up to the first NUL from topics, as [`database_topic`](super::database_topic) put it there.
    #[doc(hidden)]
    pub const fn new_stripping_prefixes(messages: flume::Receiver<Message>) -> Self {
        let mut receiver = Self::new(messages);
        receiver.strips_prefixes = true;
        receiver
    }

    #[doc(hidden)]
    pub fn of(subscriber: &Subscriber) -> Self {
        Self {
            backlog: Some(subscriber.backlog().clone()),
            process: process_id(),
            ..Self::new(subscriber.receiver().clone())
        }
    }

    #[doc(hidden)]
    pub fn of_queue(queue: &Queue) -> Self {
        Self {
            backlog: Some(queue.backlog.clone()),
            process: process_id(),
            ..Self::new(queue.receiver.clone())
        }
    }

    /// Waits for the next message.
    ///
    /// # Errors
    ///
    /// [`Disconnected`] when there will be none.
    pub fn receive(&self) -> Result<Message, Disconnected> {
        // A wake-up costs more than a message. Under load, the next message arrives during a yield.
        for _ in 0..YIELDS {
            match self.try_receive() {
                Err(TryReceiveError::Empty) => thread::yield_now(),
                Err(TryReceiveError::Disconnected) => return Err(Disconnected),
                Ok(message) => return Ok(message),
            }
        }
        self.check_not_forked()?;
        let message = self.messages.recv();
        message.map_or(Err(Disconnected), |message| Ok(self.received(message)))
    }

    /// Waits for the next message.
    ///
    /// # Errors
    ///
    /// [`Disconnected`] when there will be none.
    #[cfg(feature = "async")]
    pub async fn receive_async(&self) -> Result<Message, Disconnected> {
        if self.messages.is_empty() {
            self.check_not_forked()?;
        }
        let message = self.messages.recv_async().await;
        message.map_or(Err(Disconnected), |message| Ok(self.received(message)))
    }

    /// Fails in a child of `fork`, where waiting would never end.
    fn check_not_forked(&self) -> Result<(), Disconnected> {
        let is_forked = self.process.is_some() && self.process != process_id();
        if is_forked { Err(Disconnected) } else { Ok(()) }
    }

    /// Returns the next message without waiting.
    ///
    /// # Errors
    ///
    /// [`TryReceiveError`] if not.
    pub fn try_receive(&self) -> Result<Message, TryReceiveError> {
        Ok(self.received(self.messages.try_recv()?))
    }

    /// Prefixes the topics of later messages with their [stamps](crate::circulate::Relay::publish_stamped).
    #[doc(hidden)]
    pub fn enable_stamps(&self) {
        if let Some(backlog) = &self.backlog {
            backlog.enable_stamps();
        }
    }

    /// Returns the number of messages that this subscriber has lost to a full queue. In a cluster it also counts those
    /// that later ones of their publisher have overtaken, and one for each move to another node.
    pub fn lost(&self) -> u64 {
        self.backlog.as_ref().map_or(0, Backlog::lost)
    }

    fn received(&self, mut message: Message) -> Message {
        if let Some(backlog) = &self.backlog {
            backlog.received(&message);
        }
        if self.strips_prefixes
            && let Some(end) = message.topic[..].iter().position(|byte| *byte == 0)
        {
            message.topic = message.topic[end + 1..].to_vec().into();
        }
        message
    }
}

impl Iterator for Receiver {
    type Item = Message;

    fn next(&mut self) -> Option<Message> {
        self.receive().ok()
    }
}

impl From<flume::TryRecvError> for TryReceiveError {
    fn from(error: flume::TryRecvError) -> Self {
        match error {
            flume::TryRecvError::Empty => Self::Empty,
            flume::TryRecvError::Disconnected => Self::Disconnected,
        }
    }
}
