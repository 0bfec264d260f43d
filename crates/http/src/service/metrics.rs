//! Accounting of HTTP requests, and the `/metrics` endpoint.

use std::pin::pin;
use std::sync::Arc;
use std::time::SystemTime;

use bonsaidb_local::AsyncStorage;
use bonsaidb_local::internal::Limiter;
use bonsaidb_server::internal::{Meter, Outcome, Principal, Protocol, SlowRequest};
use hyper::header::{self, HeaderMap, HeaderValue};
use hyper::{Request, Response};

use super::authentication::Authenticator;
use super::body::{HttpBody, RequestBody};
use super::client::HttpClient;
use super::origin::Origin;
use super::{Http, api, is_upgrade, problem_response};
use crate::metrics::{CONTENT_TYPE, render};
use crate::problem::Result;
use crate::routes::RequestLabels;

/// Custom APIs may be long polls, so they are left out of the slow-request log.
const CALL: &str = "POST /call/{api}";

impl Http {
    /// Responds to a request, and records its metrics and CPU time.
    pub(super) async fn respond(
        &self,
        caller: &HttpClient,
        mut request: Request<RequestBody>,
    ) -> Response<HttpBody> {
        if self.settings.has_console {
            super::cookie::route_console(&mut request);
        }
        let mut labels = labels(&request);
        if self.site_for(&request).is_some() {
            labels.operation = "application";
        }
        let is_check = matches!(request.uri().path(), "/livez" | "/readyz");
        let state = &self.server.state;
        let metrics = &state.metrics;
        let timer = metrics.begin(Protocol::Http, labels.operation);
        let is_login = request.uri().path().starts_with("/api/login");
        let address = Limiter::address_of(caller.address(request.headers()));
        let meter = Arc::<Meter>::default();
        let running = meter.begin();
        let mut response = meter.run(pin!(self.route(caller, &meter, request))).await;
        running.end(response.status().as_u16() < 400 && !is_login);
        // A health check that reports a problem has itself succeeded.
        let outcome = match response.status().as_u16() {
            503 if is_check => Outcome::Ok,
            status => Outcome::of_status(status),
        };
        state.write_alarm.observe(&state.storage, outcome).await;
        if let Some(time) = timer.end(outcome)
            && labels.operation != CALL
        {
            metrics.slow.add(SlowRequest {
                ended_at: SystemTime::now(),
                protocol: Protocol::Http,
                operation: labels.operation,
                database: labels.database,
                collection: labels.collection,
                time,
            });
        }
        // A client without permissions has no quota. Delaying this response throttles its connection.
        if meter.quota().is_none() && !self.settings.is_metrics_only {
            let quota = state.quotas.of(Principal::Address(address));
            quota.charge_unprivileged(&meter);
            if let Some(budget) = quota.penalty_budget()
                && state
                    .unprivileged
                    .run(address, budget.wait())
                    .await
                    .is_none()
            {
                response
                    .headers_mut()
                    .insert(header::CONNECTION, HeaderValue::from_static("close"));
            }
        }
        response
    }

    /// Responds with the metrics, if the caller may list databases. A node that cannot check that serves the public ones.
    pub(super) async fn serve_metrics(
        &self,
        caller: &HttpClient,
        host: &str,
        headers: &HeaderMap,
    ) -> Response<HttpBody> {
        let origin = Origin::of(headers, host, &self.settings.origins);
        let response = async {
            caller.admit(&self.server).await?;
            let auth = Authenticator::find(self, caller, headers, (host, &origin), None).await?;
            let response = self.render_metrics(auth.storage()).await;
            response.map_err(|problem| match problem.status {
                403 if auth.session.is_none() => problem.into_login_required(),
                _ => problem,
            })
        };
        let response = response.await;
        #[cfg(feature = "cluster")]
        if let (Err(problem), Some(node)) = (&response, self.server.state.cluster.node())
            && problem.status == 503
        {
            return exposition(crate::metrics::cluster::public_text(node));
        }
        let mut response = response.unwrap_or_else(problem_response);
        api::add_challenge(&mut response);
        response
    }

    /// Renders all metrics, if `storage` may list databases.
    pub(super) async fn render_metrics(
        &self,
        storage: &AsyncStorage,
    ) -> Result<Response<HttpBody>> {
        let statistics = storage.statistics().await?;
        crate::restriction::require_operator(storage).await?;
        let state = &self.server.state;
        let expiry = state.certificates.expires_at();
        let text = render(&state.metrics, &self.state.labels, &statistics, expiry);
        #[cfg(feature = "cluster")]
        let text = match state.cluster.node() {
            Some(node) => text + &crate::metrics::cluster::text(node),
            None => text,
        };
        Ok(exposition(text))
    }
}

pub(super) fn exposition(text: String) -> Response<HttpBody> {
    let mut response = Response::new(HttpBody::whole(text));
    let kind = HeaderValue::from_static(CONTENT_TYPE);
    response.headers_mut().insert(header::CONTENT_TYPE, kind);
    response
}

/// Returns the labels of a request. The set of operations is bounded, whatever the path is.
fn labels(request: &Request<RequestBody>) -> RequestLabels {
    let path = request.uri().path();
    let routed = path.strip_prefix("/api").and_then(|target| {
        let method = api::method(request.method()).ok()?;
        RequestLabels::request(method, target)
    });
    routed.unwrap_or_else(|| RequestLabels {
        operation: match path.split('/').nth(1) {
            _ if is_upgrade(request) => "WebSocket",
            Some("admin") => "GET /admin",
            Some("metrics") => "GET /metrics",
            Some("livez") => "GET /livez",
            Some("readyz") => "GET /readyz",
            _ => "unknown",
        },
        database: None,
        collection: None,
    })
}
