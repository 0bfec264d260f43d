//! The socket option between nodes that only Linux offers.

use tokio::net::TcpStream;

/// Limits the unsent bytes in the kernel. A backlog then stays in the multiplexer, where a small message can overtake it.
#[cfg(target_os = "linux")]
pub(super) fn limit_unsent_bytes(socket: &TcpStream) {
    let _ = socket2::SockRef::from(socket).set_tcp_notsent_lowat(128 << 10); // Some sandboxes lack the option.
}

#[cfg(not(target_os = "linux"))]
pub(super) const fn limit_unsent_bytes(_: &TcpStream) {}
