//! The addresses of a node that was given none.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::ops::Range;

use crate::cluster::NodeError;

/// Where nodes listen to each other: at the first of these that is free.
const PORTS: Range<u16> = 5646..5656;

fn port(address: &str) -> Option<u16> {
    address.rsplit_once(':')?.1.parse().ok()
}

pub fn host(address: &str) -> &str {
    let parts = port(address).and(address.rsplit_once(':'));
    parts.map_or(address, |(host, _)| host)
}

pub fn is_own(address: &str) -> bool {
    UdpSocket::bind(format!("{}:0", host(address))).is_ok()
}

/// The address of this machine as another one sees it.
pub fn own_host(towards: &str) -> String {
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

/// The address itself if it has a port, and otherwise the host with each port that is free.
pub fn candidates(address: &str) -> Vec<String> {
    if port(address).is_some() {
        return vec![address.to_owned()];
    }
    let free = PORTS.filter(|port| UdpSocket::bind((Ipv6Addr::UNSPECIFIED, *port)).is_ok());
    free.map(|port| format!("{address}:{port}")).collect()
}

pub fn none_free() -> NodeError {
    NodeError::Refused(format!(
        "the UDP ports from {} on are taken: name an address with another one",
        PORTS.start
    ))
}

/// Where the node at an address listens to clients: the first one of a machine at 5645, the next ones at 5745, 5845 and so on.
pub fn client_port(address: &str) -> u16 {
    let place = port(address).filter(|port| PORTS.contains(port));
    PORTS.start - 1 + 100 * place.map_or(0, |port| port - PORTS.start)
}
