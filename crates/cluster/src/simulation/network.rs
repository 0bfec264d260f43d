//! The in-memory network of the Raft simulation tests, with delays, losses and partitions. Each stream keeps its order,
//! and streams overtake each other. A lost message breaks its stream some time later.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use super::runtime::{chance, up_to_ms};
use crate::NodeId;
use crate::group::Group;
use crate::mesh::StreamKind;
use crate::raft::transport::{
    Halves, Io, MessageReceiver, MessageSender, MessageStream, Transport,
};

/// The longest time until a broken stream is detected.
const FAILURE_DETECTION_MS_MAX: u64 = 1_000;

#[derive(Clone, Default)]
pub(super) struct Network(Arc<Mutex<Links>>);

#[derive(Default)]
pub(super) struct Links {
    /// By node and group.
    pub groups: BTreeMap<(NodeId, u64), Weak<Group>>,
    /// The directed links that drop all messages.
    pub partitions: BTreeSet<(NodeId, NodeId)>,
    /// The percentage of messages that are lost. The same share is delayed by up to two seconds.
    pub loss_percent: usize,
    pub delay_ms_max: u64,
    /// The least delay of a message.
    pub latency: Duration,
    /// The time until which the messages from and to a node are held back.
    pub stalled_until: BTreeMap<NodeId, Instant>,
    /// The extra latency of snapshot messages.
    pub snapshot_delay: Duration,
    /// Whether the end marker of a snapshot is lost.
    pub loses_snapshot_ends: bool,
    /// The number of requests for the remainder of a snapshot.
    pub snapshots: usize,
    /// A hash of all messages, in order.
    pub digest: DefaultHasher,
}

impl Network {
    pub fn links(&self) -> MutexGuard<'_, Links> {
        self.0.lock().unwrap()
    }

    pub fn heal(&self) {
        let mut links = self.links();
        links.partitions.clear();
        links.loss_percent = 0;
        links.delay_ms_max = 2;
    }
}

/// The network as one node sees it.
#[derive(Clone)]
pub(super) struct SimulatedTransport(pub Network, pub NodeId);

impl Transport for SimulatedTransport {
    fn open(&self, to: NodeId, kind: StreamKind) -> Io<'_, Box<dyn MessageStream>> {
        let (StreamKind::Raft(group) | StreamKind::Heartbeat(group) | StreamKind::Snapshot(group)) =
            kind
        else {
            unreachable!("groups open no other streams");
        };
        let [there, back] = [(); 2].map(|()| mpsc::unbounded_channel());
        let end = |link, sender, receiver| {
            End(
                Sender {
                    network: self.0.clone(),
                    link,
                    is_snapshot: matches!(kind, StreamKind::Snapshot(_)),
                    is_responding: link.0 == to,
                    messages: sender,
                },
                Receiver {
                    messages: receiver,
                    next: None,
                },
            )
        };
        let (near, far) = (
            end((self.1, to), there.0, back.1),
            end((to, self.1), back.0, there.1),
        );
        let group = self
            .0
            .links()
            .groups
            .get(&(to, group))
            .and_then(Weak::upgrade);
        if let Some(group) = group {
            tokio::spawn(async move { group.serve(kind, far).await });
        }
        Box::pin(async { Ok(Box::new(near) as _) })
    }
}

/// A message with its arrival time, unless it is lost.
type Sent = Option<(Instant, Vec<u8>)>;

/// One end of a stream.
struct End(Sender, Receiver);

struct Sender {
    network: Network,
    link: (NodeId, NodeId),
    is_snapshot: bool,
    is_responding: bool,
    messages: mpsc::UnboundedSender<Sent>,
}

struct Receiver {
    messages: mpsc::UnboundedReceiver<Sent>,
    /// The time of the next message, or of the failure.
    next: Option<(Instant, Option<Vec<u8>>)>,
}

impl MessageStream for End {
    fn write<'a>(&'a mut self, message: &'a [u8]) -> Io<'a, ()> {
        self.0.send(message.to_vec())
    }

    fn read(&mut self) -> Io<'_, Option<Vec<u8>>> {
        self.1.receive()
    }

    fn split(self: Box<Self>) -> Halves {
        (Box::new(self.0), Box::new(self.1))
    }
}

impl MessageSender for Sender {
    fn send(&mut self, message: Vec<u8>) -> Io<'_, ()> {
        let mut links = self.network.links();
        let mut is_lost = links.partitions.contains(&self.link) || chance(links.loss_percent);
        let is_late = chance(links.loss_percent);
        let mut delay = up_to_ms(if is_late { 2_000 } else { links.delay_ms_max });
        let stalls = [self.link.0, self.link.1].map(|node| links.stalled_until.get(&node));
        let resumed = stalls.into_iter().flatten().max();
        delay += links.latency + resumed.map_or(Duration::ZERO, |at| *at - Instant::now());
        if self.is_snapshot {
            delay += links.snapshot_delay;
            is_lost |= links.loses_snapshot_ends && !self.is_responding && message.is_empty();
            links.snapshots += usize::from(self.is_responding && message.is_empty());
        }
        (self.link, delay, &message).hash(&mut links.digest);
        let _ = self
            .messages
            .send((!is_lost).then(|| (Instant::now() + delay, message)));
        Box::pin(async { Ok(()) })
    }
}

impl MessageReceiver for Receiver {
    fn receive(&mut self) -> Io<'_, Option<Vec<u8>>> {
        Box::pin(async {
            let (arrival, message) = match &mut self.next {
                Some(next) => next,
                next => next.insert(match self.messages.recv().await.flatten() {
                    Some((arrival, message)) => (arrival, Some(message)),
                    None => (Instant::now() + up_to_ms(FAILURE_DETECTION_MS_MAX), None),
                }),
            };
            sleep_until(*arrival).await;
            let message = message.take().ok_or(io::ErrorKind::ConnectionReset)?;
            self.next = None;
            Ok(Some(message))
        })
    }
}
