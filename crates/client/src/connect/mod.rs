//! The transports of a client: connectors that open a byte stream to a server.

#[cfg(target_family = "wasm")]
mod browser;
#[cfg(not(target_family = "wasm"))]
mod native;
pub(crate) mod race;

use std::fmt::Debug;

use async_trait::async_trait;
#[cfg(target_family = "wasm")]
pub(crate) use browser::{PinnedCertificate, connector};
#[cfg(not(target_family = "wasm"))]
pub(crate) use native::{PinnedCertificate, connector};
use tokio::io::{AsyncRead, AsyncWrite};

use crate::Result;

/// An ordered, bidirectional byte stream.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// A connector for one address of a server.
#[async_trait]
pub trait Connect: Debug + Send + Sync + 'static {
    /// Opens a stream to the server.
    async fn connect(&self) -> Result<Box<dyn Stream>>;
}
