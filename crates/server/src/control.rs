//! The services of the control socket in the data directory, through which local command-line tools administer the
//! running server.
//!
//! It speaks the wire protocol, and the identity in the peer's hello selects the service. Cluster administration is available from
//! the start of a node, while the server still waits for a leader. Ordinary clients have all permissions, so they are admitted
//! only if `serve` allows it.

use std::hash::{BuildHasher, RandomState};
use std::io::Cursor;
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use bonsaidb_engine::sync::lock;
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::internal::control::{Accepted, serve_commands};
use bonsaidb_wire::{Connection, Identity, Limits, Side};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};
use tokio::task::JoinSet;
use tokio::time::timeout;

#[cfg(feature = "cluster")]
use crate::cluster::{Cluster, admin};
use crate::control_socket;
use crate::service::BoxedStream;
use crate::shutdown::Shutdown;

const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// The second half of the identity of a probe.
const PROBE_MARK: u64 = 1;
/// The response to a probe during a shutdown, instead of a hello. The connection stays open while clients finish.
const STOPPING: [u8; 8] = *b"stopping";
/// The longest wait for that, twice the grace period after a signal.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);

/// The listener, which stops when this is dropped.
#[derive(Debug, Default)]
pub(crate) struct ControlSocket {
    listener: OnceLock<JoinSet<()>>,
    clients: Arc<Mutex<Option<UnboundedSender<BoxedStream>>>>,
    shutdown: Arc<OnceLock<Arc<Shutdown>>>,
}

impl ControlSocket {
    /// Admits ordinary clients until the receiver of their connections is dropped.
    pub fn admit_clients(&self) -> UnboundedReceiver<BoxedStream> {
        let (sender, receiver) = mpsc::unbounded_channel();
        *lock(&self.clients) = Some(sender);
        receiver
    }

    /// Makes commands wait for the end of this shutdown, once it has begun.
    pub fn report_shutdown(&self, shutdown: &Arc<Shutdown>) {
        self.shutdown.get_or_init(|| Arc::clone(shutdown));
    }

    /// Starts the listener, unless it is running.
    pub fn listen(
        &self,
        storage: &AsyncStorage,
        #[cfg(feature = "cluster")] cluster: &Arc<Cluster>,
    ) {
        if self.listener.get().is_some() {
            return;
        }
        let (sender, mut accepted) = mpsc::unbounded_channel();
        let commands = Arc::new(move |connection| drop(sender.send(connection)));
        if let Err(error) = serve_commands(storage.as_blocking(), Some(commands)) {
            tracing::warn!(
                %error,
                "failed to open the control socket: commands cannot reach this server by its folder"
            );
        }
        let (clients, shutdown) = (Arc::clone(&self.clients), Arc::clone(&self.shutdown));
        #[cfg(feature = "cluster")]
        let (cluster, storage) = (Arc::clone(cluster), storage.clone());
        let serve = move |accepted| async move {
            match with_hello(accepted)? {
                #[cfg(feature = "cluster")]
                (admin::IDENTITY, stream) => {
                    admin::serve(stream, cluster, storage).await;
                }
                (identity, mut stream)
                    if identity.ends_with(&PROBE_MARK.to_le_bytes())
                        && shutdown.get().is_some_and(|shutdown| shutdown.has_begun()) =>
                {
                    stream.write_all(&STOPPING).await.ok()?;
                    stream.flush().await.ok()?;
                    shutdown.get()?.closed().await;
                }
                (_, stream) => lock(&clients).as_ref()?.send(stream).ok()?,
            }
            Some(())
        };
        let accept = async move {
            let mut connections = JoinSet::new();
            while let Some(connection) = accepted.recv().await {
                connections.spawn(serve.clone()(connection));
                while connections.try_join_next().is_some() {}
            }
            connections.join_all().await;
        };
        self.listener.get_or_init(|| JoinSet::from_iter([accept]));
    }
}

fn probe_connection() -> Connection {
    // A connection replaces an earlier one with the same identity, so concurrent probes must differ.
    let identity =
        (u128::from(PROBE_MARK) << 64 | u128::from(RandomState::new().hash_one(()))).to_le_bytes();
    Connection::new(
        Side::Client,
        identity,
        Limits::new(Side::Client),
        Duration::ZERO,
    )
}

/// Returns the peer's identity, and a stream that starts with its hello again.
fn with_hello(accepted: Accepted) -> Option<(Identity, BoxedStream)> {
    let (reader, writer) = tokio::io::split(control_socket::into_async(accepted.stream).ok()?);
    let reader = Cursor::new(accepted.head).chain(reader);
    Some((accepted.identity, Box::pin(tokio::io::join(reader, writer))))
}

/// Whether the server of `folder` listens and admits ordinary clients. A silent one counts once the connection is
/// established, so that the command reports a timeout. If the server is stopping, this waits until its clients have
/// finished, and returns false.
pub async fn admits_clients(folder: &Path) -> bool {
    let Ok(mut stream) = control_socket::connect(folder).await else {
        return false;
    };
    let probe = async {
        let mut hello = Vec::new();
        probe_connection().transmit(&mut hello);
        stream.write_all(&hello).await?;
        stream.flush().await?;
        stream.read_u64().await.map(u64::to_be_bytes)
    };
    match timeout(PROBE_TIMEOUT, probe).await {
        Ok(Ok(STOPPING)) => {
            let _ = timeout(STOP_TIMEOUT, stream.read_u8()).await; // The folder's lock decides from here on.
            false
        }
        Ok(Err(_)) => false,
        Ok(Ok(_)) | Err(_) => true,
    }
}
