//! Health checks: `/livez` and `/readyz`.
//!
//! They need no login and accept any `Host`, as orchestrators require, so they reveal nothing but the health.

use std::time::Duration;

use bonsaidb_server::internal::ServerHandle;
use hyper::header::{self, HeaderValue};
use hyper::{Response, StatusCode};

use super::body::HttpBody;
use crate::readiness::Checks;

/// The time that the readiness check waits for a worker.
const WORKER_WAIT: Duration = Duration::from_secs(2);

/// Reports that the process is responsive.
pub(super) fn live() -> Response<HttpBody> {
    text("ok\n".to_owned())
}

/// Reports whether the server can serve requests, and the reasons if not.
pub(super) async fn ready(server: &ServerHandle) -> Response<HttpBody> {
    let checks = Checks::from(server.state.storage.health().await);
    let (lines, is_ready) = (checks.text(), checks.are_passed());
    #[cfg(feature = "cluster")]
    let (lines, is_ready) = match server
        .state
        .cluster
        .node()
        .map(|node| (node.leader(), node.has_failed_database()))
    {
        None => (lines, is_ready),
        Some((_, true)) => (
            lines + "cluster: has a database that this node cannot open\n",
            false,
        ),
        Some((Some(_), _)) => (lines + "cluster: ok\n", is_ready),
        Some((None, _)) => (
            lines + "cluster: has no leader that this node reaches\n",
            false,
        ),
    };
    // All workers can be stuck although the storage is healthy.
    let (lines, is_ready) = if server.state.quotas.is_making_progress(WORKER_WAIT).await {
        (lines, is_ready)
    } else {
        (lines + "requests: are not being served\n", false)
    };
    let mut response = text(lines);
    if !is_ready {
        *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    }
    response
}

fn text(text: String) -> Response<HttpBody> {
    let mut response = Response::new(HttpBody::whole(text));
    let plain = HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(header::CONTENT_TYPE, plain);
    response
}
