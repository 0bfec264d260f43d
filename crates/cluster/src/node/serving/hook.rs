//! The node's side of [`Cluster`] and [`Peers`]. Their futures may be polled anywhere: all timers and I/O run on the node's runtime.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use async_trait::async_trait;

use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{AsyncPages, Bookmark, Page, ReadLevel};
use bonsaidb_core::keyvalue::{KeyTransaction, Timestamp};
use bonsaidb_core::request::{AsyncService, Request, RequestContext, block_on};
use bonsaidb_core::transaction::{Transaction, WriteToken};
use bonsaidb_engine::write::Restored;
use bonsaidb_local::replication::{Cluster, LocalService};
use bonsaidb_local::{Database, DatabaseNonBlocking};
use tokio::time::{timeout, timeout_at};

use super::remote::exchange;
use super::routes::unless;
use crate::mesh::{Stream, encode};
use crate::node::requests::Ask;
use crate::node::running::Running;
use crate::node::{RETRY, Shared};
use crate::outbox::Published;
use crate::route::{
    ForwardedRead, LeaderRequest, Peers, ReadOutput, Reader, ReplicaRead, Route, Tokens,
    WriteResult, Writer, deadline,
};
use crate::{Error, lock};

/// For how long a read waits for a leader that it can do without.
const SEEDED: Duration = Duration::from_secs(1);

impl Shared {
    /// Runs `work` on the runtime of the node.
    async fn spawned<T: Send + 'static, F>(
        &self,
        work: impl FnOnce(Arc<Self>) -> F,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        let this = self.this.upgrade().filter(|_| !self.is_stopped());
        let work = work(this.ok_or(Error::Stopped)?);
        // A blocking caller may be inside a task, whose cooperative budget would never be refilled.
        tokio::task::unconstrained(self.runtime.spawn(work))
            .await
            .map_err(|_| Error::Stopped)?
    }

    /// Gives up when the read of `call` needs it no more.
    async fn confirm_until(
        &self,
        running: Arc<Running>,
        call: Option<RequestContext>,
        since: Instant,
        deadline: Instant,
    ) -> bool {
        let confirmed = self.spawned(|shared| async move {
            let is_needless = || {
                call.is_some_and(|call| !shared.holds(&running) || shared.may_read(&running, &call))
            };
            let confirmed = unless(is_needless, shared.confirm(&running, since));
            timeout_at(deadline.into(), confirmed)
                .await
                .map_err(|_| Error::NoLeader)?
        });
        confirmed.await.is_ok()
    }

    /// Asks the leader once how far it is: only it knows which writes went through this node before a restart.
    /// Without a leader the read goes on, and the next one asks again.
    async fn seed_route(&self, id: u64, database: &str) {
        let route = self.routes.get(id);
        if route.is_seeded.load(Ordering::Acquire) {
            return;
        }
        for leader in self
            .peers
            .with_replica(database, |replica| replica.is_leading)
        {
            let answer = self.spawned(|shared| async move {
                let ask = Ask::ReadIndex {
                    group: shared.channel(id),
                    from: shared.id,
                };
                let asked = shared.ask::<(u64, Timestamp)>(leader, &ask);
                timeout(SEEDED, asked).await.map_err(|_| Error::NoLeader)?
            });
            if let Ok((index, _)) = answer.await {
                route.written.fetch_max(index, Ordering::AcqRel);
                route.is_seeded.store(true, Ordering::Release);
                return;
            }
        }
    }

    /// Pauses before the next attempt, or says why there is none.
    async fn pause(&self, database: &str, deadline: Instant) -> Result<(), core::Error> {
        if self.is_stopped() || Instant::now() >= deadline {
            return Err(self.unavailable(database));
        }
        self.sleep(RETRY).await
    }

    fn unavailable(&self, database: &str) -> core::Error {
        let has_failed = self
            .named(database)
            .is_some_and(|running| running.group.is_over());
        core::Error::unavailable(if self.is_stopped() {
            Error::Stopped.to_string()
        } else if has_failed || lock(&self.failed).contains(database) {
            format!("this node cannot write database `{database}`: see its log and its disk")
        } else if self.holds_lease() {
            format!(
                "database `{database}` has no leader, or this node is far behind: see `cluster status`"
            )
        } else {
            Error::NoLeader.to_string()
        })
    }

    fn is_deleted(&self, database: &str) -> bool {
        let listed = self
            .holds_lease()
            .then(|| self.storage.listed().ok())
            .flatten();
        database != ADMIN_DATABASE_NAME
            && listed.is_some_and(|listed| listed.iter().all(|(_, one)| one.name != database))
    }

    fn has_copy(&self, database: &str) -> bool {
        self.named(database)
            .is_some_and(|running| running.has_copy(self.id) && !running.is_arriving())
    }
}

/// A read that only waits for its read level.
const BARRIER: ReplicaRead = ReplicaRead::Request(Request::CountShards);

#[async_trait]
impl Cluster for Shared {
    fn route(self: Arc<Self>, local: LocalService) -> Box<dyn AsyncService> {
        Box::new(Route { peers: self, local })
    }

    fn has_lease(&self) -> bool {
        self.holds_lease()
    }

    fn await_lease(&self, level: Option<ReadLevel>) -> Result<(), core::Error> {
        block_on(self.acquire_lease(level))
    }

    async fn await_lease_async(&self, level: Option<ReadLevel>) -> Result<(), core::Error> {
        self.acquire_lease(level).await
    }

    fn await_leader(&self, database: &Database) -> Result<(), core::Error> {
        self.await_lease(Some(ReadLevel::Current))?;
        block_on(Reader::new(self, &database.into()).current().read(BARRIER)).map(drop)
    }

    fn local_replica(&self, database: &Database) -> Result<Database, core::Error> {
        let (local, name) = (LocalService::from(database), database.name());
        self.await_lease(database.context().level)?;
        let error = match block_on(Reader::new(self, &local).read_here(&BARRIER)) {
            Ok(Some((here, _))) => return Ok(Database::clone(&here)),
            Ok(None) => bonsaidb_local::Error::Elsewhere(name.to_owned()).into(),
            Err(error) if error.is_unavailable() && self.has_lease() => error,
            Err(error) => return Err(error),
        };
        let here = block_on(local.current())?;
        if !self.has_copy(name) {
            return Err(error);
        }
        tracing::warn!(db.namespace = name, "this replica may lack the last writes");
        Ok(Database::clone(&here))
    }

    fn restore(
        &self,
        database: &Database,
        documents: Transaction,
        keys: KeyTransaction,
        restored: Restored,
    ) -> Result<(), core::Error> {
        let (peers, local) = (self, &database.into());
        block_on(Writer { peers, local }.write(documents, Some(keys), Some(restored))).map(drop)
    }

    fn provide(&self, database: &str) -> Result<(), core::Error> {
        let name = database.to_owned();
        let provided = self.spawned(|shared| async move {
            shared.follow_list().await?;
            let _turn = shared.listing.lock().await;
            let known = shared.known();
            let id = known.id(&name).ok_or(Error::NoLeader)?;
            shared
                .blocking(move |shared| shared.make_replica(&known, id, &name))
                .await
        });
        block_on(provided).map_err(core::Error::unavailable)
    }

    fn is_elsewhere(&self, database: &str) -> bool {
        let known = self.known();
        let placement = known.id(database).and_then(|id| known.placement(id));
        placement
            .is_some_and(|placement| placement.nodes.is_some() || known.layout.is_leaving(self.id))
            && !lock(&self.failed).contains(database)
            && !self.has_copy(database)
    }

    fn bookmark(&self, database: &str) -> Bookmark {
        let (epoch, id) = (self.epoch().into(), self.known().id(database));
        let applied = id.and_then(|id| self.group(id).ok()?.group.applied().ok());
        let written = id.map(|id| self.routes.get(id).written.load(Ordering::Acquire));
        Bookmark {
            epoch,
            index: applied.max(written).unwrap_or(0),
        }
    }

    fn origins(
        &self,
        database: &str,
        parts: usize,
        is_filled: bool,
        is_encrypted: bool,
    ) -> Result<Vec<Vec<u8>>, core::Error> {
        let origins = self.place_new(database, parts).and_then(|placements| {
            placements
                .iter()
                .map(|placement| self.origin(placement, is_filled, is_encrypted))
                .collect()
        });
        origins.map_err(|error| match error {
            Error::Refused(text) => core::Error::invalid_request(text),
            error => core::Error::unavailable(error),
        })
    }
}

#[async_trait]
impl Peers for Shared {
    async fn acquire_lease(&self, level: Option<ReadLevel>) -> Result<(), core::Error> {
        let (since, deadline) = (Instant::now(), self.lease.limit(deadline()));
        while !self.holds_lease() {
            if let Ok(admin) = self.admin() {
                let is_done = if level.unwrap_or_else(|| admin.level()) == ReadLevel::Current {
                    self.confirm_until(admin, None, since, deadline).await
                } else {
                    // The renewal in the background succeeds or fails soon.
                    self.lease.is_cut_off() && admin.has_copy(self.id)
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
        let spread = self.spawned(|shared| async move { shared.spread_admin().await });
        spread.await.map_err(core::Error::unavailable)
    }

    async fn catch_up(
        &self,
        database: &str,
        call: &RequestContext,
        deadline: Instant,
    ) -> Result<bool, core::Error> {
        let (since, deadline) = (Instant::now(), self.lease.limit(deadline));
        loop {
            if let Some(running) = self.named(database).filter(|running| self.holds(running)) {
                if self.may_read(&running, call)
                    || self
                        .confirm_until(running, Some(*call), since, deadline)
                        .await
                {
                    return Ok(true);
                }
            } else if let Some(&id) = self.known().ids.get(database) {
                if matches!(call.level, None | Some(ReadLevel::OwnWrites)) {
                    self.seed_route(id, database).await;
                }
                return Ok(false);
            } else if self.is_deleted(database) {
                return Err(core::Error::DatabaseNotFound(database.to_owned()));
            }
            self.pause(database, deadline).await?;
        }
    }

    async fn forward(&self, database: &str, request: &LeaderRequest) -> WriteResult {
        let known = self.known();
        // Until then, the handle may be that of a deleted database of this name.
        let is_current =
            database == ADMIN_DATABASE_NAME || known.is_in_force.load(Ordering::Acquire);
        let (group, request) = (known.id(database).filter(|_| is_current), request.clone());
        let answered = self.spawned(|shared| async move {
            let group = group.ok_or(Error::NoLeader)?;
            let ask = encode(&Ask::Forward {
                group: shared.channel(group),
                request,
            })?;
            let route = shared.routes.get(group);
            let (result, index) = shared.ask_leader::<(WriteResult, u64)>(group, &ask).await?;
            route.written.fetch_max(index, Ordering::AcqRel);
            Ok(result)
        });
        answered
            .await
            .unwrap_or_else(|_| Err(self.unavailable(database)))
    }

    async fn forward_read(
        &self,
        database: &str,
        mut read: ForwardedRead,
    ) -> Result<ReadOutput, core::Error> {
        read.context.bookmark = read.context.bookmark.max(self.bookmark(database));
        let id = self.known().id(database);
        let begun = self.spawned(|shared| async move {
            shared
                .begin_read(id.ok_or(Error::NoLeader)?, &encode(&read)?)
                .await
        });
        let (mut output, stream) = begun.await.map_err(|_| self.unavailable(database))?;
        if let Ok(ReadOutput::Pages(pages)) = &mut output {
            *pages = Some(Box::new(RemotePages {
                node: self.this.clone(),
                stream: Some(stream),
                has_more: true,
            }));
        }
        output
    }

    async fn sleep(&self, time: Duration) -> Result<(), core::Error> {
        let slept = self.spawned(|_| async move {
            tokio::time::sleep(time).await;
            Ok(())
        });
        slept.await.map_err(core::Error::unavailable)
    }

    fn watch(&self, database: &str) {
        if !self
            .named(database)
            .is_some_and(|running| self.holds(&running))
            && let Some((shared, id)) = self.this.upgrade().zip(self.known().id(database))
        {
            shared.watch_elsewhere(id, database.to_owned());
        }
    }

    fn publish(
        &self,
        database: &str,
        topics: Vec<Vec<u8>>,
        payload: Bytes,
        token: Option<WriteToken>,
    ) {
        self.broadcast(Published {
            database: database.to_owned(),
            topics,
            payload,
            token,
        });
    }

    fn now(&self) -> Timestamp {
        self.lease.leaders_time()
    }

    fn tokens(&self) -> &Tokens {
        &self.tokens
    }
}

/// The pages of a scan on another node.
struct RemotePages {
    node: Weak<Shared>,
    /// Lost if a read is cancelled, or fails.
    stream: Option<Stream>,
    has_more: bool,
}

#[async_trait]
impl AsyncPages for RemotePages {
    async fn next_page(&mut self) -> Result<Option<Page>, core::Error> {
        if !self.has_more {
            return Ok(None);
        }
        let gone = || core::Error::unavailable("the node that had the rest of this answer is gone");
        let (node, mut stream) = self
            .node
            .upgrade()
            .zip(self.stream.take())
            .ok_or_else(gone)?;
        let next =
            node.spawned(|_| async move { Ok((exchange(&mut stream, &[0]).await?, stream)) });
        let (page, stream) = next.await.map_err(|_| gone())?;
        self.has_more = matches!(page, Ok(Some(Page { has_more: true, .. })));
        self.stream = self.has_more.then_some(stream);
        page
    }
}
