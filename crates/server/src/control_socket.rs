//! The streams of a storage's control socket, for Tokio.

use std::io;
use std::path::Path;
use std::time::Duration;

use bonsaidb_local::internal::control;

use crate::service::BoxedStream;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Connects to the server that has `folder` open.
///
/// # Errors
///
/// Fails if none listens, or the caller may not access the file.
pub async fn connect(folder: &Path) -> io::Result<BoxedStream> {
    let folder = folder.to_owned();
    let connected = tokio::task::spawn_blocking(move || control::connect(&folder, CONNECT_TIMEOUT));
    match connected.await? {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
            Err(io::ErrorKind::TimedOut.into())
        }
        stream => Ok(Box::pin(into_async(stream?)?)),
    }
}

pub(crate) fn into_async(stream: control::Stream) -> io::Result<tokio::net::TcpStream> {
    stream.set_nonblocking(true)?;
    tokio::net::TcpStream::from_std(stream)
}
