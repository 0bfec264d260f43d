//! The socket options whose meaning differs between Unix and Windows.

use std::io;

use socket2::Socket;

pub(super) fn configure_udp(socket: &Socket, is_shared: bool) -> io::Result<()> {
    if is_shared {
        socket.set_reuse_address(true)?;
        #[cfg(unix)]
        socket.set_reuse_port(true)?;
    } else {
        // Without it, another process may bind one address of the same port, and gets its packets.
        #[cfg(windows)]
        socket.set_exclusive_address(true)?;
    }
    Ok(())
}

/// Lets a restarted server bind its port while old connections linger. That is the default of Windows, where
/// `SO_REUSEADDR` would take the port of a running server, and `SO_EXCLUSIVEADDRUSE` would delay the restart.
pub(super) fn configure_listener(socket: &Socket) -> io::Result<()> {
    socket.set_reuse_address(cfg!(unix))
}
