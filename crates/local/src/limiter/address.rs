//! The units in which clients are limited. One client controls many IPv6 addresses, so those are reduced to prefixes.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use super::Limiter;

impl Limiter {
    /// Returns the address that stands for a peer: of IPv6, its /64. A Unix socket and an unknown peer have none.
    #[must_use]
    pub fn address_of(peer: SocketAddr) -> Option<IpAddr> {
        let is_socket = peer.port() == 0 && peer.ip().is_loopback();
        (!is_socket && !peer.ip().is_unspecified()).then(|| prefix(peer.ip(), 64))
    }

    /// Returns the site of an address: of IPv6, its /48, which has 65,536 networks.
    #[must_use]
    pub fn site_of(address: IpAddr) -> IpAddr {
        prefix(address, 48)
    }
}

fn prefix(address: IpAddr, bits: u32) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from(u128::from(address) & !(u128::MAX >> bits)).into(),
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ipv6_is_reduced_to_its_network_and_its_site() {
        let address = |peer: &str| Limiter::address_of(peer.parse().unwrap());
        let network = address("[2001:db8:1:2:3:4:5:6]:80").unwrap();
        assert_eq!(network.to_string(), "2001:db8:1:2::");
        assert_eq!(Limiter::site_of(network).to_string(), "2001:db8:1::");
        assert_eq!(address("[::ffff:10.0.0.1]:80"), "10.0.0.1".parse().ok());
        assert_eq!([address("127.0.0.1:0"), address("0.0.0.0:80")], [None; 2]);
    }
}
