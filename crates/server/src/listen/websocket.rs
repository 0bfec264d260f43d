//! Clients by WebSockets.

use std::fmt::Debug;
use std::net::SocketAddr;

use bonsaidb_core::networking::CURRENT_PROTOCOL_VERSION;
use bonsaidb_wire::websocket::{Message, MessageStream, configuration};
use futures_core::Stream;
use futures_sink::Sink;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_tungstenite::accept_hdr_async_with_config;
use tokio_tungstenite::tungstenite;
use tokio_tungstenite::tungstenite::handshake::server::{ErrorResponse, Request, Response};
use tokio_tungstenite::tungstenite::http::{HeaderMap, HeaderValue, StatusCode};

use super::HANDSHAKE_TIMEOUT;
use super::half_open::Progress;
use crate::{Backend, CustomServer, Transport};

/// The header that says which protocol a WebSocket carries.
const PROTOCOL: &str = "Sec-WebSocket-Protocol";

impl<B: Backend> CustomServer<B> {
    /// Serves one established WebSocket, whose messages may be those of `tungstenite` or any others that are a
    /// [`Message`]. It may carry passwords, so the program has to provide TLS.
    pub async fn handle_websocket<S, M, E>(&self, connection: S, peer: SocketAddr)
    where
        S: Stream<Item = Result<M, E>> + Sink<M> + Send + 'static,
        M: Message,
        E: Debug + Send,
    {
        self.serve_websocket::<S, M, E>(connection, peer, true)
            .await;
    }

    /// The same. Passwords are refused unless the connection `is_private`.
    pub(super) async fn serve_websocket<S, M, E>(
        &self,
        connection: S,
        peer: SocketAddr,
        is_private: bool,
    ) where
        S: Stream<Item = Result<M, E>> + Sink<M> + Send + 'static,
        M: Message,
        E: Debug + Send,
    {
        let stream = MessageStream::<S, M>::new(connection);
        self.serve_client(stream, peer, Transport::WebSocket, is_private)
            .await;
    }

    /// Has a client that speaks HTTP upgrade to a WebSocket, and serves it.
    pub(super) async fn accept_websocket<S>(
        &self,
        stream: S,
        address: SocketAddr,
        is_secure: bool,
        progress: Progress,
    ) where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        #[allow(clippy::result_large_err)] // as the library wants it
        let agree = |request: &Request, mut response: Response| {
            if !speaks_our_protocol(request.headers()) {
                return Err(refusal());
            }
            let version = HeaderValue::from_static(CURRENT_PROTOCOL_VERSION);
            response.headers_mut().insert(PROTOCOL, version);
            Ok(response)
        };
        let accepted = accept_hdr_async_with_config(stream, agree, Some(configuration()));
        match timeout(HANDSHAKE_TIMEOUT, accepted).await {
            Ok(Ok(messages)) => {
                progress.set_served(true);
                let is_private = is_secure || address.ip().to_canonical().is_loopback();
                self.serve_websocket::<_, tungstenite::Message, _>(messages, address, is_private)
                    .await;
            }
            Ok(Err(error)) => tracing::debug!(%address, %error, "no WebSocket with a client"),
            Err(_) => tracing::debug!(%address, "a client takes too long to ask for a WebSocket"),
        }
    }
}

/// Whether a client offers the protocol of this version.
pub(super) fn speaks_our_protocol(headers: &HeaderMap) -> bool {
    let offered = headers.get_all(PROTOCOL).iter();
    let mut offered = offered
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','));
    offered.any(|name| name.trim() == CURRENT_PROTOCOL_VERSION)
}

fn refusal() -> ErrorResponse {
    let text = format!("this server speaks {CURRENT_PROTOCOL_VERSION}\n");
    let mut refusal = ErrorResponse::new(Some(text));
    *refusal.status_mut() = StatusCode::NOT_ACCEPTABLE;
    refusal
}
