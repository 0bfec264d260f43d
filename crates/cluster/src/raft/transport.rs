//! What a group needs of the network. The mesh provides it, and in tests the simulation.

use std::io;
use std::pin::Pin;

use crate::NodeId;
use crate::mesh::{Mesh, Purpose, Stream};

/// An operation on the network.
pub(crate) type Io<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// Opens streams to other nodes.
pub(crate) trait Transport: Send + Sync + 'static {
    fn open(&self, node: NodeId, purpose: Purpose) -> Io<'_, Box<dyn Messages>>;
}

/// A stream: messages arrive in order, until it breaks.
pub(crate) trait Messages: Send + Sync + 'static {
    fn write<'a>(&'a mut self, message: &'a [u8]) -> Io<'a, ()>;

    /// Returns `None` when the other node has ended the stream.
    fn read(&mut self) -> Io<'_, Option<Vec<u8>>>;
}

impl Transport for Mesh {
    fn open(&self, node: NodeId, purpose: Purpose) -> Io<'_, Box<dyn Messages>> {
        Box::pin(async move { Ok(Box::new(Self::open(self, node, purpose).await?) as _) })
    }
}

impl Messages for Stream {
    fn write<'a>(&'a mut self, message: &'a [u8]) -> Io<'a, ()> {
        Box::pin(Self::write(self, message))
    }

    fn read(&mut self) -> Io<'_, Option<Vec<u8>>> {
        Box::pin(Self::read(self))
    }
}
