//! The signals and domain sockets of Unix.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::Path;

use tokio::net::UnixStream;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// The advice for a port that may not be bound.
#[cfg(feature = "cli")]
pub const FORBIDDEN_PORT_ADVICE: &str = if cfg!(target_os = "linux") {
    "ports below 1024 require a privilege, which `setcap cap_net_bind_service=ep PROGRAM` grants"
} else {
    "ports below 1024 may require root"
};

/// Subscribes to SIGINT.
pub fn interrupts() -> io::Result<Signal> {
    signal(SignalKind::interrupt())
}

/// Waits for SIGTERM or SIGQUIT. Returns whether it leaves time for a graceful shutdown.
pub async fn terminated() -> io::Result<bool> {
    let (mut terminate, mut quit) = (
        signal(SignalKind::terminate())?,
        signal(SignalKind::quit())?,
    );
    tokio::select! {
        _ = terminate.recv() => Ok(true),
        _ = quit.recv() => Ok(false),
    }
}

pub struct UnixListener(tokio::net::UnixListener);

impl UnixListener {
    /// Binds the socket with the permissions `mode`, and replaces a stale one.
    pub async fn bind(path: &Path, mode: u32) -> io::Result<Self> {
        if let Ok(found) = fs::symlink_metadata(path) {
            if !found.file_type().is_socket() {
                let text = "the path exists and is not a socket";
                return Err(io::Error::new(io::ErrorKind::AlreadyExists, text));
            }
            if UnixStream::connect(path).await.is_ok() {
                let text = "another process listens to this socket";
                return Err(io::Error::new(io::ErrorKind::AddrInUse, text));
            }
        }
        // Use a temporary name until the permissions are set.
        let mut new = path.to_owned().into_os_string();
        new.push(".new");
        let new = Path::new(&new);
        match fs::remove_file(new) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let listener = tokio::net::UnixListener::bind(new)?;
        fs::set_permissions(new, Permissions::from_mode(mode))?;
        fs::rename(new, path)?;
        Ok(Self(listener))
    }

    pub async fn accept(&self) -> io::Result<UnixStream> {
        Ok(self.0.accept().await?.0)
    }

    /// Removes the file of a socket.
    pub fn unlink(path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }
}
