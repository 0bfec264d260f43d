//! Cluster-wide pub/sub. Messages bypass the Raft log and go to all nodes, so subscriptions need no coordination.
//!
//! Invariants:
//! 1. One batch is in flight to each peer, and is retried until it is acknowledged, so messages arrive in order.
//! 2. Retried batches are deduplicated, and so are messages that a client retries through another node.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashSet, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_core::transaction::WriteToken;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use crate::local_node::LocalNode;
use crate::outbox::{Batch, Outbox, PubSubMessage};
use crate::peers::PeerTable;
use crate::protocol::{Delivery, PeerRequest};
use crate::tasks::POLL_INTERVAL;
use crate::{NodeId, lock};

/// The size of the deduplication window.
const TOKENS_MAX: usize = 100_000;

/// Sends, receives and deduplicates published messages.
#[derive(bonsaidb_core::Inject)]
pub(crate) struct PubSub {
    node: Arc<LocalNode>,
    peers: Arc<PeerTable>,
    outboxes: Mutex<BTreeMap<NodeId, Outbox>>,
    published: Notify,
    /// The incarnation of each peer, and the number of its last batch.
    received: Mutex<BTreeMap<NodeId, (u64, u64)>>,
    tokens: Mutex<(HashSet<WriteToken>, VecDeque<WriteToken>)>,
}

impl PubSub {
    fn is_new(&self, token: WriteToken) -> bool {
        let (known, order) = &mut *lock(&self.tokens);
        if !known.insert(token) {
            return false;
        }
        order.push_back(token);
        if order.len() > TOKENS_MAX
            && let Some(oldest) = order.pop_front()
        {
            known.remove(&oldest);
        }
        true
    }

    async fn next_batch(&self, node: NodeId) -> Batch {
        loop {
            let published = self.published.notified();
            if let Some(batch) = lock(&self.outboxes).get_mut(&node).and_then(Outbox::take) {
                return batch;
            }
            published.await;
        }
    }

    pub fn broadcast(&self, message: PubSubMessage) {
        self.deliver(&message);
        let message = Arc::new(message);
        let mut outboxes = lock(&self.outboxes);
        let file = self.node.file();
        let members = &file.state.members.list;
        outboxes.retain(|node, _| members.contains_key(node));
        for node in members.keys().filter(|node| **node != self.node.id) {
            outboxes
                .entry(*node)
                .or_default()
                .push(Arc::clone(&message));
        }
        drop((file, outboxes));
        self.published.notify_waiters();
    }

    fn deliver(&self, message: &PubSubMessage) {
        if message.token.is_none_or(|token| self.is_new(token))
            && let Some(relay) = self.node.storage.relay(&message.database)
        {
            relay.publish_raw_to_all(message.topics.iter().cloned(), message.payload.to_vec());
        }
    }

    /// Sends the outbox of a peer, until the task is aborted.
    pub async fn send_messages(&self, node: NodeId) {
        for sequence in 1.. {
            let batch = self.next_batch(node).await;
            let taken = Instant::now();
            let mut delivery = Delivery {
                from: self.node.id,
                incarnation: self.node.incarnation,
                sequence,
                delay: Duration::ZERO,
                batch,
            };
            while self.peers.is_down(node)
                || self
                    .node
                    .call::<()>(node, &PeerRequest::Deliver(Cow::Borrowed(&delivery)))
                    .await
                    .is_err()
            {
                sleep(POLL_INTERVAL).await;
                delivery.delay = taken.elapsed();
            }
        }
    }

    pub fn receive(&self, delivery: &Delivery) {
        let mut received = lock(&self.received);
        let last = received.entry(delivery.from).or_default();
        if last.0 == delivery.incarnation && last.1 >= delivery.sequence {
            return;
        }
        *last = (delivery.incarnation, delivery.sequence);
        // Skips messages from before this node's start, which precede all its subscribers.
        let uptime = self.node.started.elapsed().saturating_sub(delivery.delay);
        let mut messages = delivery
            .batch
            .messages
            .iter()
            .filter(|(age, _)| *age < uptime)
            .peekable();
        if messages.peek().is_some() {
            for ((database, topic), count) in &delivery.batch.lost {
                if let Some(relay) = self.node.storage.relay(database) {
                    relay.add_lost(topic.as_deref(), *count);
                }
            }
        }
        messages.for_each(|(_, message)| self.deliver(message));
    }
}
