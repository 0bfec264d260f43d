//! Cluster membership of a server. Every node serves clients, and forwards writes to the leader.
//!
//! The commands `cluster init`, `add` and `join` make a cluster. A program without them calls [`init_cluster`](crate::CustomServer::init_cluster) and
//! [`Node::invite`] on the first server, and on each other machine [`Node::join`] and [`Node::stop`] with a new storage, before it opens its
//! server on that folder.

#[cfg(all(feature = "cli", unix))]
#[doc(hidden)]
pub mod addresses;
#[cfg(all(feature = "cli", unix))]
#[doc(hidden)]
pub mod socket;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

pub use bonsaidb_cluster::{
    DatabaseStatus, Error as NodeError, Goal, Hours, Invitation, Labels, Load, Mode, Move, Node,
    NodeId, NodeStatus, PlacementPolicy, Plan, ReplicaStatus, Replicas, SelectNodes, Settings,
    Status, is_node,
};
use bonsaidb_core as core;
use bonsaidb_core::boxed;
use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};
use bonsaidb_local::AsyncStorage;
use tokio::sync::SetOnce;
use tokio::time::sleep;

use crate::Error;
use crate::hosted::{HOSTED, Hosted};

pub(crate) type Selector = Option<Arc<dyn SelectNodes>>;

/// Where the node of a server goes, from its start or later.
#[derive(Debug, Default)]
pub(crate) struct Place {
    pub node: SetOnce<Node>,
    /// Whether the commands `init` and `add` are allowed. A new node gets all data, without the vault key of this one.
    #[cfg_attr(not(all(feature = "cli", unix)), allow(dead_code))]
    pub allows_invitations: AtomicBool,
    selector: Selector,
}

impl Place {
    pub fn fill(&self, node: Node) {
        if let Some(selector) = &self.selector {
            node.set_selector(Arc::clone(selector));
        }
        let _ = self.node.set(node); // A storage has one at most.
    }
}

/// The node of a server, if it is one of several.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct Cluster {
    place: Arc<Place>,
    #[cfg(all(feature = "cli", unix))]
    commands: socket::Listening,
}

impl Cluster {
    /// Starts the node of a storage that is part of a cluster, and waits until it can be read.
    #[boxed]
    pub async fn open(
        storage: &AsyncStorage,
        selector: Selector,
        keeps_vault_key_elsewhere: bool,
    ) -> Result<Self, Error> {
        let cluster = Self {
            place: Arc::new(Place {
                node: SetOnce::new(),
                allows_invitations: AtomicBool::new(!keeps_vault_key_elsewhere),
                selector,
            }),
            #[cfg(all(feature = "cli", unix))]
            commands: socket::Listening::default(),
        };
        let Some(node) = Node::open(storage.as_blocking()).await? else {
            return Ok(cluster);
        };
        tracing::info!(
            node = format!("{:016x}", node.id()),
            address = node.address(),
            "taking part in a cluster"
        );
        cluster.place.fill(node);
        cluster.listen(storage);
        let read = || async {
            let hosted = storage.create_database::<Hosted>(HOSTED, true).await?;
            Ok(hosted.last_transaction_id().await?)
        };
        cluster.when_available(read).await?;
        Ok(cluster)
    }

    /// Repeats a step of a server's start until the cluster is available, or this node stops: a leader can be lost at any moment.
    pub async fn when_available<T, F>(&self, step: impl Fn() -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let is_running = || self.node().is_some_and(|node| !node.is_stopped());
        let repeated = async {
            let mut told = None;
            loop {
                match step().await {
                    Err(Error::Core(error)) if error.is_unavailable() && is_running() => {
                        if told.replace(error.to_string()) != told {
                            tracing::warn!(%error, "waiting for the other nodes");
                        }
                    }
                    done => return done,
                }
                sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::select! {
            done = repeated => done,
            removed = self.removed() => Err(removed),
        }
    }

    /// Allows the commands `init` and `add`, wherever the vault key is.
    #[cfg(all(feature = "cli", unix))]
    pub fn allow_invitations(&self) {
        use std::sync::atomic::Ordering;

        self.place.allows_invitations.store(true, Ordering::Relaxed);
    }

    /// Takes commands about the cluster.
    #[cfg_attr(not(all(feature = "cli", unix)), allow(clippy::unused_self))]
    pub fn listen(&self, storage: &AsyncStorage) {
        #[cfg(all(feature = "cli", unix))]
        self.commands.begin(storage, &self.place);
        #[cfg(not(all(feature = "cli", unix)))]
        let _ = storage;
    }

    pub fn node(&self) -> Option<&Node> {
        self.place.node.get()
    }

    /// Bootstraps a cluster with this server as its only node.
    pub async fn bootstrap(&self, storage: &AsyncStorage, address: &str) -> Result<&Node, Error> {
        self.place
            .fill(Node::bootstrap(storage.as_blocking(), address).await?);
        Ok(self.place.node.wait().await)
    }

    /// Stops taking part.
    #[boxed]
    pub async fn stop(&self) {
        if let Some(node) = self.node() {
            node.stop().await;
        }
    }

    /// Waits until the other nodes have removed this one.
    pub async fn removed(&self) -> Error {
        self.place.node.wait().await.removed().await;
        NodeError::Removed.into()
    }
}

/// Adds advice to an error about lost files. Restoring older files is unsafe on a node, which must not forget its Raft
/// vote.
pub(crate) fn advise(folder: Option<&Path>, error: bonsaidb_local::Error) -> Error {
    if !(folder.is_some_and(is_node) && error.is_about_lost_files()) {
        return error.into();
    }
    let text = format!(
        "{error}\nBut this is a node of a cluster: put no older files back. `cluster remove` it on another node, and join with a new folder"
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
