//! HTTP/1.1 connections: timeouts, eviction of idle ones, and graceful shutdown.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::internal::boxed;
use bonsaidb_server::internal::{ActivityFlag, BoxedStream, Protocol};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::sync::oneshot;

use super::Http;
use super::body::{RequestGuard, erase};
use super::client::HttpClient;
use super::write_timeout::WriteTimeout;

/// The timeout for request headers, idle connections and blocked writes.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The size of hyper's buffers, which limits unsent stream data and request headers.
pub(super) const BUFFER_BYTES: usize = 64 << 10;

impl Http {
    /// Serves a connection until it ends. With too many idle connections, the oldest is closed.
    #[doc(hidden)]
    #[boxed]
    pub async fn serve(&self, stream: BoxedStream, address: SocketAddr, is_secure: bool) {
        let (ended, end) = oneshot::channel::<()>();
        let http = self.clone();
        self.idle.begin(move |activity| async move {
            http.drive(stream, address, is_secure, activity).await;
            drop(ended);
        });
        let _ = end.await; // The sender is dropped when the task ends or is aborted.
    }

    async fn drive(
        &self,
        stream: BoxedStream,
        address: SocketAddr,
        is_secure: bool,
        activity: ActivityFlag,
    ) {
        let shutdown = Arc::clone(&self.server.state.shutdown);
        let _counted = shutdown.track_connection();
        let _connected = self.server.state.metrics.connect(Protocol::Http);
        let caller = Arc::new(HttpClient::new(self, address, is_secure));
        let service = service_fn(|request: hyper::Request<_>| {
            let request = request.map(erase);
            let serving = RequestGuard::begin(&activity);
            let (http, caller) = (self.clone(), Arc::clone(&caller));
            async move {
                let mut response = http.respond(&caller, request).await;
                response.body_mut().guard = Some(serving);
                Ok::<_, Infallible>(response)
            }
        });
        let mut builder = http1::Builder::new();
        builder
            .timer(TokioTimer::new())
            .header_read_timeout(IDLE_TIMEOUT);
        builder.max_buf_size(BUFFER_BYTES);
        let connection = builder.serve_connection(
            TokioIo::new(WriteTimeout::new(stream, IDLE_TIMEOUT)),
            service,
        );
        let mut connection = std::pin::pin!(connection.with_upgrades());
        let ended = tokio::select! {
            ended = &mut connection => ended,
            () = shutdown.begun() => {
                connection.as_mut().graceful_shutdown();
                tokio::select! {
                    ended = &mut connection => ended,
                    () = shutdown.closed() => Ok(()),
                }
            }
        };
        if let Err(error) = ended {
            tracing::debug!(%address, %error, "HTTP connection closed");
        }
        caller.end(&self.server).await;
    }
}
