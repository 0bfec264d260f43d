//! Trusted proxies, and the address of the client behind them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;
use std::sync::Once;

use hyper::HeaderMap;
use ipnet::IpNet;

/// The reverse proxies that a server trusts to terminate TLS and to set forwarding headers.
///
/// It is parsed from a list of addresses and CIDR networks, in which `loopback` means this machine:
///
/// ```
/// let proxies = "10.0.0.0/8, 192.168.1.5, loopback".parse::<bonsaidb_http::TrustedProxies>();
/// assert!(proxies.is_ok());
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TrustedProxies {
    networks: Vec<IpNet>,
    has_loopback: bool,
}

impl TrustedProxies {
    pub(super) const LOOPBACK: Self = Self {
        networks: Vec::new(),
        has_loopback: true,
    };

    /// Whether the peer is a trusted proxy. An unknown peer behind a router is trusted if any proxies are configured.
    pub(super) fn has_peer(&self, address: IpAddr) -> bool {
        self.has_hop(address)
            || (self.has_loopback && address.to_canonical().is_loopback())
            || (address.is_unspecified() && *self != Self::default())
    }

    /// Whether an entry of `X-Forwarded-For` is a proxy. Loopback addresses other than 127.0.0.1 and `::1` are local
    /// clients.
    fn has_hop(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        (self.has_loopback && (address == Ipv4Addr::LOCALHOST || address == Ipv6Addr::LOCALHOST))
            || self
                .networks
                .iter()
                .any(|network| network.contains(&address))
    }

    /// Returns the client's address: from `X-Forwarded-For` behind a trusted proxy, otherwise the peer's.
    pub(super) fn client_address(&self, peer: SocketAddr, headers: &HeaderMap) -> SocketAddr {
        static UNTRUSTED: Once = Once::new();
        static MISSING: Once = Once::new();

        if !self.has_peer(peer.ip()) {
            if headers.contains_key("x-forwarded-for") {
                UNTRUSTED.call_once(|| {
                    tracing::warn!(
                        %peer,
                        "X-Forwarded-For is ignored, since the peer is not a trusted proxy: if it \
                         is yours, add it with --behind-proxy"
                    );
                });
            }
            return peer;
        }
        let Some(client) = self.client(headers) else {
            MISSING.call_once(|| {
                tracing::warn!(
                    %peer,
                    "a trusted proxy sends no X-Forwarded-For, so all its clients share the limits \
                     of one address"
                );
            });
            return peer;
        };
        // Port 0 is reserved for Unix sockets.
        SocketAddr::new(client, peer.port().max(1))
    }

    /// Returns the rightmost entry of `X-Forwarded-For` that is not a proxy. The client can forge those to its left.
    fn client(&self, headers: &HeaderMap) -> Option<IpAddr> {
        let lines = headers.get_all("x-forwarded-for").into_iter().rev();
        let entries = lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b','));
        let mut client = None;
        for address in entries.map_while(|entry| parse_entry(str::from_utf8(entry).ok()?.trim())) {
            client = Some(address);
            if !self.has_hop(address) {
                break;
            }
        }
        client
    }
}

fn parse_entry(entry: &str) -> Option<IpAddr> {
    let with_port = || entry.parse().ok().map(|address: SocketAddr| address.ip());
    entry
        .trim_matches(['[', ']'])
        .parse()
        .ok()
        .or_else(with_port)
}

impl FromStr for TrustedProxies {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut proxies = Self::default();
        for entry in text.split(',').map(str::trim) {
            match entry {
                // Boolean values are accepted for environment variables.
                "loopback" | "true" | "1" => proxies.has_loopback = true,
                "" | "false" | "0" => {}
                _ => {
                    let address = entry.parse().map(|ip: IpAddr| ip.to_canonical().into());
                    let network = entry.parse().or(address);
                    proxies.networks.push(network.map_err(|_| {
                        format!(
                            "`{entry}` is not an address: expected 192.168.1.5, 10.0.0.0/8 or \
                             loopback"
                        )
                    })?);
                }
            }
        }
        Ok(proxies)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_client_is_the_last_address_that_is_no_proxy() {
        let proxies = "10.0.0.0/8, loopback".parse::<TrustedProxies>().unwrap();
        for (lines, client) in [
            (&["1.1.1.1, 2.2.2.2"][..], Some("2.2.2.2")),
            (
                &["1.1.1.1, 2.2.2.2:4711", "10.1.2.3, 127.0.0.1"],
                Some("2.2.2.2"),
            ),
            (&["1.1.1.1, 127.0.0.2"], Some("127.0.0.2")),
            (&["ä, [2001:db8::1]:443"], Some("2001:db8::1")),
            (&["1.1.1.1, unknown, 10.0.0.1"], Some("10.0.0.1")),
            (&[], None),
        ] {
            let mut headers = HeaderMap::new();
            for line in lines {
                headers.append("x-forwarded-for", line.as_bytes().try_into().unwrap());
            }
            assert_eq!(
                proxies.client(&headers),
                client.map(|client| client.parse().unwrap()),
                "{lines:?}"
            );
        }
        assert!("example.com".parse::<TrustedProxies>().is_err());
    }
}
