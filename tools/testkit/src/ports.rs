//! Free ports for the servers of tests.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::sync::atomic::{AtomicU32, Ordering};

/// Returns an address on 127.0.0.1, the only loopback address of macOS, whose port is free for TCP and UDP.
///
/// The port is below the ephemeral range, so no outgoing connection takes it. Each process counts from another start.
pub fn free_address() -> SocketAddr {
    static CALLS: AtomicU32 = AtomicU32::new(0);
    let start = std::process::id() % 16_000 * 997;
    let mut candidates = (0..16_000).map(|_| {
        let offset = (start + CALLS.fetch_add(1, Ordering::Relaxed)) % 16_000;
        SocketAddr::from((Ipv4Addr::LOCALHOST, 16_000 + u16::try_from(offset).unwrap()))
    });
    candidates
        .find(|address| TcpListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok())
        .expect("no port is free")
}
