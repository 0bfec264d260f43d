//! WebSockets inside of a web server of the program's own.

use std::net::SocketAddr;

use bonsaidb_core::networking::CURRENT_PROTOCOL_VERSION;
use bonsaidb_wire::websocket::configuration;
use hyper::header::{self, HeaderMap, HeaderValue};
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use hyper_util::server::conn::auto::upgrade::downcast;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::Role;

use super::websocket::speaks_our_protocol;
use crate::{Backend, CustomServer};

impl<B: Backend> CustomServer<B> {
    /// Answers a request for a WebSocket, and serves the client as soon as the answer was sent. For web servers that stand on
    /// hyper, such as axum:
    ///
    /// ```ignore
    /// let route = any(|ConnectInfo(peer), request| async move { server.upgrade_websocket(peer, request) });
    /// let router = Router::new().route("/ws", route);
    /// ```
    pub fn upgrade_websocket<Body, Answer: Default>(
        &self,
        peer: SocketAddr,
        request: Request<Body>,
    ) -> Response<Answer> {
        self.upgrade(peer, true, request)
    }

    /// The same. Passwords are refused unless the connection `is_private`.
    pub(crate) fn upgrade<Body, Answer: Default>(
        &self,
        peer: SocketAddr,
        is_private: bool,
        mut request: Request<Body>,
    ) -> Response<Answer> {
        let mut response = Response::new(Answer::default());
        let key = match accept_key(request.headers()) {
            Ok(key) => key,
            Err(status) => {
                *response.status_mut() = status;
                return response;
            }
        };
        let upgrade = hyper::upgrade::on(&mut request);
        let server = self.clone();
        tokio::spawn(async move {
            match upgrade.await {
                Ok(stream) => match downcast::<TokioIo<TcpStream>>(stream) {
                    Ok(parts) => {
                        let stream = parts.io.into_inner();
                        // Web servers leave it to the system, which holds back short messages for 40 ms.
                        let _ = stream.set_nodelay(true);
                        let read = parts.read_buf.to_vec();
                        server.serve_upgraded(stream, read, peer, is_private).await;
                    }
                    Err(other) => {
                        let stream = TokioIo::new(other);
                        server
                            .serve_upgraded(stream, Vec::new(), peer, is_private)
                            .await;
                    }
                },
                Err(error) => tracing::debug!(%peer, %error, "no WebSocket with a client"),
            }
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

    /// Serves a client that speaks WebSocket now, and of whom `read` was read already.
    async fn serve_upgraded<S>(&self, stream: S, read: Vec<u8>, peer: SocketAddr, is_private: bool)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let limits = Some(configuration());
        let messages = WebSocketStream::from_partially_read(stream, read, Role::Server, limits);
        let messages = messages.await;
        self.serve_websocket::<_, Message, _>(messages, peer, is_private)
            .await;
    }
}

/// Returns what proves to a client that its request was understood, or the status of a refusal.
fn accept_key(headers: &HeaderMap) -> Result<HeaderValue, StatusCode> {
    let upgrade = headers.get(header::UPGRADE);
    let wants_websocket =
        upgrade.is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"websocket"));
    let key = headers.get(header::SEC_WEBSOCKET_KEY);
    let key = key.filter(|_| wants_websocket);
    let key = key.ok_or(StatusCode::BAD_REQUEST)?;
    if !speaks_our_protocol(headers) {
        return Err(StatusCode::NOT_ACCEPTABLE);
    }
    HeaderValue::from_str(&derive_accept_key(key.as_bytes())).map_err(|_| StatusCode::BAD_REQUEST)
}
