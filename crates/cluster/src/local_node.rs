//! The resources of this cluster node that all its components share: its id, its databases, its persistent membership
//! state, and its connections to peers.

use std::io;
use std::net::Ipv6Addr;
use std::ops::Deref;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use bonsaidb_local::Storage;
use bonsaidb_local::internal::StorageFiles;
use bonsaidb_store::Store;
use serde::de::DeserializeOwned;
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::catalog::Catalog;
use crate::change_signal::ChangeSignal;
use crate::epoch::EpochId;
use crate::member::MemberList;
use crate::mesh::{Call, Mesh, encode};
use crate::node_file::{NodeFile, NodeState};
use crate::protocol::PeerRequest;
use crate::tasks::Offload;
use crate::ticker::Ticker;
use crate::timing::Timing;
use crate::{NodeId, Result, lock, random};

pub(crate) struct LocalNode {
    pub id: NodeId,
    /// A random number that distinguishes this start of the node from others.
    pub incarnation: u64,
    pub started: Instant,
    pub storage: Storage,
    pub mesh: Arc<Mesh>,
    pub timing: Arc<Timing>,
    pub runtime: Handle,
    pub ticker: Ticker,
    pub changes: ChangeSignal,
    file: Mutex<NodeFile>,
    /// Held while the file is written. Readers do not wait for it.
    writing_file: Mutex<()>,
    is_stopping: AtomicBool,
    is_stopped: AtomicBool,
}

impl LocalNode {
    /// Binds the port of the node, in the current runtime.
    pub fn listen(storage: &Storage, file: NodeFile) -> io::Result<Arc<Self>> {
        let port = file.port()?;
        let address = (Ipv6Addr::UNSPECIFIED, port).into();
        let mesh = Mesh::listen(&file.identity, address).map_err(|error| {
            let text = format!("cannot listen to other nodes on TCP port {port}: {error}");
            io::Error::new(error.kind(), text)
        })?;
        Ok(Arc::new(Self {
            id: file.identity.node_id(),
            incarnation: u64::from_le_bytes(random()?),
            started: Instant::now(),
            storage: storage.clone(),
            mesh: Arc::new(mesh),
            timing: Arc::default(),
            runtime: Handle::current(),
            ticker: Ticker::start(),
            changes: ChangeSignal::default(),
            file: Mutex::new(file),
            writing_file: Mutex::default(),
            is_stopping: AtomicBool::new(false),
            is_stopped: AtomicBool::new(false),
        }))
    }

    pub fn store(&self) -> &Store {
        StorageFiles(&self.storage).store()
    }

    /// Locks the durable state for reading.
    pub fn file(&self) -> impl Deref<Target = NodeFile> {
        lock(&self.file)
    }

    pub fn set_stopping(&self) {
        self.is_stopping.store(true, Ordering::Release);
    }

    pub fn is_stopping(&self) -> bool {
        self.is_stopping.load(Ordering::Acquire)
    }

    pub fn set_stopped(&self) {
        self.is_stopped.store(true, Ordering::Release);
    }

    pub fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::Acquire)
    }

    pub fn epoch(&self) -> EpochId {
        self.file().state.lineage.id()
    }

    /// Whether the epoch is [provisional](crate::epoch::Epoch::provisional).
    pub fn is_provisional(&self) -> bool {
        self.file().state.lineage.provisional().is_some()
    }

    /// Ends the provisional state of the epoch.
    pub async fn confirm_epoch(self: &Arc<Self>) -> Result<()> {
        self.offload(|node| node.update_file(|state| state.lineage.confirm()))
            .await
    }

    /// The members of the cluster, as far as this node knows.
    pub fn members(&self) -> MemberList {
        self.file().state.members.list.clone()
    }

    pub fn others(&self) -> impl Iterator<Item = NodeId> {
        self.members().into_keys().filter(|node| *node != self.id)
    }

    /// The first term of the present generation of a group.
    pub fn first_term(&self, catalog: &Catalog, id: u64) -> u64 {
        catalog.first_term(&self.file().state.lineage, id)
    }

    /// Updates the node file atomically and durably.
    pub fn update_file(&self, change: impl FnOnce(&mut NodeState)) -> Result<()> {
        let _writing = lock(&self.writing_file);
        let mut file = self.file().clone();
        change(&mut file.state);
        file.write(&self.storage)?;
        *lock(&self.file) = file;
        self.configure_mesh();
        Ok(())
    }

    pub fn configure_mesh(&self) {
        let (file, mesh) = (self.file(), &self.mesh);
        mesh.set_epoch(file.state.lineage.id());
        mesh.set_removed(file.state.removed.clone());
        mesh.set_members(file.state.members.list.clone());
    }

    pub async fn call<A: DeserializeOwned>(
        &self,
        node: NodeId,
        request: &PeerRequest<'_>,
    ) -> Result<A> {
        Ok(self.send(node, request).await?.receive().await?)
    }

    pub async fn send(&self, node: NodeId, request: &PeerRequest<'_>) -> io::Result<Call> {
        let bytes = encode(request)?;
        if request.is_relayed() {
            self.mesh.relay(node, bytes).await
        } else {
            self.mesh.send(node, request.lane(), bytes).await
        }
    }
}
