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
const WORKER_TIMEOUT: Duration = Duration::from_secs(2);

/// Reports that the process is responsive.
pub(super) fn live() -> Response<HttpBody> {
    text("ok\n".to_owned())
}

/// Reports whether the server can serve requests, and the reasons if not.
pub(super) async fn ready(server: &ServerHandle) -> Response<HttpBody> {
    let mut checks = Checks::from(server.state.storage.health().await);
    #[cfg(feature = "cluster")]
    if let Some(node) = server.state.cluster.node() {
        let problem = match node.leader() {
            _ if node.has_failed_database() => Some("has a database that this node cannot open"),
            _ if node.has_stuck_log() => Some("has a log that this node cannot sync"),
            None => Some("has no leader that this node reaches"),
            Some(_) => None,
        };
        checks.0.push(("cluster", problem));
    }
    // All workers can be stuck although the storage is healthy.
    if !server.state.quotas.is_making_progress(WORKER_TIMEOUT).await {
        checks.0.push(("requests", Some("are not being served")));
    }
    report(&checks)
}

/// Lists the checks, with status 503 unless all have passed.
pub(super) fn report(checks: &Checks) -> Response<HttpBody> {
    let mut response = text(checks.text());
    if !checks.all_passed() {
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
