//! The Unix socket listener.

use std::fs::{self, Permissions};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::{Path, PathBuf};

use bonsaidb_core::boxed;
use tokio::net::{UnixListener, UnixStream};

use crate::handle::ServerHandle;
use crate::{Error, Transport, connection};

#[boxed]
pub(crate) async fn listen(server: &ServerHandle, path: PathBuf, mode: u32) -> Result<(), Error> {
    server.state.check_serving()?;
    let listener = bind(&path, mode)
        .await
        .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))?;

    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = server.state.shutdown.begun() => break,
        };
        if let Ok((stream, _)) = accepted {
            let server = server.for_connection();
            tokio::spawn(async move {
                connection::serve(&server, Box::pin(stream), address, Transport::Bonsai, true)
                    .await;
            });
        }
    }
    drop(listener);
    server.state.shutdown.over().await;
    Ok(fs::remove_file(&path)?)
}

/// Binds the socket, and replaces a stale one.
#[doc(hidden)]
pub async fn bind(path: &Path, mode: u32) -> io::Result<UnixListener> {
    if let Ok(found) = fs::symlink_metadata(path) {
        if !found.file_type().is_socket() {
            let text = "there is a file which is no socket";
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
