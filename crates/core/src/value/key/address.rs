//! Key encoding of IP addresses: their bits. An `IpAddr` begins with its version, so all of IPv4 sorts before IPv6.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::converted::converted_key;

converted_key!(Ipv4Addr as u32, Ipv4Addr, |this| this.to_bits(), |bits| {
    Some(Self::from_bits(bits))
});
converted_key!(Ipv6Addr as u128, Ipv6Addr, |this| this.to_bits(), |bits| {
    Some(Self::from_bits(bits))
});
converted_key!(
    IpAddr as (u8, u128),
    IpAddr,
    |this| match this {
        Self::V4(address) => (4, address.to_bits().into()),
        Self::V6(address) => (6, address.to_bits()),
    },
    |(version, bits)| match version {
        4 => Some(Ipv4Addr::from_bits(bits.try_into().ok()?).into()),
        6 => Some(Ipv6Addr::from_bits(bits).into()),
        _ => None,
    }
);
