//! The start and the stop of a server's cluster node.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use bonsaidb_cluster::{Error as NodeError, Node, SelectNodes, is_node};
use bonsaidb_core as core;
use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};
use bonsaidb_core::internal::boxed;
use bonsaidb_local::AsyncStorage;
use tokio::sync::{Mutex, SetOnce};
use tokio::time::sleep;

use crate::hosted::{HOSTED, Hosted};
use crate::{Error, Result};

pub(crate) type Selector = Option<Arc<dyn SelectNodes>>;

/// The cluster node of a server, which is set at startup or by `cluster init`.
#[derive(Debug, Default)]
pub struct Cluster {
    node: SetOnce<Node>,
    /// Whether `cluster init` and `cluster add` are allowed. A new node gets all data, without the vault key of this one.
    pub allows_invitations: AtomicBool,
    selector: Selector,
    bootstrap_lock: Mutex<()>,
}

impl Cluster {
    /// Starts the node, if the storage is part of a cluster.
    #[boxed]
    pub(crate) async fn open(
        storage: &AsyncStorage,
        selector: Selector,
        has_external_vault_key: bool,
    ) -> Result<Arc<Self>> {
        let cluster = Arc::new(Self {
            allows_invitations: AtomicBool::new(!has_external_vault_key),
            selector,
            ..Self::default()
        });
        let Some(node) = Node::open(storage.as_blocking()).await? else {
            return Ok(cluster);
        };
        tracing::info!(
            node = format!("{:016x}", node.id()),
            address = node.address(),
            "running as a cluster node"
        );
        cluster.set_node(node);
        Ok(cluster)
    }

    fn set_node(&self, node: Node) {
        if let Some(selector) = &self.selector {
            node.set_selector(Arc::clone(selector));
        }
        let _ = self.node.set(node); // A storage has at most one node.
    }

    /// Waits until the server's own database is readable, which takes a leader.
    pub(crate) async fn wait_until_readable(&self, storage: &AsyncStorage) -> Result<()> {
        let read = || async {
            let hosted = storage.create_database::<Hosted>(HOSTED, true).await?;
            Ok(hosted.last_transaction_id().await?)
        };
        self.retry_until_available(read).await.map(drop)
    }

    /// Repeats a step of a server's start until the cluster is available, or this node stops: a leader can be lost at any moment.
    pub(crate) async fn retry_until_available<T, F>(&self, step: impl Fn() -> F) -> Result<T>
    where
        F: Future<Output = Result<T>>,
    {
        let is_running = || self.node().is_some_and(|node| !node.is_stopped());
        let retries = async {
            let mut last_logged = None;
            loop {
                match step().await {
                    Err(Error::Core(error)) if error.is_unavailable() && is_running() => {
                        if last_logged.replace(error.to_string()) != last_logged {
                            tracing::warn!(%error, "waiting for the other nodes");
                        }
                    }
                    done => return done,
                }
                sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::select! {
            done = retries => done,
            removed = self.removed() => Err(removed),
        }
    }

    /// Returns the node, unless the server is alone.
    pub fn node(&self) -> Option<&Node> {
        self.node.get()
    }

    /// Bootstraps a cluster with this server as its only node.
    pub(crate) async fn bootstrap(
        &self,
        storage: &AsyncStorage,
        address: &str,
    ) -> Result<&Node, NodeError> {
        let _guard = self.bootstrap_lock.lock().await;
        self.set_node(Node::bootstrap(storage.as_blocking(), address).await?);
        Ok(self.node.wait().await)
    }

    /// Stops the node, if there is one.
    #[boxed]
    pub async fn stop(&self) {
        if let Some(node) = self.node() {
            node.stop().await;
        }
    }

    /// Waits until the other nodes have removed this one.
    pub async fn removed(&self) -> Error {
        self.node.wait().await.removed().await;
        NodeError::Removed.into()
    }
}

/// Adds advice to an error about lost files. Restoring older files is unsafe on a node, which must not forget its Raft
/// vote.
pub(crate) fn add_recovery_advice(folder: Option<&Path>, error: bonsaidb_local::Error) -> Error {
    if !(folder.is_some_and(is_node) && error.is_missing_files()) {
        return error.into();
    }
    let text = format!(
        "{error}\nBut this is a node of a cluster: put no older files back. `cluster remove` it \
         on another node, and join with a new folder"
    );
    NodeError::Refused(text).into()
}

impl From<NodeError> for Error {
    fn from(error: NodeError) -> Self {
        match error {
            NodeError::Storage(error) => error.into(),
            NodeError::Store(error) => Self::Database(error.into()),
            NodeError::Io(error) => error.into(),
            NodeError::NoLeader | NodeError::Stopped => core::Error::unavailable(error).into(),
            _ => core::Error::invalid_request(error).into(),
        }
    }
}
