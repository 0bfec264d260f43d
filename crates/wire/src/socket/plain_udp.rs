//! The fallback socket for QUIC, which needs only `sendto` and `recvfrom`.
//!
//! quinn's own socket fails on a Windows without the socket options for ECN, and under Wine. This one sends one datagram
//! for each call, without ECN or path MTU discovery, and the routing table chooses its source address.

use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use quinn::udp::{RecvMeta, Transmit};
use quinn::{AsyncUdpSocket, UdpPoller};
use tokio::net::UdpSocket;

#[derive(Debug)]
pub(super) struct PlainUdp(UdpSocket);

impl PlainUdp {
    pub fn new(socket: std::net::UdpSocket) -> io::Result<Self> {
        socket.set_nonblocking(true)?;
        UdpSocket::from_std(socket).map(Self)
    }
}

impl AsyncUdpSocket for PlainUdp {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(Writable {
            socket: self,
            waiting: None,
        })
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        match self.0.try_send_to(transmit.contents, transmit.destination) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Err(error),
            // Any other error is packet loss, which QUIC handles.
            _ => Ok(()),
        }
    }

    fn poll_recv(
        &self,
        context: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        metadata: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let ([buffer, ..], [metadata, ..]) = (buffers, metadata) else {
            return Poll::Ready(Ok(0));
        };
        loop {
            ready!(self.0.poll_recv_ready(context))?;
            // Windows reports an oversized datagram, or an ICMP message, as an error. Neither may stop the endpoint.
            if let Ok((len, addr)) = self.0.try_recv_from(buffer) {
                *metadata = RecvMeta {
                    addr,
                    len,
                    stride: len,
                    ..RecvMeta::default()
                };
                return Poll::Ready(Ok(1));
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

/// One connection's wait for room in the send buffer. `poll_send_ready` would wake only the last of several.
struct Writable {
    socket: Arc<PlainUdp>,
    waiting: Option<Pin<Box<dyn Future<Output = io::Result<()>> + Send + Sync>>>,
}

impl UdpPoller for Writable {
    fn poll_writable(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let socket = Arc::clone(&self.socket);
        let waiting = self
            .waiting
            .get_or_insert_with(|| Box::pin(async move { socket.0.writable().await }));
        let result = ready!(waiting.as_mut().poll(context));
        self.waiting = None;
        Poll::Ready(result)
    }
}

bonsaidb_core::internal::debug_fields!(self => Writable { socket: self.socket });

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use super::*;

    #[tokio::test]
    async fn closed_ports_and_oversized_datagrams_do_not_stop_the_socket() {
        let bind = || std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let socket = Arc::new(PlainUdp::new(bind()).unwrap());
        let (own, closed) = (socket.local_addr().unwrap(), bind().local_addr().unwrap());
        let mut poller = Arc::clone(&socket).create_io_poller();
        let large = vec![0; 70_000];
        for (destination, contents) in [
            (closed, &b"lost"[..]),
            (own, &large),
            (own, &large[..100]),
            (own, b"last"),
        ] {
            poll_fn(|context| poller.as_mut().poll_writable(context))
                .await
                .unwrap();
            let transmit = Transmit {
                destination,
                contents,
                ecn: None,
                segment_size: None,
                src_ip: None,
            };
            socket.try_send(&transmit).unwrap();
        }
        let (mut buffer, mut metadata) = ([0; 16], [RecvMeta::default()]);
        while !buffer.starts_with(b"last") {
            let mut buffers = [IoSliceMut::new(&mut buffer)];
            let received =
                poll_fn(|context| socket.poll_recv(context, &mut buffers, &mut metadata));
            assert_eq!(received.await.unwrap(), 1);
        }
        assert_eq!(
            (metadata[0].addr, metadata[0].len, metadata[0].stride),
            (own, 4, 4)
        );
    }
}
