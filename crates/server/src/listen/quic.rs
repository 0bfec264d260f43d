//! The QUIC listener.

use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::hmac;
use bonsaidb_core::internal::boxed;
use bonsaidb_core::networking::CURRENT_PROTOCOL_VERSION;
use bonsaidb_wire::quic::{QuicStream, transport};
use bonsaidb_wire::socket::{bind_udp, quic_endpoint};
use quinn::crypto::rustls::QuicServerConfig;
use quinn::{Endpoint, EndpointConfig, Incoming, ServerConfig};
use quinn_proto::HashedConnectionIdGenerator;
use rustls::crypto::aws_lc_rs::default_provider;
use tokio::time::timeout;

use super::{BonsaiListenConfig, HANDSHAKE_TIMEOUT};
use crate::half_open::HalfOpen;
use crate::handle::ServerHandle;
use crate::{Error, Result, Transport, connection};

/// The time for delivering the last packets at shutdown.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

#[boxed]
pub(crate) async fn listen(server: &ServerHandle, config: BonsaiListenConfig) -> Result<()> {
    server.state.check_serving()?;
    server.state.open_databases();
    let read_secret = || async {
        server.state.certificates.chain().await?; // QUIC is always encrypted.
        server.state.certificates.secret().await
    };
    let secret = tokio::select! {
        biased;
        () = server.state.shutdown.begun() => return Ok(()),
        secret = server.state.retry_until_available(read_secret) => secret?,
    };
    let endpoint = endpoint(server, config, &*secret)
        .map_err(|error| Error::quic(format!("cannot listen on {}: {error}", config.address)))?;
    let address = endpoint.local_addr()?;
    tracing::info!(%address, "serving over QUIC");
    let half_open = HalfOpen::default();
    loop {
        let incoming = tokio::select! {
            incoming = endpoint.accept() => incoming,
            () = server.state.shutdown.begun() => None,
        };
        let Some(incoming) = incoming else {
            break;
        };
        let server = server.for_connection();
        half_open.begin(|activity| async move {
            let address = incoming.remote_address();
            match timeout(HANDSHAKE_TIMEOUT, handshake(incoming)).await {
                Ok(Ok(stream)) => {
                    activity.set_active(true);
                    connection::serve(&server, Box::pin(stream), address, Transport::Bonsai, true)
                        .await;
                }
                Ok(Err(error)) => {
                    tracing::debug!(%address, %error, "QUIC handshake failed");
                }
                Err(_) => tracing::debug!(%address, "QUIC handshake timed out"),
            }
        });
    }
    endpoint.set_server_config(None); // No new clients.
    server.state.shutdown.closed().await;
    // Closing discards unsent data, and each connection still has to send its `Bye` frame.
    let _ = timeout(CLOSE_TIMEOUT, server.state.shutdown.idle()).await;
    endpoint.close(0_u8.into(), b"the server has shut down");
    let _ = timeout(CLOSE_TIMEOUT, endpoint.wait_idle()).await;
    Ok(())
}

/// Binds the endpoint. `secret` survives restarts and keys the stateless resets (RFC 9000, section 10.3), so clients of
/// the previous process reconnect at once.
fn endpoint(
    server: &ServerHandle,
    config: BonsaiListenConfig,
    secret: &[u8],
) -> Result<Endpoint, Box<dyn std::error::Error>> {
    let tls = rustls::ServerConfig::builder_with_provider(Arc::new(default_provider()));
    let tls = tls.with_protocol_versions(&[&rustls::version::TLS13])?;
    let certificates = Arc::clone(&server.state.certificates.active);
    let mut tls = tls.with_no_client_auth().with_cert_resolver(certificates);
    tls.alpn_protocols = vec![CURRENT_PROTOCOL_VERSION.as_bytes().to_vec()];
    let mut server = ServerConfig::with_crypto(Arc::new(QuicServerConfig::try_from(tls)?));
    server.transport_config(Arc::new(transport()));
    let secret = hmac::Key::new(hmac::HMAC_SHA256, secret);
    let ids = hmac::sign(&secret, b"connection ids");
    let ids = ids.as_ref().first_chunk().copied();
    let ids = ids.map_or(0, u64::from_le_bytes);
    let mut endpoint = EndpointConfig::new(Arc::new(secret));
    endpoint.cid_generator(move || Box::new(HashedConnectionIdGenerator::from_key(ids)));
    let socket = bind_udp(config.address, config.reuse_address)?;
    Ok(quic_endpoint(socket, endpoint, Some(server))?)
}

async fn handshake(incoming: Incoming) -> Result<QuicStream, quinn::ConnectionError> {
    let connection = incoming.await?;
    let stream = connection.accept_bi().await?;
    Ok(QuicStream::new(stream, connection))
}
