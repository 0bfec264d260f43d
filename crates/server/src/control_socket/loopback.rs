//! The control socket as TLS on a TCP port of 127.0.0.1, which every local user can reach.
//!
//! A *ticket* has the port, a secret and a self-signed certificate. Each listener has a new one, which only the owner of
//! the folder can read.
//!
//! Invariants:
//! 1. The listener passes on a stream only after it has received the secret.
//! 2. A command sends nothing until its peer has proved that it has the key of the certificate. That key is never stored,
//!    so a process that takes the port after a crash learns nothing, and cannot pose as the server.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use bonsaidb_wire::socket::bind_tcp;
use bonsaidb_wire::tls::KeyPair;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::certificates::{CertificateSlot, tls_configuration};
use crate::service::BoxedStream;

/// The start of a ticket. The port (big-endian), the secret and the certificate (DER) follow.
pub(super) const MAGIC: &[u8] = b"bonsaidb-control/1\n";
const HOST: &str = "localhost";
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

type Secret = [u8; 32];

pub(crate) struct Listener {
    tcp: TcpListener,
    tls: TlsAcceptor,
    secret: Secret,
}

impl Listener {
    /// Listens on a free port, and returns the ticket.
    pub fn bind() -> io::Result<(Self, Vec<u8>)> {
        let tcp = bind_tcp([(Ipv4Addr::LOCALHOST, 0).into()])?;
        let mut secret = Secret::default();
        getrandom::fill(&mut secret).map_err(io::Error::other)?;
        let pair = KeyPair::try_self_signed(HOST).map_err(io::Error::other)?;
        let slot = Arc::new(CertificateSlot::default());
        slot.set(Some(pair.certified().map_err(io::Error::other)?));
        let tls = tls_configuration(slot, &[])
            .map_err(io::Error::other)?
            .into();
        let port = tcp.local_addr()?.port().to_be_bytes();
        let ticket = [
            MAGIC,
            &port,
            &secret,
            pair.end_entity_certificate().as_ref(),
        ]
        .concat();
        Ok((Self { tcp, tls, secret }, ticket))
    }

    /// Waits for a peer, and returns its handshake.
    pub async fn accept(
        &self,
    ) -> io::Result<impl Future<Output = io::Result<BoxedStream>> + use<>> {
        let (stream, _) = self.tcp.accept().await?;
        let (tls, secret) = (self.tls.clone(), self.secret);
        let handshake = async move {
            stream.set_nodelay(true)?;
            let (mut stream, mut received) = (tls.accept(stream).await?, Secret::default());
            stream.read_exact(&mut received).await?;
            verify_slices_are_equal(&received, &secret)
                .map_err(|_| io::ErrorKind::PermissionDenied)?;
            Ok(Box::pin(stream) as BoxedStream)
        };
        Ok(async { timeout(HANDSHAKE_TIMEOUT, handshake).await? })
    }
}

/// Connects to the listener of a ticket.
pub(super) async fn connect(ticket: &[u8]) -> io::Result<BoxedStream> {
    let (port, secret, certificate) = parse(ticket).ok_or(io::ErrorKind::InvalidData)?;
    let mut roots = RootCertStore::empty();
    roots.add(certificate.into()).map_err(io::Error::other)?;
    let tls = ClientConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_root_certificates(roots)
        .with_no_client_auth();
    let handshake = async {
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
        stream.set_nodelay(true)?;
        let host = HOST.try_into().map_err(io::Error::other)?;
        let mut stream = TlsConnector::from(Arc::new(tls))
            .connect(host, stream)
            .await?;
        stream.write_all(secret).await?;
        stream.flush().await?;
        Ok(Box::pin(stream) as BoxedStream)
    };
    timeout(HANDSHAKE_TIMEOUT, handshake).await?
}

fn parse(ticket: &[u8]) -> Option<(u16, &Secret, &[u8])> {
    let (port, rest) = ticket.strip_prefix(MAGIC)?.split_first_chunk()?;
    let (secret, certificate) = rest.split_first_chunk()?;
    Some((u16::from_be_bytes(*port), secret, certificate))
}
