//! The routing of reads in a cluster: to this node's replica once it is fresh enough for the requested consistency
//! level, and otherwise to another node.

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::arc_bytes::OwnedBytes;
use bonsaidb_core::connection::{HasSession, ReadLevel};
use bonsaidb_core::internal::request::{AsyncService, Request, RequestContext, Response};
use bonsaidb_core::{Error, Result};
use bonsaidb_engine::tables::ABSENT;
use bonsaidb_local::internal::LocalService;
use bonsaidb_local::{Database, DatabaseNonBlocking};
use tokio::time::Instant;

use super::backoff::Backoff;
use super::leader;
use super::peers::{
    ForwardedRead, LeaderRequest, Peers, ReadBody, ReadOutput, ReplicaRead, with_types,
};
use super::transaction::get_on_leader;
use crate::worker::{keep_worker, without_worker};

/// One routed read. The caller has acquired the lease.
pub(crate) struct Reader<'a> {
    pub peers: &'a dyn Peers,
    pub local: &'a LocalService,
    pub context: RequestContext,
}

impl<'a> Reader<'a> {
    pub fn new(peers: &'a dyn Peers, local: &'a LocalService) -> Self {
        Self {
            peers,
            local,
            context: local.context(),
        }
    }

    /// Makes the read linearizable.
    pub fn current(self) -> Self {
        let context = RequestContext::at(ReadLevel::Current);
        Self { context, ..self }
    }

    /// Reads on any node that has the database.
    pub async fn read(&self, read: ReplicaRead) -> Result<ReadOutput> {
        let (name, until, mut backoff) = (self.local.name(), self.peers.deadline(), Backoff::new());
        loop {
            if let Some((_, output)) = self.read_local(&read).await? {
                return Ok(output);
            }
            // A long poll has registered before its attempt, and no local commit will wake it.
            if matches!(read, ReplicaRead::Request(Request::Change(_)))
                && !self.local.access().engine.waiters.is_empty()
            {
                self.peers.watch(name);
            }
            leader::current_replica(self.local).await?;
            let forwarded = |types| ForwardedRead {
                types,
                read: self.body_of(&read),
                context: self.context,
                is_limited: self.local.session().is_some(),
                actor: self.local.actor_for_peer(),
            };
            // The workers bound the memory of the responses that arrive.
            let kept = keep_worker();
            match with_types(self.local, |types| {
                self.peers.forward_read(name, forwarded(types))
            })
            .await
            {
                Err(error) if error.is_unavailable() && Instant::now() < until => {}
                output => return output,
            }
            drop(kept);
            without_worker(self.peers.sleep(backoff.advance())).await?;
            without_worker(self.peers.acquire_lease(self.context.level)).await?;
        }
    }

    fn body_of(&self, read: &ReplicaRead) -> ReadBody {
        match (self.local.encoded_request().cloned().map(OwnedBytes), read) {
            (Some(encoded), ReplicaRead::Request(_)) => ReadBody::Relayed(encoded, None),
            (Some(encoded), ReplicaRead::Scan(_, bytes)) => {
                ReadBody::Relayed(encoded, Some(*bytes))
            }
            _ => ReadBody::Built(Box::new(read.clone())),
        }
    }

    /// Reads this node's replica, and returns it with the output. Returns `None` if the node has none that can serve the session.
    pub async fn read_local(
        &self,
        read: &ReplicaRead,
    ) -> Result<Option<(LocalService, ReadOutput)>> {
        let (name, mut until, mut context) =
            (self.local.name(), self.peers.deadline(), self.context);
        let mut prepared = None;
        loop {
            let before = self.local.access().engine.newest();
            if before.lacks_rule_indexes()
                && self
                    .local
                    .actor_for_peer()
                    .is_some_and(|actor| !actor.is_operator)
            {
                return Ok(None);
            }
            // The lease covers `_admin`, unless a level is given.
            if (name != ADMIN_DATABASE_NAME || context.level.is_some())
                && !without_worker(self.peers.catch_up(name, &context, until)).await?
            {
                return Ok(None);
            }
            let _kept = keep_worker();
            let replica = self.local.current().await?;
            let engine = replica.access().engine;
            if before.store.is_replaced() && !engine.store.is_replaced() {
                continue; // The database may have moved away meanwhile.
            }
            let output = if engine.transaction_log.table == ABSENT {
                Err(no_replica(name))
            } else {
                self.execute_checked(&replica, read).await
            };
            match output {
                Err(_) if engine.is_outdated() && Instant::now() < until => {}
                // A page token may come from a replica that is ahead of this one.
                Err(Error::Expired(_)) if context.level != Some(ReadLevel::Current) => {
                    context = RequestContext::at(ReadLevel::Current);
                }
                Err(error) if error.is_unavailable() => {
                    if let Some(prepared) = prepared {
                        return Result::and(prepared, Err(error));
                    }
                    let prepare = leader::send(self.peers, self.local, LeaderRequest::Prepare);
                    prepared = Some(Box::pin(prepare).await);
                    (until, context) = (
                        self.peers.deadline(),
                        RequestContext::at(ReadLevel::Current),
                    );
                }
                output => return Ok(Some((replica, output?))),
            }
        }
    }

    /// Executes a read while the recorded types stay the same. The engine checks a request against them before it takes the snapshot
    /// that it reads, and the leader's entries keep arriving.
    async fn execute_checked(
        &self,
        replica: &LocalService,
        read: &ReplicaRead,
    ) -> Result<ReadOutput> {
        let (name, mut until, mut backoff) = (self.local.name(), None, Backoff::new());
        loop {
            if let Some(version) = self.peers.types_version(name) {
                if !replica.access().engine.are_types_checked(version) {
                    let check = move |one: &Database| one.access().engine.check_types(version);
                    Box::pin(replica.run(check)).await?;
                }
                let output = self.execute(replica, read.clone()).await;
                if self.peers.types_version(name) == Some(version) {
                    return output;
                }
            }
            if Instant::now() >= *until.get_or_insert_with(|| self.peers.deadline()) {
                let text = format!("the types of database `{name}` keep changing");
                return Err(Error::unavailable(text));
            }
            self.peers.sleep(backoff.advance()).await?;
        }
    }

    async fn execute(&self, replica: &LocalService, read: ReplicaRead) -> Result<ReadOutput> {
        Ok(match read {
            ReplicaRead::Request(Request::GetKey(namespace, key)) => {
                let now = self.peers.now(); // Entries expire by the leader's clock.

                let read = move |replica: &Database| {
                    let kv = &replica.access().engine.key_value;
                    Ok::<_, Error>(match kv.committed(namespace.as_deref(), &key)? {
                        // Only the leader may decide that an entry has expired, which takes a write.
                        Some(entry) if entry.expires_soon(now) => {
                            ReadOutput::NeedsLeader(get_on_leader(namespace, key))
                        }
                        entry => {
                            ReadOutput::Response(Response::Value(entry.map(|entry| entry.value)))
                        }
                    })
                };
                // Entries from before the database was replicated. The read would block for them.
                replica.access().engine.key_value.flush_async().await?;
                replica.run_short(read).await?
            }
            ReplicaRead::Request(Request::ListKeys(range)) => {
                let now = self.peers.now();
                let keys = replica
                    .run(move |replica| replica.access().engine.key_value.list_at(&range, now));
                ReadOutput::Response(keys.await?.into())
            }
            ReplicaRead::Request(request) => ReadOutput::Response(replica.call(request).await?),
            ReplicaRead::Scan(selection, page_bytes) => {
                ReadOutput::Pages(Some(replica.scan(selection, page_bytes).await?))
            }
            ReplicaRead::Deletions(query) => {
                let deletions = replica.run(move |replica| replica.access().deletions(&query));
                ReadOutput::NeedsLeader(deletions.await?.into())
            }
        })
    }
}

/// Runs a read of the storage itself on this node's replica, without waiting. An administrative request keeps its handle
/// of `_admin` for several steps, between which a snapshot or a failover may replace the replica.
pub(super) async fn read_internal<T, F: Future<Output = Result<T>>>(
    local: &LocalService,
    read: impl Fn(LocalService) -> F,
) -> Result<T> {
    let is_replaced = |replica: &LocalService| replica.access().engine.store.is_replaced();
    let result = read(local.clone()).await;
    if result.is_ok() || local.name() != ADMIN_DATABASE_NAME || !is_replaced(local) {
        return result;
    }
    let replica = local.current().await?;
    let result = read(replica.clone()).await;
    if replica.access().engine.transaction_log.table == ABSENT || is_replaced(&replica) {
        return Err(no_replica(ADMIN_DATABASE_NAME));
    }
    result
}

fn no_replica(name: &str) -> Error {
    Error::unavailable(format!("this node has no replica of database `{name}` yet"))
}
