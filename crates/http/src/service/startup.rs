//! The HTTP service of a cluster node that is still opening: health checks, metrics, and status 503 for everything else.

use std::convert::Infallible;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_local::AsyncStorage;
use bonsaidb_server::internal::{Cluster, Metrics};
use bonsaidb_server::{HttpService, Peer};
use hyper::header::{HeaderValue, RETRY_AFTER};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};

use super::connection::BUFFER_BYTES;
use super::metrics::exposition;
use super::{HttpBody, health, problem_response};
use crate::metrics::{cluster, render};
use crate::readiness::Checks;

/// The service. It cannot authenticate, so by default it has only the public metrics.
#[derive(Clone, Debug)]
#[must_use]
pub struct StartupHttp {
    cluster: Arc<Cluster>,
    /// The source of all other metrics.
    storage: Option<AsyncStorage>,
}

impl StartupHttp {
    /// Returns the service for an ordinary address.
    pub fn new(cluster: &Arc<Cluster>) -> Self {
        Self {
            cluster: Arc::clone(cluster),
            storage: None,
        }
    }

    /// Adds all metrics, for an address where they need no login.
    pub fn with_metrics(mut self, storage: &AsyncStorage) -> Self {
        self.storage = Some(storage.clone());
        self
    }

    async fn respond(&self, path: &str) -> Response<HttpBody> {
        let node = self.cluster.node();
        match (path, &self.storage) {
            ("/livez", _) => health::live(),
            ("/readyz", _) => health::report(&Checks(vec![(
                "server",
                Some("is starting, which needs a leader"),
            )])),
            ("/metrics", Some(storage)) => match storage.statistics().await {
                Ok(statistics) => {
                    let mut text =
                        render(&Metrics::default(), &Mutex::default(), &statistics, None);
                    text.extend(node.map(cluster::text));
                    exposition(text)
                }
                Err(error) => problem_response(error.into()),
            },
            ("/metrics", None) => exposition(node.map(cluster::public_text).unwrap_or_default()),
            _ => unavailable(),
        }
    }
}

fn unavailable() -> Response<HttpBody> {
    let error = Error::unavailable(
        "this node is starting, which needs a leader: use another node, or see `cluster status`",
    );
    let mut response = problem_response(error.into());
    response
        .headers_mut()
        .insert(RETRY_AFTER, HeaderValue::from_static("1"));
    response
}

#[async_trait]
impl HttpService for StartupHttp {
    async fn handle_connection<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
        &self,
        connection: S,
        _: &Peer,
    ) -> Result<(), S> {
        let service = service_fn(|request: Request<_>| async move {
            Ok::<_, Infallible>(self.respond(request.uri().path()).await)
        });
        // Without keep-alive, so that the next request can reach the open server.
        let served = http1::Builder::new()
            .keep_alive(false)
            .max_buf_size(BUFFER_BYTES)
            .serve_connection(TokioIo::new(connection), service);
        let _ = served.await; // A slow or closed client needs no handling.
        Ok(())
    }
}
