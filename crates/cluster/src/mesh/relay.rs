//! The sending of a client's request on a connection that runs on the server's runtime.
//!
//! The thread that has read a request from the client then writes it to the peer, and likewise the response. The node's
//! own connection would cost a switch of threads in each direction.

use std::future::poll_fn;
use std::io;
use std::mem::replace;
use std::task::Poll;

use super::{Call, Lane, Mesh, Stream, StreamKind};
use crate::NodeId;

const KIND: StreamKind = StreamKind::Rpc(Lane::Data);

impl Mesh {
    /// Like [`send`](Self::send) on the data lane, for a task that does not block its runtime. The node's connection
    /// serves while that of this runtime is missing or suspect.
    pub async fn relay(&self, node: NodeId, request: Vec<u8>) -> io::Result<Call> {
        let (header, dialer) = self.address(node, KIND)?;
        let connection = match dialer.connection_here(KIND.class()) {
            Some(connection) => connection,
            None => dialer.connection(KIND.class()).await?,
        };
        // A server polls a request once before it spawns its task. If that poll woke the connection, two tasks would be
        // ready, and Tokio would wake another thread.
        end_poll().await;
        Call::start(Stream::open(connection, header)?, request).await
    }
}

/// Yields once, without the system call of Tokio's `yield_now`.
fn end_poll() -> impl Future<Output = ()> {
    let mut has_yielded = false;
    poll_fn(move |context| {
        if replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
}
