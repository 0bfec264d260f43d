//! The traits over which a Raft group exchanges messages with other nodes. QUIC implements them in production, and an
//! in-memory network in simulation tests.

use std::io;
use std::pin::Pin;

use crate::NodeId;
use crate::mesh::{Mesh, Stream, StreamKind};

/// An operation on the network.
pub(crate) type Io<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// Opens streams to other nodes.
pub(crate) trait Transport: Send + Sync + 'static {
    fn open(&self, node: NodeId, kind: StreamKind) -> Io<'_, Box<dyn MessageStream>>;
}

/// A stream: messages arrive in order, until it breaks.
pub(crate) trait MessageStream: Send + Sync + 'static {
    fn write<'a>(&'a mut self, message: &'a [u8]) -> Io<'a, ()>;

    /// Returns `None` when the other node has ended the stream.
    fn read(&mut self) -> Io<'_, Option<Vec<u8>>>;
}

impl Transport for Mesh {
    fn open(&self, node: NodeId, kind: StreamKind) -> Io<'_, Box<dyn MessageStream>> {
        Box::pin(async move { Ok(Box::new(Self::open(self, node, kind).await?) as _) })
    }
}

impl MessageStream for Stream {
    fn write<'a>(&'a mut self, message: &'a [u8]) -> Io<'a, ()> {
        Box::pin(Self::write(self, message))
    }

    fn read(&mut self) -> Io<'_, Option<Vec<u8>>> {
        Box::pin(Self::read(self))
    }
}
