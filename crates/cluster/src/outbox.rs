//! The bounded send queue of pub/sub messages for one other cluster node. On overflow it drops and counts the oldest.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::internal::request::write::WriteToken;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

const QUEUE_BYTES_MAX: usize = 16 << 20;
const BATCH_BYTES: usize = 256 << 10;
/// The limits of loss counters by topic. Beyond them, losses are counted for the whole database.
const LOST_TOPICS_MAX: usize = 1_024;
const LOST_TOPIC_BYTES_MAX: usize = 1_024;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct PubSubMessage {
    pub database: String,
    pub topics: Vec<Vec<u8>>,
    pub payload: Bytes,
    /// The publisher and its number for the message. Without one, the node assigns its own.
    pub token: Option<WriteToken>,
}

impl PubSubMessage {
    fn bytes(&self) -> usize {
        let topics = self
            .topics
            .iter()
            .map(|topic| topic.len() + size_of_val(topic));
        size_of::<Self>() + self.database.len() + self.payload.len() + topics.sum::<usize>()
    }
}

/// The number of dropped messages, by database and topic.
type Lost = BTreeMap<(String, Option<Vec<u8>>), u64>;

/// The unit of delivery and retry.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Batch {
    /// The messages, each with its time in the queue.
    pub messages: Vec<(Duration, Arc<PubSubMessage>)>,
    pub lost: Lost,
}

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    queue: VecDeque<(Instant, Arc<PubSubMessage>)>,
    bytes: usize,
    lost: Lost,
}

impl Outbox {
    pub fn push(&mut self, message: Arc<PubSubMessage>) {
        while self.bytes + message.bytes() > QUEUE_BYTES_MAX
            && let Some((_, dropped)) = self.pop()
        {
            for topic in &dropped.topics {
                let has_room =
                    self.lost.len() < LOST_TOPICS_MAX && topic.len() <= LOST_TOPIC_BYTES_MAX;
                let key = (dropped.database.clone(), has_room.then(|| topic.clone()));
                *self.lost.entry(key).or_default() += 1;
            }
        }
        self.bytes += message.bytes();
        self.queue.push_back((Instant::now(), message));
    }

    fn pop(&mut self) -> Option<(Duration, Arc<PubSubMessage>)> {
        let (at, message) = self.queue.pop_front()?;
        self.bytes -= message.bytes();
        Some((at.elapsed(), message))
    }

    pub fn take(&mut self) -> Option<Batch> {
        let left = self.bytes.saturating_sub(BATCH_BYTES);
        let mut messages = vec![self.pop()?];
        while self.bytes > left {
            messages.extend(self.pop());
        }
        let lost = std::mem::take(&mut self.lost);
        Some(Batch { messages, lost })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_messages_are_dropped_and_counted() {
        let mut outbox = Outbox::default();
        for number in 0..20 {
            outbox.push(Arc::new(PubSubMessage {
                database: "a".to_owned(),
                topics: vec![vec![1]],
                payload: vec![number; 1 << 20].into(),
                token: None,
            }));
        }
        let batches = std::iter::from_fn(|| outbox.take()).collect::<Vec<_>>();
        assert_eq!(
            batches[0].lost,
            [(("a".to_owned(), Some(vec![1])), 5)].into()
        );
        let messages = batches.iter().flat_map(|batch| &batch.messages);
        assert!(messages.map(|(_, message)| message.payload[0]).eq(5..20));
    }
}
