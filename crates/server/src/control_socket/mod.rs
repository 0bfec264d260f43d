//! The transport of the control socket: byte streams between a server and the owner of its folder.
//!
//! The file `_control` is a Unix socket where possible. Otherwise it describes a [loopback] listener: on Windows, on a file
//! system without sockets, and if the path exceeds a socket address (103 bytes on macOS, 107 on Linux).

mod loopback;
#[cfg(test)]
mod tests;

use std::io;
use std::path::Path;

use bonsaidb_local::internal::vfs::{DiskFolder, Folder};
use futures_util::future::BoxFuture;

use crate::platform::{UnixListener, connect_unix, has_mere_readers};
use crate::service::BoxedStream;

const FILE_NAME: &str = "_control";

pub(crate) enum Listener {
    Unix(UnixListener),
    Loopback(loopback::Listener),
}

impl Listener {
    /// Creates the file in `folder`, and replaces a stale one.
    pub async fn bind(folder: &Path) -> io::Result<Self> {
        // Commands may run in another working directory, so the full path has to fit.
        match UnixListener::bind(
            &bonsaidb_local::internal::vfs::platform::resolve(folder).join(FILE_NAME),
            0o600,
        )
        .await
        {
            Ok(listener) => Ok(Self::Unix(listener)),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => Err(error),
            Err(error) => {
                tracing::debug!(%error, "the control socket uses the loopback interface");
                let (listener, ticket) = loopback::Listener::bind()?;
                <dyn Folder>::replace_file(&DiskFolder::new(folder), FILE_NAME, &ticket)?;
                check_private(folder)?;
                Ok(Self::Loopback(listener))
            }
        }
    }

    /// Waits for a peer, and returns its handshake, which succeeds only for the owner of the folder.
    pub async fn accept(&self) -> io::Result<Handshake> {
        match self {
            Self::Unix(listener) => {
                let stream: BoxedStream = Box::pin(listener.accept().await?);
                Ok(Box::pin(async { Ok(stream) }))
            }
            Self::Loopback(listener) => Ok(Box::pin(listener.accept().await?)),
        }
    }
}

/// Removes the ticket and fails, if it would give all permissions to users who may only read the folder.
fn check_private(folder: &Path) -> io::Result<()> {
    if !has_mere_readers(&folder.join(FILE_NAME))? {
        return Ok(());
    }
    remove(folder);
    let text = "the file system lets other users read the secret: mount it for one user only";
    Err(io::Error::new(io::ErrorKind::PermissionDenied, text))
}

type Handshake = BoxFuture<'static, io::Result<BoxedStream>>;

/// Connects to the server that has `folder` open.
///
/// # Errors
///
/// Fails if none listens, or the caller may not access the file.
pub async fn connect(folder: &Path) -> io::Result<BoxedStream> {
    let folder: &dyn Folder = &DiskFolder::new(folder);
    if let Some(stream) = connect_unix(&folder.locate(FILE_NAME)).await? {
        return Ok(Box::pin(stream));
    }
    let ticket = folder.read_file(FILE_NAME)?;
    Box::pin(loopback::connect(&ticket.ok_or(io::ErrorKind::NotFound)?)).await
}

/// Removes the file. A stale one is harmless, but delays commands: Windows takes two seconds to refuse a connection.
pub(crate) fn remove(folder: &Path) {
    let _ = DiskFolder::new(folder).remove(FILE_NAME);
}
