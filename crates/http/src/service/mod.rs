//! The HTTP service: a JSON API below `/api`, the console below `/admin`, metrics, and WebSocket upgrades.

mod account_page;
mod activity;
mod api;
mod authentication;
mod body;
mod client;
mod client_module;
mod connection;
mod console;
mod cookie;
mod extension;
mod health;
mod host;
mod live_socket;
mod metrics;
#[cfg(feature = "oidc")]
mod oidc;
mod origin;
mod proxies;
mod settings;
mod site;
#[cfg(feature = "cluster")]
mod startup;
mod streaming_body;
mod upload;
mod write_timeout;

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use async_trait::async_trait;
use bonsaidb_core::internal::boxed;
use bonsaidb_server::internal::{HalfOpen, Meter, ServerHandle, upgrade};
use bonsaidb_server::{Backend, CustomServer, HttpService, Peer};
use hyper::header::{self, HeaderValue};
use hyper::{Request, Response, StatusCode};
use tokio::io::{AsyncRead, AsyncWrite};
use tower_service::Service;

pub use self::body::HttpBody;
use self::body::{Incoming, RequestBody};
use self::client::HttpClient;
pub use self::extension::HttpExt;
use self::origin::Origin;
pub use self::proxies::TrustedProxies;
use self::settings::Settings;
pub use self::settings::parse_origin;
pub use self::site::{LogIn, Unrestricted, User, Visitor};
#[cfg(feature = "cluster")]
pub use self::startup::StartupHttp;
use crate::gateway::Problem;
use crate::state::HttpState;

/// The HTTP service of a server. Pass it to [`listen_for_tcp_on`](CustomServer::listen_for_tcp_on), or mount it in a
/// Tower router such as axum's:
///
/// ```ignore
/// let router = Router::new().route("/", get(home)).nest_service("/db", server.http().with_console());
/// ```
///
/// The API is then at `/db/api`. The application must provide TLS and validate the host. Serve the router with
/// `into_make_service_with_connect_info::<SocketAddr>()`, or put the peer's `SocketAddr` into the extensions of each
/// request. Otherwise the login limits cannot distinguish clients.
#[derive(Clone, Debug)]
#[must_use]
pub struct Http {
    server: ServerHandle,
    state: Arc<HttpState>,
    settings: Arc<Settings>,
    /// Connections without a request in flight.
    idle: HalfOpen,
}

impl<B: Backend> HttpExt for CustomServer<B> {
    fn http(&self) -> Http {
        Http {
            server: self.handle().for_connection(),
            state: HttpState::of(self.handle()),
            settings: Arc::default(),
            idle: HalfOpen::default(),
        }
    }
}

impl Http {
    #[boxed]
    async fn respond_to_router(
        self,
        request: Request<RequestBody>,
    ) -> Result<Response<HttpBody>, Infallible> {
        if self.server.state.shutdown.has_begun() {
            return Ok(empty(StatusCode::SERVICE_UNAVAILABLE));
        }
        let caller = HttpClient::from_router(&self, request.extensions());
        Ok(self.respond(&caller, request).await)
    }

    /// Returns a one-time secret that creates the first administrator, or `None` if there are users.
    #[doc(hidden)]
    #[boxed]
    pub async fn begin_setup(&self) -> Result<Option<String>, bonsaidb_core::Error> {
        self.state.setup.begin(&self.server.state.storage).await
    }

    /// Sets the location of the backups that the console starts.
    #[doc(hidden)]
    pub fn set_backup_location(&self, folder: std::path::PathBuf) {
        self.state.tasks.set_backup_location(folder);
    }

    /// Limits those backups to the databases that this cluster node has.
    #[doc(hidden)]
    pub fn limit_backups_to_this_node(&self) {
        self.state
            .tasks
            .is_this_node_only
            .store(true, std::sync::atomic::Ordering::Relaxed);
    }

    async fn route(
        &self,
        caller: &HttpClient,
        meter: &Arc<Meter>,
        request: Request<RequestBody>,
    ) -> Response<HttpBody> {
        match request.uri().path() {
            "/livez" => return health::live(),
            "/readyz" => return health::ready(&self.server).await,
            "/metrics" if self.settings.is_metrics_only => {
                let all = self.render_metrics(&self.server.state.storage).await;
                return all.unwrap_or_else(problem_response);
            }
            path if self.settings.is_metrics_only => {
                let detail = format!("there is nothing at `{path}`: this address is for /metrics");
                return problem_response(Problem::no_such_path(detail));
            }
            _ => {}
        }
        let site = self.site_for(&request);
        if site.is_none() && is_upgrade(&request) && request.uri().path() != live_socket::PATH {
            return self.serve_upgrade(caller, request);
        }
        let host = match self.check_host(caller, &request) {
            Ok(host) => host,
            Err(problem) => return problem_response(problem),
        };
        let path = request.uri().path();
        let mut response = match (site, path.split('/').nth(1)) {
            (Some(site), _) => self.serve_site(site, caller, meter, &host, request).await,
            _ if path.starts_with(account_page::PATH) && self.state.end_users.get().is_some() => {
                account_page::respond(&request)
            }
            _ if client_module::PATHS.contains(&path) => {
                Box::pin(self.serve_client(caller, &host, request)).await
            }
            #[cfg(feature = "oidc")]
            _ if path.starts_with(oidc::PATH) => {
                Box::pin(self.serve_oidc(caller, &host, request)).await
            }
            _ if path == live_socket::PATH => {
                Box::pin(self.open_live_socket(caller, &host, request))
                    .await
                    .unwrap_or_else(problem_response)
            }
            (_, Some("api")) if path.len() > 4 => {
                self.serve_api(caller, meter, &host, request).await
            }
            (_, Some("metrics")) if path == "/metrics" => {
                self.serve_metrics(caller, &host, request.headers()).await
            }
            (_, Some("admin")) if self.settings.has_console => console::respond(path, &request),
            (_, Some("")) if path == "/" && self.settings.has_console => {
                console::redirect("admin/")
            }
            _ => {
                let detail = format!("there is nothing at `{path}`: the API is below /api");
                problem_response(Problem::no_such_path(detail))
            }
        };
        let headers = response.headers_mut();
        let no_sniffing = HeaderValue::from_static("nosniff");
        headers.insert(header::X_CONTENT_TYPE_OPTIONS, no_sniffing);
        if caller.is_secure && self.settings.sends_hsts {
            let year = HeaderValue::from_static("max-age=31536000");
            headers.insert(header::STRICT_TRANSPORT_SECURITY, year);
        }
        response
    }

    /// Upgrades to a WebSocket, for non-browser clients and allowed origins. Logins happen inside the WebSocket.
    fn serve_upgrade(
        &self,
        caller: &HttpClient,
        request: Request<RequestBody>,
    ) -> Response<HttpBody> {
        let headers = request.headers();
        // Browsers do not apply CORS to WebSockets, but they send `Origin`.
        if headers.contains_key(header::ORIGIN) {
            let host = self.check_host(caller, &request).ok();
            let name = host.as_deref().unwrap_or_default();
            let is_allowed = match Origin::of(headers, name, &self.settings.origins) {
                Origin::Allowed(_) => true,
                Origin::Same => host.is_some(),
                Origin::Foreign | Origin::None => false,
            };
            if !is_allowed {
                let detail = "pages of this origin may not connect: `--allow-origin` permits them";
                return problem_response(Problem::new(403, "origin-not-allowed", detail));
            }
        }
        let (address, is_confidential) = (caller.address(headers), caller.is_confidential());
        upgrade(&self.server, address, is_confidential, request.map(drop))
            .map(|()| HttpBody::default())
    }
}

fn is_upgrade(request: &Request<RequestBody>) -> bool {
    let upgrade = request.headers().get(header::UPGRADE);
    upgrade.is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

fn problem_response(problem: Problem) -> Response<HttpBody> {
    body::response(problem.into(), None)
}

fn empty(status: StatusCode) -> Response<HttpBody> {
    let mut response = Response::new(HttpBody::default());
    *response.status_mut() = status;
    response
}

#[async_trait]
impl HttpService for Http {
    fn speaks_http2(&self) -> bool {
        true
    }

    async fn handle_connection<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
        &self,
        connection: S,
        peer: &Peer,
    ) -> Result<(), S> {
        self.serve(Box::pin(connection), peer.address, peer.secure)
            .await;
        Ok(())
    }
}

type ResponseFuture = Pin<Box<dyn Future<Output = Result<Response<HttpBody>, Infallible>> + Send>>;

impl<Body: Incoming> Service<Request<Body>> for Http {
    type Error = Infallible;
    type Future = ResponseFuture;
    type Response = Response<HttpBody>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> ResponseFuture {
        self.clone().respond_to_router(request.map(body::erase))
    }
}
