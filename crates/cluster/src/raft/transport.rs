//! The traits over which a Raft group exchanges messages with other nodes. The mesh implements them in production, and an
//! in-memory network in simulation tests.

use std::sync::Arc;

use crate::NodeId;
pub(crate) use crate::mesh::Io;
use crate::mesh::{Mesh, Stream, StreamKind};

/// Opens streams to other nodes.
pub(crate) trait Transport: Send + Sync + 'static {
    fn open(&self, node: NodeId, kind: StreamKind) -> Io<'_, Box<dyn MessageStream>>;
}

/// A stream: messages arrive in order, until it breaks.
pub(crate) trait MessageStream: Send + Sync + 'static {
    fn write<'a>(&'a mut self, message: &'a [u8]) -> Io<'a, ()>;

    /// Returns `None` when the other node has ended the stream.
    fn read(&mut self) -> Io<'_, Option<Vec<u8>>>;

    /// Separates the two directions. The stream ends when both halves are dropped.
    fn split(self: Box<Self>) -> Halves;
}

pub(crate) type Halves = (Box<dyn MessageSender>, Box<dyn MessageReceiver>);

/// The sending half of a stream.
pub(crate) trait MessageSender: Send + Sync + 'static {
    /// Waits only for flow control.
    fn send(&mut self, message: Vec<u8>) -> Io<'_, ()>;
}

/// The receiving half of a stream.
pub(crate) trait MessageReceiver: Send + Sync + 'static {
    /// Returns `None` when the other node has ended the stream. It is cancel-safe.
    fn receive(&mut self) -> Io<'_, Option<Vec<u8>>>;
}

impl Transport for Mesh {
    fn open(&self, node: NodeId, kind: StreamKind) -> Io<'_, Box<dyn MessageStream>> {
        Box::pin(async move { Ok(Box::new(Self::open(self, node, kind).await?) as _) })
    }
}

impl MessageStream for Stream {
    fn write<'a>(&'a mut self, message: &'a [u8]) -> Io<'a, ()> {
        Box::pin(self.send(message.to_vec()))
    }

    fn read(&mut self) -> Io<'_, Option<Vec<u8>>> {
        Box::pin(self.receive())
    }

    fn split(self: Box<Self>) -> Halves {
        let stream = Arc::<Self>::from(self);
        (Box::new(Arc::clone(&stream)), Box::new(stream))
    }
}

impl MessageSender for Arc<Stream> {
    fn send(&mut self, message: Vec<u8>) -> Io<'_, ()> {
        Box::pin(Stream::send(self, message))
    }
}

impl MessageReceiver for Arc<Stream> {
    fn receive(&mut self) -> Io<'_, Option<Vec<u8>>> {
        Box::pin(Stream::receive(self))
    }
}
