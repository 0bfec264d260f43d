//! The administrative operations of a [`Node`]: membership, failover and placement.

use std::sync::Arc;

use bonsaidb_core::internal::boxed;

use super::Node;
use crate::error::refused;
use crate::protocol::{Change, LayoutChange};
use crate::{Labels, Mode, NodeId, PlacementPolicy, Plan, Result, SelectNodes, Settings, Status};

impl Node {
    /// Performs a switchover: `node` becomes the leader of the cluster and of all databases that it has. No write is
    /// lost.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`](crate::Error::NoLeader), and [`Error::Refused`](crate::Error::Refused) if the node is unknown, missing or far behind.
    #[boxed]
    pub async fn promote(&self, node: NodeId) -> Result<()> {
        self.request(Change::Promote(node)).await?;
        self.wait_converged().await
    }

    /// Removes a node permanently, and waits for completion. Its replicas move to other nodes first.
    ///
    /// # Errors
    ///
    /// Those of [`begin_removal`](Self::begin_removal) and [`wait_converged`](Self::wait_converged).
    #[boxed]
    pub async fn remove(&self, node: NodeId) -> Result<()> {
        self.begin_removal(node).await?;
        self.wait_converged().await
    }

    /// Starts to [remove](Self::remove) a node, without waiting.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`](crate::Error::NoLeader), and [`Error::Refused`](crate::Error::Refused) if the node is unknown or leads, if the others would have no quorum, or if they cannot
    /// take its replicas.
    #[boxed]
    pub async fn begin_removal(&self, node: NodeId) -> Result<()> {
        if node == self.id() {
            return refused("a node cannot remove itself: run this on another one");
        }
        self.request(Change::Remove(node)).await
    }

    /// Cancels the [removal](Self::begin_removal) of a node. Replicas that have moved do not return.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`](crate::Error::NoLeader), and [`Error::Refused`](crate::Error::Refused) if the node is
    /// already removed.
    #[boxed]
    pub async fn cancel_removal(&self, node: NodeId) -> Result<()> {
        self.change_layout(LayoutChange::Leaving(node, false)).await
    }

    /// Waits until no [step](Status::steps) is under way.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`](crate::Error::Refused) if none has made progress for 30 seconds. The cluster keeps trying.
    #[boxed]
    pub async fn wait_converged(&self) -> Result<()> {
        self.run(|services| async move { services.monitor.wait_converged().await })
            .await
    }

    /// Changes the mode of all databases without [their own](crate::PlacementPolicy::mode), while writes continue. By
    /// default, a cluster forms a quorum when its third node joins.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`](crate::Error::NoLeader), and [`Error::Refused`](crate::Error::Refused) if a quorum lacks nodes.
    #[boxed]
    pub async fn set_mode(&self, mode: Mode) -> Result<()> {
        self.request(Change::Mode(mode)).await?;
        self.wait_converged().await
    }

    /// Checks that a [forced failover](Self::force_failover) is possible, and returns the last known position of each
    /// node.
    ///
    /// # Errors
    ///
    /// Those of [`force_failover`](Self::force_failover).
    #[boxed]
    pub async fn check_failover(&self) -> Result<Status> {
        self.run(|services| async move { services.failover.check_failover().await })
            .await
    }

    /// Makes this node the leader after the loss of the leader or the quorum. The cluster loses the acknowledged writes
    /// that this node lacks. A node that returns with such writes quarantines them in its folder `_lost`, and becomes a
    /// replica.
    ///
    /// A database with its own nodes or leader is unaffected while it has a quorum. Otherwise it continues from its
    /// [newest replica](Status::newest_of). If the cluster has a leader, only such databases fail over.
    ///
    /// The new leader assigns no id that another leader has assigned or will assign, so ids jump. That needs a primary
    /// key that is generated, like a UUID, or that counts like `usize` or an integer of 32 to 128 bits. Other
    /// collections then refuse documents without an id.
    ///
    /// # Errors
    ///
    /// [`Error::LeaderReachable`](crate::Error::LeaderReachable), [`Error::Refused`](crate::Error::Refused) if this node has no data yet, and storage errors.
    #[boxed]
    pub async fn force_failover(&self) -> Result<()> {
        self.run(|services| async move { services.failover.force_failover().await })
            .await
    }

    /// Sets the placement policy of a database with all its shards, or of one shard.
    ///
    /// Like all placement changes, it returns once the decision is durable. The moves follow, and survive crashes;
    /// [`wait_converged`](Self::wait_converged) waits for them.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`](crate::Error::NoLeader), and [`Error::Refused`](crate::Error::Refused) if there is no such database, or the nodes cannot meet the policy.
    #[boxed]
    pub async fn place(&self, database: &str, policy: PlacementPolicy) -> Result<()> {
        self.change_layout(LayoutChange::Policy(database.to_owned(), policy))
            .await
    }

    /// Replaces the labels of a node.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`](crate::Error::NoLeader), and [`Error::Refused`](crate::Error::Refused) if the node is unknown, or if a database would go down to fewer than three replicas.
    #[boxed]
    pub async fn set_labels(&self, node: NodeId, labels: Labels) -> Result<()> {
        self.change_layout(LayoutChange::Labels(node, labels)).await
    }

    /// Replaces the [settings](Status::settings) of the cluster.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`](crate::Error::NoLeader), and [`Error::Refused`](crate::Error::Refused) for a value out of range.
    #[boxed]
    pub async fn configure(&self, settings: Settings) -> Result<()> {
        self.change_layout(LayoutChange::Settings(settings)).await
    }

    /// Returns the moves that would balance bytes and leaderships. Nothing is changed.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`](crate::Error::NoLeader).
    #[boxed]
    pub async fn plan_balance(&self) -> Result<Plan> {
        self.run(|services| async move { services.placer.plan_balance().await })
            .await
    }

    /// Begins the moves of a plan.
    ///
    /// # Errors
    ///
    /// [`Error::NoLeader`](crate::Error::NoLeader), and [`Error::Refused`](crate::Error::Refused) if the plan is out of date.
    #[boxed]
    pub async fn apply(&self, plan: Plan) -> Result<()> {
        self.change_layout(LayoutChange::Apply(plan)).await
    }

    /// Sets the selector for databases that are created through this node. It is not persisted.
    #[doc(hidden)]
    pub fn set_selector(&self, selector: Arc<dyn SelectNodes>) {
        self.services.placer.set_selector(selector);
    }

    async fn change_layout(&self, change: LayoutChange) -> Result<()> {
        self.request(Change::Layout(change)).await
    }

    async fn request(&self, change: Change) -> Result<()> {
        self.run(|services| async move { services.membership.request(&change).await })
            .await
    }
}
