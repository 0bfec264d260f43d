//! The production sockets between nodes: mutual TLS 1.3 over TCP.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::task::Poll;

use bonsaidb_wire::socket::bind_tcp;
use rustls::pki_types::ServerName;
use tokio::io::BufReader;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::platform::limit_unsent_bytes;
use super::sockets::{Handshake, Io, Sockets};
use super::tls::{Identity, NAME};
use crate::lock;
use crate::sha256::hash;

/// Without a buffer, rustls reads 4 KiB with each system call.
const READ_BYTES: usize = 32 << 10;

type Socket = BufReader<TcpStream>;

pub(crate) struct TlsSockets {
    listener: Mutex<Option<TcpListener>>,
    acceptor: TlsAcceptor,
    connector: TlsConnector,
}

impl TlsSockets {
    /// Binds the port, in the current runtime.
    pub fn bind(identity: &Identity, address: SocketAddr) -> io::Result<Self> {
        let (server, client) = identity.configurations()?;
        Ok(Self {
            listener: Mutex::new(Some(bind_tcp([address])?)),
            acceptor: Arc::new(server).into(),
            connector: Arc::new(client).into(),
        })
    }
}

impl Sockets for TlsSockets {
    fn connect<'a>(&'a self, address: &'a str) -> Io<'a, Handshake> {
        Box::pin(async move {
            let socket = TcpStream::connect(address).await?;
            // Otherwise the kernel delivers the requests of an abandoned connection when a partition heals.
            socket.set_zero_linger()?;
            let name = ServerName::try_from(NAME).map_err(io::Error::other)?;
            Ok(authenticate(
                self.connector.connect(name, configure(socket)?),
            ))
        })
    }

    fn accept(&self) -> Io<'_, (IpAddr, Handshake)> {
        Box::pin(async {
            let accepted = poll_fn(|context| match &*lock(&self.listener) {
                Some(listener) => listener.poll_accept(context),
                None => Poll::Ready(Err(ErrorKind::NotConnected.into())),
            });
            let ((socket, from), acceptor) = (accepted.await?, self.acceptor.clone());
            let handshake = async move { acceptor.accept(configure(socket)?).await };
            Ok((from.ip(), authenticate(handshake)))
        })
    }

    fn close(&self) {
        *lock(&self.listener) = None;
    }
}

fn configure(socket: TcpStream) -> io::Result<Socket> {
    socket.set_nodelay(true)?;
    limit_unsent_bytes(&socket);
    Ok(BufReader::with_capacity(READ_BYTES, socket))
}

fn authenticate<S: Into<TlsStream<Socket>>>(
    handshake: impl Future<Output = io::Result<S>> + Send + 'static,
) -> Handshake {
    Box::pin(async {
        let stream: TlsStream<_> = handshake.await?.into();
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        let certificate = hash(chain.first().ok_or(ErrorKind::PermissionDenied)?);
        Ok((Box::new(stream) as _, certificate))
    })
}
