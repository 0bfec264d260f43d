//! Listeners for QUIC, TCP, WebSockets and Unix sockets.

pub(crate) mod quic;
pub(crate) mod tcp;
pub(crate) mod unix;
#[cfg(all(feature = "hyper", feature = "websockets"))]
pub(crate) mod upgrade;
#[cfg(feature = "websockets")]
mod websocket;

use std::net::{Ipv6Addr, SocketAddr};
use std::time::Duration;

/// The timeout of a TLS, QUIC or WebSocket handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The delay after a failed `accept`, which usually means that file descriptors have run out.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

async fn back_off(error: std::io::Error) {
    tracing::warn!(%error, "a client could not be accepted");
    tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
}

/// The socket options of a QUIC listener.
#[derive(Clone, Copy, Debug)]
#[must_use]
#[non_exhaustive]
pub struct BonsaiListenConfig {
    /// The UDP address. The default is `[::]:5645`, on all interfaces.
    pub address: SocketAddr,
    /// Whether to set `SO_REUSEADDR` and `SO_REUSEPORT`, so that several processes can bind the address.
    pub reuse_address: bool,
}

impl BonsaiListenConfig {
    /// Sets the port of the address.
    pub fn port(mut self, port: u16) -> Self {
        self.address.set_port(port);
        self
    }

    /// Sets whether several processes may listen there.
    pub const fn reuse_address(mut self, reuse: bool) -> Self {
        self.reuse_address = reuse;
        self
    }
}

impl Default for BonsaiListenConfig {
    fn default() -> Self {
        Self {
            address: SocketAddr::from((Ipv6Addr::UNSPECIFIED, 5645)),
            reuse_address: false,
        }
    }
}

bonsaidb_core::internal::impl_from! {
    for BonsaiListenConfig:
    |port: u16| Self::default().port(port);
    |address: SocketAddr| Self { address, ..Self::default() };
}
