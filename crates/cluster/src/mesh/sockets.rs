//! The lowest layer of the mesh: authenticated byte streams. TLS over TCP provides them in production, and an in-memory
//! network in tests.

use std::io;
use std::net::IpAddr;
use std::pin::Pin;

use tokio::io::{AsyncRead, AsyncWrite};

/// An operation on the network.
pub(crate) type Io<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// An ordered, reliable byte stream.
pub(crate) trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

/// The authentication of a new connection. It yields the fingerprint of a certificate whose key the peer has.
pub(crate) type Handshake = Io<'static, (Box<dyn ByteStream>, [u8; 32])>;

/// The port of a node, and its way to other ports. The mesh sets all timeouts.
pub(crate) trait Sockets: Send + Sync + 'static {
    /// Connects to `host:port`. This needs only the peer's kernel, whereas the handshake needs its process.
    fn connect<'a>(&'a self, address: &'a str) -> Io<'a, Handshake>;

    /// Waits for the next incoming connection.
    fn accept(&self) -> Io<'_, (IpAddr, Handshake)>;

    /// Releases the port.
    fn close(&self);
}
