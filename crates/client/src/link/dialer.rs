//! The opening of connections to the addresses of a server or cluster.

use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core as core;
use bonsaidb_core::networking;
use bonsaidb_wire::runtime::{Handle, sleep};
use bonsaidb_wire::{ApiMessage, Control, Identity, Limits, Side, decode};
use tokio::sync::mpsc;

use crate::api::Callbacks;
use crate::connect::{Connect, race};
use crate::connection::{Connection, ConnectionGuard, disconnected, encode_control};
use crate::{Error, Result};

/// The first and the longest backoff after a failed connection attempt.
pub(super) const BACKOFF: (Duration, Duration) =
    (Duration::from_millis(20), Duration::from_secs(1));

#[derive(Debug)]
pub(crate) struct Options {
    /// The addresses of one server or cluster.
    pub connectors: Vec<Arc<dyn Connect>>,
    pub connect_timeout: Duration,
    /// Whether sessions are resumed after a reconnect.
    pub resumes_sessions: bool,
    pub callbacks: Arc<Callbacks>,
}

/// Opens connections on the client's runtime. It does not keep the client alive.
pub(super) struct Dialer {
    pub options: Arc<Options>,
    pub identity: Identity,
    pub runtime: Handle,
}

/// A connection that is ready for requests.
pub(super) struct Dialed {
    /// The index of its connector.
    pub address: usize,
    pub server: Identity,
    pub connection: ConnectionGuard,
}

impl Dialer {
    /// The indexes of all connectors, in a circle from `first`.
    pub fn addresses(&self, first: usize) -> Vec<usize> {
        (first..self.options.connectors.len())
            .chain(0..first)
            .collect()
    }

    /// Connects to the first server that responds.
    pub async fn connect_to_any(&self, first: usize) -> Result<Dialed> {
        let attempts = self
            .addresses(first)
            .into_iter()
            .map(|address| self.connect(address));
        let time = self.options.connect_timeout;
        tokio::select! {
            connected = race::first(attempts, disconnected(), time) => connected,
            () = sleep(time) =>
                Err(core::Error::Networking(networking::Error::ConnectTimeout).into()),
        }
    }

    pub async fn connect(&self, address: usize) -> Result<Dialed> {
        let dialed = self.handshake(address, self.identity).await?;
        listen_to_apis(
            &dialed.connection,
            Arc::clone(&self.options.callbacks),
            &self.runtime,
        )
        .await?;
        Ok(dialed)
    }

    /// Connects, and waits for the server's hello. It retries, since a server with too many new connections closes the
    /// oldest.
    pub async fn handshake(&self, address: usize, identity: Identity) -> Result<Dialed> {
        let (connectors, mut limits) = (&self.options.connectors, Limits::new(Side::Client));
        if connectors.len() > 1 {
            limits = limits.with_failover();
        }
        let mut pause = BACKOFF.0;
        loop {
            let connection = Connection::start(
                connectors[address].connect().await?,
                identity,
                limits,
                &self.runtime,
            );
            match connection.server().await {
                Ok(server) => {
                    return Ok(Dialed {
                        address,
                        server,
                        connection,
                    });
                }
                Err(Error::Core(core::Error::Networking(error)))
                    if !matches!(error, networking::Error::Rejected(_)) && pause < BACKOFF.1 =>
                {
                    sleep(pause).await;
                    pause *= 2;
                }
                Err(error) => return Err(error),
            }
        }
    }
}

pub(super) fn random<const N: usize>() -> Result<[u8; N]> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(core::Error::no_entropy)?;
    Ok(bytes)
}

/// Subscribes the client's callbacks to the pushes of custom APIs.
async fn listen_to_apis(
    connection: &Connection,
    callbacks: Arc<Callbacks>,
    runtime: &Handle,
) -> Result<()> {
    if callbacks.is_empty() {
        return Ok(());
    }
    let (sender, mut messages) = mpsc::unbounded_channel::<Vec<u8>>();
    runtime.spawn(async move {
        while let Some(message) = messages.recv().await {
            match decode::<ApiMessage>(&message) {
                Ok(message) => callbacks.dispatch(message).await,
                Err(error) => {
                    tracing::warn!(%error, "failed to decode a response pushed by the server");
                }
            }
        }
    });
    let on_message = Box::new(move |message| _ = sender.send(message));
    let request = encode_control(0, &Control::ListenToApis)?;
    connection.listen(request, on_message).await?;
    Ok(())
}
