//! [`Node`]: the public API of a cluster node, to create or join a cluster, start and stop the node, and read the
//! cluster's status.
//!
//! A node has its own Tokio runtime, so that a busy application does not delay heartbeats, and any thread may wait for
//! a peer.

mod admin;
mod background;
mod dispatch;
mod services;
mod serving;

use std::io;
use std::sync::Arc;

use bonsaidb_core::internal::boxed;
use bonsaidb_core::internal::support::opaque::Opaque;
use bonsaidb_engine::write::FencingToken;
use bonsaidb_local::Storage;
use bonsaidb_local::internal::StorageFiles;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::runtime::{Builder, Runtime};
use tokio::time::{Instant, sleep};

use self::services::{JOIN_TIMEOUT, Services};
use crate::error::refused;
use crate::node_file::NodeFile;
use crate::tasks::POLL_INTERVAL;
use crate::{Error, Invitation, Member, NodeId, Result, Status, lock};

/// A cluster node, which replicates the databases of a storage. Dropping it looks like a crash to its peers;
/// [`stop`](Self::stop) is the graceful shutdown.
pub struct Node {
    services: Opaque<Arc<Services>>,
    runtime: Option<Runtime>,
}

impl Node {
    /// Creates a cluster of one node from a storage, which may be in use. The node advertises `address` (`host:port`),
    /// and listens on that TCP port on all interfaces.
    ///
    /// # Errors
    ///
    /// [`Error::IsMember`], [`Error::Io`] if the host is unknown or the port is taken, and storage errors.
    #[boxed]
    pub async fn bootstrap(storage: &Storage, address: &str) -> Result<Self> {
        let mut file = NodeFile::new(storage, address).await?;
        let id = file.identity.node_id();
        file.state.lineage = file.state.lineage.next(id);
        file.state.members.list.insert(id, file.member());
        let node = Self::listen(storage, file)?;
        node.services.node.file().write(storage)?;
        node.run(Services::start).await.map_err(|error| {
            io::Error::other(format!(
                "the cluster is created, but its node did not start: {error}. `serve` starts it"
            ))
        })?;
        // The storage needs its node from here on, also if one database cannot be replicated.
        if let Err(error) = node.wait_converged().await {
            tracing::warn!(%error, "the cluster is bootstrapped, but has not converged");
        }
        Ok(node)
    }

    /// Creates an invitation to [join](Self::join). It expires after an hour, or when this node stops.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] if the system provides no entropy.
    pub fn invite(&self) -> Result<Invitation> {
        self.services.invitations.invite()
    }

    /// Joins the cluster of the node at `address` with a new storage, and advertises `own_address`. Returns once the
    /// users and the catalog have arrived; the databases follow. After a later crash, [`open`](Self::open) resumes.
    ///
    /// # Errors
    ///
    /// [`Error::NotEmpty`] if the storage is not new, [`Error::IsMember`], [`Error::UsedInvitation`], [`Error::Refused`], and [`Error::Io`] if
    /// the node cannot be reached.
    #[boxed]
    pub async fn join(
        storage: &Storage,
        own_address: &str,
        address: &str,
        invitation: &Invitation,
    ) -> Result<Self> {
        let node = Self::listen(storage, NodeFile::new(storage, own_address).await?)?;
        let host = Member {
            address: address.to_owned(),
            certificate: invitation.certificate,
        };
        if let Err(error) = node
            .run(|services| services.join(host, invitation.secret))
            .await
        {
            node.stop().await; // Frees the port for the next attempt.
            return Err(error);
        }
        Ok(node)
    }

    /// Waits until this node serves every database that is assigned to it.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`] after 30 seconds without a leader, and [`Error::Refused`] if a database cannot be written.
    #[boxed]
    pub async fn wait_for_data(&self) -> Result<()> {
        let (services, mut last_lease) = (&self.services, Instant::now());
        loop {
            if let Some(name) = services.groups.failed().first() {
                return refused(format!("this node cannot write database `{name}`"));
            }
            for running in services.groups.running() {
                if let Some(error) = &*lock(&running.snapshot_error) {
                    let name = &running.database;
                    return refused(format!(
                        "the copy of database `{name}` cannot be written: {error}. `serve` tries \
                         again"
                    ));
                }
            }
            if services.groups.holds_lease() {
                let catalog = services.groups.catalog();
                let is_served = |(name, id): (&String, &u64)| {
                    !catalog.is_assigned(*id, self.id())
                        || services.forwarder.readable(name).is_some()
                };
                if catalog.ids.iter().all(is_served) {
                    return Ok(());
                }
                last_lease = Instant::now();
            } else if last_lease.elapsed() > JOIN_TIMEOUT {
                return Err(Error::NoLeader);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Starts the node of a storage, without waiting for a leader. Returns `None` if the storage is in no cluster.
    ///
    /// # Errors
    ///
    /// [`Error::Removed`], [`Error::Io`] if the port is taken or the node file is damaged, and storage errors.
    #[boxed]
    pub async fn open(storage: &Storage) -> Result<Option<Self>> {
        let Some(mut file) = NodeFile::read(storage)? else {
            return Ok(None);
        };
        if !storage.is_read_only() {
            // A killed process may have replaced the file without syncing its name.
            StorageFiles(storage).store().folder().sync("")?;
        }
        if let Err(error) = file.encrypt_key(storage) {
            tracing::warn!(%error, "the key of this node is not encrypted yet");
        }
        let node = Self::listen(storage, file)?;
        node.run(Services::start).await?;
        Ok(Some(node))
    }

    /// Binds the port. Nothing is written yet.
    fn listen(storage: &Storage, file: NodeFile) -> Result<Self> {
        #[cfg(test)]
        if bonsaidb_store::environment::simulator().is_some() {
            let services = Opaque::new(Services::new(
                storage,
                file,
                &tokio::runtime::Handle::current(),
            )?);
            return Ok(Self {
                services,
                runtime: None,
            });
        }
        let mut runtime = Builder::new_multi_thread();
        // A commit passes through a dozen short tasks, and each would wake an idle worker.
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        runtime.worker_threads(cores.div_ceil(4));
        let runtime = runtime
            .thread_name(crate::tasks::THREAD_NAME)
            .enable_all()
            .build()?;
        match Services::new(storage, file, runtime.handle()) {
            Ok(services) => Ok(Self {
                services: Opaque::new(services),
                runtime: Some(runtime),
            }),
            Err(error) => {
                runtime.shutdown_background();
                Err(error)
            }
        }
    }

    /// Runs `work` to completion on the node's runtime, even if the returned future is dropped.
    fn run<T: Send + 'static, F>(
        &self,
        work: impl FnOnce(Arc<Services>) -> F,
    ) -> BoxFuture<'static, Result<T>>
    where
        F: Future<Output = Result<T>> + Send + 'static,
    {
        let work = work(Arc::clone(&self.services)).boxed();
        let task = self.services.node.runtime.spawn(work);
        Box::pin(async { task.await? })
    }

    /// The advertised address, as `host:port`.
    pub fn address(&self) -> String {
        self.services.node.file().state.address.clone()
    }

    /// Changes the host of the advertised address.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`] if there are other nodes, or the host is unknown.
    #[boxed]
    pub async fn set_host(&self, host: &str) -> Result<()> {
        let host = host.to_owned();
        self.run(|services| async move { services.membership.set_host(host).await })
            .await
    }

    /// The id of this node.
    pub fn id(&self) -> NodeId {
        self.services.node.id
    }

    /// Whether this node believes that it leads the cluster. Two nodes may briefly both do so.
    pub fn is_leading(&self) -> bool {
        self.services
            .groups
            .admin()
            .is_ok_and(|admin| admin.group.is_leading())
    }

    /// The token of this node's leadership of the cluster, while it leads and reaches a quorum.
    #[doc(hidden)] // for background tasks
    pub fn fencing_token(&self) -> Option<FencingToken> {
        let admin = self.services.groups.admin().ok()?;
        let (epoch, term) = (admin.epoch.into(), admin.group.leading_term()?);
        (self.leader() == Some(self.id())).then_some(FencingToken { epoch, term })
    }

    /// The leader, if it is reachable. Unlike a [`Status`], this takes constant time.
    pub fn leader(&self) -> Option<NodeId> {
        let leader = self.services.groups.admin().ok()?.group.leader();
        leader.filter(|_| !self.services.leases.is_isolated())
    }

    /// Whether every database is placed on every node.
    #[doc(hidden)]
    pub fn has_full_replication(&self) -> bool {
        let databases = &self.services.groups.catalog().layout.databases;
        databases.values().all(|one| one.placement.nodes.is_none())
    }

    /// Whether this node cannot start one of its replicas, since files are lost or the disk is full.
    #[doc(hidden)]
    pub fn has_failed_database(&self) -> bool {
        !self.services.groups.failed().is_empty()
    }

    /// Polls all nodes, and returns the status of the cluster. If all are healthy, it waits up to three seconds for
    /// elections, such as the first one of a new database.
    ///
    /// # Errors
    ///
    /// [`Error::Stopped`].
    #[boxed]
    pub async fn status(&self) -> Result<Status> {
        self.run(|services| async move { Ok(services.monitor.settled_status().await) })
            .await
    }

    /// Returns the status as of the last heartbeats, which arrive twice a second. It does not wait.
    pub fn last_status(&self) -> Status {
        self.services.monitor.status()
    }

    /// Waits until a peer reports that this node was removed.
    #[boxed]
    pub async fn removed(&self) {
        while !self.services.node.mesh.is_removed() {
            sleep(POLL_INTERVAL * 4).await;
        }
    }

    /// Transfers leaderships where possible, and shuts the node down. The storage stays open, but refuses writes.
    #[boxed]
    pub async fn stop(&self) {
        let _ = self.run(Services::stop).await; // It cannot fail.
    }

    /// Whether the node has [stopped](Self::stop).
    pub fn is_stopped(&self) -> bool {
        self.services.node.is_stopped()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.services.node.set_stopped();
        for running in self.services.groups.running() {
            running.group.abandon();
        }
        self.services.node.mesh.close();
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

bonsaidb_core::internal::debug_fields!(self => Node {
    id: self.id(),
    address: self.address(),
});
