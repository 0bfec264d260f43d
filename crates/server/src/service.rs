//! Traits for application-defined TCP and HTTP services that share a port with the server.

use std::fmt::Debug;
use std::net::SocketAddr;
use std::pin::Pin;

use async_trait::async_trait;
use tokio::io::{AsyncRead, AsyncWrite};

/// A service that is offered each TCP connection before the server.
#[async_trait]
pub trait TcpService: Clone + Send + Sync + 'static {
    /// The type of its protocols.
    type ApplicationProtocols: ApplicationProtocols;

    /// Whether its first protocol also stands for HTTP/2. [`StandardTcpProtocols`] of 0.5 cannot gain a variant.
    #[doc(hidden)]
    fn offers_http2(&self) -> bool {
        false
    }

    /// Returns the supported protocols. The first is the default when ALPN selects none.
    fn available_protocols(&self) -> &[Self::ApplicationProtocols];

    /// Serves a connection, or returns it unread for the server to handle as a WebSocket.
    async fn handle_connection<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
        &self,
        connection: S,
        peer: &Peer<Self::ApplicationProtocols>,
    ) -> Result<(), S>;
}

/// A service that is offered each HTTP connection before the server.
#[async_trait]
pub trait HttpService: Clone + Send + Sync + 'static {
    #[doc(hidden)]
    fn speaks_http2(&self) -> bool {
        false
    }

    /// Serves a connection, or returns it unread for the server to handle as a WebSocket.
    async fn handle_connection<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
        &self,
        connection: S,
        peer: &Peer,
    ) -> Result<(), S>;
}

/// Declines every connection.
#[async_trait]
impl HttpService for () {
    async fn handle_connection<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
        &self,
        connection: S,
        _: &Peer,
    ) -> Result<(), S> {
        Err(connection)
    }
}

#[async_trait]
impl<T: HttpService> TcpService for T {
    type ApplicationProtocols = StandardTcpProtocols;

    fn available_protocols(&self) -> &[Self::ApplicationProtocols] {
        &[StandardTcpProtocols::Http1]
    }

    fn offers_http2(&self) -> bool {
        self.speaks_http2()
    }

    async fn handle_connection<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
        &self,
        connection: S,
        peer: &Peer,
    ) -> Result<(), S> {
        HttpService::handle_connection(self, connection, peer).await
    }
}

/// Protocols that a TLS handshake can negotiate (ALPN, RFC 7301).
pub trait ApplicationProtocols: Clone + Debug + Send + Sync {
    /// Returns the ALPN name of the protocol, which is empty if it has none.
    fn alpn_name(&self) -> &'static [u8];
}

/// The built-in protocols.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StandardTcpProtocols {
    /// HTTP/1.1.
    #[default]
    Http1,
    /// An ACME TLS-ALPN-01 validation. The server handles these, and never offers one to a service.
    #[cfg(feature = "acme")]
    Acme,
    /// Anything else.
    Other,
}

impl ApplicationProtocols for StandardTcpProtocols {
    fn alpn_name(&self) -> &'static [u8] {
        match self {
            Self::Http1 => b"http/1.1",
            #[cfg(feature = "acme")]
            Self::Acme => crate::acme::PROTOCOL,
            Self::Other => b"",
        }
    }
}

/// The remote end of a connection.
#[derive(Clone, Debug)]
pub struct Peer<P: ApplicationProtocols = StandardTcpProtocols> {
    /// Its address.
    pub address: SocketAddr,
    /// Whether the connection is encrypted.
    pub secure: bool,
    /// The negotiated protocol.
    pub protocol: P,
}

/// An ordered, bidirectional stream of bytes.
pub trait ByteStream: AsyncRead + AsyncWrite + Send {}

impl<S: AsyncRead + AsyncWrite + Send> ByteStream for S {}

/// A stream of any transport.
pub type BoxedStream = Pin<Box<dyn ByteStream>>;

/// A [`TcpService`] without its types.
#[async_trait]
pub trait AnyTcpService: Send + Sync {
    /// Returns the ALPN names of its protocols.
    fn alpn_names(&self) -> Vec<&'static [u8]>;

    /// Whether it declines every connection.
    fn is_absent(&self) -> bool {
        false
    }

    /// Offers a connection to the service. `protocol` is an index into [`alpn_names`](Self::alpn_names).
    async fn offer(
        &self,
        stream: BoxedStream,
        address: SocketAddr,
        secure: bool,
        protocol: usize,
    ) -> Result<(), BoxedStream>;
}

#[async_trait]
impl<S: TcpService> AnyTcpService for S {
    fn is_absent(&self) -> bool {
        std::any::TypeId::of::<S>() == std::any::TypeId::of::<()>()
    }

    fn alpn_names(&self) -> Vec<&'static [u8]> {
        let protocols = self.available_protocols().iter();
        let http2 = self.offers_http2().then_some(&b"h2"[..]);
        http2
            .into_iter()
            .chain(protocols.map(ApplicationProtocols::alpn_name))
            .collect()
    }

    async fn offer(
        &self,
        stream: BoxedStream,
        address: SocketAddr,
        secure: bool,
        protocol: usize,
    ) -> Result<(), BoxedStream> {
        let protocol = protocol.saturating_sub(self.offers_http2().into());
        let Some(protocol) = self.available_protocols().get(protocol).cloned() else {
            return Err(stream);
        };
        let peer = Peer {
            address,
            secure,
            protocol,
        };
        // Each connection has its own clone of the service.
        self.clone().handle_connection(stream, &peer).await
    }
}
