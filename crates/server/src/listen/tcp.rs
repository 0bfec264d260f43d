//! The TCP listener, with optional TLS. It offers each connection to the application's own protocol handler, such as
//! HTTP, and serves a declined one as a WebSocket client.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use bonsaidb_core::internal::boxed;
use rustls::ServerConfig;
use rustls::server::Acceptor;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_rustls::LazyConfigAcceptor;

use super::{HANDSHAKE_TIMEOUT, back_off};
use crate::certificates::tls_configuration;
use crate::half_open::{ActivityFlag, HalfOpen};
use crate::handle::ServerHandle;
use crate::service::{AnyTcpService, BoxedStream};
use crate::{Error, Result};

/// Accepts connections until the server shuts down. With TLS, it also renews the certificate by ACME.
#[boxed]
pub(crate) async fn listen(
    server: &ServerHandle,
    listener: TcpListener,
    service: Arc<dyn AnyTcpService>,
    with_tls: bool,
) -> Result<()> {
    let names = service.alpn_names();
    if names.is_empty() {
        return Err(Error::configuration("the service speaks no protocol"));
    }
    let certificates = Arc::clone(&server.state.certificates.active);
    let tls = with_tls.then(|| tls_configuration(certificates, &names));
    let endpoint = Endpoint {
        server: server.for_connection(),
        service,
        tls: tls.transpose()?,
    };
    server.state.open_databases();
    let accepting = Arc::new(endpoint).accept(listener);
    #[cfg(feature = "acme")]
    tokio::select! {
        biased; // The CA connects as soon as a certificate is ordered.
        () = accepting => {}
        never = server.state.acme.run_renewals(), if with_tls => match never {},
    }
    #[cfg(not(feature = "acme"))]
    accepting.await;
    Ok(())
}

struct Endpoint {
    server: ServerHandle,
    service: Arc<dyn AnyTcpService>,
    tls: Option<Arc<ServerConfig>>,
}

impl Endpoint {
    async fn accept(self: Arc<Self>, listener: TcpListener) {
        let (shutdown, half_open) = (&self.server.state.shutdown, HalfOpen::default());
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                () = shutdown.begun() => break,
            };
            match accepted {
                Ok((stream, address)) => {
                    let _ = stream.set_nodelay(true); // A failure only costs latency.
                    half_open.begin(|activity| Arc::clone(&self).serve(stream, address, activity));
                }
                Err(error) => back_off(error).await,
            }
        }
        drop(listener);
        shutdown.closed().await;
    }

    async fn serve(
        self: Arc<Self>,
        stream: TcpStream,
        address: SocketAddr,
        activity: ActivityFlag,
    ) {
        let (stream, protocol) = match timeout(HANDSHAKE_TIMEOUT, self.handshake(stream)).await {
            Ok(Ok(Some(established))) => established,
            Ok(Err(error)) => return tracing::debug!(%address, %error, "the TLS handshake failed"),
            Ok(Ok(None)) | Err(_) => return,
        };
        let secure = self.tls.is_some();
        activity.set_active(true); // The service has its own timeouts.
        let served = tokio::select! {
            served = self.service.offer(stream, address, secure, protocol) => served,
            () = self.server.state.shutdown.closed() => return,
        };
        #[cfg(feature = "websockets")]
        if let Err(stream) = served {
            activity.set_active(false);
            super::websocket::accept(&self.server, stream, address, secure, activity).await;
        }
        #[cfg(not(feature = "websockets"))]
        drop(served);
    }

    /// Performs the TLS handshake, if any. Returns the stream and the index of the negotiated protocol, or `None` for an
    /// ACME validation, which ends with the handshake.
    async fn handshake(&self, stream: TcpStream) -> io::Result<Option<(BoxedStream, usize)>> {
        let Some(tls) = self.tls.clone() else {
            return Ok(Some((Box::pin(stream), 0)));
        };
        let client = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
        #[cfg(feature = "acme")]
        if let Some(tls) = self.server.state.acme.tls_for(&client.client_hello()) {
            client.into_stream(tls).await?;
            return Ok(None);
        }
        let stream = client.into_stream(tls).await?;
        let names = self.service.alpn_names();
        let negotiated = stream.get_ref().1.alpn_protocol();
        let protocol = names.iter().position(|name| Some(*name) == negotiated);
        Ok(Some((Box::pin(stream), protocol.unwrap_or(0))))
    }
}
