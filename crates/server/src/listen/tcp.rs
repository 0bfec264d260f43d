//! Clients by TCP, with or without TLS: those of a program's own service, and the WebSockets of the server.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rustls::ServerConfig;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::server::Acceptor;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream, ToSocketAddrs};
use tokio::time::{sleep, timeout};
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;

use super::HANDSHAKE_TIMEOUT;
use super::half_open::{HalfOpen, Progress};
use crate::{ApplicationProtocols, Backend, CustomServer, Error, Peer, TcpService};

/// How long the listener waits when the system has no file for another connection.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

impl<B: Backend> CustomServer<B> {
    /// Serves clients by WebSockets until the server is shut down.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] if the port is taken.
    #[cfg(feature = "websockets")]
    pub async fn listen_for_websockets_on<T: ToSocketAddrs + Send + Sync>(
        &self,
        address: T,
        with_tls: bool,
    ) -> Result<(), Error> {
        if with_tls {
            self.listen_for_secure_tcp_on(address, ()).await
        } else {
            self.listen_for_tcp_on(address, ()).await
        }
    }

    /// Serves clients by TCP until the server is shut down: `service` first, and what it does not take as a WebSocket.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] if the port is taken.
    pub async fn listen_for_tcp_on<S: TcpService, T: ToSocketAddrs + Send + Sync>(
        &self,
        address: T,
        service: S,
    ) -> Result<(), Error> {
        let protocol = default_protocol(&service)?;
        self.listen_for_streams_on(address, move |server, stream, address, progress| {
            let peer = Peer {
                address,
                secure: false,
                protocol: protocol.clone(),
            };
            let service = service.clone();
            async move { server.serve_tcp(stream, peer, service, progress).await }
        })
        .await
    }

    /// The same with TLS and the certificate of the server. New connections use the newest one. With the feature `acme`, it
    /// is ordered and renewed meanwhile, as `AcmeConfiguration` describes.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] if the port is taken.
    pub async fn listen_for_secure_tcp_on<S: TcpService, T: ToSocketAddrs + Send + Sync>(
        &self,
        address: T,
        service: S,
    ) -> Result<(), Error> {
        let protocol = default_protocol(&service)?;
        let tls = ServerConfig::builder_with_provider(Arc::new(default_provider()));
        let tls = tls
            .with_safe_default_protocol_versions()
            .map_err(Error::configuration)?;
        let certificates = Arc::clone(&self.shared.certificates);
        let mut tls = tls.with_no_client_auth().with_cert_resolver(certificates);
        let names = service.available_protocols().iter();
        let names = names.map(|protocol| protocol.alpn_name().to_vec());
        tls.alpn_protocols = names.filter(|name| !name.is_empty()).collect();
        let tls = Arc::new(tls);
        let listening =
            self.listen_for_streams_on(address, move |server, stream, address, progress| {
                let (service, default) = (service.clone(), protocol.clone());
                let tls = Arc::clone(&tls);
                async move {
                    let stream = match timeout(HANDSHAKE_TIMEOUT, server.secure(stream, tls)).await
                    {
                        Ok(Ok(Some(stream))) => stream,
                        Ok(Err(error)) => {
                            return tracing::debug!(%address, %error, "no TLS with a client");
                        }
                        Ok(Ok(None)) | Err(_) => return,
                    };
                    let agreed = stream.get_ref().1.alpn_protocol();
                    let protocols = service.available_protocols().iter();
                    let mut protocols = protocols.filter(|one| Some(one.alpn_name()) == agreed);
                    let peer = Peer {
                        address,
                        secure: true,
                        protocol: protocols.next().cloned().unwrap_or(default),
                    };
                    server.serve_tcp(stream, peer, service, progress).await;
                }
            });
        #[cfg(feature = "acme")]
        tokio::select! {
            biased; // An authority that is asked for a certificate connects at once.
            ended = listening => ended,
            never = self.shared.acme.keep_certificate() => match never {},
        }
        #[cfg(not(feature = "acme"))]
        listening.await
    }

    /// Begins TLS with a client. There is no more to do if that was an authority, which has got its answer.
    #[cfg_attr(not(feature = "acme"), allow(clippy::unused_self))]
    async fn secure(
        &self,
        stream: TcpStream,
        tls: Arc<ServerConfig>,
    ) -> io::Result<Option<TlsStream<TcpStream>>> {
        let client = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
        #[cfg(feature = "acme")]
        if let Some(tls) = self.shared.acme.tls_for(&client.client_hello()) {
            client.into_stream(tls).await?;
            return Ok(None);
        }
        client.into_stream(tls).await.map(Some)
    }

    /// Accepts connections until the server is shut down, and has `serve` do what it does with each.
    async fn listen_for_streams_on<F: Future<Output = ()> + Send + 'static>(
        &self,
        address: impl ToSocketAddrs + Send + Sync,
        serve: impl Fn(Self, TcpStream, SocketAddr, Progress) -> F + Send,
    ) -> Result<(), Error> {
        self.check_serving()?;
        self.open_databases();
        let listener = TcpListener::bind(address).await?;
        let half_open = HalfOpen::default();
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                () = self.shared.shutdown.begun() => break,
            };
            match accepted {
                Ok((stream, address)) => {
                    let _ = stream.set_nodelay(true); // It is slower without.
                    half_open
                        .begin(|progress| serve(self.for_connection(), stream, address, progress));
                }
                Err(error) => {
                    tracing::warn!(%error, "a client could not be accepted");
                    sleep(ACCEPT_RETRY_DELAY).await;
                }
            }
        }
        drop(listener);
        self.shared.shutdown.over().await;
        Ok(())
    }

    async fn serve_tcp<T, S>(
        &self,
        stream: T,
        peer: Peer<S::ApplicationProtocols>,
        service: S,
        progress: Progress,
    ) where
        T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        S: TcpService,
    {
        let shutdown = &self.shared.shutdown;
        progress.set_served(true); // The service knows how long it waits.
        let served = tokio::select! {
            served = service.handle_connection(stream, &peer) => served,
            () = shutdown.over() => return,
        };
        #[cfg(feature = "websockets")]
        if let Err(stream) = served {
            progress.set_served(false);
            self.accept_websocket(stream, peer.address, peer.secure, progress)
                .await;
        }
        #[cfg(not(feature = "websockets"))]
        drop(served);
    }
}

fn default_protocol<S: TcpService>(service: &S) -> Result<S::ApplicationProtocols, Error> {
    let first = service.available_protocols().first();
    first
        .cloned()
        .ok_or_else(|| Error::configuration("the service speaks no protocol"))
}
