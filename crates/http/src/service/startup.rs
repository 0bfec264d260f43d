//! The HTTP service of a cluster node that is still opening: health checks, metrics, and status 503 for everything else.

use std::convert::Infallible;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_local::AsyncStorage;
use bonsaidb_server::cluster::Cluster;
use bonsaidb_server::internal::Metrics;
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

/// The service. It cannot authenticate, so by default it has no metrics.
#[derive(Clone, Debug, Default)]
pub struct StartupHttp {
    metrics: Option<(AsyncStorage, Arc<Cluster>)>,
}

impl StartupHttp {
    /// Returns the service for an address whose metrics need no login.
    #[must_use]
    pub fn with_metrics(storage: &AsyncStorage, cluster: &Arc<Cluster>) -> Self {
        Self {
            metrics: Some((storage.clone(), Arc::clone(cluster))),
        }
    }

    async fn respond(&self, path: &str) -> Response<HttpBody> {
        match (path, &self.metrics) {
            ("/livez", _) => health::live(),
            ("/readyz", _) => health::report(&Checks(vec![(
                "server",
                Some("is starting, which needs a leader"),
            )])),
            ("/metrics", Some((storage, cluster))) => match storage.statistics().await {
                Ok(statistics) => {
                    let mut text =
                        render(&Metrics::default(), &Mutex::default(), &statistics, None);
                    text.extend(cluster.node().map(cluster::text));
                    exposition(text)
                }
                Err(error) => problem_response(error.into()),
            },
            ("/metrics", None) => {
                unavailable("the address of `--metrics` has the metrics meanwhile")
            }
            _ => unavailable("use another node, or see `cluster status`"),
        }
    }
}

fn unavailable(advice: &str) -> Response<HttpBody> {
    let error = Error::unavailable(format!(
        "this node is starting, which needs a leader: {advice}"
    ));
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
