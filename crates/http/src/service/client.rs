//! The client of an HTTP connection: its address and its admission by the backend.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use axum::extract::ConnectInfo;
use bonsaidb_server::Transport;
use bonsaidb_server::internal::{Client, ServerHandle};
use tokio::sync::OnceCell;

use crate::gateway::Problem;

/// The client of a connection, or of one request from a router.
pub(super) struct HttpClient {
    pub address: SocketAddr,
    /// Whether the connection is encrypted.
    pub is_secure: bool,
    /// Whether the request came through the application's router, which is responsible for TLS and the host.
    pub is_from_router: bool,
    pub client: Arc<Client>,
    /// The admission decision, made at the first API request.
    admitted: OnceCell<Result<(), String>>,
}

impl HttpClient {
    pub fn new(server: &ServerHandle, address: SocketAddr, is_secure: bool) -> Self {
        Self {
            address,
            is_secure,
            is_from_router: false,
            client: server.new_client(address, Transport::WebSocket),
            admitted: OnceCell::new(),
        }
    }

    /// Takes the address from a request extension: axum's `ConnectInfo<SocketAddr>`, or a `SocketAddr`.
    pub fn of_router(server: &ServerHandle, extensions: &hyper::http::Extensions) -> Self {
        let peer = extensions
            .get::<ConnectInfo<SocketAddr>>()
            .map(|peer| &peer.0)
            .or_else(|| extensions.get());
        let peer = peer
            .copied()
            .unwrap_or_else(|| (Ipv4Addr::UNSPECIFIED, 0).into());
        Self {
            is_from_router: true,
            ..Self::new(server, peer, false)
        }
    }

    /// Fails if the client may not connect, or the backend rejects it.
    pub async fn admit(&self, server: &ServerHandle) -> Result<(), Problem> {
        let refused = |detail: &String| Problem::new(403, "not-admitted", detail.clone());
        if self.is_from_router {
            // A router exposes no connection for the backend to decide on.
            return self
                .client
                .check_connect_permission()
                .map_err(|detail| refused(&detail));
        }
        let admitted = self.admitted.get_or_init(|| server.admit(&self.client));
        admitted.await.as_ref().copied().map_err(refused)
    }

    /// Notifies the backend of the disconnect, if it admitted the client.
    pub async fn end(&self, server: &ServerHandle) {
        if let Some(Ok(())) = self.admitted.get() {
            server.notify_disconnected(&self.client).await;
        }
    }
}
