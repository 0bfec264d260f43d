//! The bounded message queue of one pub/sub subscriber.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use super::Message;

/// Both ends of a subscriber's queue. Over its memory limit, it drops the oldest messages.
#[derive(Debug)]
pub struct Queue {
    sender: flume::Sender<Message>,
    pub(crate) receiver: flume::Receiver<Message>,
    pub(crate) backlog: Backlog,
}

/// The counters of a queue: queued bytes and lost messages. Clones share them.
#[derive(Clone, Debug)]
pub struct Backlog(Arc<Counters>);

#[derive(Debug)]
struct Counters {
    bytes: AtomicUsize,
    bytes_max: usize,
    lost: AtomicU64,
    /// The messages lost by all subscribers.
    all_lost: Arc<AtomicU64>,
    /// Whether topics begin with a stamp.
    is_stamped: AtomicBool,
}

impl Queue {
    /// Returns a queue that holds at most `bytes_max` bytes.
    pub fn new(bytes_max: usize) -> Self {
        Self::with_loss_counter(bytes_max, &Arc::default())
    }

    /// Returns a queue that also counts dropped messages in `all_lost`.
    pub(crate) fn with_loss_counter(bytes_max: usize, all_lost: &Arc<AtomicU64>) -> Self {
        let (sender, receiver) = flume::unbounded();
        let backlog = Backlog(Arc::new(Counters {
            bytes: AtomicUsize::new(0),
            bytes_max,
            lost: AtomicU64::new(0),
            all_lost: Arc::clone(all_lost),
            is_stamped: AtomicBool::new(false),
        }));
        Self {
            sender,
            receiver,
            backlog,
        }
    }

    /// Records that `count` messages were lost upstream.
    pub fn add_lost(&self, count: u64) {
        self.backlog.0.lost.fetch_add(count, Ordering::Relaxed);
    }

    /// Adds a published message, or counts it as lost if it `is_late`. A stamped queue leaves that to its reader.
    pub(super) fn deliver(&self, message: &Message, stamp: &[u8], is_late: bool) {
        if self.backlog.0.is_stamped.load(Ordering::Relaxed) {
            let topic = [stamp, &message.topic].concat();
            self.push(Message::raw(topic, message.payload.clone()));
        } else if is_late {
            self.add_lost(1);
        } else {
            self.push(message.clone());
        }
    }

    /// Adds a message. Never waits.
    pub fn push(&self, message: Message) {
        let counters = &*self.backlog.0;
        let bytes = message.bytes();
        let mut queued = counters.bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        while queued > counters.bytes_max
            && let Ok(oldest) = self.receiver.try_recv()
        {
            counters.lost.fetch_add(1, Ordering::Relaxed);
            counters.all_lost.fetch_add(1, Ordering::Relaxed);
            let bytes = oldest.bytes();
            queued = counters.bytes.fetch_sub(bytes, Ordering::Relaxed) - bytes;
        }
        // Cannot fail: the queue itself holds a receiver.
        let _ = self.sender.send(message);
    }
}

impl Backlog {
    pub(crate) fn enable_stamps(&self) {
        self.0.is_stamped.store(true, Ordering::Relaxed);
    }

    /// Records that a message was dequeued.
    pub(crate) fn received(&self, message: &Message) {
        self.0.bytes.fetch_sub(message.bytes(), Ordering::Relaxed);
    }

    /// Returns the number of lost messages.
    pub(crate) fn lost(&self) -> u64 {
        self.0.lost.load(Ordering::Relaxed)
    }
}
