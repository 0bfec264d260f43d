//! The delivery of a request to the leader of a database, and its execution there.
//!
//! Invariants:
//! 1. The tables are those of the leader's schema before it plans a write.
//! 2. A refusal is a read, and so is the end of a closure transaction without writes. It is returned only when
//!    a quorum has confirmed that no other node has written meanwhile.
//! 3. The refusal of a retried write is recorded under its token, so that a delayed earlier attempt is refused as well.
//!    The exception is a throttled HTTP request, whose client is told to repeat it.
//! 4. A change of `_admin` is acknowledged when no node can check permissions without it.

use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::ReadLevel;
use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::request::migration::MigrationStep;
use bonsaidb_core::internal::request::write::Applied;
use bonsaidb_core::internal::request::{RequestContext, Response};
use bonsaidb_engine::Error;
use bonsaidb_engine::sync::WaitPolicy;
use bonsaidb_engine::write::{PendingWrite, Submission};
use bonsaidb_local::internal::LocalService;
use bonsaidb_local::{Database, DatabaseNonBlocking};
use tokio::time::Instant;

use super::backoff::Backoff;
use super::peers::{LeaderRequest, Peers, with_types};
use super::transaction::{RoutedRead, RoutedWrite};

/// Executes a request on the current leader, local or remote, and retries across elections.
pub(super) async fn send(
    peers: &dyn Peers,
    local: &LocalService,
    mut request: LeaderRequest,
) -> core::Result<Response> {
    let (mut until, mut backoff) = (None, Backoff::new());
    loop {
        let replica = current_replica(local).await?;
        let result = if replica.access().engine.store.takes_writes() {
            execute_as_leader(peers, &replica, &request).await
        } else {
            with_types(local, |types| peers.forward(local.name(), &request, types))
                .await
                .map_err(attribute_to_leader)
        };
        match result {
            Err(error)
                if error.is_unavailable()
                    && Instant::now() < *until.get_or_insert_with(|| peers.deadline()) => {}
            result => return result,
        }
        if let LeaderRequest::Write(_, is_retry) = &mut request {
            *is_retry = true;
        }
        peers.sleep(backoff.advance()).await?;
    }
}

/// Adds to an error about a document's type that the type is the leader's. The caller would take it for this node's.
fn attribute_to_leader(mut error: core::Error) -> core::Error {
    let is_serialization = error.is_serialization();
    let message = match &mut error {
        core::Error::InvalidJson { message, .. } | core::Error::UnknownField(message) => message,
        core::Error::InvalidDocument { reason, .. } => reason,
        core::Error::NewerDocument(newer) => match &mut newer.reason {
            Some(reason) => reason,
            None => return error,
        },
        core::Error::Other { error, .. } if is_serialization => error,
        _ => return error,
    };
    message.push_str(
        " (reported by the leader, whose program runs all writes: if it is older than this \
         node's, update it)",
    );
    error
}

/// Returns the current replica. Fails if the database was deleted: its handles must not reach a later one of its name.
pub(super) async fn current_replica(local: &LocalService) -> Result<LocalService, Error> {
    let replica = local.current().await?;
    let engine = replica.access().engine;
    match engine.store.snapshot_if_open() {
        Err(deleted) if !engine.is_outdated() => Err(deleted.into()),
        _ => Ok(replica),
    }
}

/// Executes a request on this node. It is [unavailable](core::Error::is_unavailable) if the node does not lead.
pub(crate) async fn execute_as_leader(
    peers: &dyn Peers,
    local: &LocalService,
    request: &LeaderRequest,
) -> core::Result<Response> {
    let replica = prepared(local).await.map_err(retryable)?;
    let (write, is_retry) = match request {
        LeaderRequest::Write(write, is_retry) => (write, is_retry),
        LeaderRequest::Read(read) => return Box::pin(read_head(peers, &replica, read)).await,
        LeaderRequest::Migrate(step, actor) => {
            let (step, actor) = (MigrationStep::clone(step), actor.clone());
            let batch = replica.run(move |replica| {
                let access = replica.access();
                if let Some(actor) = &actor {
                    let writer = &access.engine.writer;
                    writer.check_may_migrate(actor, &step.collection)?;
                }
                access.engine.migrate(step, access.caller)
            });
            return Ok(Box::new(batch.await.map_err(retryable)?).into());
        }
        LeaderRequest::Prepare => {
            let built = replica.run(build_eager_views).await;
            return built.map(Response::Done).map_err(retryable);
        }
    };
    let result = commit_write(peers, &replica, write, *is_retry).await;
    if matches!(result, Ok(Some(_))) && peers.is_provisional() && write.is_of_client(replica.name())
    {
        peers.confirm_epoch().await?;
    }
    // Also after a refusal: the caller is about to read the state that caused it.
    if replica.name() == ADMIN_DATABASE_NAME
        && !result.as_ref().is_err_and(core::Error::is_unavailable)
    {
        peers.await_admin_applied().await?;
    }
    result.map(Response::Applied)
}

async fn prepared(local: &LocalService) -> Result<LocalService, Error> {
    // Once to create tables, once to open them.
    for _ in 0..2 {
        let replica = local.current().await?;
        let engine = replica.access().engine;
        if !(engine.store.takes_writes() && engine.is_migrated()) {
            engine.key_value.flush_async().await?; // Entries from before the database was replicated.
            let migration = replica.commit(false, |access| access.engine.submit_migration());
            let remote_writes = migration.await?;
            replica
                .run(move |replica| {
                    replica.access().engine.set_migrated(remote_writes);
                    Ok::<_, Error>(())
                })
                .await?;
        }
        if !engine.is_outdated() {
            return Ok(replica);
        }
    }
    Err(core::Error::unavailable("the leader cannot open the tables of the database").into())
}

/// A fill that fails, or a view that cannot be built, does not stop the others.
fn build_eager_views(replica: &Database) -> Result<(), Error> {
    let engine = replica.access().engine;
    let filled = engine.fill_as_leader();
    let eager = engine.views().filter(|view| view.policy.is_eager());
    eager
        .map(|view| view.build(engine))
        .fold(filled, Result::and)
}

async fn commit_write(
    peers: &dyn Peers,
    replica: &LocalService,
    write: &Arc<RoutedWrite>,
    is_retry: bool,
) -> core::Result<Option<Applied>> {
    let foreign_writes = replica.access().engine.store.foreign_writes();
    let is_quick = replica.is_quick_to_plan(&write.write);
    let (planned, refused) = (Arc::clone(write), Arc::clone(write));
    let is_urgent = replica.access().engine.writer.has_priority(&write.write);
    let committed = replica.commit_with(is_quick, is_urgent, move |access| {
        let (writer, write) = (
            &access.engine.writer,
            planned.submission(access.wait, access.caller),
        );
        access
            .engine
            .housekeeper
            .repairer
            .retry_write(access.wait, || {
                planned.actor.as_ref().map_or_else(
                    || writer.submit(write),
                    |actor| writer.submit_as(actor, write),
                )
            })
    });
    let is_read = write.write.is_confirmation();
    let mut refusal = match committed.await.map_err(retryable) {
        Ok(Some(applied)) if !is_read => return Ok(Some(applied)),
        Err(error) if error.is_unavailable() => return Err(error),
        refusal => refusal,
    };
    if is_retry
        && !is_read
        && write.submission(WaitPolicy::Block, None).needs_outcome()
        && !write.is_throttled(&refusal)
    {
        // Committing the refusal also confirms the leadership (invariants 2 and 3).
        let recorded = replica.commit(false, move |access| {
            let (writer, actor) = (&access.engine.writer, refused.actor.as_ref());
            let submission = Submission {
                quota: actor.and_then(|actor| actor.quota.as_ref()),
                ..refused.submission(access.wait, access.caller)
            };
            writer.submit_refusal(submission, refusal.as_ref().err().cloned())
        });
        refusal = recorded.await.map_err(retryable);
        if !write.is_throttled(&refusal) {
            return refusal;
        }
    }
    confirm_leadership(peers, replica, foreign_writes).await?;
    refusal
}

/// Executes the read of a closure. Its result is speculative, so only an error needs a quorum (invariant 2).
async fn read_head(
    peers: &dyn Peers,
    replica: &LocalService,
    routed: &Arc<RoutedRead>,
) -> core::Result<Response> {
    let foreign_writes = replica.access().engine.store.foreign_writes();
    let (is_quick, routed) = (replica.is_quick_to_read(&routed.read), Arc::clone(routed));
    let read = replica.commit_with(is_quick, true, move |access| {
        let (engine, RoutedRead { read, actor }) = (access.engine, &*routed);
        engine.housekeeper.repairer.retry_write(access.wait, || {
            let result = match actor {
                Some(actor) => engine
                    .writer
                    .read_as(actor, read, access.caller, access.wait),
                None => engine.writer.read(read, access.caller, access.wait),
            };
            Ok(PendingWrite::Done(Some(Box::new(result?))))
        })
    });
    let result = read.await.map_err(retryable);
    if result.as_ref().is_err_and(|error| !error.is_unavailable()) {
        confirm_leadership(peers, replica, foreign_writes).await?;
    }
    // Another leader may have recorded a type since the read was checked.
    if replica.access().engine.store.foreign_writes() != foreign_writes {
        return Err(core::Error::unavailable("the leader has changed"));
    }
    result.map(Response::ClosureRead)
}

/// Fails unless a quorum confirms that no other node has written since the replica had this number of `foreign_writes`.
async fn confirm_leadership(
    peers: &dyn Peers,
    replica: &LocalService,
    foreign_writes: u64,
) -> core::Result<()> {
    let store = &replica.access().engine.store;
    let current = RequestContext::at(ReadLevel::Current);
    if peers
        .catch_up(replica.name(), &current, peers.deadline())
        .await?
        && store.foreign_writes() == foreign_writes
        && !store.is_replaced()
    {
        return Ok(());
    }
    Err(core::Error::unavailable("the leader has changed"))
}

impl RoutedWrite {
    /// Whether a rate limit has refused an HTTP request. Its retry has the same token.
    fn is_throttled(&self, result: &core::Result<Option<Applied>>) -> bool {
        self.token.is_of_request()
            && matches!(
                result,
                Err(core::Error::QuotaExceeded(core::QuotaExceeded::Rate(_)))
            )
    }

    /// False for what a server also writes when no client reaches it: by background tasks, and to its sessions.
    fn is_of_client(&self, database: &str) -> bool {
        self.fencing_token.is_none()
            && (database == ADMIN_DATABASE_NAME || !database.starts_with('_'))
            && !self.write.is_confirmation()
    }

    const fn submission<'a>(
        &'a self,
        wait: WaitPolicy,
        caller: Option<&'a CallerTypes>,
    ) -> Submission<'a> {
        Submission {
            quota: None,
            write: &self.write,
            token: Some(&self.token),
            caller,
            restored: self.restored.as_ref(),
            step: None,
            fencing_token: self.fencing_token.as_ref(),
            wait,
        }
    }
}

/// Marks the failures of this node as unavailable, since the next leader may succeed.
pub(crate) fn retryable(error: Error) -> core::Error {
    use bonsaidb_store::Error::{Closed, TableMissing};
    if error.is_refused_write() || matches!(error, Error::Store(Closed | TableMissing { .. })) {
        return core::Error::unavailable(core::Error::from(error));
    }
    error.into()
}
