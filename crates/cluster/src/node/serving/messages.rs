//! Messages of publishers go to all nodes, past the log. So a subscription holds everywhere at once.
//!
//! Invariants:
//! 1. One batch is on its way to a node at a time, and is sent again until it is acknowledged: messages arrive in order.
//! 2. A batch that comes again is not delivered again, nor a message that a client has repeated through another node.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashSet, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bonsaidb_core::transaction::WriteToken;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::member::MemberList;
use crate::node::requests::Ask;
use crate::node::{LOOK, Shared};
use crate::outbox::{Batch, Outbox, Published};
use crate::{NodeId, lock};

/// How many tokens of delivered messages are remembered.
const TOKENS_MAX: usize = 100_000;

#[derive(Clone, Serialize, Deserialize)]
pub(in crate::node) struct Delivery {
    from: NodeId,
    run: u64,
    number: u64,
    /// For how long it has been sent in vain.
    delay: Duration,
    batch: Batch,
}

#[derive(Default)]
pub(in crate::node) struct Messages {
    outboxes: Mutex<BTreeMap<NodeId, Outbox>>,
    published: Notify,
    /// The run of each node, and the number of its last batch.
    received: Mutex<BTreeMap<NodeId, (u64, u64)>>,
    tokens: Mutex<(HashSet<WriteToken>, VecDeque<WriteToken>)>,
}

impl Messages {
    pub fn set_peers(&self, own: NodeId, members: &MemberList) {
        let mut outboxes = lock(&self.outboxes);
        outboxes.retain(|node, _| members.contains_key(node));
        for node in members.keys().filter(|node| **node != own) {
            outboxes.entry(*node).or_default();
        }
    }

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
}

impl Shared {
    pub(in crate::node) fn broadcast(&self, message: Published) {
        self.deliver(&message);
        let message = Arc::new(message);
        for outbox in lock(&self.messages.outboxes).values_mut() {
            outbox.push(Arc::clone(&message));
        }
        self.messages.published.notify_waiters();
    }

    fn deliver(&self, message: &Published) {
        if message
            .token
            .is_none_or(|token| self.messages.is_new(token))
            && let Some(relay) = self.storage.relay(&message.database)
        {
            relay.publish_raw_to_all(message.topics.iter().cloned(), message.payload.to_vec());
        }
    }

    /// Sends a node what is published here, without end.
    pub(in crate::node) async fn send_messages(&self, node: NodeId) {
        for number in 1.. {
            let batch = self.messages.next_batch(node).await;
            let taken = Instant::now();
            let mut delivery = Delivery {
                from: self.id,
                run: self.run,
                number,
                delay: Duration::ZERO,
                batch,
            };
            while self.peers.is_down(node)
                || self
                    .ask::<()>(node, &Ask::Deliver(Cow::Borrowed(&delivery)))
                    .await
                    .is_err()
            {
                sleep(LOOK).await;
                delivery.delay = taken.elapsed();
            }
        }
    }

    pub(in crate::node) fn receive(&self, delivery: &Delivery) {
        let mut received = lock(&self.messages.received);
        let last = received.entry(delivery.from).or_default();
        if last.0 == delivery.run && last.1 >= delivery.number {
            return;
        }
        *last = (delivery.run, delivery.number);
        // No subscriber here is older than the node.
        let uptime = self.started.elapsed().saturating_sub(delivery.delay);
        let mut messages = delivery
            .batch
            .messages
            .iter()
            .filter(|(age, _)| *age < uptime)
            .peekable();
        if messages.peek().is_some() {
            for ((database, topic), count) in &delivery.batch.lost {
                if let Some(relay) = self.storage.relay(database) {
                    relay.add_lost(topic.as_deref(), *count);
                }
            }
        }
        messages.for_each(|(_, message)| self.deliver(message));
    }
}
