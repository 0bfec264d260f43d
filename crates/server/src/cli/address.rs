//! The addresses of `serve`: their syntax, and the default port.

use std::net::{SocketAddr, ToSocketAddrs};

use crate::Server;

/// The default client port.
const PORT: u16 = 5645;

/// Parses `HOST:PORT`, and resolves the host.
///
/// # Errors
///
/// The message for the command line.
pub fn parse_address(text: &str) -> Result<SocketAddr, String> {
    let has_port = text
        .rsplit_once(':')
        .is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    if !has_port {
        return Err("expected a host and its port, as in localhost:5645".to_owned());
    }
    let found = text.to_socket_addrs().map_err(|error| error.to_string())?;
    // Prefer IPv4: older clients try nothing else.
    let found = found.collect::<Vec<_>>();
    let address = found.iter().find(|address| address.is_ipv4());
    let address = address.or(found.first()).copied();
    address.ok_or_else(|| "this host has no address".to_owned())
}

/// Returns the default client port, which differs between nodes on one machine.
#[cfg_attr(not(feature = "cluster"), allow(unused_variables))]
pub fn default_port(server: &Server) -> u16 {
    #[cfg(feature = "cluster")]
    if let Some(node) = server.state().cluster.node() {
        return crate::cluster::addresses::client_port(&node.address());
    }
    PORT
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_may_have_names() {
        let address = parse_address("localhost:5645").unwrap();
        assert!(address.ip().is_loopback() && address.port() == 5645);
        assert!(parse_address("[::1]:80").unwrap().is_ipv6());
        assert!(parse_address("localhost").unwrap_err().contains("port"));
    }
}
