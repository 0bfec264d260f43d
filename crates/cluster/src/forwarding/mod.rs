//! The node's side of request routing: it decides whether the local replica may serve a read, waits for it to catch up,
//! and forwards requests to other nodes.
//!
//! It implements [`Peers`]. A request stays in the task of its caller, who may have no runtime: all timers and sockets
//! belong to the node's. Waits are `unconstrained`, since a blocking caller inside a task never gets a new cooperative budget.

mod backup;
mod cluster_hooks;
mod remote;
mod steps;
mod storage;

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::ReadLevel;
use bonsaidb_core::internal::request::{RequestContext, Response};
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_local::internal::{Cluster, Databases};
use bonsaidb_wire::{KnownTypes, TypesHeader};
use tokio::sync::Semaphore;
use tokio::task::unconstrained;
use tokio::time::{Instant, timeout};

use self::remote::RemotePages;
use crate::admission::Admission;
use crate::catalog::ADMIN_GROUP;
use crate::control::Placer;
use crate::lease::Leases;
use crate::local_node::LocalNode;
use crate::locator::Locator;
use crate::outbox::PubSubMessage;
use crate::peers::PeerTable;
use crate::protocol::PeerRequest;
use crate::pubsub::PubSub;
use crate::read_index::ReadIndex;
use crate::registry::{GroupRegistry, RunningGroup};
use crate::route::{ForwardedRead, LEADER_TIMEOUT, LeaderRequest, Peers, ReadOutput, Tokens};
use crate::tasks::RETRY_INTERVAL;
use crate::{Error, Result};

/// The most forwarded reads that run at once. Each may occupy one of the 512 blocking threads.
const FORWARDED_READS_MAX: usize = 128;
/// The timeout of a read's optional request to the leader.
const SEED_TIMEOUT: Duration = Duration::from_secs(1);

/// Decides whether this node serves a request, and forwards it otherwise.
#[derive(bonsaidb_core::internal::Inject)]
pub(crate) struct Forwarder {
    node: Arc<LocalNode>,
    peers: Arc<PeerTable>,
    groups: Arc<GroupRegistry>,
    locator: Arc<Locator>,
    reads: Arc<ReadIndex>,
    leases: Arc<Leases>,
    placer: Arc<Placer>,
    pubsub: Arc<PubSub>,
    this: Weak<Self>,
    tokens: Tokens,
    /// The types of other nodes, and of their clients.
    #[init(KnownTypes::new(8))]
    types: KnownTypes,
    admission: Admission,
    backup_snapshots: backup::OpenSnapshots,
    #[init(Semaphore::new(FORWARDED_READS_MAX))]
    forwarded_reads: Semaphore,
}

impl Forwarder {
    /// Whether the local replica serves reads. Otherwise they are forwarded.
    fn serves_reads(&self, running: &RunningGroup) -> bool {
        let is_caught_up = !running.is_catching_up() || self.leases.is_isolated();
        running.id == ADMIN_GROUP
            || running.group.is_elected() && !running.group.is_terminated()
            || is_caught_up
                && self.groups.catalog().is_assigned(running.id, self.node.id)
                && running.is_initialized()
    }

    /// The local replica of a database, if it serves reads.
    pub fn readable(&self, database: &str) -> Option<Arc<RunningGroup>> {
        let running = self.groups.named(database)?;
        self.serves_reads(&running).then_some(running)
    }

    /// Whether a read can proceed without contacting the leader.
    fn may_read(&self, running: &RunningGroup, context: &RequestContext) -> bool {
        let (group, confirmed_at) = (&running.group, running.barrier.confirmed_at());
        if group.is_sole_voter() && !group.is_terminated() {
            // No other node can lead. But after a start, this one has not applied all that it has acknowledged.
            // And a learner may apply an entry before this node does.
            return group.is_leading()
                && (context.level != Some(ReadLevel::Current) || group.has_applied_all());
        }
        match context.level.unwrap_or_else(|| running.level()) {
            ReadLevel::OwnWrites => {
                let mut needed = self.groups.routes.get(running.id).written();
                if context.bookmark.epoch == running.epoch.into() {
                    needed = needed.max(context.bookmark.index);
                }
                // Only the leader knows the writes that went through this node before its restart.
                let has_no_voter = || group.voters().iter().all(|node| self.peers.is_down(*node));
                (confirmed_at.is_some() || self.leases.is_isolated() || has_no_voter())
                    && running.is_initialized()
                    && group.applied().is_ok_and(|applied| applied >= needed)
            }
            ReadLevel::Within(Duration::MAX) => running.is_initialized(),
            ReadLevel::Within(time) => {
                confirmed_at.is_some_and(|confirmed_at| confirmed_at.elapsed() <= time)
            }
            _ => false,
        }
    }

    /// Runs `work` on the runtime of the node.
    async fn on_runtime<T: Send + 'static, F>(&self, work: impl FnOnce(Arc<Self>) -> F) -> Result<T>
    where
        F: Future<Output = Result<T>> + Send + 'static,
    {
        let this = self.this.upgrade().filter(|_| !self.node.is_stopped());
        let work = work(this.ok_or(Error::Stopped)?);
        unconstrained(self.node.runtime.spawn(work))
            .await
            .map_err(|_| Error::Stopped)?
    }

    /// Waits for a read barrier. Returns false on timeout, or once the read of `context` no longer needs it.
    async fn confirm_until(
        &self,
        running: Arc<RunningGroup>,
        context: Option<RequestContext>,
        deadline: Instant,
    ) -> bool {
        let is_needless =
            |context| !self.serves_reads(&running) || self.may_read(&running, &context);
        let should_abort = || {
            self.node.is_stopped() || Instant::now() >= deadline || context.is_some_and(is_needless)
        };
        let confirmed = self
            .node
            .ticker
            .abort_if(should_abort, self.reads.confirm(&running));
        confirmed.await.is_ok()
    }

    /// Initializes the read-your-writes index from the leader, to cover writes through this node before its restart.
    /// Without a leader the read proceeds, and the next one retries.
    async fn seed_route(&self, id: u64, database: &str) {
        let route = self.groups.routes.get(id);
        if route.is_seeded.load(Ordering::Acquire) {
            return;
        }
        for leader in self.peers.leaders_of(database) {
            let response = self.on_runtime(|this| async move {
                let request = PeerRequest::ReadIndex {
                    group: this.groups.channel(id),
                    from: this.node.id,
                    term: None,
                };
                let response = this.node.call::<(u64, Timestamp)>(leader, &request);
                timeout(this.node.timing.scale(SEED_TIMEOUT), response).await?
            });
            if let Ok((index, _)) = response.await {
                route.advance(index);
                route.is_seeded.store(true, Ordering::Release);
                return;
            }
        }
    }

    /// Sleeps before a retry, or fails after the deadline.
    async fn pause(&self, database: &str, deadline: Instant) -> Result<(), core::Error> {
        if self.node.is_stopped() || Instant::now() >= deadline {
            return Err(self.unavailable(database));
        }
        self.sleep(RETRY_INTERVAL).await
    }

    fn unavailable(&self, database: &str) -> core::Error {
        let has_failed = self
            .groups
            .named(database)
            .is_some_and(|running| running.group.is_terminated());
        core::Error::unavailable(if self.node.is_stopped() {
            Error::Stopped.to_string()
        } else if has_failed || self.groups.failed().contains(database) {
            format!("this node cannot write database `{database}`: see its log and its disk")
        } else if self.groups.holds_lease() {
            format!(
                "database `{database}` has no leader, or this node is far behind: see `cluster \
                 status`"
            )
        } else {
            Error::NoLeader.to_string()
        })
    }

    fn is_deleted(&self, database: &str) -> bool {
        database != ADMIN_DATABASE_NAME
            && self.groups.holds_lease()
            && matches!(Databases(&self.node.storage).contains(database), Ok(false))
    }

    fn is_initialized(&self, database: &str) -> bool {
        self.groups
            .named(database)
            .is_some_and(|running| running.is_initialized() && !running.is_catching_up())
    }
}

#[async_trait]
impl Peers for Forwarder {
    async fn acquire_lease(&self, level: Option<ReadLevel>) -> Result<(), core::Error> {
        let deadline = self.leases.cap_deadline(self.deadline());
        while !self.groups.holds_lease() {
            if let Ok(admin) = self.groups.admin() {
                let is_done = if level.unwrap_or_else(|| admin.level()) == ReadLevel::Current {
                    self.confirm_until(admin, None, deadline).await
                } else {
                    // The renewal in the background succeeds or fails soon.
                    self.leases.is_isolated() && admin.is_initialized()
                };
                if is_done {
                    break;
                }
            }
            self.pause(ADMIN_DATABASE_NAME, deadline).await?;
        }
        Ok(())
    }

    async fn await_admin_applied(&self) -> Result<(), core::Error> {
        let applied =
            self.on_runtime(|this| async move { this.leases.await_admin_applied().await });
        applied.await.map_err(core::Error::unavailable)
    }

    fn is_provisional(&self) -> bool {
        self.node.is_provisional()
    }

    async fn confirm_epoch(&self) -> Result<(), core::Error> {
        let confirmed = self.on_runtime(|this| async move { this.node.confirm_epoch().await });
        confirmed.await.map_err(core::Error::unavailable)
    }

    async fn catch_up(
        &self,
        database: &str,
        context: &RequestContext,
        deadline: Instant,
    ) -> Result<bool, core::Error> {
        let deadline = self.leases.cap_deadline(deadline);
        loop {
            if let Some(running) = self.readable(database) {
                self.groups.routes.get(running.id).record_read(self.node.id);
                if self.may_read(&running, context)
                    || self.confirm_until(running, Some(*context), deadline).await
                {
                    return Ok(true);
                }
            } else if let Some(&id) = self.groups.catalog().ids.get(database) {
                if matches!(context.level, None | Some(ReadLevel::OwnWrites)) {
                    self.seed_route(id, database).await;
                }
                return Ok(false);
            } else if self.is_deleted(database) {
                return Err(core::Error::DatabaseNotFound(database.to_owned()));
            }
            self.pause(database, deadline).await?;
        }
    }

    async fn forward(
        &self,
        database: &str,
        request: &LeaderRequest,
        types: TypesHeader,
    ) -> Result<Option<Response>, core::Error> {
        let catalog = self.groups.catalog();
        // Until the catalog is applied, the handle may belong to a deleted database of this name.
        let is_current =
            database == ADMIN_DATABASE_NAME || catalog.is_applied.load(Ordering::Acquire);
        let group = catalog
            .id(database)
            .filter(|_| is_current && !self.node.is_stopped());
        let response = async {
            let group = group.ok_or(Error::NoLeader)?;
            let request = PeerRequest::Forward {
                group: self.groups.channel(group),
                request: request.clone(),
                types,
            };
            let route = self.groups.routes.get(group);
            let (result, index) = self.locator.call_leader(group, &request).await?;
            route.advance(index);
            Ok::<_, Error>(result)
        };
        unconstrained(response)
            .await
            .unwrap_or_else(|_| Err(self.unavailable(database)))
    }

    async fn forward_read(
        &self,
        database: &str,
        mut read: ForwardedRead,
    ) -> Result<Option<ReadOutput>, core::Error> {
        read.context.bookmark = read.context.bookmark.max(self.bookmark(database));
        let id = self.groups.catalog().id(database);
        let begun =
            unconstrained(self.begin_read(id.ok_or_else(|| self.unavailable(database))?, read));
        let (mut output, call) = begun.await.map_err(|_| self.unavailable(database))?;
        if let Ok(Some(ReadOutput::Pages(pages))) = &mut output {
            *pages = Some(Box::new(RemotePages(Some(call))));
        }
        output
    }

    fn deadline(&self) -> Instant {
        Instant::now() + self.node.timing.scale(LEADER_TIMEOUT)
    }

    async fn sleep(&self, time: Duration) -> Result<(), core::Error> {
        let slept = self.on_runtime(|_| async move {
            tokio::time::sleep(time).await;
            Ok(())
        });
        slept.await.map_err(core::Error::unavailable)
    }

    fn watch(&self, database: &str) {
        // Even if the local replica serves reads by now: this poll subscribes elsewhere, so no local commit wakes it.
        if let Some((this, id)) = self.this.upgrade().zip(self.groups.catalog().id(database)) {
            this.watch_remote(id, database.to_owned());
        }
    }

    fn replica_switches(&self, database: &str) -> u64 {
        let id = self.groups.catalog().id(database);
        id.map_or(0, |id| self.groups.routes.get(id).replica_switches())
    }

    fn types_version(&self, database: &str) -> Option<u64> {
        let running = self.groups.named(database);
        running.map_or(Some(0), |running| running.group.types_version())
    }

    fn publish(&self, message: PubSubMessage) {
        self.pubsub.broadcast(message);
    }

    fn now(&self) -> Timestamp {
        self.reads.leader_time()
    }

    fn admission(&self) -> &Admission {
        &self.admission
    }

    fn tokens(&self) -> &Tokens {
        &self.tokens
    }
}
