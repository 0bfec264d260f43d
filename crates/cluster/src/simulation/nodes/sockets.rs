//! The [`Sockets`] of a simulated machine. Their handshake exchanges the fingerprints, without TLS.

use std::io::{self, Cursor, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::network::{End, Network};
use crate::lock;
use crate::mesh::{Handshake, Io, Sockets};

tokio::task_local! {
    /// The network and the index of the machine, for the task that starts its node.
    pub(super) static HOST: (Arc<Mutex<Network>>, usize);
}

pub(super) fn address(host: usize) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::new(10, 0, 0, host.try_into().unwrap()), 5646)
}

/// Binds the port of a simulated machine. Returns `None` outside of a simulation.
pub(crate) fn listen(certificate: [u8; 32]) -> Option<impl Sockets> {
    let (network, host) = HOST.try_with(Clone::clone).ok()?;
    let (listener, backlog) = unbounded_channel();
    lock(&network).listeners.insert(host, listener);
    Some(Port {
        network,
        host,
        certificate,
        backlog: backlog.into(),
    })
}

struct Port {
    network: Arc<Mutex<Network>>,
    host: usize,
    certificate: [u8; 32],
    backlog: tokio::sync::Mutex<UnboundedReceiver<(usize, End)>>,
}

impl Port {
    fn socket(&self, (pipe, received): End) -> Socket {
        Socket {
            network: Arc::clone(&self.network),
            pipe,
            received,
            chunk: Cursor::default(),
        }
    }

    fn handshake(&self, mut socket: Socket) -> Handshake {
        let mut certificate = self.certificate;
        Box::pin(async move {
            socket.write_all(&certificate).await?;
            socket.read_exact(&mut certificate).await?;
            Ok((Box::new(socket) as _, certificate))
        })
    }
}

impl Sockets for Port {
    fn connect<'a>(&'a self, address: &'a str) -> Io<'a, Handshake> {
        Box::pin(async move {
            let [.., to] = address.parse::<SocketAddrV4>().unwrap().ip().octets();
            let mut socket = self.socket(lock(&self.network).connect((self.host, to.into())));
            socket
                .received
                .recv()
                .await
                .ok_or(ErrorKind::ConnectionRefused)?;
            Ok(self.handshake(socket))
        })
    }

    fn accept(&self) -> Io<'_, (IpAddr, Handshake)> {
        Box::pin(async {
            let accepted = self.backlog.lock().await.recv().await;
            let (from, end) = accepted.ok_or(ErrorKind::NotConnected)?;
            Ok((
                (*address(from).ip()).into(),
                self.handshake(self.socket(end)),
            ))
        })
    }

    fn close(&self) {
        lock(&self.network).listeners.remove(&self.host);
    }
}

struct Socket {
    network: Arc<Mutex<Network>>,
    pipe: usize,
    received: UnboundedReceiver<Vec<u8>>,
    chunk: Cursor<Vec<u8>>,
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.chunk.position() == self.chunk.get_ref().len() as u64
            && let Some(chunk) = ready!(self.received.poll_recv(context))
        {
            self.chunk = Cursor::new(chunk);
        }
        Pin::new(&mut self.chunk).poll_read(context, buffer)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = lock(&self.network)
            .write(self.pipe, bytes)
            .then_some(bytes.len());
        Poll::Ready(written.ok_or(ErrorKind::BrokenPipe.into()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        lock(&self.network).close(self.pipe);
        Poll::Ready(Ok(()))
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        lock(&self.network).close(self.pipe);
    }
}
