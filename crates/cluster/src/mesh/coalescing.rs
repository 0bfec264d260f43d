//! Packet coalescing between nodes: a runtime adapter that defers the send task of the QUIC library quinn, so that the
//! messages of many Raft groups share one UDP packet.
//!
//! Tokio runs a newly woken task next, so a connection would send each message in its own packet. Here quinn's tasks
//! first yield to all other ready tasks. That needs no timer, and adds no delay on an idle node.

use std::future::poll_fn;
use std::io;
use std::net::UdpSocket;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::time::Instant;

use quinn::{AsyncTimer, AsyncUdpSocket, Runtime, TokioRuntime};
use tokio::task::yield_now;

#[derive(Debug)]
pub(super) struct Coalescing;

impl Runtime for Coalescing {
    fn spawn(&self, task: Pin<Box<dyn Future<Output = ()> + Send>>) {
        tokio::spawn(yield_on_wake(task));
    }

    fn new_timer(&self, at: Instant) -> Pin<Box<dyn AsyncTimer>> {
        TokioRuntime.new_timer(at)
    }

    fn wrap_udp_socket(&self, socket: UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        bonsaidb_wire::socket::register_udp(socket)
    }

    fn now(&self) -> Instant {
        TokioRuntime.now()
    }
}

/// Yields once whenever the task is woken.
fn yield_on_wake(mut task: impl Future<Output = ()> + Unpin) -> impl Future<Output = ()> {
    let mut has_yielded = false;
    poll_fn(move |context| {
        has_yielded = !has_yielded;
        if has_yielded {
            let _ = pin!(yield_now()).poll(context);
            return Poll::Pending;
        }
        Pin::new(&mut task).poll(context)
    })
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn writes_of_ready_tasks_are_coalesced() {
        let (sender, mut written) = mpsc::unbounded_channel();
        let (packet, mut packets) = mpsc::unbounded_channel();
        Coalescing.spawn(Box::pin(async move {
            while let count @ 1.. = written.recv_many(&mut Vec::new(), 100).await {
                let _ = packet.send(count);
            }
        }));
        // From the worker, so that all of them are ready before the first one runs.
        let write = |sender: mpsc::UnboundedSender<()>| async move {
            for _ in 0..10 {
                let sender = sender.clone();
                tokio::spawn(async move { sender.send(()) });
            }
        };
        // In the second round, the task is certainly parked.
        for _ in 0..2 {
            tokio::spawn(write(sender.clone()));
            assert_eq!(packets.recv().await, Some(10));
        }
    }
}
