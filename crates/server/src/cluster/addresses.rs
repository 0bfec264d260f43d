//! Local address detection and the search for a free TCP port, which give a cluster node its default address.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::ops::Range;

use bonsaidb_wire::socket::bind_tcp;

use crate::cluster::NodeError;

/// The peer ports. A node takes the first free one.
const PORTS: Range<u16> = 5646..5656;

pub fn port(address: &str) -> Option<u16> {
    address.rsplit_once(':')?.1.parse().ok()
}

pub fn host(address: &str) -> &str {
    let parts = port(address).and(address.rsplit_once(':'));
    parts.map_or(address, |(host, _)| host)
}

pub fn is_local(address: &str) -> bool {
    UdpSocket::bind(format!("{}:0", host(address))).is_ok()
}

/// Returns the local address of the route to `towards`.
pub fn local_host(towards: &str) -> String {
    let from = |any: IpAddr| {
        let socket = UdpSocket::bind((any, 0))?;
        socket.connect(towards)?; // Nothing is sent.
        socket.local_addr()
    };
    match from(Ipv4Addr::UNSPECIFIED.into()).or_else(|_| from(Ipv6Addr::UNSPECIFIED.into())) {
        Ok(address) if address.is_ipv6() => format!("[{}]", address.ip()),
        Ok(address) => address.ip().to_string(),
        Err(_) => Ipv4Addr::LOCALHOST.to_string(),
    }
}

/// Returns the address if it has a port, and otherwise the host with each free peer port.
pub fn candidates(address: &str) -> Vec<String> {
    if port(address).is_some() {
        return vec![address.to_owned()];
    }
    let free = PORTS.filter(|port| bind_tcp([(Ipv6Addr::UNSPECIFIED, *port).into()]).is_ok());
    free.map(|port| format!("{address}:{port}")).collect()
}

pub fn no_free_port() -> NodeError {
    NodeError::Refused(format!(
        "the TCP ports from {} on are taken: name an address with another one",
        PORTS.start
    ))
}

/// Returns a node's default client port: 5645 for the first node of a machine, then 5745, 5845 and so on.
pub fn client_port(address: &str) -> u16 {
    let peer_port = port(address).filter(|port| PORTS.contains(port));
    PORTS.start - 1 + 100 * peer_port.map_or(0, |port| port - PORTS.start)
}
