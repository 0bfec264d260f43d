//! The Unix socket listener.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use bonsaidb_core::internal::boxed;

use crate::handle::ServerHandle;
use crate::platform::UnixListener;
use crate::service::BoxedStream;
use crate::{Result, Transport, connection};

#[boxed]
pub(crate) async fn listen(server: &ServerHandle, path: PathBuf, mode: u32) -> Result<()> {
    server.state.check_serving()?;
    let listener = UnixListener::bind(&path, mode)
        .await
        .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))?;

    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = server.state.shutdown.begun() => break,
        };
        match accepted {
            Ok(stream) => spawn_connection(server, Box::pin(stream)),
            Err(error) => super::back_off(error).await,
        }
    }
    drop(listener);
    server.state.shutdown.closed().await;
    Ok(UnixListener::unlink(&path)?)
}

pub(crate) fn spawn_connection(server: &ServerHandle, stream: BoxedStream) {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    let server = server.for_connection();
    tokio::spawn(async move {
        connection::serve(&server, stream, address, Transport::Bonsai, true).await;
    });
}
