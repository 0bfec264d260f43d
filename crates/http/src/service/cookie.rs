//! The session cookies: their names, their security attributes and their parsing.
//!
//! The console has its own, so that an operator can use it beside the application, where they are another user.

use hyper::Request;
use hyper::header::{self, HeaderMap, HeaderValue};

use super::host::is_local;

/// The header that selects the cookie of the console.
const CONSOLE: &str = "bonsaidb-console";
/// The longest life that browsers allow. The server ends a session that is not used.
const MAX_AGE_S: u64 = 400 * 24 * 60 * 60;

/// Turns a request below `/admin/api` into one below `/api` that uses the cookie of the console.
pub(super) fn route_console<B>(request: &mut Request<B>) {
    if !request.uri().path().starts_with("/admin/api/") {
        return;
    }
    let mut parts = request.uri().clone().into_parts();
    parts.path_and_query = parts
        .path_and_query
        .and_then(|all| all.as_str().strip_prefix("/admin")?.parse().ok());
    if let Ok(uri) = parts.try_into() {
        *request.uri_mut() = uri;
        request
            .headers_mut()
            .insert(CONSOLE, HeaderValue::from_static(""));
    }
}

/// The cookie of a host.
#[derive(Clone, Debug)]
pub(super) struct Cookie {
    name: String,
    pub is_secure: bool,
}

impl Cookie {
    /// Returns the cookie for `host`. On localhost without TLS it is not `Secure`, and its name includes the port,
    /// since browsers share cookies between ports.
    pub fn of(host: &str, is_encrypted: bool) -> Self {
        let is_secure = is_encrypted || !is_local(host);
        let name = if is_secure {
            "__Host-bonsaidb".to_owned()
        } else {
            let port = host
                .rsplit(':')
                .next()
                .filter(|port| port.parse::<u16>().is_ok());
            format!("bonsaidb-{}", port.unwrap_or("80"))
        };
        Self { name, is_secure }
    }

    /// Returns the cookie of the console instead, if the request is from there.
    pub fn for_request(mut self, headers: &HeaderMap) -> Self {
        if headers.contains_key(CONSOLE) {
            self.name += "-console";
        }
        self
    }

    /// Returns the cookie of a login that is under way at a provider.
    #[cfg(feature = "oidc")]
    pub fn for_provider(&self) -> Self {
        Self {
            name: format!("{}-oidc", self.name),
            ..*self
        }
    }

    /// Returns its value in a request.
    pub fn find<'a>(&self, headers: &'a HeaderMap) -> Option<&'a str> {
        let value = headers.get_all(header::COOKIE).iter().find_map(|cookies| {
            let mut rest = cookies.as_bytes();
            loop {
                let (pair, after) = rest.split_at(memchr::memchr(b';', rest).unwrap_or(rest.len()));
                if let Some([b'=', value @ ..]) =
                    pair.trim_ascii().strip_prefix(self.name.as_bytes())
                {
                    return Some(value);
                }
                rest = after.get(1..)?;
            }
        });
        str::from_utf8(value?).ok()
    }

    /// Returns the `Set-Cookie` value that stores `value`.
    pub fn set(&self, value: &str) -> String {
        self.header(value, MAX_AGE_S)
    }

    /// Returns the `Set-Cookie` value that deletes the cookie.
    pub fn clear(&self) -> String {
        self.header("", 0)
    }

    /// Returns the `Set-Cookie` value that stores `value` for some time.
    pub fn header(&self, value: &str, seconds: u64) -> String {
        let secure = if self.is_secure { "; Secure" } else { "" };
        let name = &self.name;
        // A link from another site may open a page of the application as its user.
        let sites = if name.ends_with("-console") {
            "Strict"
        } else {
            "Lax"
        };
        format!("{name}={value}; Path=/; Max-Age={seconds}; HttpOnly; SameSite={sites}{secure}")
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn a_cookie_is_found_among_others() {
        let cookie = Cookie::of("localhost:5645", false);
        let headers = |text| {
            let pair = (header::COOKIE, HeaderValue::from_static(text));
            HeaderMap::from_iter([pair])
        };
        let found = headers("a=b; bonsaidb-5645=secret; bonsaidb-5646=other");
        assert_eq!(cookie.find(&found), Some("secret"));
        assert_eq!(
            cookie.find(&headers("xbonsaidb-5645=a; bonsaidb-56450=b")),
            None
        );
    }

    #[test]
    fn only_this_machine_has_cookies_without_tls() {
        assert!(
            !Cookie::of("localhost:5645", false)
                .set("a")
                .contains("Secure")
        );
        for (host, is_encrypted) in [("localhost", true), ("example.com", false)] {
            let set = Cookie::of(host, is_encrypted).set("a");
            assert!(set.starts_with("__Host-bonsaidb=a; Path=/;") && set.ends_with("Secure"));
        }
    }
}
