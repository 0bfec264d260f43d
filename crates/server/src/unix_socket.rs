//! The creation of the server's Unix domain sockets: it replaces a stale socket file, and sets the file's permissions.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::Path;

use tokio::net::{UnixListener, UnixStream};

/// The file name of the control socket, in the storage folder.
#[cfg(feature = "cli")]
pub const CONTROL_SOCKET: &str = "_control";

/// Binds the socket, and replaces a stale one.
#[doc(hidden)]
pub async fn bind(path: &Path, mode: u32) -> io::Result<UnixListener> {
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
    let listener = UnixListener::bind(new)?;
    fs::set_permissions(new, Permissions::from_mode(mode))?;
    fs::rename(new, path)?;
    Ok(listener)
}
