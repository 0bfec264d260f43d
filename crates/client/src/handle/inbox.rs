//! The receiving side of a client's subscriber, across its connections. After a failover it drops the messages that the
//! next node delivers again, or out of order.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use bonsaidb_core::Result;
use bonsaidb_core::circulate::Message;
use bonsaidb_core::internal::typed::Queue;
use bonsaidb_wire::{OrderFilter, Stamp};

/// The capacity of a subscriber's queue. Beyond it, the oldest messages are dropped.
const QUEUE_BYTES: usize = 16 << 20;

#[derive(Debug)]
pub(super) struct Inbox {
    pub queue: Queue,
    /// Present if the messages are stamped.
    order: Option<Mutex<OrderFilter>>,
    /// Whether a failover has begun, and is not counted as a loss yet.
    has_gap: AtomicBool,
}

impl Inbox {
    pub fn new(is_stamped: bool) -> Self {
        Self {
            queue: Queue::new(QUEUE_BYTES),
            order: is_stamped.then(Mutex::default),
            has_gap: AtomicBool::new(false),
        }
    }

    pub fn begin_gap(&self) {
        self.has_gap.store(true, Ordering::Relaxed);
    }

    /// Counts a failover as one loss: when it is complete, or before the first message after it.
    pub fn end_gap(&self) {
        self.queue
            .add_lost(self.has_gap.swap(false, Ordering::Relaxed).into());
    }

    /// Takes a message that has arrived by the connection with this number.
    pub fn push(&self, message: Message, connection: u64) -> Result<()> {
        let Some(order) = &self.order else {
            self.queue.push(message);
            return Ok(());
        };
        let (stamp, topic) = Stamp::split(&message.topic)?;
        let mut order = order.lock().unwrap_or_else(PoisonError::into_inner);
        self.end_gap();
        match stamp {
            // It was delivered before the failover, or belongs to its gap.
            Some(stamp) if !order.admit(stamp, connection) => {}
            Some(stamp) if stamp.is_late => self.queue.add_lost(1),
            _ => self
                .queue
                .push(Message::raw(topic.to_vec(), message.payload)),
        }
        Ok(())
    }
}
