//! The settings of the HTTP service, such as allowed CORS origins, trusted proxies, and whether it serves the console.

use std::sync::Arc;

use super::site::Site;
use super::{Http, TrustedProxies};

/// The settings of one service.
#[derive(Clone, Debug, Default)]

pub(super) struct Settings {
    pub has_console: bool,
    /// Whether to serve only metrics and health checks, without authentication.
    pub is_metrics_only: bool,
    pub proxies: TrustedProxies,
    /// Whether to send `Strict-Transport-Security`.
    pub sends_hsts: bool,
    /// The allowed origins, such as `https://example.com`.
    pub origins: Vec<String>,
    pub site: Option<Site>,
}

impl Http {
    fn with(mut self, change: impl FnOnce(&mut Settings)) -> Self {
        change(Arc::make_mut(&mut self.settings));
        self
    }

    /// Adds the admin console at `/admin/`.
    pub fn with_console(self) -> Self {
        self.with(|settings| settings.has_console = true)
    }

    /// Passes the requests that this service does not answer itself to `router`. Its extractors, such as
    /// [`User`](super::User), open `database`.
    pub fn with_routes(self, database: &str, router: axum::Router) -> Self {
        // `with_state` prepares the handlers once, instead of for each request.
        let (database, router) = (database.into(), router.with_state(()));
        self.with(|settings| settings.site = Some(Site { router, database }))
    }

    /// Trusts reverse proxies on this machine. See [`trusted_proxies`](Self::trusted_proxies).
    pub fn behind_proxy(self) -> Self {
        self.trusted_proxies(TrustedProxies::LOOPBACK)
    }

    /// Trusts these reverse proxies to terminate TLS, to pass on only requests for your host names, and to name the client in
    /// `X-Forwarded-For`. From other peers, passwords and tokens are taken only by TLS or on this machine.
    pub fn trusted_proxies(self, proxies: TrustedProxies) -> Self {
        self.with(|settings| settings.proxies = proxies)
    }

    /// Allows cross-origin requests from `origin`, such as `https://example.com`. They need a token or a ticket, since
    /// cookies are only for the console. There is no wildcard. An invalid origin is logged and ignored.
    pub fn allow_origin(self, origin: impl AsRef<str>) -> Self {
        match parse_origin(origin.as_ref()) {
            Ok(origin) => self.with(|settings| settings.origins.push(origin)),
            Err(error) => {
                tracing::error!("{error}");
                self
            }
        }
    }

    /// Serves only metrics and health checks, without authentication.
    #[doc(hidden)]
    pub fn for_metrics(self) -> Self {
        self.with(|settings| settings.is_metrics_only = true)
    }

    #[doc(hidden)]
    pub fn for_domain(self) -> Self {
        self.with(|settings| settings.sends_hsts = true)
    }
}

/// Parses an origin (RFC 6454): a scheme, a host and an optional port.
#[allow(clippy::missing_errors_doc)]
pub fn parse_origin(text: &str) -> Result<String, String> {
    let origin = text.trim_end_matches('/').to_ascii_lowercase();
    let parsed = origin.parse::<hyper::Uri>().ok();
    let is_valid = parsed.is_some_and(|uri| {
        let scheme = matches!(uri.scheme_str(), Some("http" | "https"));
        let host = uri
            .authority()
            .is_some_and(|host| !host.as_str().contains(['@', '*']));
        scheme && host && uri.path() == "/" && uri.query().is_none()
    });
    if is_valid {
        Ok(origin)
    } else {
        Err(format!(
            "`{text}` is not an origin such as https://example.com"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origins_have_a_scheme_and_a_host_and_nothing_else() {
        let notes = Ok("https://notes.example.org:8443".to_owned());
        assert_eq!(parse_origin("https://Notes.example.org:8443/"), notes);
        for wrong in [
            "example.com",
            "*",
            "null",
            "https://*",
            "https://a.b/path",
            "ftp://a.b",
            "https://c@a.b",
            "",
        ] {
            assert!(parse_origin(wrong).is_err(), "{wrong}");
        }
    }
}
