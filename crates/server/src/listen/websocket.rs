//! The WebSocket handshake and subprotocol negotiation.

use std::net::SocketAddr;

use bonsaidb_core::networking::CURRENT_PROTOCOL_VERSION;
use bonsaidb_wire::websocket::{MessageStream, configuration};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::server::{ErrorResponse, Request, Response};
use tokio_tungstenite::tungstenite::http::{HeaderMap, HeaderValue, StatusCode};
use tokio_tungstenite::{WebSocketStream, accept_hdr_async_with_config};

use super::HANDSHAKE_TIMEOUT;
use crate::half_open::ActivityFlag;
use crate::handle::ServerHandle;
use crate::service::BoxedStream;
use crate::{Transport, connection};

/// The header that names the subprotocol.
const PROTOCOL: &str = "Sec-WebSocket-Protocol";

/// Serves an established WebSocket. Passwords are refused unless the connection `is_confidential`.
pub(super) async fn serve(
    server: &ServerHandle,
    messages: WebSocketStream<BoxedStream>,
    peer: SocketAddr,
    is_confidential: bool,
) {
    let stream = Box::pin(MessageStream::<_, Message>::new(messages));
    connection::serve(server, stream, peer, Transport::WebSocket, is_confidential).await;
}

/// Performs the WebSocket handshake, and serves the client.
pub(super) async fn accept(
    server: &ServerHandle,
    stream: BoxedStream,
    address: SocketAddr,
    is_secure: bool,
    activity: ActivityFlag,
) {
    #[allow(clippy::result_large_err)] // tungstenite's callback signature
    let agree = |request: &Request, mut response: Response| {
        if !offers_protocol(request.headers()) {
            return Err(refusal());
        }
        let version = HeaderValue::from_static(CURRENT_PROTOCOL_VERSION);
        response.headers_mut().insert(PROTOCOL, version);
        Ok(response)
    };
    let accepted = accept_hdr_async_with_config(stream, agree, Some(configuration()));
    match timeout(HANDSHAKE_TIMEOUT, accepted).await {
        Ok(Ok(messages)) => {
            activity.set_active(true);
            let is_confidential = is_secure || address.ip().to_canonical().is_loopback();
            serve(server, messages, address, is_confidential).await;
        }
        Ok(Err(error)) => tracing::debug!(%address, %error, "WebSocket handshake failed"),
        Err(_) => tracing::debug!(%address, "WebSocket handshake timed out"),
    }
}

/// Whether a client offers the protocol of this version.
pub(super) fn offers_protocol(headers: &HeaderMap) -> bool {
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
