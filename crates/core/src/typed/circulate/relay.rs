//! The in-process pub/sub broker: topics and their subscribers.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use arc_bytes::OwnedBytes;
use bonsaidb_collections::IteratorExt;
use serde::Serialize;

use super::message::{SerializationError, payload_bytes, topic_bytes};
use super::queue::{Backlog, Queue};
use super::{Message, flume};

/// Delivers messages to the subscribers of their topics. Clones share one relay.
///
/// ```
/// use bonsaidb_core::circulate::Relay;
///
/// let relay = Relay::default();
/// let subscriber = relay.create_subscriber();
/// subscriber.subscribe_to(&"greetings")?;
///
/// relay.publish(&"greetings", &"hello")?;
/// let message = subscriber.receiver().recv()?;
/// assert_eq!(message.payload::<String>()?, "hello");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, Default)]
pub struct Relay(Arc<RelayState>);

#[derive(Debug, Default)]
struct RelayState {
    subscribers: RwLock<Subscribers>,
    /// The memory limit of each subscriber's queue, if any.
    queue_bytes_max: Option<usize>,
    /// The number of messages dropped from full queues.
    lost: Arc<AtomicU64>,
}

type Topic = Arc<[u8]>;

/// The encoding of an absent stamp.
const NO_STAMP: &[u8] = &[0];

/// Invariant: `topics` has a subscriber under a topic if and only if `connected` has the topic under the subscriber.
#[derive(Debug, Default)]
struct Subscribers {
    topics: HashMap<Topic, BTreeMap<u64, Arc<Queue>>>,
    connected: HashMap<u64, (Arc<Queue>, HashSet<Topic>)>,
    last_id: u64,
    is_closed: bool,
}

/// Receives the messages of its topics. Clones share one subscriber; dropping the last one unsubscribes from all
/// topics.
#[derive(Clone, Debug)]
pub struct Subscriber(Arc<Subscription>);

#[derive(Debug)]
struct Subscription {
    id: u64,
    relay: Relay,
    messages: flume::Receiver<Message>,
    backlog: Backlog,
}

impl Relay {
    /// For databases, whose receivers report dequeued messages to the backlog.
    ///
    /// Returns a relay that drops a subscriber's oldest messages once they exceed `bytes`, and counts them in `lost`,
    /// which relays may share. The [`default`](Self::default) relay has no limit.
    #[doc(hidden)]
    #[must_use]
    pub fn with_queue_bytes_max(bytes: usize, lost: Arc<AtomicU64>) -> Self {
        Self(Arc::new(RelayState {
            queue_bytes_max: Some(bytes),
            lost,
            ..RelayState::default()
        }))
    }

    /// Returns a subscriber without topics.
    pub fn create_subscriber(&self) -> Subscriber {
        let bytes_max = self.0.queue_bytes_max.unwrap_or(usize::MAX);
        let queue = Queue::with_loss_counter(bytes_max, &self.0.lost);
        let (messages, backlog) = (queue.receiver.clone(), queue.backlog.clone());
        let mut subscribers = self.write();
        subscribers.last_id += 1;
        let id = subscribers.last_id;
        if !subscribers.is_closed {
            let connected = (Arc::new(queue), HashSet::new());
            subscribers.connected.insert(id, connected);
        }
        Subscriber(Arc::new(Subscription {
            id,
            relay: self.clone(),
            messages,
            backlog,
        }))
    }

    /// Publishes `payload` to all subscribers of `topic`.
    ///
    /// # Errors
    ///
    /// Fails if one of them cannot be serialized.
    pub fn publish<Topic: Serialize + ?Sized, Payload: Serialize + ?Sized>(
        &self,
        topic: &Topic,
        payload: &Payload,
    ) -> Result<(), SerializationError> {
        self.publish_message(&Message::new(topic, payload)?);
        Ok(())
    }

    /// Publishes bytes to all subscribers of `topic`.
    pub fn publish_raw<Topic: Into<OwnedBytes>, Payload: Into<OwnedBytes>>(
        &self,
        topic: Topic,
        payload: Payload,
    ) {
        self.publish_message(&Message::raw(topic, payload));
    }

    /// Publishes `payload` to each topic. A subscriber of two of them gets two messages.
    ///
    /// # Errors
    ///
    /// Fails if the payload or a topic cannot be serialized; then nothing is published.
    pub fn publish_to_all<'topics, Topic: Serialize + 'topics, Payload: Serialize + ?Sized>(
        &self,
        topics: impl IntoIterator<Item = &'topics Topic>,
        payload: &Payload,
    ) -> Result<(), SerializationError> {
        let topics = topics.into_iter().map(topic_bytes);
        let topics = topics.try_collect_vec()?;
        self.publish_raw_to_all(topics, payload_bytes(payload)?);
        Ok(())
    }

    /// Publishes bytes to the subscribers of each topic.
    pub fn publish_raw_to_all<Topic: Into<OwnedBytes>, Payload: Into<OwnedBytes>>(
        &self,
        topics: impl IntoIterator<Item = Topic>,
        payload: Payload,
    ) {
        let payload = payload.into();
        for topic in topics {
            self.publish_message(&Message::raw(topic, payload.clone()));
        }
    }

    /// Publishes a message.
    pub fn publish_message(&self, message: &Message) {
        self.publish_stamped(message, NO_STAMP, false);
    }

    /// Publishes a message of a cluster. The encoded `stamp` names its publisher and number, for subscribers that move
    /// between nodes. The others count a message that `is_late` as lost.
    #[doc(hidden)]
    pub fn publish_stamped(&self, message: &Message, stamp: &[u8], is_late: bool) {
        if let Some(subscribers) = self.read().topics.get(&message.topic[..]) {
            for queue in subscribers.values() {
                queue.deliver(message, stamp, is_late);
            }
        }
    }

    /// Records messages lost upstream, for the subscribers of `topic` or for all.
    #[doc(hidden)]
    pub fn add_lost(&self, topic: Option<&[u8]>, count: u64) {
        for (queue, topics) in self.read().connected.values() {
            if topic.is_none_or(|topic| topics.contains(topic)) {
                queue.add_lost(count);
            }
        }
    }

    /// Disconnects a subscriber. Its receivers drain the queue, and then report the disconnection.
    pub fn disconnect(&self, id: u64) {
        let mut subscribers = self.write();
        if let Some((_, topics)) = subscribers.connected.remove(&id) {
            for topic in topics {
                subscribers.unsubscribe(id, &topic);
            }
        }
    }

    /// Disconnects all subscribers, and those that are created from now on.
    pub fn close(&self) {
        let mut subscribers = self.write();
        subscribers.is_closed = true;
        subscribers.topics.clear();
        subscribers.connected.clear();
    }

    /// Unsubscribes a subscriber from the topics for which `keep` returns false.
    #[doc(hidden)]
    pub fn retain_topics(&self, id: u64, mut keep: impl FnMut(&[u8]) -> bool) {
        let topics = {
            let subscribers = self.read();
            let connected = subscribers.connected.get(&id);
            connected.map_or_else(Vec::new, |(_, topics)| topics.iter().cloned().collect_vec())
        };
        for topic in topics {
            if !keep(&topic) {
                self.write().unsubscribe(id, &topic);
            }
        }
    }

    /// Returns whether a subscriber may get more messages.
    #[must_use]
    pub fn is_connected(&self, id: u64) -> bool {
        self.read().connected.contains_key(&id)
    }

    fn read(&self) -> RwLockReadGuard<'_, Subscribers> {
        let subscribers = self.0.subscribers.read();
        subscribers.unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Subscribers> {
        let subscribers = self.0.subscribers.write();
        subscribers.unwrap_or_else(PoisonError::into_inner)
    }
}

impl Subscriber {
    /// Returns the subscriber's id, which is unique within its relay.
    pub fn id(&self) -> u64 {
        self.0.id
    }

    /// Subscribes to a topic.
    ///
    /// # Errors
    ///
    /// Fails if the topic cannot be serialized.
    pub fn subscribe_to<Topic: Serialize + ?Sized>(
        &self,
        topic: &Topic,
    ) -> Result<(), SerializationError> {
        self.subscribe_to_raw(&topic_bytes(topic)?);
        Ok(())
    }

    /// Subscribes to the topic with these bytes.
    pub fn subscribe_to_raw(&self, topic: &[u8]) {
        let mut subscribers = self.0.relay.write();
        let Subscribers {
            topics, connected, ..
        } = &mut *subscribers;
        let Some((queue, subscribed)) = connected.get_mut(&self.0.id) else {
            return;
        };
        let topic = match topics.get_key_value(topic) {
            Some((topic, _)) => Arc::clone(topic),
            None => Topic::from(topic),
        };
        subscribed.insert(Arc::clone(&topic));
        let queues = topics.entry(topic).or_default();
        queues.insert(self.0.id, Arc::clone(queue));
    }

    /// Unsubscribes from a topic.
    ///
    /// # Errors
    ///
    /// Fails if the topic cannot be serialized.
    pub fn unsubscribe_from<Topic: Serialize + ?Sized>(
        &self,
        topic: &Topic,
    ) -> Result<(), SerializationError> {
        self.unsubscribe_from_raw(&topic_bytes(topic)?);
        Ok(())
    }

    /// Unsubscribes from the topic with these bytes.
    pub fn unsubscribe_from_raw(&self, topic: &[u8]) {
        self.0.relay.write().unsubscribe(self.0.id, topic);
    }

    /// Returns the receiving end of the queue.
    pub fn receiver(&self) -> &flume::Receiver<Message> {
        &self.0.messages
    }

    #[doc(hidden)]
    pub fn backlog(&self) -> &Backlog {
        &self.0.backlog
    }
}

impl Subscribers {
    fn unsubscribe(&mut self, id: u64, topic: &[u8]) {
        if let Some((_, subscribed)) = self.connected.get_mut(&id) {
            subscribed.remove(topic);
        }
        if let Some(queues) = self.topics.get_mut(topic) {
            queues.remove(&id);
            if queues.is_empty() {
                self.topics.remove(topic);
            }
        }
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.relay.disconnect(self.id);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use super::*;

    #[test]
    fn dropped_subscribers_leave_nothing() {
        let relay = Relay::default();
        let (first, second) = (relay.create_subscriber(), relay.create_subscriber());
        for topic in 0..10_u8 {
            first.subscribe_to_raw(&[topic]);
            first.clone().subscribe_to_raw(&[topic]);
            second.subscribe_to_raw(&[topic]);
        }
        second.unsubscribe_from_raw(&[3]);
        drop(first);
        assert_eq!(relay.read().topics.len(), 9);
        relay.publish_raw(vec![1], vec![1]);
        let messages = second.receiver().clone();
        drop(second);
        let left = relay.read();
        assert!(left.topics.is_empty() && left.connected.is_empty());
        drop(left);
        assert_eq!(messages.iter().count(), 1);
    }

    #[test]
    fn a_queue_keeps_the_newest_messages() {
        let lost = Arc::<AtomicU64>::default();
        let relay = Relay::with_queue_bytes_max(10_000, Arc::clone(&lost));
        let subscriber = relay.create_subscriber();
        subscriber.subscribe_to_raw(b"t");
        for number in 0..100_u8 {
            relay.publish_raw(&b"t"[..], vec![number; 871]);
        }
        let messages = subscriber.receiver().try_iter();
        let numbers = messages.map(|message| message.payload[0]);
        assert_eq!(numbers.collect::<Vec<_>>(), (90..100).collect::<Vec<_>>());
        assert_eq!(subscriber.backlog().lost(), 90);
        assert_eq!(lost.load(Ordering::Relaxed), 90);
    }
}
