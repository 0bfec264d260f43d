//! The public server methods that accept clients over QUIC, TCP, TLS, WebSockets and Unix sockets.

use std::net::SocketAddr;
use std::sync::Arc;

use bonsaidb_wire::socket::bind_tcp;
#[cfg(feature = "websockets")]
use bonsaidb_wire::websocket::{Message, MessageStream};
use tokio::net::{ToSocketAddrs, lookup_host};

use crate::service::{AnyTcpService, ByteStream};
use crate::{
    Backend, BonsaiListenConfig, CustomServer, Result, TcpService, Transport, connection, listen,
};

impl<B: Backend> CustomServer<B> {
    /// Serves clients by QUIC until the server is shut down. A node of a cluster begins when it reaches a leader.
    ///
    /// # Errors
    ///
    /// [`Error::Core`](crate::Error::Core) if there is no certificate, or the port is taken.
    pub async fn listen_on(&self, config: impl Into<BonsaiListenConfig> + Send) -> Result<()> {
        listen::quic::listen(&self.handle, config.into()).await
    }

    /// Serves clients by WebSockets until the server is shut down.
    ///
    /// # Errors
    ///
    /// [`Error::Io`](crate::Error::Io) if the port is taken.
    #[cfg(feature = "websockets")]
    pub async fn listen_for_websockets_on<T: ToSocketAddrs + Send + Sync>(
        &self,
        address: T,
        with_tls: bool,
    ) -> Result<()> {
        self.listen_for_streams_on(address, Arc::new(()), with_tls)
            .await
    }

    /// Accepts TCP connections until the server is shut down. Those that `service` declines are served as WebSockets.
    ///
    /// # Errors
    ///
    /// [`Error::Io`](crate::Error::Io) if the port is taken.
    pub async fn listen_for_tcp_on<S: TcpService, T: ToSocketAddrs + Send + Sync>(
        &self,
        address: T,
        service: S,
    ) -> Result<()> {
        self.listen_for_streams_on(address, Arc::new(service), false)
            .await
    }

    /// Like [`listen_for_tcp_on`](Self::listen_for_tcp_on), with TLS and the server's newest certificate. With the
    /// feature `acme`, it also orders and renews the certificate, as `AcmeConfiguration` describes.
    ///
    /// # Errors
    ///
    /// [`Error::Io`](crate::Error::Io) if the port is taken.
    pub async fn listen_for_secure_tcp_on<S: TcpService, T: ToSocketAddrs + Send + Sync>(
        &self,
        address: T,
        service: S,
    ) -> Result<()> {
        self.listen_for_streams_on(address, Arc::new(service), true)
            .await
    }

    pub(crate) async fn listen_for_streams_on(
        &self,
        address: impl ToSocketAddrs,
        service: Arc<dyn AnyTcpService>,
        with_tls: bool,
    ) -> Result<()> {
        self.state().check_serving()?;
        let addresses = lookup_host(address).await?.collect::<Vec<_>>();
        #[cfg(all(feature = "cli", feature = "cluster"))]
        if let [address] = addresses[..]
            && let Some(listener) = self.state().startup.take(address).await
        {
            return listen::tcp::listen(&self.handle, listener, service, with_tls).await;
        }
        let listener = bind_tcp(addresses)?;
        listen::tcp::listen(&self.handle, listener, service, with_tls).await
    }

    /// Serves clients on the Unix socket `path` until the server is shut down. Connecting needs write access to the
    /// file: `mode` 0o600 admits only its owner.
    ///
    /// # Errors
    ///
    /// [`Error::Io`](crate::Error::Io) if there is another file, if another process listens there, and on Windows.
    pub async fn listen_on_socket(
        &self,
        path: impl AsRef<std::path::Path> + Send,
        mode: u32,
    ) -> Result<()> {
        listen::unix::listen(&self.handle, path.as_ref().to_owned(), mode).await
    }

    /// Responds to a WebSocket upgrade request, and serves the client in a new task. This is for web servers built on
    /// hyper, such as axum:
    ///
    /// ```ignore
    /// let route = any(|ConnectInfo(peer), request| async move { server.upgrade_websocket(peer, request) });
    /// let router = Router::new().route("/ws", route);
    /// ```
    #[cfg(all(feature = "hyper", feature = "websockets"))]
    pub fn upgrade_websocket<Body, ResponseBody: Default>(
        &self,
        peer: SocketAddr,
        request: hyper::Request<Body>,
    ) -> hyper::Response<ResponseBody> {
        listen::upgrade::upgrade(&self.handle, peer, true, request.map(drop))
            .map(|()| ResponseBody::default())
    }

    /// Serves one established WebSocket, whose messages may be those of `tungstenite` or any others that are a
    /// [`Message`]. It may carry passwords, so the program has to provide TLS.
    #[cfg(feature = "websockets")]
    pub async fn handle_websocket<S, M, E>(&self, connection: S, peer: SocketAddr)
    where
        S: futures_core::Stream<Item = Result<M, E>> + futures_sink::Sink<M> + Send + 'static,
        M: Message,
        E: std::fmt::Debug + Send,
    {
        let stream = MessageStream::<S, M>::new(connection);
        self.serve(stream, peer, Transport::WebSocket).await;
    }

    /// Serves a client over any ordered byte stream, until it disconnects.
    #[doc(hidden)]
    pub async fn serve<S: ByteStream>(&self, stream: S, address: SocketAddr, transport: Transport) {
        connection::serve(&self.handle, Box::pin(stream), address, transport, true).await;
    }
}
