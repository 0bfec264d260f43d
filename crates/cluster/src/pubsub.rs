//! Cluster-wide pub/sub. Messages bypass the Raft log and go to all nodes, so subscriptions need no coordination.
//!
//! Invariants:
//! 1. One batch is in flight to each peer, and is retried until it is acknowledged, so messages arrive in order.
//! 2. Retried batches are deduplicated, and so are messages that a client retries through another node.
//! 3. All nodes deliver the messages of one node in the same order.
//! 4. A message is counted as lost if a later one of its publisher has arrived through another node.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_core::circulate::Message;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_local::internal::Replication;
use bonsaidb_wire::{Recent, encode};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use crate::local_node::LocalNode;
use crate::message_filter::MessageFilter;
use crate::outbox::{Batch, Outbox, PubSubMessage};
use crate::peers::PeerTable;
use crate::protocol::{Delivery, PeerRequest};
use crate::tasks::POLL_INTERVAL;
use crate::{NodeId, lock};

/// Sends, receives and deduplicates published messages.
#[derive(bonsaidb_core::internal::Inject)]
pub(crate) struct PubSub {
    node: Arc<LocalNode>,
    peers: Arc<PeerTable>,
    outboxes: Mutex<BTreeMap<NodeId, Outbox>>,
    published: Notify,
    /// The number of the last batch from each incarnation of a peer.
    received: Mutex<Recent<(NodeId, u64), u64>>,
    filter: Mutex<MessageFilter>,
    /// The number of messages that were published here without a token.
    own_messages: AtomicU64,
}

impl PubSub {
    async fn next_batch(&self, node: NodeId) -> Batch {
        loop {
            let published = self.published.notified();
            if let Some(batch) = lock(&self.outboxes).get_mut(&node).and_then(Outbox::take) {
                return batch;
            }
            published.await;
        }
    }

    pub fn broadcast(&self, mut message: PubSubMessage) {
        let mut outboxes = lock(&self.outboxes); // Invariant 3.
        message.token.get_or_insert_with(|| WriteToken {
            client: u128::from(self.node.incarnation).to_le_bytes(),
            slot: 0,
            number: self.own_messages.fetch_add(1, Ordering::Relaxed),
        });
        // Other nodes may lack a message that is a duplicate here.
        self.deliver(&message, self.node.incarnation);
        let message = Arc::new(message);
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

    fn deliver(&self, message: &PubSubMessage, origin: u64) {
        // Locked until the message is queued, so that no later one overtakes it.
        let mut filter = lock(&self.filter);
        if let Some(stamp) = message.token.and_then(|token| filter.stamp(token, origin))
            && let Some(relay) = Replication(&self.node.storage).relay(&message.database)
            && let Ok(encoded) = encode(&Some(stamp))
        {
            let payload = if stamp.is_late {
                Vec::new()
            } else {
                message.payload.to_vec()
            };
            let mut delivered = Message::raw(Vec::new(), payload);
            for topic in &message.topics {
                delivered.topic = topic.clone().into();
                relay.publish_stamped(&delivered, &encoded, stamp.is_late);
            }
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
        let last = received.entry((delivery.from, delivery.incarnation));
        if *last >= delivery.sequence {
            return;
        }
        *last = delivery.sequence;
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
                if let Some(relay) = Replication(&self.node.storage).relay(database) {
                    relay.add_lost(topic.as_deref(), *count);
                }
            }
        }
        messages.for_each(|(_, message)| self.deliver(message, delivery.incarnation));
    }
}
