//! The `/api` endpoint, which applies admission, authentication and quotas to an HTTP request, and passes it to the
//! JSON API.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::connection::{HasSession, Session};
use bonsaidb_server::internal::{Caller, Meter, Principal, Quota, ServerHandle};
use hyper::header::{self, HeaderValue};
use hyper::{Request, Response, StatusCode};
use percent_encoding::percent_decode_str;
use tokio::time::timeout;

use super::authentication::Authenticator;
use super::body::{self, HttpBody, RequestBody};
use super::client::HttpClient;
use super::origin::Origin;
use super::streaming_body::GuardedStream;
use super::upload::UploadBody;
use super::{Http, problem_response};
use crate::custom_apis::find_api;
use crate::gateway::{self, Access, Method, Problem, respond};
use crate::problem::Result;

/// The timeout until a response starts.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

impl Http {
    pub(super) async fn serve_api(
        &self,
        caller: &HttpClient,
        meter: &Arc<Meter>,
        host: &str,
        request: Request<RequestBody>,
    ) -> Response<HttpBody> {
        let mut origin = Origin::of(request.headers(), host, &self.settings.origins);
        if origin != Origin::Same
            && request.headers().contains_key("sec-fetch-site")
            && gateway::is_upload(Method::Put, path(request.uri()))
        {
            origin = origin.or_navigation(&request); // The path is that of a file.
        }
        let uri = request.uri().clone();
        let mut response = if request.method() == hyper::Method::OPTIONS {
            origin.preflight()
        } else {
            let response = self
                .call_gateway(caller, meter, (host, &origin), request)
                .await;
            response.unwrap_or_else(problem_response)
        };
        add_challenge(&mut response);
        origin.allow(&mut response);
        let (status, headers) = (response.status(), response.headers_mut());
        if status == StatusCode::TOO_MANY_REQUESTS {
            let minute = HeaderValue::from_static("60");
            headers.entry(header::RETRY_AFTER).or_insert(minute);
        }
        if status == StatusCode::METHOD_NOT_ALLOWED
            && let Ok(methods) = gateway::methods(path(&uri)).parse()
        {
            headers.insert(header::ALLOW, methods);
        }
        let no_store = HeaderValue::from_static("no-store");
        headers.entry(header::CACHE_CONTROL).or_insert(no_store);
        response
    }

    async fn call_gateway(
        &self,
        caller: &HttpClient,
        meter: &Arc<Meter>,
        (host, origin): (&str, &Origin),
        request: Request<RequestBody>,
    ) -> Result<Response<HttpBody>> {
        caller.admit(&self.server).await?;
        let method = method(request.method())?;
        if method != Method::Get {
            origin.refuse_foreign()?;
        }
        let (target, ticket) = target(request.uri());
        let headers = request.headers();
        let auth =
            Authenticator::find(self, caller, headers, (host, origin), ticket.as_deref()).await?;
        // Routes need no credentials.
        let headers = headers
            .iter()
            .filter(|(name, _)| !matches!(**name, header::COOKIE | header::AUTHORIZATION));
        let headers = headers
            .filter_map(|(name, value)| Some((name.to_string(), value.to_str().ok()?.to_owned())));
        let headers = headers.collect();
        let state = &self.server.state;
        let identity = auth.storage().session().and_then(Session::identity);
        let quota = if identity.is_some() {
            Some(meter.assign(state.quotas.of(Principal::of(identity))))
        } else if caller.client.has_anonymous_permissions() || is_custom_api(&target, &self.server)
        {
            Some(meter.assign(state.quotas.of(Principal::Address(auth.address))))
        } else {
            None
        };

        meter.yield_if_throttled().await;
        let apis = Caller {
            server: &self.server,
            client: &caller.client,
            storage: auth.storage(),
        };
        let access = Access {
            apis: Some(&apis),
            logins: Some(&auth),
            ..self.state.access(state)
        };
        gateway::authorize(auth.storage(), access, method, &target)?;
        if let Some(quota) = quota.filter(|_| gateway::is_upload(method, &target)) {
            let body = UploadBody::new(request.into_body(), quota, state, auth.session.as_ref())?;
            return Ok(Box::pin(body.respond(auth.storage(), access, target, headers)).await);
        }
        let response = async {
            let has_body = !request.body().is_empty();
            let (body, _memory) = body::read(request, quota.map(|quota| &**quota)).await?;
            if has_body {
                auth.revalidate().await?;
            }
            // After the body: a client that is still sending would see a reset instead of the refusal.
            let queued = state
                .node_id()
                .and_then(|_| gateway::written_database(method, &target))
                .map(|database| state.enqueue_write(&database, body.len()))
                .transpose()?;
            let request = gateway::Request {
                method,
                target,
                headers,
                body,
            };
            let response = async {
                // Logins have their own limiter.
                let quota = quota.filter(|_| !gateway::is_login(&request.target));
                let bytes = request.target.len() + request.body.len();
                let response = pin!(async {
                    drop(queued);
                    respond(auth.storage(), access, request).await
                });
                match quota {
                    Some(quota) => {
                        state
                            .on_worker(|| quota.acquire_worker(), bytes, response)
                            .await
                    }
                    None => response.await,
                }
            };
            timeout(RESPONSE_TIMEOUT, response)
                .await
                .map_err(|_| timed_out())
        };
        let response = pin!(response);
        let response = if quota.is_some() {
            Some(response.await)
        } else {
            state.unprivileged.run(auth.address, response).await
        };
        let mut response = response.ok_or_else(too_many_anonymous)??;
        if let gateway::Body::Stream(inner) = response.body {
            response.body = gateway::Body::Stream(Box::new(GuardedStream {
                inner,
                server: Arc::clone(state),
                session: auth.session.clone(),
                meter: Arc::clone(meter),
                permit: quota.map(Quota::admit_connection).transpose()?,
                unsent: None,
            }));
        }
        Ok(body::response(response, quota))
    }
}

/// Returns whether the target is a registered custom API, which does its own authorization.
fn is_custom_api(target: &str, server: &ServerHandle) -> bool {
    let path = target.split('?').next().unwrap_or_default();
    let name = path.strip_prefix("/call/").map(percent_decode_str);
    name.is_some_and(|name| find_api(server, &name.decode_utf8_lossy()).is_ok())
}

pub(super) fn timed_out() -> Problem {
    let detail = "the request timed out, and may still take effect";
    Problem::new(504, "request-timeout", detail)
}

pub(super) fn too_many_anonymous() -> Problem {
    let detail = "too many unauthenticated requests are in progress: try again";
    Problem::new(503, "overloaded", detail)
}

/// Adds `WWW-Authenticate` to a 401 response.
pub(super) fn add_challenge(response: &mut Response<HttpBody>) {
    if response.status() == StatusCode::UNAUTHORIZED {
        let scheme = HeaderValue::from_static("Bearer");
        let headers = response.headers_mut();
        headers.insert(header::WWW_AUTHENTICATE, scheme);
    }
}

pub(super) fn method(method: &hyper::Method) -> Result<Method> {
    Ok(match *method {
        hyper::Method::GET | hyper::Method::HEAD => Method::Get,
        hyper::Method::POST => Method::Post,
        hyper::Method::PUT => Method::Put,
        hyper::Method::PATCH => Method::Patch,
        hyper::Method::DELETE => Method::Delete,
        _ => {
            let detail = format!("the method {method} is not supported");
            return Err(Problem::new(405, "method-not-allowed", detail));
        }
    })
}

/// The path below `/api`.
fn path(uri: &hyper::Uri) -> &str {
    uri.path().strip_prefix("/api").unwrap_or_default()
}

/// Returns the target without `/api`, and separately the `ticket` parameter, which no route accepts.
pub(super) fn target(uri: &hyper::Uri) -> (String, Option<String>) {
    let path = path(uri);
    let mut ticket = None;
    let pairs = uri.query().unwrap_or_default().split('&');
    let others = pairs.filter(|pair| match pair.strip_prefix("ticket=") {
        Some(text) => {
            ticket = Some(text.to_owned());
            false
        }
        None => !pair.is_empty(),
    });
    let others = others.collect::<Vec<_>>().join("&");
    let target = match &*others {
        "" => path.to_owned(),
        others => format!("{path}?{others}"),
    };
    (target, ticket)
}
