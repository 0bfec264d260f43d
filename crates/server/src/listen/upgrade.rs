//! WebSocket upgrades for web servers built on hyper.

use std::net::SocketAddr;

use bonsaidb_core::networking::CURRENT_PROTOCOL_VERSION;
use bonsaidb_wire::websocket::configuration;
use hyper::header::{self, HeaderMap, HeaderValue};
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use hyper_util::server::conn::auto::upgrade::downcast;
use tokio::net::TcpStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::Role;

use super::websocket::{offers_protocol, serve};
use crate::handle::ServerHandle;
use crate::service::BoxedStream;

/// Responds to a WebSocket upgrade, and serves the client once the response is sent. Passwords are refused unless the
/// connection `is_confidential`.
pub fn upgrade(
    server: &ServerHandle,
    peer: SocketAddr,
    is_confidential: bool,
    mut request: Request<()>,
) -> Response<()> {
    let mut response = Response::new(());
    let key = match accept_key(request.headers()) {
        Ok(key) => key,
        Err(status) => {
            *response.status_mut() = status;
            return response;
        }
    };
    let upgrade = hyper::upgrade::on(&mut request);
    let server = server.clone();
    tokio::spawn(async move {
        let (stream, read): (BoxedStream, _) =
            match upgrade.await.map(downcast::<TokioIo<TcpStream>>) {
                Ok(Ok(parts)) => {
                    let stream = parts.io.into_inner();
                    // Web servers leave Nagle's algorithm on, which delays short messages by 40 ms.
                    let _ = stream.set_nodelay(true);
                    (Box::pin(stream), parts.read_buf.to_vec())
                }
                Ok(Err(other)) => (Box::pin(TokioIo::new(other)), Vec::new()),
                Err(error) => return tracing::debug!(%peer, %error, "the WebSocket upgrade failed"),
            };
        let limits = Some(configuration());
        let messages = WebSocketStream::from_partially_read(stream, read, Role::Server, limits);
        serve(&server, messages.await, peer, is_confidential).await;
    });
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    headers.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
    headers.insert(header::UPGRADE, HeaderValue::from_static("websocket"));
    headers.insert(header::SEC_WEBSOCKET_ACCEPT, key);
    let protocol = HeaderValue::from_static(CURRENT_PROTOCOL_VERSION);
    headers.insert(header::SEC_WEBSOCKET_PROTOCOL, protocol);
    response
}

/// Returns the `Sec-WebSocket-Accept` value (RFC 6455), or an error status.
fn accept_key(headers: &HeaderMap) -> Result<HeaderValue, StatusCode> {
    let upgrade = headers.get(header::UPGRADE);
    let wants_websocket =
        upgrade.is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"websocket"));
    let key = headers.get(header::SEC_WEBSOCKET_KEY);
    let key = key.filter(|_| wants_websocket);
    let key = key.ok_or(StatusCode::BAD_REQUEST)?;
    if !offers_protocol(headers) {
        return Err(StatusCode::NOT_ACCEPTABLE);
    }
    HeaderValue::from_str(&derive_accept_key(key.as_bytes())).map_err(|_| StatusCode::BAD_REQUEST)
}
