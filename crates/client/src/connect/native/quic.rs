//! The QUIC transport. One stream carries the whole protocol.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::networking::CURRENT_PROTOCOL_VERSION;
use bonsaidb_wire::quic::{QuicStream, transport};
use bonsaidb_wire::socket::{bind_udp, quic_endpoint};
use bonsaidb_wire::tls::Certificate;
use quinn::crypto::rustls::QuicClientConfig;
use quinn::{ClientConfig, ConnectionError, EndpointConfig};
use url::Url;

use super::{Connect, Stream, connect_to_host, host, tls};
use crate::{Error, Result};

/// The default port.
const PORT: u16 = 5645;

/// The TLS alert for a failed ALPN negotiation (RFC 7301).
const NO_APPLICATION_PROTOCOL: u8 = 120;
/// The TLS alerts for rejected certificates (RFC 8446, section 6.2).
const UNKNOWN_CA: u8 = 48;
const ACCESS_DENIED: u8 = 49;

#[derive(Debug)]
pub(super) struct Quic {
    host: String,
    port: u16,
    certificate: Option<Certificate>,
}

impl Quic {
    pub fn new(url: &Url, certificate: Option<&Certificate>) -> Result<Self> {
        Ok(Self {
            host: host(url)?,
            port: url.port().unwrap_or(PORT),
            certificate: certificate.cloned(),
        })
    }

    fn configuration(&self) -> Result<ClientConfig> {
        let tls = tls::configuration(self.certificate.as_ref(), Some(CURRENT_PROTOCOL_VERSION))?;
        let tls = QuicClientConfig::try_from(tls).map_err(Error::quic)?;
        let mut configuration = ClientConfig::new(Arc::new(tls));
        configuration.transport_config(Arc::new(transport()));
        Ok(configuration)
    }
}

async fn connect_to(
    address: SocketAddr,
    host: String,
    configuration: ClientConfig,
) -> Result<QuicStream> {
    let any: SocketAddr = match address {
        SocketAddr::V4(_) => (Ipv4Addr::UNSPECIFIED, 0).into(),
        SocketAddr::V6(_) => (Ipv6Addr::UNSPECIFIED, 0).into(),
    };
    let socket = bind_udp(any, false).map_err(Error::quic)?;
    let endpoint = quic_endpoint(socket, EndpointConfig::default(), None).map_err(Error::quic)?;
    let connecting = endpoint.connect_with(configuration, address, &host);
    let connection = connecting.map_err(Error::quic)?.await?;
    let stream = connection.open_bi().await?;
    Ok(QuicStream::new(stream, connection))
}

#[async_trait]
impl Connect for Quic {
    async fn connect(&self) -> Result<Box<dyn Stream>> {
        let configuration = self.configuration()?;
        let connect = |address| connect_to(address, self.host.clone(), configuration.clone());
        let stream = connect_to_host(&self.host, self.port, connect).await?;
        Ok(Box::new(stream))
    }
}

impl From<ConnectionError> for Error {
    fn from(error: ConnectionError) -> Self {
        let alert = quinn::TransportErrorCode::crypto;
        match &error {
            ConnectionError::ConnectionClosed(close)
                if close.error_code == alert(NO_APPLICATION_PROTOCOL) =>
            {
                Self::ProtocolVersionMismatch
            }
            // The issuer of the server's certificate is unknown.
            ConnectionError::TransportError(error) if error.code == alert(UNKNOWN_CA) => {
                Error::quic(format!(
                    "{error}: give the client the certificate of the server (`with_certificate`)"
                ))
            }
            // Only the check of a pinned certificate fails like this.
            ConnectionError::TransportError(error) if error.code == alert(ACCESS_DENIED) => {
                Error::quic(
                    "the certificate of the server is not the pinned one: give the client its \
                     current `pinned-certificate.der`",
                )
            }
            _ => Error::quic(error),
        }
    }
}
