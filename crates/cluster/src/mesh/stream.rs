//! The handle of a multiplexed message stream between two nodes, and the kinds of streams.

use std::future::poll_fn;
use std::io;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::connection::Connection;

/// A class of requests. Each has its own connection, so that none queues behind another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Lane {
    /// Join requests: the only lane that is open to non-members.
    Join,
    /// The heartbeats of nodes, which also pass between epochs.
    Gossip,
    /// Small requests that leases, read barriers and administration wait for.
    Control,
    /// Forwarded requests and pub/sub messages, of any size.
    Data,
}

/// The content of a stream, declared in its header.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum StreamKind {
    /// Appends for the group on this channel.
    Raft(u64),
    /// A snapshot for the group on this channel.
    Snapshot(u64),
    /// One request and its response.
    Rpc(Lane),
    /// Heartbeats, votes and leadership transfers for the group on this channel.
    Heartbeat(u64),
}

/// The number of traffic classes, and so of the standing connections to a peer.
pub(super) const CLASSES: usize = 6;

impl StreamKind {
    /// The traffic class. The first one connects a round trip before the others.
    pub(super) const fn class(self) -> usize {
        match self {
            Self::Rpc(Lane::Gossip | Lane::Join) => 0,
            Self::Heartbeat(_) => 1,
            Self::Rpc(Lane::Control) => 2,
            Self::Raft(_) => 3,
            Self::Rpc(Lane::Data) => 4,
            Self::Snapshot(_) => 5,
        }
    }
}

/// An ordered, bidirectional message stream, for one sender and one receiver at a time, on any thread.
///
/// The peer learns of it with its first message. Dropping it ends it after the queued messages, except that the node
/// that opened it discards a backlog of more than 16 KiB.
pub(crate) struct Stream {
    connection: Arc<Connection>,
    id: u64,
    last: Option<Vec<u8>>,
}

impl Stream {
    pub(super) const fn new(connection: Arc<Connection>, id: u64) -> Self {
        Self {
            connection,
            id,
            last: None,
        }
    }

    pub(super) fn open(connection: Arc<Connection>, header: Vec<u8>) -> io::Result<Self> {
        let id = connection.with(|streams| streams.open(header))?;
        Ok(Self::new(connection, id))
    }

    /// The protocol version that the messages of this stream must have.
    pub fn version(&self) -> u16 {
        self.connection.version
    }

    /// Queues a message. It waits only for flow control, and sends nothing if it is cancelled.
    pub async fn send(&self, mut message: Vec<u8>) -> io::Result<()> {
        let Self { connection, id, .. } = self;
        poll_fn(|context| {
            connection.with(|streams| streams.poll_send(*id, &mut message, context.waker()))
        })
        .await
    }

    /// Returns the next message, or `None` when the other node has ended the stream. It is cancel-safe.
    pub async fn receive(&self) -> io::Result<Option<Vec<u8>>> {
        let Self { connection, id, .. } = self;
        poll_fn(|context| connection.with(|streams| streams.poll_receive(*id, context.waker())))
            .await
    }

    /// Sends a last message and the end of the stream in one write.
    pub(super) fn finish(mut self, message: Vec<u8>) {
        self.last = Some(message);
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.connection
            .with(|streams| streams.release(self.id, self.last.take()));
    }
}
