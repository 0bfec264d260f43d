//! The redirects of a login by `OpenID` Connect. Its state is in a cookie, which binds it to one browser, and lets any node finish it.

use std::sync::Arc;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{HasSession, Identity, Session};
use data_encoding::BASE64URL_NOPAD;
use hyper::{Request, Response};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::authentication::Authenticator;
use super::body::{self, HttpBody, RequestBody};
use super::client::HttpClient;
use super::origin::Origin;
use super::{Http, api};
use crate::end_users::EndUsers;
use crate::end_users::oidc::{FLOW_LIFETIME, Issuer, Secrets, expired};
use crate::gateway::{self, Access, Method};
use crate::handlers::sign_up::confirm;
use crate::problem::{Problem, Result};
use crate::query::Query;
use crate::request_context::RequestContext;

pub(super) const PATH: &str = "/api/login/oidc/";
const NEXT_BYTES_MAX: usize = 1_024;

/// The value of the cookie. Its browser can change it, so it grants nothing.
#[derive(Serialize, Deserialize)]
struct Flow {
    callback: String,
    secrets: Secrets,
    /// The page to return to.
    next: String,
    is_link: bool,
}

/// A request for one provider.
struct Login<'a> {
    http: &'a Http,
    auth: Authenticator<'a>,
    end_users: &'a Arc<EndUsers>,
    issuer: Arc<Issuer>,
    callback: String,
    query: Query,
}

impl Http {
    pub(super) async fn serve_oidc(
        &self,
        caller: &HttpClient,
        host: &str,
        request: Request<RequestBody>,
    ) -> Response<HttpBody> {
        let (is_page, depth) = (
            request.method().is_safe(),
            request.uri().path().matches('/').count(),
        );
        let response = self
            .route_oidc(caller, host, request)
            .await
            .unwrap_or_else(|problem| {
                tracing::warn!(problem = ?problem.detail, "a login by a provider has failed");
                if !is_page {
                    return problem.into();
                }
                // The page has its own texts, so that no link can put words on it.
                let kind = problem.kind.rsplit(':').next().unwrap_or_default();
                redirect(format!(
                    "{}account/#problem={kind}",
                    "../".repeat(depth - 2)
                ))
            });
        body::response(
            response.with_header("cache-control", "no-store".to_owned()),
            None,
        )
    }

    async fn route_oidc(
        &self,
        caller: &HttpClient,
        host: &str,
        request: Request<RequestBody>,
    ) -> Result<gateway::Response> {
        caller.admit(&self.server).await?;
        caller.require_confidential()?;
        let origin =
            Origin::of(request.headers(), host, &self.settings.origins).or_navigation(&request);
        origin.refuse_foreign()?;
        let auth =
            Authenticator::find(self, caller, request.headers(), (host, &origin), None).await?;
        let path = &request.uri().path()[PATH.len()..];
        let (name, end_users) = (
            path.strip_suffix("/callback").unwrap_or(path),
            self.end_users()?,
        );
        end_users.admit_provider_login(auth.address)?;
        let (issuer, scheme) = (
            end_users.issuer(name)?,
            if auth.cookie.is_secure {
                "https"
            } else {
                "http"
            },
        );
        let callback = issuer
            .provider
            .redirect_url
            .clone()
            .unwrap_or_else(|| format!("{scheme}://{host}{PATH}{name}/callback"));
        let query = Query::parse(request.uri().query().unwrap_or_default())?;
        let mut login = Login {
            http: self,
            auth,
            end_users,
            issuer,
            callback,
            query,
        };
        match (api::method(request.method())?, name == path) {
            (Method::Get, true) => {
                let (url, cookie) = login.begin(None).await?;
                Ok(redirect(url).with_header("set-cookie", cookie))
            }
            (Method::Get, false) => login.finish(request.headers()).await,
            (method @ (Method::Post | Method::Delete), true) => {
                let (body, _memory) = body::read(request, None).await?;
                login
                    .change_link(&gateway::Request::new(method, []).with_body(body))
                    .await
            }
            _ => Err(Problem::new(
                405,
                "method-not-allowed",
                "this path does not take this method",
            )),
        }
    }
}

impl Login<'_> {
    /// Returns the URL at the provider, and the cookie.
    async fn begin(&mut self, linked_user: Option<u64>) -> Result<(String, String)> {
        let next = self.query.take("next").unwrap_or_else(|| "/".to_owned());
        self.check_next(&next)?;
        let flow = Flow {
            callback: self.callback.clone(),
            secrets: Secrets::new()?,
            next,
            is_link: linked_user.is_some(),
        };
        let url = self.issuer.begin(&flow.callback, &flow.secrets).await?;
        if let Some(user) = linked_user {
            self.end_users.allow_link(user, &flow.secrets).await?;
        }
        let value = BASE64URL_NOPAD.encode(&serde_json::to_vec(&flow).map_err(Error::internal)?);
        Ok((
            url,
            self.auth
                .cookie
                .for_provider()
                .header(&value, FLOW_LIFETIME.as_secs()),
        ))
    }

    async fn finish(&mut self, headers: &hyper::HeaderMap) -> Result<gateway::Response> {
        let cookie = self.auth.cookie.for_provider();
        let [state, issuer, error] = ["state", "iss", "error"].map(|name| self.query.take(name));
        let flow = cookie.find(headers).and_then(|text| {
            serde_json::from_slice::<Flow>(&BASE64URL_NOPAD.decode(text.as_bytes()).ok()?).ok()
        });
        let is_ours = |flow: &Flow| {
            state.as_ref() == Some(&flow.secrets.state)
                && flow.callback == self.callback
                && issuer.is_none_or(|url| self.issuer.is(&url))
        };
        let Flow {
            secrets,
            next,
            is_link,
            ..
        } = flow.filter(is_ours).ok_or_else(expired)?;
        self.check_next(&next)?;
        if let Some(error) = error {
            return Err(Problem::new(403, "provider-refused", error));
        }
        let claims = self
            .issuer
            .finish(&self.callback, &secrets, self.query.take_required("code")?)
            .await?;
        let provider = &self.issuer.provider;
        let response = if is_link {
            let Some(Identity::User { id, .. }) =
                self.auth.storage().session().and_then(Session::identity)
            else {
                return Err(expired());
            };
            self.end_users.link(*id, &secrets, provider, claims).await?;
            redirect(next)
        } else {
            let account = self
                .end_users
                .account_of(provider, &claims, self.auth.address)
                .await?;
            let login = self.auth.log_in_end_user(&account).await?;
            self.end_users
                .record_login(account, provider, &claims, &login.token)
                .await?;
            if next.starts_with('/') {
                redirect(next).with_header("set-cookie", login.cookie)
            } else {
                // The cookie is not for another origin. A fragment reaches no server.
                let separator = if next.contains('#') { '&' } else { '#' };
                redirect(format!("{next}{separator}token={}", login.token.as_str()))
            }
        };
        Ok(response.with_header("set-cookie", cookie.clear()))
    }

    /// Begins a link for `POST`, and removes it for `DELETE`.
    async fn change_link(&mut self, request: &gateway::Request) -> Result<gateway::Response> {
        self.auth.revalidate().await?;
        let access = Access {
            logins: Some(&self.auth),
            ..self.http.state.access(&self.http.server.state)
        };
        let context = RequestContext {
            storage: self.auth.storage(),
            access,
            request,
            params: Vec::new(),
        };
        let user = confirm(&context).await?;
        if request.method == Method::Delete {
            self.end_users
                .unlink(
                    user,
                    &self.issuer.provider,
                    context.body::<Value>()?["password"].is_string(),
                )
                .await?;
            return Ok(gateway::Response::no_content());
        }
        let (url, cookie) = self.begin(Some(user)).await?;
        Ok(gateway::Response::json(200, &json!({ "url": url }))?.with_header("set-cookie", cookie))
    }

    /// Fails unless the page is on this server, or in an allowed origin.
    fn check_next(&self, next: &str) -> Result<()> {
        // A URL gets a token, which the server's own pages must not see.
        let is_other = |origin: &&str| !self.callback.starts_with(&format!("{origin}/"));
        let mut origins = self
            .http
            .settings
            .origins
            .iter()
            .map(String::as_str)
            .filter(is_other)
            .chain([""]);
        let is_known = origins.any(|origin| {
            next.strip_prefix(origin)
                .is_some_and(|path| path.starts_with('/') && !path.starts_with("//"))
        });
        let is_plain = next.len() <= NEXT_BYTES_MAX
            && next
                .bytes()
                .all(|byte| byte.is_ascii_graphic() && byte != b'\\');
        (is_known && is_plain)
            .then_some(())
            .ok_or_else(|| Problem::invalid("`next` must be a path, or a URL of an allowed origin"))
    }
}

fn redirect(location: String) -> gateway::Response {
    gateway::Response {
        status: 303,
        ..gateway::Response::no_content()
    }
    .with_header("location", location)
}
