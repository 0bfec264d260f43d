//! [`TcpPort`]: the address of a listener of `serve`, which logs and links need before the listener starts.

use std::net::SocketAddr;
use std::sync::Arc;

use bonsaidb_wire::socket::bind_tcp;
use tokio::net::TcpListener;

use crate::error::with_address;
use crate::service::AnyTcpService;
use crate::{Result, Server, listen};

/// A TCP address whose port is not 0.
#[derive(Debug)]
pub struct TcpPort {
    address: SocketAddr,
    /// The socket that holds a port which the system has chosen.
    socket: Option<TcpListener>,
}

impl TcpPort {
    /// Replaces port 0 in `address` by a free port, and holds that one.
    ///
    /// # Errors
    ///
    /// Fails if no port can be bound.
    pub fn resolve(address: &mut SocketAddr) -> Result<Self> {
        let mut socket = None;
        if address.port() == 0 {
            let bound =
                bind_tcp([*address]).map_err(|error| with_address(error.into(), *address))?;
            *address = socket.insert(bound).local_addr()?;
        }
        Ok(Self {
            address: *address,
            socket,
        })
    }

    /// Logs `purpose` with the address, and serves connections until the server shuts down.
    ///
    /// # Errors
    ///
    /// Fails if the port is taken.
    pub async fn listen(
        self,
        purpose: &str,
        server: &Server,
        service: Arc<dyn AnyTcpService>,
        with_tls: bool,
    ) -> Result<()> {
        let Self { address, socket } = self;
        tracing::info!(%address, "{purpose}");
        let listened = match socket {
            Some(socket) => listen::tcp::listen(server.handle(), socket, service, with_tls).await,
            None => {
                server
                    .listen_for_streams_on(address, service, with_tls)
                    .await
            }
        };
        listened.map_err(|error| with_address(error, address))
    }
}
