//! The HTTP session cookie of the admin console: its name, its security attributes and its parsing.

use bonsaidb_server::internal::WEB_SESSION_LIFETIME;
use hyper::header::{self, HeaderMap};

use super::host::is_local;

/// The cookie of a host.
#[derive(Clone, Debug)]
pub(super) struct Cookie {
    name: String,
    is_secure: bool,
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
        self.header(value, WEB_SESSION_LIFETIME.as_secs())
    }

    /// Returns the `Set-Cookie` value that deletes the cookie.
    pub fn clear(&self) -> String {
        self.header("", 0)
    }

    fn header(&self, value: &str, seconds: u64) -> String {
        let secure = if self.is_secure { "; Secure" } else { "" };
        let name = &self.name;
        format!("{name}={value}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}")
    }
}

#[cfg(test)]
mod tests {
    use hyper::header::HeaderValue;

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
