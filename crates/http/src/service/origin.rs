//! Origin checks and CORS, from the `Origin` and `Sec-Fetch-Site` headers.

use hyper::header::{self, HeaderMap, HeaderValue};
use hyper::{Response, StatusCode};

use super::body::HttpBody;
use super::empty;
use crate::problem::{Problem, Result};

/// The methods and headers that cross-origin requests may use.
const METHODS: &str = "GET, POST, PUT, PATCH, DELETE";
const HEADERS: &str = "accept, authorization, bonsaidb-patches, content-type, if-match, \
                       idempotency-key, if-none-match, if-range, last-event-id, prefer, range";

/// The origin of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// The same origin.
    Same,
    /// An origin on the allow list.
    Allowed(HeaderValue),
    /// Any other origin.
    Foreign,
    /// No origin: a non-browser client, or a URL that the user typed.
    None,
}

impl Origin {
    pub fn of(headers: &HeaderMap, host: &str, allowed: &[String]) -> Self {
        let fetch_site = headers.get("sec-fetch-site").map(HeaderValue::as_bytes);
        if fetch_site == Some(b"same-origin") {
            return Self::Same;
        }
        let Some(origin) = headers.get(header::ORIGIN) else {
            return match fetch_site {
                None | Some(b"none") => Self::None,
                Some(_) => Self::Foreign,
            };
        };
        let text = origin.to_str().unwrap_or_default().to_ascii_lowercase();
        // The handshake of a WebSocket has no `Sec-Fetch-Site`, and the server's own origin may be on the list.
        let is_own = text.split("//").nth(1) == Some(host);
        if fetch_site.is_none() && is_own {
            Self::Same
        } else if allowed.contains(&text) {
            Self::Allowed(origin.clone())
        } else {
            Self::Foreign
        }
    }

    /// Lets a page or a file know its user when a tab opens it: by a typed URL, a bookmark or a link. No other site reads the response.
    pub fn or_navigation<B>(self, request: &hyper::Request<B>) -> Self {
        let has = |name, value| {
            request
                .headers()
                .get(name)
                .is_some_and(|found| found == value)
        };
        let is_link = has("sec-fetch-mode", "navigate") && has("sec-fetch-dest", "document");
        let is_typed = self == Self::None && has("sec-fetch-site", "none");
        if is_typed || (is_link && request.method().is_safe()) {
            Self::Same
        } else {
            self
        }
    }

    /// Protects a write from CSRF: a form on another site could act as its visitor, or as an anonymous local client.
    pub fn refuse_foreign(&self) -> Result<()> {
        if *self == Self::Foreign {
            let detail = "this origin is not allowed: add it with `--allow-origin`";
            return Err(Problem::new(403, "origin-not-allowed", detail));
        }
        Ok(())
    }

    /// Responds to a CORS preflight request.
    pub fn preflight(&self) -> Response<HttpBody> {
        if !matches!(self, Self::Allowed(_)) {
            return empty(StatusCode::FORBIDDEN);
        }
        let mut response = empty(StatusCode::NO_CONTENT);
        let headers = response.headers_mut();
        let value = HeaderValue::from_static;
        headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, value(METHODS));
        headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, value(HEADERS));
        headers.insert(header::ACCESS_CONTROL_MAX_AGE, value("600"));
        response
    }

    /// Adds the CORS headers for an allowed origin. They never allow credentials.
    pub fn allow(&self, response: &mut Response<HttpBody>) {
        if let Self::Allowed(origin) = self {
            let headers = response.headers_mut();
            headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
            let exposed = HeaderValue::from_static(
                "etag, retry-after, bonsaidb-warning, content-range, content-disposition",
            );
            headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, exposed);
        }
        // A shared cache must not give the response without those headers to an allowed origin.
        if matches!(self, Self::Allowed(_))
            || response.headers().contains_key(header::CACHE_CONTROL)
        {
            response
                .headers_mut()
                .append(header::VARY, HeaderValue::from_static("origin"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_origin_is_derived_from_browser_headers() {
        let allowed = ["https://notes.example.org".to_owned()];
        let site = |pairs: &[(&'static str, &'static str)]| {
            let pairs = pairs.iter();
            let headers = pairs.map(|(name, value)| {
                let name = header::HeaderName::from_static(name);
                (name, HeaderValue::from_static(value))
            });
            Origin::of(&headers.collect(), "localhost:5645", &allowed)
        };
        let (origin, fetch) = ("origin", "sec-fetch-site");
        assert_eq!(site(&[]), Origin::None);
        assert_eq!(site(&[(fetch, "none")]), Origin::None);
        assert_eq!(site(&[(fetch, "same-origin")]), Origin::Same);
        assert_eq!(site(&[(origin, "http://localhost:5645")]), Origin::Same);
        for foreign in [
            "http://localhost:8000",
            "https://example.org",
            "null",
            "",
            "localhost:5645",
        ] {
            assert_eq!(site(&[(origin, foreign)]), Origin::Foreign, "{foreign}");
        }
        assert_eq!(site(&[(fetch, "cross-site")]), Origin::Foreign);
        // The page of another port, which has the same site and another origin.
        let neighbour = [(origin, "http://localhost:5645"), (fetch, "same-site")];
        assert_eq!(site(&neighbour), Origin::Foreign);
        let notes = HeaderValue::from_static("https://notes.example.org");
        let ours = [(origin, "https://notes.example.org"), (fetch, "cross-site")];
        assert_eq!(site(&ours), Origin::Allowed(notes));
    }
}
