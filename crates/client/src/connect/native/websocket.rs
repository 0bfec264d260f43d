//! The WebSocket transport, with or without TLS.

use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::networking::CURRENT_PROTOCOL_VERSION;
use bonsaidb_wire::websocket::{MessageStream, configuration};
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_tungstenite::client_async_with_config;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::tungstenite::{self, Message};
use url::Url;

use super::{Connect, Stream, connect_to_host, host, tls};
use crate::{Error, Result};

#[derive(Debug)]
pub(super) struct WebSocket {
    url: Url,
    host: String,
    port: u16,
}

impl WebSocket {
    pub fn new(url: &Url) -> Result<Self> {
        let port = url.port_or_known_default();
        Ok(Self {
            host: host(url)?,
            port: port.ok_or_else(|| Error::InvalidUrl(format!("{url} has no port")))?,
            url: url.clone(),
        })
    }

    async fn upgrade(&self, stream: impl Stream + 'static) -> Result<Box<dyn Stream>> {
        let mut request = self.url.as_str().into_client_request()?;
        let version = HeaderValue::from_static(CURRENT_PROTOCOL_VERSION);
        request
            .headers_mut()
            .insert("Sec-WebSocket-Protocol", version);
        let (messages, _) =
            client_async_with_config(request, stream, Some(configuration())).await?;
        Ok(Box::new(MessageStream::<_, Message>::new(messages)))
    }
}

#[async_trait]
impl Connect for WebSocket {
    async fn connect(&self) -> Result<Box<dyn Stream>> {
        let connect = |address| async move {
            let stream = TcpStream::connect(address).await;
            Ok(stream.map_err(tungstenite::Error::from)?)
        };
        let stream: TcpStream = connect_to_host(&self.host, self.port, connect).await?;
        stream.set_nodelay(true).map_err(tungstenite::Error::from)?;
        if self.url.scheme() == "ws" {
            return self.upgrade(stream).await;
        }
        let name = ServerName::try_from(self.host.clone());
        let name = name.map_err(|error| Error::InvalidUrl(format!("{}: {error}", self.url)))?;
        let connector = TlsConnector::from(Arc::new(tls::configuration(None, Some("http/1.1"))?));
        let stream = connector.connect(name, stream).await;
        self.upgrade(stream.map_err(tungstenite::Error::from)?)
            .await
    }
}

impl From<tungstenite::Error> for Error {
    fn from(error: tungstenite::Error) -> Self {
        match error {
            tungstenite::Error::Http(response) if response.status().as_u16() == 406 => {
                Self::ProtocolVersionMismatch
            }
            error => Self::WebSocket(Arc::new(error)),
        }
    }
}
