//! Validation of the `Host` header, against DNS rebinding.

use std::net::IpAddr;

use hyper::{Request, header};

use super::Http;
use super::body::RequestBody;
use super::client::HttpClient;
use crate::gateway::Problem;
use crate::problem::Result;

impl Http {
    /// Returns the request's host and port, if the server is known by that name. Otherwise a page could point its own
    /// name at this server and read responses.
    pub(super) fn check_host(
        &self,
        caller: &HttpClient,
        request: &Request<RequestBody>,
    ) -> Result<String> {
        let headers = request.headers();
        let by_proxy = headers.get("x-forwarded-host");
        let host = by_proxy.filter(|_| caller.is_proxy);
        let host = host.or_else(|| headers.get(header::HOST));
        let host = host.and_then(|host| host.to_str().ok());
        let host = host.or_else(|| Some(request.uri().authority()?.as_str()));
        let host = host.unwrap_or_default().to_ascii_lowercase();
        let is_validated_upstream = caller.is_from_router || caller.is_proxy;
        if is_validated_upstream || self.is_known_host(&host) {
            return Ok(host);
        }
        let detail = format!(
            "this server is not known as `{host}`: allow that host with `--allow-origin \
             http://{host}`"
        );
        Err(Problem::new(421, "unknown-host", detail))
    }

    fn is_known_host(&self, host: &str) -> bool {
        let name = name(host);
        let is_allowed = |origin: &String| origin.split("//").nth(1) == Some(host);
        // An IP address cannot be rebound.
        is_local(host)
            || name.parse::<IpAddr>().is_ok()
            || name == self.server.state.certificates.host()
            || self.settings.origins.iter().any(is_allowed)
    }
}

/// The host without its port.
fn name(host: &str) -> &str {
    if let Some(rest) = host.strip_prefix('[') {
        return rest.split(']').next().unwrap_or_default();
    }
    host.split(':').next().unwrap_or_default()
}

/// Returns whether the host is this machine, regardless of DNS.
pub(super) fn is_local(host: &str) -> bool {
    let name = name(host);
    let is_loopback = |address: IpAddr| address.is_loopback();
    name == "localhost" || name.ends_with(".localhost") || name.parse().is_ok_and(is_loopback)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_machine_has_several_names() {
        for local in [
            "localhost",
            "localhost:5645",
            "[::1]:5645",
            "127.0.0.1",
            "notes.localhost",
        ] {
            assert!(is_local(local), "{local}");
        }
        for other in [
            "",
            "localhost.example.com",
            "example.com:5645",
            "[::2]",
            "10.0.0.1",
            "notlocalhost",
        ] {
            assert!(!is_local(other), "{other}");
        }
    }
}
