//! A node: the databases of a storage, replicated.
//!
//! It has a runtime of its own. So a busy program does not delay heartbeats, and any thread may wait for another node.

mod databases;
mod failover;
mod file;
mod keeping;
mod membership;
pub(crate) mod moves;
mod requests;
mod running;
mod serving;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};
use std::{fmt, io};

use bonsaidb_core::boxed;
use bonsaidb_core::opaque::Opaque;
use bonsaidb_local::replication::{Cluster, note_entry};
use bonsaidb_local::{Storage, StorageNonBlocking};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::Semaphore;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{sleep, timeout};

use self::file::NodeFile;
pub use self::file::is_node;
use self::membership::members::Change;
use self::running::Running;
use crate::epoch::EpochId;
use crate::member::MemberList;
use crate::mesh::Mesh;
use crate::raft::Writer;
use crate::roster::Roster;
use crate::{Error, Mode, NodeId, SelectNodes, Status, group, lock};

/// The group of `_admin`. The others have the ids of their databases on the list.
const ADMIN_GROUP: u64 = u64::MAX;
/// How often a node looks whether there is something to do.
const LOOK: Duration = Duration::from_millis(50);
/// When a request is sent again that has found no leader.
const RETRY: Duration = Duration::from_millis(10);
/// How many forwarded writes run at once, beside a small reserve. Each waits in one of the 512 blocking threads, for work that needs some of the others.
const FORWARDED_MAX: usize = 256;

/// For how long a forwarded read or write waits for its turn.
const QUEUED: Duration = Duration::from_secs(10);

/// A node of a cluster, which replicates all databases of a storage. Dropping it is a crash to the others; [`stop`](Self::stop) is not.
pub struct Node {
    shared: Opaque<Arc<Shared>>,
    runtime: Option<Runtime>,
}

struct Shared {
    this: Weak<Self>,
    id: NodeId,
    /// Tells this start of the node from others.
    run: u64,
    started: Instant,
    storage: Storage,
    file: Mutex<NodeFile>,
    common: group::Shared,
    groups: Mutex<BTreeMap<u64, Arc<Running>>>,
    /// The databases whose groups cannot be started.
    failed: Mutex<BTreeSet<String>>,
    /// Held while groups are started and stopped.
    listing: tokio::sync::Mutex<databases::Turn>,
    /// The index of `_admin` whose list they follow.
    followed: AtomicU64,
    known: Mutex<Arc<moves::layout::Known>>,
    selector: Mutex<Option<Arc<dyn SelectNodes>>>,
    routes: serving::routes::Routes,
    steering: moves::steering::Steering,
    roster: Mutex<Roster>,
    /// Held while members or the layout are changed.
    changing: tokio::sync::Mutex<()>,
    /// Held while the file is written. Readers do not wait for that.
    writing_file: Mutex<()>,
    tokens: crate::route::Tokens,
    forwarded_reads: Semaphore,
    lease: serving::lease::Lease,
    peers: membership::greeting::Peers,
    messages: serving::messages::Messages,
    /// The secrets of invitations, and when each was made.
    invitations: Mutex<Vec<([u8; 16], Instant)>>,
    tasks: Mutex<JoinSet<()>>,
    is_stopping: AtomicBool,
    is_stopped: AtomicBool,
    runtime: Handle,
}

impl Node {
    /// Makes a cluster of a storage that is in use. Others reach this node at `address`, a host and a port; it listens at that port of every
    /// address.
    ///
    /// # Errors
    ///
    /// [`Error::IsMember`], [`Error::Io`] if the host is unknown or the port is taken, and those of writing.
    #[boxed]
    pub async fn found(storage: &Storage, address: &str) -> Result<Self, Error> {
        let mut file = NodeFile::new(storage, address).await?;
        let id = file.identity.node_id();
        file.state.lineage = file.state.lineage.next(id);
        file.state.members.list.insert(id, file.member());
        let node = Self::listen(storage, file)?;
        lock(&node.shared.file).write(storage.path())?;
        node.run(Shared::start).await?;
        // The storage needs its node from here on, also if one database cannot be replicated.
        if let Err(error) = node.run(Shared::settle).await {
            tracing::warn!(%error, "the cluster is founded");
        }
        Ok(node)
    }

    /// Goes on with a storage that is part of a cluster. Returns `None` if it is not. It does not wait for a leader.
    ///
    /// # Errors
    ///
    /// Those of reading, [`Error::Removed`], and [`Error::Io`] if the port is taken.
    #[boxed]
    pub async fn open(storage: &Storage) -> Result<Option<Self>, Error> {
        let Some(mut file) = NodeFile::read(storage)? else {
            return Ok(None);
        };
        if let Err(error) = file.protect(storage) {
            tracing::warn!(%error, "the key of this node is not encrypted yet");
        }
        let node = Self::listen(storage, file)?;
        node.run(Shared::start).await?;
        Ok(Some(node))
    }

    /// Takes the port. Nothing is written yet.
    fn listen(storage: &Storage, file: NodeFile) -> Result<Self, Error> {
        let mut runtime = Builder::new_multi_thread();
        let runtime = runtime.thread_name("bonsaidb-node").enable_all().build()?;
        match Shared::new(storage, file, runtime.handle()) {
            Ok(shared) => Ok(Self {
                shared: Opaque::new(shared),
                runtime: Some(runtime),
            }),
            Err(error) => {
                runtime.shutdown_background();
                Err(error)
            }
        }
    }

    /// Has the runtime of the node do something, to its end.
    fn run<T: Send + 'static, F>(
        &self,
        work: impl FnOnce(Arc<Shared>) -> F,
    ) -> BoxFuture<'static, Result<T, Error>>
    where
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        let task = self
            .shared
            .runtime
            .spawn(work(Arc::clone(&self.shared)).boxed());
        Box::pin(async { task.await? })
    }

    /// Where others reach this node.
    pub fn address(&self) -> String {
        lock(&self.shared.file).state.address.clone()
    }

    /// Changes the host of that address. The port stays.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`] if there are other nodes, or the host is unknown.
    #[boxed]
    pub async fn set_host(&self, host: &str) -> Result<(), Error> {
        self.run(|shared| shared.set_host(host.to_owned())).await
    }

    /// The id of this node.
    pub fn id(&self) -> NodeId {
        self.shared.id
    }

    /// Whether this node leads, as far as it knows. For work that one node is to do, and that two may do for a moment.
    pub fn is_leading(&self) -> bool {
        self.shared
            .admin()
            .is_ok_and(|admin| admin.group.is_leading())
    }

    /// The node that leads, if this one reaches it. Unlike a [`Status`], it costs the same with any number of databases.
    pub fn leader(&self) -> Option<NodeId> {
        let leader = self.shared.admin().ok()?.group.leader();
        leader.filter(|_| !self.shared.lease.is_cut_off())
    }

    /// Whether every database is to be on every node.
    pub fn has_full_replication(&self) -> bool {
        self.shared
            .known()
            .layout
            .databases
            .values()
            .all(|one| one.placement.nodes.is_none())
    }

    /// Whether this node cannot start one of its replicas, since files are lost or the disk is full.
    pub fn has_failed_database(&self) -> bool {
        !lock(&self.shared.failed).is_empty()
    }

    /// Asks all nodes how they are.
    ///
    /// # Errors
    ///
    /// [`Error::Stopped`].
    #[boxed]
    pub async fn status(&self) -> Result<Status, Error> {
        self.run(|shared| async move { Ok(shared.survey().await) })
            .await
    }

    /// Returns what the nodes have last said, which they do twice a second. It does not wait.
    pub fn last_status(&self) -> Status {
        self.shared.status()
    }

    /// Has another node lead the cluster and all databases that it has, without losing a write.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`], and [`Error::Refused`] if the node is unknown, missing or far behind.
    #[boxed]
    pub async fn promote(&self, node: NodeId) -> Result<(), Error> {
        self.run(|shared| shared.command(Change::Promote(node)))
            .await
    }

    /// Removes a node for good, and waits until that is done. Its replicas move to other nodes first.
    ///
    /// # Errors
    ///
    /// Those of [`begin_removal`](Self::begin_removal) and [`settle`](Self::settle).
    #[boxed]
    pub async fn remove(&self, node: NodeId) -> Result<(), Error> {
        self.begin_removal(node).await?;
        self.settle().await
    }

    /// The same without waiting.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`], and [`Error::Refused`] if the node is unknown or leads, if the others would have no quorum, or if they cannot
    /// take its replicas.
    #[boxed]
    pub async fn begin_removal(&self, node: NodeId) -> Result<(), Error> {
        if node == self.id() {
            return membership::members::refused(
                "a node does not remove itself: run this on another one",
            );
        }
        self.run(|shared| async move { shared.request(&Change::Remove(node)).await })
            .await
    }

    /// Waits until no [step](Status::steps) is under way.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`] if none has made progress for 30 seconds. The cluster keeps trying.
    #[boxed]
    pub async fn settle(&self) -> Result<(), Error> {
        self.run(Shared::settle).await
    }

    /// Changes the mode of all databases that have none [of their own](crate::Wish::mode), while writes go on. Until this is called, a cluster has a quorum from its third node on.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`], and [`Error::Refused`] if a quorum lacks nodes.
    #[boxed]
    pub async fn set_mode(&self, mode: Mode) -> Result<(), Error> {
        self.run(|shared| shared.command(Change::Mode(mode))).await
    }

    /// Waits until another node says that this one was removed.
    #[boxed]
    pub async fn removed(&self) {
        while !self.shared.common.mesh.is_removed() {
            sleep(LOOK * 4).await;
        }
    }

    /// Hands over the lead if another voter can take it, and stops taking part. The storage stays open, and takes no writes.
    #[boxed]
    pub async fn stop(&self) {
        let _ = self.run(Shared::stop).await; // It cannot fail.
    }

    /// Returns whether it has [stopped](Self::stop) taking part.
    pub fn is_stopped(&self) -> bool {
        self.shared.is_stopped()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.shared.is_stopped.store(true, Ordering::Release);
        for running in self.shared.running() {
            running.group.abandon();
        }
        self.shared.common.mesh.close();
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl Shared {
    fn new(storage: &Storage, file: NodeFile, runtime: &Handle) -> Result<Arc<Self>, Error> {
        let _runtime = runtime.enter();
        let port = file.port()?;
        let mesh = Mesh::listen(
            &file.identity,
            SocketAddr::from((Ipv6Addr::UNSPECIFIED, port)),
        );
        let mesh = mesh.map_err(|error| {
            io::Error::new(
                error.kind(),
                format!("cannot listen to other nodes on UDP port {port}: {error}"),
            )
        })?;
        let (id, run) = (file.identity.node_id(), u64::from_le_bytes(random()?));
        let common = group::Shared {
            node: id,
            store: storage.store().clone(),
            mesh: Arc::new(mesh),
            writer: Writer::start()?,
            own: Arc::new(note_entry),
            throttle: Arc::default(),
        };
        Ok(Arc::new_cyclic(|this| Self {
            this: this.clone(),
            id,
            run,
            started: Instant::now(),
            storage: storage.clone(),
            file: Mutex::new(file),
            common,
            groups: Mutex::default(),
            failed: Mutex::default(),
            listing: tokio::sync::Mutex::default(),
            followed: AtomicU64::new(databases::NOT_FOLLOWED),
            known: Mutex::default(),
            selector: Mutex::default(),
            routes: serving::routes::Routes::default(),
            steering: moves::steering::Steering::default(),
            roster: Mutex::default(),
            changing: tokio::sync::Mutex::default(),
            writing_file: Mutex::default(),
            tokens: crate::route::Tokens::default(),
            forwarded_reads: Semaphore::new(FORWARDED_MAX / 2),
            lease: serving::lease::Lease::default(),
            peers: membership::greeting::Peers::default(),
            messages: serving::messages::Messages::default(),
            invitations: Mutex::default(),
            tasks: Mutex::default(),
            is_stopping: AtomicBool::new(false),
            is_stopped: AtomicBool::new(false),
            runtime: runtime.clone(),
        }))
    }

    async fn start(self: Arc<Self>) -> Result<(), Error> {
        self.tell_mesh();
        let mut listing = self.listing.lock().await;
        self.storage
            .set_cluster(self.this.clone() as Weak<dyn Cluster>);
        self.blocking(Self::finish_transition).await?;
        lock(&self.tasks).spawn(Arc::clone(&self).serve());
        // Before any write is taken: there may have been a failover while this node was off.
        self.greet_all().await;
        if self.common.mesh.is_removed() {
            return Err(Error::Removed);
        }
        self.adopt_epoch(&mut listing).await?;
        let _ = self.start_groups(&mut listing).await; // A chore tries again.
        self.keep();
        Ok(())
    }

    async fn stop(self: Arc<Self>) -> Result<(), Error> {
        let _ = timeout(Duration::from_secs(2), self.resign()).await; // Otherwise there is an election.
        self.is_stopped.store(true, Ordering::Release);
        let mut listing = self.listing.lock().await;
        let mut tasks = std::mem::take(&mut *lock(&self.tasks));
        tasks.shutdown().await;
        let _ = self.blocking(Self::note_elsewhere).await; // Otherwise commands take a new database for a lost one.
        self.stop_groups(&mut listing).await;
        self.common.mesh.close();
        self.common.mesh.wait_closed().await;
        Ok(())
    }

    /// Does what waits for the disk.
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let this = self.this.upgrade().ok_or(Error::Stopped)?;
        // Boxed, since Tokio compiles much code for each type of task.
        spawn_blocking(Box::new(move || work(&this)) as Box<dyn FnOnce() -> _ + Send>).await?
    }

    fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::Acquire)
    }

    /// Whether this node may be given replicas and the lead of groups.
    fn is_fit(&self) -> bool {
        self.holds_lease() && !self.is_stopping.load(Ordering::Acquire)
    }

    fn epoch(&self) -> EpochId {
        lock(&self.file).state.lineage.id()
    }

    /// The members of the cluster, as far as this node knows.
    fn members(&self) -> MemberList {
        lock(&self.file).state.members.list.clone()
    }

    fn others(&self) -> impl Iterator<Item = NodeId> {
        self.members().into_keys().filter(|node| *node != self.id)
    }

    /// Changes the file of the node, durably or not at all.
    fn update_file(&self, change: impl FnOnce(&mut file::State)) -> Result<(), Error> {
        let _writing = lock(&self.writing_file);
        let mut file = lock(&self.file).clone();
        change(&mut file.state);
        file.write(self.storage.path())?;
        *lock(&self.file) = file;
        self.tell_mesh();
        Ok(())
    }

    fn tell_mesh(&self) {
        let (file, mesh) = (lock(&self.file), &self.common.mesh);
        mesh.set_epoch(file.state.lineage.id());
        mesh.set_members(file.state.members.list.clone());
        mesh.set_removed(file.state.removed.clone());
        self.messages.set_peers(self.id, &file.state.members.list);
    }
}

fn random<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    aws_lc_rs::rand::fill(&mut bytes).map_err(|_| io::Error::other("no random numbers"))?;
    Ok(bytes)
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node")
            .field("id", &self.id())
            .field("address", &self.address())
            .finish_non_exhaustive()
    }
}
