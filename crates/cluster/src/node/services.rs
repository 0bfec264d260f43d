//! The wiring of a cluster node: it constructs, starts and stops its components (*services*), such as gossip,
//! membership and request routing. Each depends only on those listed before it.
//!
//! Most constructors are derived by `Inject`: their parameters are the `Arc` fields of the service, in order.

use std::io;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use bonsaidb_core::admin::User;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::Storage;
use bonsaidb_local::internal::{Cluster, Databases, Replication, apply_remote_entry};
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::control::{
    AutomaticFailover, Failover, Gossip, Invitations, Membership, Monitor, Placer, Reconciler,
};
use crate::forwarding::Forwarder;
use crate::lease::Leases;
use crate::local_node::LocalNode;
use crate::locator::Locator;
use crate::node_file::{NodeFile, Transition};
use crate::peers::PeerTable;
use crate::protocol::{JoinRequest, JoinResponse};
use crate::pubsub::PubSub;
use crate::raft::LogSyncer;
use crate::read_index::ReadIndex;
use crate::registry::GroupRegistry;
use crate::replica_files::ReplicaFiles;
use crate::tasks::Offload;
use crate::{Error, Member, Result, group, lock};

/// The time that a new node waits to be contacted by the leader.
pub(crate) const JOIN_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct Services {
    pub node: Arc<LocalNode>,
    pub peers: Arc<PeerTable>,
    pub files: Arc<ReplicaFiles>,
    pub groups: Arc<GroupRegistry>,
    pub locator: Arc<Locator>,
    pub reads: Arc<ReadIndex>,
    pub leases: Arc<Leases>,
    pub gossip: Arc<Gossip>,
    pub monitor: Arc<Monitor>,
    pub placer: Arc<Placer>,
    pub membership: Arc<Membership>,
    pub invitations: Arc<Invitations>,
    pub failover: Arc<Failover>,
    pub automatic_failover: Arc<AutomaticFailover>,
    pub reconciler: Arc<Reconciler>,
    pub pubsub: Arc<PubSub>,
    pub forwarder: Arc<Forwarder>,
    pub tasks: Mutex<JoinSet<()>>,
}

impl Services {
    pub fn new(storage: &Storage, file: NodeFile, runtime: &Handle) -> Result<Arc<Self>> {
        let _runtime = runtime.enter();
        let (node, peers) = (LocalNode::listen(storage, file)?, Arc::default());
        let context = group::GroupContext {
            node: node.id,
            store: node.store().clone(),
            mesh: Arc::clone(&node.mesh),
            writer: LogSyncer::start()?,
            local_effects: Arc::new(apply_remote_entry),
            throttle: Arc::default(),
            leader_changes: Arc::default(),
            rounds: Arc::default(),
            timing: Arc::clone(&node.timing),
        };
        let files = ReplicaFiles::new(&node);
        let groups = GroupRegistry::new(&node, &files, &Arc::new(context));
        let locator = Locator::new(&node, &peers, &groups);
        let reads = ReadIndex::new(&node, &groups, &locator);
        let leases = Leases::new(&node, &groups, &reads);
        let gossip = Gossip::new(&node, &peers, &files, &groups);
        let monitor = Monitor::new(&node, &peers, &groups, &leases, &gossip);
        let placer = Placer::new(&node, &peers, &groups, &leases, &monitor);
        let membership = Membership::new(
            &node, &peers, &groups, &locator, &reads, &gossip, &monitor, &placer,
        );
        let invitations = Invitations::new(&node, &leases, &gossip, &membership);
        let failover = Failover::new(
            &node,
            &peers,
            &files,
            &groups,
            &reads,
            &monitor,
            &membership,
        );
        let automatic_failover =
            AutomaticFailover::new(&node, &peers, &groups, &monitor, &membership, &failover);
        let reconciler = Reconciler::new(&node, &peers, &files, &groups, &locator, &reads);
        let pubsub = PubSub::new(&node, &peers);
        let forwarder = Forwarder::new(
            &node, &peers, &groups, &locator, &reads, &leases, &placer, &pubsub,
        );
        Ok(Arc::new(Self {
            node,
            peers,
            files,
            groups,
            locator,
            reads,
            leases,
            gossip,
            monitor,
            placer,
            membership,
            invitations,
            failover,
            automatic_failover,
            reconciler,
            pubsub,
            forwarder,
            tasks: Mutex::default(),
        }))
    }

    pub async fn start(self: Arc<Self>) -> Result<()> {
        self.node.configure_mesh();
        let mut guard = self.groups.lock().await;
        Replication(&self.node.storage)
            .set_cluster(Arc::downgrade(&self.forwarder) as Weak<dyn Cluster>);
        self.files.offload(ReplicaFiles::finish_transition).await?;
        lock(&self.tasks).spawn(Arc::clone(&self).serve());
        // Before any write is admitted: a failover may have been forced while this node was down.
        self.node.mesh.wait_for_dials().await;
        self.gossip.broadcast_heartbeat().await;
        if self.node.mesh.is_removed() {
            return Err(Error::Removed);
        }
        self.failover.adopt_epoch(&mut guard).await?;
        let _ = self.groups.start_groups(&mut guard).await; // A background task retries.
        self.spawn_background_tasks();
        Ok(())
    }

    pub async fn stop(self: Arc<Self>) -> Result<()> {
        let _ = timeout(
            self.node.timing.scale(Duration::from_secs(2)),
            self.membership.transfer_leaderships(),
        )
        .await; // Otherwise there is an election.
        self.node.set_stopped();
        let mut guard = self.groups.lock().await;
        let mut tasks = std::mem::take(&mut *lock(&self.tasks));
        tasks.shutdown().await;
        let _ = self
            .groups
            .offload(GroupRegistry::write_elsewhere_file)
            .await; // Otherwise offline commands report a new database as lost.
        self.groups.stop_groups(&mut guard).await;
        self.node.mesh.close();
        Ok(())
    }

    pub async fn join(self: Arc<Self>, host: Member, secret: [u8; 16]) -> Result<()> {
        self.offload(Self::check_is_new).await?;
        let address = self.node.file().state.address.clone();
        let request = JoinRequest {
            secret,
            node: self.node.id,
            address: address.clone(),
        };
        let response = self
            .node
            .mesh
            .join(&host, &request)
            .await
            .map_err(|error| {
                if error.kind() == io::ErrorKind::Unsupported {
                    return Error::Refused(format!(
                        "cannot join the node at {}: {error}",
                        host.address
                    ));
                }
                let text = format!(
                    "the node that issued the invitation does not respond at {} (TCP): {error}. \
                     Give address and token as `cluster add` has printed them",
                    host.address
                );
                io::Error::new(error.kind(), text).into()
            })?;
        let (members, lineage) = match response {
            JoinResponse::Admitted(members, lineage) => (members, lineage),
            JoinResponse::NotInvited => return Err(Error::UsedInvitation),
            JoinResponse::AddressTaken(node) => return Err(Error::AddressTaken { address, node }),
            JoinResponse::Refused(text) => return Err(Error::Refused(text)),
        };
        self.node.update_file(|state| {
            (state.members, state.lineage) = (members, lineage);
            state.lineage.confirm();
            state.transition = Some(Transition::Join);
        })?;
        Arc::clone(&self).start().await?;
        let admin = self.groups.admin()?;
        timeout(JOIN_TIMEOUT, self.reads.confirm(&admin))
            .await
            .map_err(|_| {
                Error::Refused(format!(
                    "the leader does not reach this node at {address} (TCP): open that port and \
                     `serve`, or `cluster remove {:016x}` and join with a new folder",
                    self.node.id
                ))
            })?
    }

    /// Fails if joining would replace users or databases.
    fn check_is_new(&self) -> Result<()> {
        let users = User::all(&self.node.storage.admin())
            .count()
            .map_err(bonsaidb_local::Error::from)?;
        if users > 0 || !Databases(&self.node.storage).catalog_entries()?.is_empty() {
            return Err(Error::NotEmpty);
        }
        Ok(())
    }
}
