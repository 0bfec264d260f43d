//! The WebSocket transport of the RPC protocol: an adapter that presents WebSocket messages as one continuous byte
//! stream.

use std::fmt::Debug;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use futures_core::Stream;
use futures_sink::Sink;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_tungstenite::tungstenite;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;

/// The longest message that is sent.
const MESSAGE_BYTES: usize = 256 << 10;
/// The read buffer of an idle connection.
const READ_BYTES: usize = 8 << 10;

/// Returns the WebSocket limits of both sides. An oversized message is refused before it is buffered.
#[must_use]
pub fn configuration() -> WebSocketConfig {
    WebSocketConfig::default()
        .read_buffer_size(READ_BYTES)
        .max_write_buffer_size(4 * MESSAGE_BYTES) // It also holds the replies to control frames.
        .max_message_size(Some(2 * MESSAGE_BYTES))
        .max_frame_size(Some(2 * MESSAGE_BYTES))
}

/// A WebSocket message of any library.
pub trait Message: Sized {
    /// Makes a binary message.
    fn binary(bytes: Vec<u8>) -> Self;

    /// Returns the content of the message.
    fn into_content(self) -> Content;
}

/// The content of a message, as the protocol sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    /// Bytes of the protocol.
    Bytes(Bytes),
    /// A control message such as a ping, which is ignored.
    Other,
    /// The end of the connection.
    Close,
}

impl Message for tungstenite::Message {
    fn binary(bytes: Vec<u8>) -> Self {
        Self::Binary(bytes.into())
    }

    fn into_content(self) -> Content {
        match self {
            Self::Binary(bytes) => Content::Bytes(bytes),
            // It then fails as an invalid frame.
            Self::Text(text) => Content::Bytes(text.into()),
            Self::Close(_) => Content::Close,
            Self::Ping(_) | Self::Pong(_) | Self::Frame(_) => Content::Other,
        }
    }
}

/// The bytes of an established WebSocket.
#[derive(Debug)]
pub struct MessageStream<S, M> {
    messages: Pin<Box<S>>,
    received: Bytes,
    message: std::marker::PhantomData<fn(M)>,
}

impl<S, M> MessageStream<S, M> {
    /// Reads and writes messages of `messages`.
    pub fn new(messages: S) -> Self {
        Self {
            messages: Box::pin(messages),
            received: Bytes::new(),
            message: std::marker::PhantomData,
        }
    }
}

impl<S: Stream<Item = Result<M, E>>, M: Message, E: Debug> AsyncRead for MessageStream<S, M> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.received.is_empty() {
            match ready!(self.messages.as_mut().poll_next(context)) {
                Some(Ok(message)) => match message.into_content() {
                    Content::Bytes(bytes) => self.received = bytes,
                    Content::Other => {}
                    Content::Close => return Poll::Ready(Ok(())),
                },
                Some(Err(error)) => {
                    return Poll::Ready(Err(io::Error::other(format!("{error:?}"))));
                }
                None => return Poll::Ready(Ok(())),
            }
        }
        let length = self.received.len().min(buffer.remaining());
        buffer.put_slice(&self.received[..length]);
        self.received.advance(length);
        if self.received.is_empty() {
            // It shares the library's buffer, which would shrink until each message takes two reads.
            self.received = Bytes::new();
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: Sink<M>, M: Message> AsyncWrite for MessageStream<S, M> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.messages.as_mut().poll_ready(context)).map_err(closed)?;
        let bytes = &bytes[..bytes.len().min(MESSAGE_BYTES)];
        let message = M::binary(bytes.to_vec());
        let sent = self.messages.as_mut().start_send(message);
        Poll::Ready(sent.map(|()| bytes.len()).map_err(closed))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.messages.as_mut().poll_flush(context).map_err(closed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.messages.as_mut().poll_close(context).map_err(closed)
    }
}

fn closed<E>(_: E) -> io::Error {
    io::Error::new(io::ErrorKind::BrokenPipe, "the WebSocket is closed")
}
