//! The console events of Windows. Tokio has no Unix sockets there, so binding one fails.

use std::future::{Ready, ready};
use std::io;
use std::path::Path;

use tokio::net::TcpStream;
pub use tokio::signal::windows::ctrl_c as interrupts;
use tokio::signal::windows::{ctrl_break, ctrl_close, ctrl_shutdown};

/// The advice for a port that may not be bound.
#[cfg(feature = "cli")]
pub const FORBIDDEN_PORT_ADVICE: &str = "another program has the port, or Windows reserves it: \
                                         see `netsh interface ipv4 show excludedportrange tcp`";

/// Waits for Ctrl+Break, the closing of the console, or the shutdown of the system. After the last two, Windows ends the
/// process within about five seconds. The logoff event is not among them: a service gets it for every user.
pub async fn terminated() -> io::Result<bool> {
    let (mut broken, mut closed, mut shutdown) = (ctrl_break()?, ctrl_close()?, ctrl_shutdown()?);
    tokio::select! {
        _ = broken.recv() => Ok(false),
        _ = closed.recv() => Ok(false),
        _ = shutdown.recv() => Ok(false),
    }
}

/// A listener that cannot exist.
pub struct UnixListener(Box<std::convert::Infallible>);

impl UnixListener {
    pub fn bind(_: &Path, _mode: u32) -> Ready<io::Result<Self>> {
        ready(Err(unsupported()))
    }

    pub fn accept(&self) -> Ready<io::Result<TcpStream>> {
        match *self.0 {}
    }

    pub fn unlink(_: &Path) -> io::Result<()> {
        Err(unsupported())
    }
}

fn unsupported() -> io::Error {
    let text = "Unix sockets are not supported on Windows: listen by QUIC or WebSockets";
    io::Error::new(io::ErrorKind::Unsupported, text)
}
