//! A node: the databases of a storage, replicated.
//!
//! It has a runtime of its own. So a busy program does not delay heartbeats, and any thread may wait for another node.

mod admin;
mod background;
mod dispatch;
mod services;

use std::fmt;
use std::sync::Arc;
use std::time::Instant;

use bonsaidb_core::boxed;
use bonsaidb_core::opaque::Opaque;
use bonsaidb_local::{Storage, StorageNonBlocking};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::runtime::{Builder, Runtime};
use tokio::time::sleep;

use self::services::{JOIN_TIMEOUT, Services};
use crate::node_file::NodeFile;
use crate::tasks::POLL_INTERVAL;
use crate::{Error, Invitation, Member, NodeId, Status, lock};

/// A node of a cluster, which replicates all databases of a storage. Dropping it is a crash to the others; [`stop`](Self::stop) is not.
pub struct Node {
    services: Opaque<Arc<Services>>,
    runtime: Option<Runtime>,
}

impl Node {
    /// Makes a cluster of a storage that is in use. Others reach this node at `address`, a host and a port; it listens at that port of every
    /// address.
    ///
    /// # Errors
    ///
    /// [`Error::IsMember`], [`Error::Io`] if the host is unknown or the port is taken, and those of writing.
    #[boxed]
    pub async fn bootstrap(storage: &Storage, address: &str) -> Result<Self, Error> {
        let mut file = NodeFile::new(storage, address).await?;
        let id = file.identity.node_id();
        file.state.lineage = file.state.lineage.next(id);
        file.state.members.list.insert(id, file.member());
        let node = Self::listen(storage, file)?;
        node.services.node.file().write(storage.path())?;
        node.run(Services::start).await?;
        // The storage needs its node from here on, also if one database cannot be replicated.
        if let Err(error) = node
            .run(|services| async move { services.monitor.wait_converged().await })
            .await
        {
            tracing::warn!(%error, "the cluster is founded");
        }
        Ok(node)
    }

    /// Invites a node, which [joins](Self::join) within an hour, while this one runs.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] without random numbers.
    pub fn invite(&self) -> Result<Invitation, Error> {
        self.services.invitations.invite()
    }

    /// Joins the cluster of the node at `address` with a new storage. Others reach this node at `own_address`. Returns when the users and the
    /// list of databases are here; what is in the databases follows. After a crash from there on, [`open`](Self::open) goes on.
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
    ) -> Result<Self, Error> {
        let node = Self::listen(storage, NodeFile::new(storage, own_address).await?)?;
        let host = Member {
            address: address.to_owned(),
            certificate: invitation.certificate,
        };
        if let Err(error) = node
            .run(|services| services.join(host, invitation.secret))
            .await
        {
            node.stop().await; // The port is free for the next attempt.
            return Err(error);
        }
        Ok(node)
    }

    /// Waits until this node has a copy of every database that it is to have.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`] if no leader is reached for long, [`Error::Refused`] if a database cannot be written.
    #[boxed]
    pub async fn wait_for_data(&self) -> Result<(), Error> {
        let (services, mut heard) = (&self.services, Instant::now());
        loop {
            if let Some(name) = services.groups.failed().first() {
                return Err(Error::Refused(format!(
                    "this node cannot write database `{name}`"
                )));
            }
            for running in services.groups.running() {
                if let Some(error) = &*lock(&running.snapshot_error) {
                    let name = &running.database;
                    return Err(Error::Refused(format!(
                        "the copy of database `{name}` cannot be written: {error}. `serve` tries again"
                    )));
                }
            }
            if services.groups.holds_lease() {
                let catalog = services.groups.catalog();
                let mut wanted = catalog
                    .ids
                    .values()
                    .filter(|id| catalog.is_assigned(**id, services.node.id));
                if wanted.all(|id| {
                    services
                        .groups
                        .group(*id)
                        .is_ok_and(|running| services.router.serves_reads(&running))
                }) {
                    return Ok(());
                }
                heard = Instant::now();
            } else if heard.elapsed() > JOIN_TIMEOUT {
                return Err(Error::NoLeader);
            }
            sleep(POLL_INTERVAL).await;
        }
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
        node.run(Services::start).await?;
        Ok(Some(node))
    }

    /// Takes the port. Nothing is written yet.
    fn listen(storage: &Storage, file: NodeFile) -> Result<Self, Error> {
        let mut runtime = Builder::new_multi_thread();
        let runtime = runtime.thread_name("bonsaidb-node").enable_all().build()?;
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

    /// Has the runtime of the node do something, to its end.
    fn run<T: Send + 'static, F>(
        &self,
        work: impl FnOnce(Arc<Services>) -> F,
    ) -> BoxFuture<'static, Result<T, Error>>
    where
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        let task = self
            .services
            .node
            .runtime
            .spawn(work(Arc::clone(&self.services)).boxed());
        Box::pin(async { task.await? })
    }

    /// Where others reach this node.
    pub fn address(&self) -> String {
        self.services.node.file().state.address.clone()
    }

    /// Changes the host of that address. The port stays.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`] if there are other nodes, or the host is unknown.
    #[boxed]
    pub async fn set_host(&self, host: &str) -> Result<(), Error> {
        let host = host.to_owned();
        self.run(|services| async move { services.membership.set_host(host).await })
            .await
    }

    /// The id of this node.
    pub fn id(&self) -> NodeId {
        self.services.node.id
    }

    /// Whether this node leads, as far as it knows. For work that one node is to do, and that two may do for a moment.
    pub fn is_leading(&self) -> bool {
        self.services
            .groups
            .admin()
            .is_ok_and(|admin| admin.group.is_leading())
    }

    /// The node that leads, if this one reaches it. Unlike a [`Status`], it costs the same with any number of databases.
    pub fn leader(&self) -> Option<NodeId> {
        let leader = self.services.groups.admin().ok()?.group.leader();
        leader.filter(|_| !self.services.leases.is_isolated())
    }

    /// Whether every database is to be on every node.
    pub fn has_full_replication(&self) -> bool {
        self.services
            .groups
            .catalog()
            .layout
            .databases
            .values()
            .all(|one| one.placement.nodes.is_none())
    }

    /// Whether this node cannot start one of its replicas, since files are lost or the disk is full.
    pub fn has_failed_database(&self) -> bool {
        !self.services.groups.failed().is_empty()
    }

    /// Asks all nodes how they are.
    ///
    /// # Errors
    ///
    /// [`Error::Stopped`].
    #[boxed]
    pub async fn status(&self) -> Result<Status, Error> {
        self.run(|services| async move { Ok(services.monitor.refresh_status().await) })
            .await
    }

    /// Returns what the nodes have last said, which they do twice a second. It does not wait.
    pub fn last_status(&self) -> Status {
        self.services.monitor.status()
    }

    /// Waits until another node says that this one was removed.
    #[boxed]
    pub async fn removed(&self) {
        while !self.services.node.mesh.is_removed() {
            sleep(POLL_INTERVAL * 4).await;
        }
    }

    /// Hands over the lead if another voter can take it, and stops taking part. The storage stays open, and takes no writes.
    #[boxed]
    pub async fn stop(&self) {
        let _ = self.run(Services::stop).await; // It cannot fail.
    }

    /// Returns whether it has [stopped](Self::stop) taking part.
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

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node")
            .field("id", &self.id())
            .field("address", &self.address())
            .finish_non_exhaustive()
    }
}
