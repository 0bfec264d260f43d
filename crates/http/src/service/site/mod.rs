//! An application's own routes, behind the admission, origin checks and limits of the JSON API.

mod extractors;

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use async_trait::async_trait;
use axum::Router;
use axum::body::{Body, BodyDataStream};
use axum::extract::ConnectInfo;
use axum::response::IntoResponse;
use bonsaidb_core::Error;
use bonsaidb_core::connection::HasSession;
use bonsaidb_local::internal::Limiter;
use bonsaidb_server::internal::{Meter, Principal};
use futures_util::{FutureExt, TryStreamExt};
use http_body_util::BodyExt;
use hyper::header::{self, HeaderValue};
use hyper::{Method, Request, Response};
use tokio::time::timeout;
use tower_service::Service;

use self::extractors::Handles;
pub use self::extractors::{LogIn, Unrestricted, User, Visitor};
use super::api::{self, RESPONSE_TIMEOUT};
use super::authentication::Authenticator;
use super::body::{self, HttpBody, RequestBody};
use super::client::HttpClient;
use super::origin::Origin;
use super::streaming_body::GuardedStream;
use super::{Http, is_upgrade, problem_response};
use crate::gateway::{BodyStream, Problem};
use crate::message::EVENT_STREAM;
use crate::problem::Result;

/// The routes of an application.
#[derive(Clone, Debug)]
pub(super) struct Site {
    pub router: Router,
    /// The database that the extractors open.
    pub database: Arc<str>,
}

impl Http {
    /// Returns the application's routes, unless the server itself answers this request.
    pub(super) fn site_for(&self, request: &Request<RequestBody>) -> Option<&Site> {
        let site = self.settings.site.as_ref()?;
        let is_builtin = match request.uri().path() {
            "/" => is_upgrade(request),
            "/livez" | "/readyz" | "/metrics" => true,
            path => matches!(path.split('/').nth(1), Some("api" | "admin")),
        };
        (!is_builtin).then_some(site)
    }

    #[bonsaidb_core::internal::boxed]
    pub(super) async fn serve_site(
        &self,
        site: &Site,
        caller: &HttpClient,
        meter: &Arc<Meter>,
        host: &str,
        request: Request<RequestBody>,
    ) -> Response<HttpBody> {
        let origin =
            Origin::of(request.headers(), host, &self.settings.origins).or_navigation(&request);
        let mut response = if is_preflight(&request) {
            origin.preflight()
        } else {
            let response = self.call_site(site, caller, meter, (host, &origin), request);
            response.await.unwrap_or_else(problem_response)
        };
        origin.allow(&mut response);
        // A response may depend on the cookie, so a cache must not keep it unless the route says so.
        let (headers, no_store) = (response.headers_mut(), HeaderValue::from_static("no-store"));
        headers.entry(header::CACHE_CONTROL).or_insert(no_store);
        response
    }

    async fn call_site(
        &self,
        site: &Site,
        caller: &HttpClient,
        meter: &Arc<Meter>,
        (host, origin): (&str, &Origin),
        request: Request<RequestBody>,
    ) -> Result<Response<HttpBody>> {
        caller.admit(&self.server).await?;
        if !request.method().is_safe() || is_upgrade(&request) {
            origin.refuse_foreign()?;
        }
        let (mut head, body) = request.into_parts();
        // Only the extractors report a failure: a route may need no login, or have credentials of its own.
        let auth = Authenticator::find(self, caller, &head.headers, (host, origin), None).await;
        let session = auth.as_ref().ok().and_then(|auth| auth.session.clone());
        let (state, peer) = (&self.server.state, caller.address(&head.headers));
        head.extensions.insert(ConnectInfo(peer));

        let address = Limiter::address_of(peer);
        let login = session.as_ref().and_then(|login| login.storage.session());
        let principal = login.map_or(Principal::Address(address), |login| {
            Principal::of(login.identity())
        });
        let quota = meter.assign(state.quotas.of(principal));
        let permit = quota.admit_connection()?;
        meter.yield_if_throttled().await;
        let read = body::read(Request::new(body), Some(quota));
        let (body, _memory) = if session.is_some() {
            read.await?
        } else {
            let read = state.unprivileged.run(address, read).await;
            read.ok_or_else(api::too_many_anonymous)??
        };

        let visitor = match &auth {
            Ok(auth) => auth.revalidate().await.map(|()| auth.storage().clone()),
            Err(problem) => Err(problem.clone()),
        };
        head.extensions.insert(Handles {
            database: Arc::clone(&site.database),
            visitor,
            unrestricted: state.storage.clone(),
            accounts: crate::end_users::Accounts::of(self.state.end_users.get()),
        });

        let mut response = site.call(Request::from_parts(head, body.into())).await?;
        if let Some(LogIn(id)) = response.extensions_mut().remove() {
            origin.refuse_foreign()?;
            let account = self.end_users()?.active(id).await?;
            let cookie = auth?
                .log_in_end_user(&account)
                .await?
                .cookie
                .parse()
                .map_err(Error::internal)?;
            response.headers_mut().append(header::SET_COOKIE, cookie);
        }
        let media_type = response.headers().get(header::CONTENT_TYPE);
        if !media_type.is_some_and(|kind| kind.as_bytes().starts_with(EVENT_STREAM.as_bytes())) {
            let erase = |body: Body| HttpBody::streamed(body.map_err(Into::into).boxed_unsync());
            return Ok(response.map(erase));
        }
        Ok(response.map(|events| {
            HttpBody::streamed(body::streaming(Box::new(GuardedStream {
                inner: Box::new(Events(events.into_data_stream())),
                server: Arc::clone(state),
                session,
                meter: Arc::clone(meter),
                permit: Some(permit),
                unsent: None,
            })))
        }))
    }
}

impl Site {
    async fn call(&self, request: Request<Body>) -> Result<Response<Body>> {
        let response = AssertUnwindSafe(async { self.router.clone().call(request).await });
        match timeout(RESPONSE_TIMEOUT, response.catch_unwind()).await {
            Ok(Ok(Ok(response))) => Ok(response),
            Ok(Err(_)) => {
                let detail = "the route has panicked: see the log of the server";
                Err(Problem::new(500, "user-code", detail))
            }
            Err(_) => Err(api::timed_out()),
        }
    }
}

fn is_preflight(request: &Request<RequestBody>) -> bool {
    let headers = request.headers();
    request.method() == Method::OPTIONS
        && headers.contains_key(header::ACCESS_CONTROL_REQUEST_METHOD)
}

/// The server-sent events of a route.
struct Events(BodyDataStream);

#[async_trait]
impl BodyStream for Events {
    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let chunk = self.0.try_next().await.map_err(Error::internal)?;
        Ok(chunk.map(Vec::from))
    }

    fn is_endless(&self) -> bool {
        true
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response<Body> {
        let mut response = problem_response(self);
        api::add_challenge(&mut response);
        response.map(Body::new)
    }
}
