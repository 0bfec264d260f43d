//! Per-connection state of an HTTP client: its address, whether the transport is secure, and whether the application's
//! connect hook accepted it.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use axum::extract::ConnectInfo;
use bonsaidb_server::Transport;
use bonsaidb_server::internal::{Client, LastBearer, ServerHandle};
use tokio::sync::OnceCell;

use super::{Http, Settings};
use crate::gateway::Problem;
use crate::problem::Result;

/// The client of a connection, or of one request from a router.
#[derive(Debug)]
pub(super) struct HttpClient {
    pub is_proxy: bool,
    settings: Arc<Settings>,
    /// Whether the connection is encrypted.
    pub is_secure: bool,
    /// Whether the request came through the application's router, which is responsible for TLS and the host.
    pub is_from_router: bool,
    pub client: Arc<Client>,
    pub last_bearer: LastBearer,
    /// The admission decision, made at the first API request.
    admitted: OnceCell<Result<(), String>>,
}

impl HttpClient {
    pub fn new(http: &Http, address: SocketAddr, is_secure: bool) -> Self {
        Self {
            is_proxy: http.settings.proxies.has_peer(address.ip()),
            settings: Arc::clone(&http.settings),
            is_secure,
            is_from_router: false,
            client: http.server.new_client(address, Transport::WebSocket),
            last_bearer: LastBearer::default(),
            admitted: OnceCell::new(),
        }
    }

    /// Takes the address from a request extension: axum's `ConnectInfo<SocketAddr>`, or a `SocketAddr`.
    pub fn from_router(http: &Http, extensions: &hyper::http::Extensions) -> Self {
        let peer = extensions
            .get::<ConnectInfo<SocketAddr>>()
            .map(|peer| &peer.0)
            .or_else(|| extensions.get());
        let peer = peer
            .copied()
            .unwrap_or_else(|| (Ipv4Addr::UNSPECIFIED, 0).into());
        Self {
            is_from_router: true,
            ..Self::new(http, peer, false)
        }
    }

    /// Returns the address to which a request is attributed.
    pub fn address(&self, headers: &hyper::HeaderMap) -> SocketAddr {
        let peer = *self.client.address();
        self.settings.proxies.client_address(peer, headers)
    }

    /// Whether the connection is confidential, so that it may carry passwords and tokens.
    pub fn is_confidential(&self) -> bool {
        let is_local = self.client.address().ip().to_canonical().is_loopback();
        self.is_secure || self.is_from_router || self.is_proxy || is_local
    }

    /// Refuses credentials on a connection that others can read.
    pub fn require_confidential(&self) -> Result<()> {
        if self.is_confidential() {
            return Ok(());
        }
        let detail = "passwords and tokens are accepted over HTTPS only: use `serve DOMAIN`, \
                      `--https`, or `--behind-proxy ADDRESS` if a proxy of yours terminates TLS";
        Err(Problem::new(403, "not-encrypted", detail))
    }

    /// Fails if the client may not connect, or the backend rejects it.
    pub async fn admit(&self, server: &ServerHandle) -> Result<()> {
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
