//! The QUIC transport of the RPC protocol: its settings, and the adapter from one bidirectional stream to async reads
//! and writes.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use quinn::{Connection, RecvStream, SendStream, TransportConfig, VarInt};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// QUIC's idle timeout. The protocol pings long before.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the transport settings of both sides: one stream, and no datagrams.
#[must_use]
pub fn transport() -> TransportConfig {
    let mut transport = TransportConfig::default();
    transport
        .max_concurrent_bidi_streams(1_u8.into())
        .max_concurrent_uni_streams(0_u8.into())
        .datagram_receive_buffer_size(None)
        .max_idle_timeout(IDLE_TIMEOUT.try_into().ok());
    transport
}

/// The stream that carries the protocol.
pub struct QuicStream {
    receive: RecvStream,
    send: SendStream,
    connection: Connection,
    /// Ready when the other side has received everything.
    received: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
}

impl QuicStream {
    /// Carries the protocol over the two halves of a stream of `connection`.
    #[must_use]
    pub fn new((send, receive): (SendStream, RecvStream), connection: Connection) -> Self {
        Self {
            receive,
            send,
            connection,
            received: None,
        }
    }
}

impl AsyncRead for QuicStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        AsyncRead::poll_read(Pin::new(&mut self.receive), context, buffer)
    }
}

impl AsyncWrite for QuicStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        AsyncWrite::poll_write(Pin::new(&mut self.send), context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.send).poll_flush(context)
    }

    /// Waits until the other side has received everything: closing the connection discards the rest.
    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self { send, received, .. } = &mut *self;
        let received = received.get_or_insert_with(|| {
            let _ = send.finish(); // It may have been stopped.
            let stopped = send.stopped();
            Box::pin(async move { drop(stopped.await) })
        });
        ready!(received.as_mut().poll(context));
        Poll::Ready(Ok(()))
    }
}

impl Drop for QuicStream {
    fn drop(&mut self) {
        self.connection.close(VarInt::from_u32(0), &[]);
    }
}

bonsaidb_core::internal::debug_fields!(self => QuicStream {
    peer: self.connection.remote_address(),
});
