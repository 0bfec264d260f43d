//! RPC between cluster nodes. A call is a stream whose first message is the request.
//!
//! A response is any number of pushes, which are subject to flow control, and one final message. A failure has no body: callers retry.
//! Cancelling a call only stops its pushes, so that no handler is interrupted in the middle of a change.

use std::io::{self, ErrorKind};

use serde::de::DeserializeOwned;

use super::decode;
use super::stream::Stream;

/// A request in flight. Any thread may poll it, and dropping it cancels the request.
pub(crate) struct Call(Stream);

impl Call {
    /// Sends the request on a new stream.
    pub async fn start(stream: Stream, request: Vec<u8>) -> io::Result<Self> {
        stream.send(request).await?;
        Ok(Self(stream))
    }

    /// Returns the next message of the response. It is cancel-safe.
    pub async fn receive_bytes(&mut self) -> io::Result<Vec<u8>> {
        Ok(self.0.receive().await?.ok_or(ErrorKind::UnexpectedEof)?)
    }

    /// Decodes the next message of the response. It is cancel-safe.
    pub async fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        decode(&self.receive_bytes().await?)
    }
}

/// The serving side of one request. The request fails if this is dropped without a response.
pub(crate) struct Responder(pub(super) Stream);

impl Responder {
    /// Sends a message ahead of the final one, once the caller has credit for it. Fails if the caller has cancelled.
    pub async fn push(&self, message: Vec<u8>) -> io::Result<()> {
        self.0.send(message).await
    }

    pub fn respond(self, response: Vec<u8>) {
        self.0.finish(response);
    }
}
