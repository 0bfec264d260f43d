//! What the storage asks of its node. Its threads block here, while the runtime of the node does the waiting.

use std::borrow::Cow;
use std::sync::atomic::Ordering;
use std::sync::{Arc, mpsc};
use std::thread::sleep;
use std::time::{Duration, Instant};

use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::{Bookmark, ReadLevel};
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::transaction::WriteToken;
use bonsaidb_local::replication::{Answered, Call, Cluster, ForwardedRead, Request, Response};
use tokio::time::{timeout, timeout_at};

use super::remote::exchange;
use super::routes::unless;
use crate::mesh::encode;
use crate::node::requests::Ask;
use crate::node::running::Running;
use crate::node::{RETRY, Shared};
use crate::outbox::Published;
use crate::{Error, lock};

/// For how long a read waits for a leader that it can do without.
const SEEDED: Duration = Duration::from_secs(1);

impl Shared {
    fn block_on<T: Send + 'static, F>(&self, work: impl FnOnce(Arc<Self>) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        let this = self.this.upgrade().filter(|_| !self.is_stopped());
        let work = work(this.ok_or(Error::Stopped)?);
        let (sender, done) = mpsc::sync_channel(1);
        self.runtime
            .spawn(async move { sender.send(work.await).is_ok() });
        done.recv().map_err(|_| Error::Stopped)?
    }

    /// Gives up when the read of `call` needs it no more.
    fn confirm_until(
        &self,
        running: Arc<Running>,
        call: Option<Call>,
        since: Instant,
        deadline: Instant,
    ) -> bool {
        let confirmed = self.block_on(|shared| async move {
            let is_needless = || {
                call.is_some_and(|call| !shared.holds(&running) || shared.may_read(&running, &call))
            };
            let confirmed = unless(is_needless, shared.confirm(&running, since));
            timeout_at(deadline.into(), confirmed)
                .await
                .map_err(|_| Error::NoLeader)?
        });
        confirmed.is_ok()
    }

    /// Asks the leader once how far it is: only it knows which writes went through this node before a restart.
    /// Without a leader the read goes on, and the next one asks again.
    fn seed_route(&self, id: u64, database: &str) {
        let route = self.routes.get(id);
        if route.is_seeded.load(Ordering::Acquire) {
            return;
        }
        for leader in self
            .peers
            .with_replica(database, |replica| replica.is_leading)
        {
            let answer = self.block_on(|shared| async move {
                let ask = Ask::ReadIndex {
                    group: shared.channel(id),
                    from: shared.id,
                };
                let asked = shared.ask::<(u64, Timestamp)>(leader, &ask);
                timeout(SEEDED, asked).await.map_err(|_| Error::NoLeader)?
            });
            if let Ok((index, _)) = answer {
                route.written.fetch_max(index, Ordering::AcqRel);
                route.is_seeded.store(true, Ordering::Release);
                return;
            }
        }
    }

    /// Pauses before the next attempt, or says why there is none.
    fn pause(&self, database: &str, deadline: Instant) -> Result<(), core::Error> {
        if self.is_stopped() || Instant::now() >= deadline {
            return Err(self.unavailable(database));
        }
        sleep(RETRY);
        Ok(())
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
}

impl Cluster for Shared {
    fn has_lease(&self) -> bool {
        self.holds_lease()
    }

    fn await_lease(&self, level: Option<ReadLevel>, deadline: Instant) -> Result<(), core::Error> {
        let (since, deadline) = (Instant::now(), self.lease.limit(deadline));
        while !self.holds_lease() {
            if let Ok(admin) = self.admin() {
                let is_done = if level.unwrap_or_else(|| admin.level()) == ReadLevel::Current {
                    self.confirm_until(admin, None, since, deadline)
                } else {
                    // The renewal in the background succeeds or fails soon.
                    self.lease.is_cut_off() && admin.has_copy(self.id)
                };
                if is_done {
                    break;
                }
            }
            self.pause(ADMIN_DATABASE_NAME, deadline)?;
        }
        Ok(())
    }

    fn spread(&self) -> Result<(), core::Error> {
        let spread = self.block_on(|shared| async move { shared.spread_admin().await });
        spread.map_err(core::Error::unavailable)
    }

    fn provide(&self, database: &str) -> Result<(), core::Error> {
        let name = database.to_owned();
        let provided = self.block_on(|shared| async move {
            shared.follow_list().await?;
            let _turn = shared.listing.lock().await;
            let known = shared.known();
            let id = known.id(&name).ok_or(Error::NoLeader)?;
            shared
                .blocking(move |shared| shared.make_replica(&known, id, &name))
                .await
        });
        provided.map_err(core::Error::unavailable)
    }

    fn has_copy(&self, database: &str) -> bool {
        self.named(database)
            .is_some_and(|running| running.has_copy(self.id) && !running.is_arriving())
    }

    fn is_elsewhere(&self, database: &str) -> bool {
        let known = self.known();
        let placement = known.id(database).and_then(|id| known.placement(id));
        placement
            .is_some_and(|placement| placement.nodes.is_some() || known.layout.is_leaving(self.id))
            && !lock(&self.failed).contains(database)
            && !self.has_copy(database)
    }

    fn catch_up(
        &self,
        database: &str,
        call: &Call,
        deadline: Instant,
    ) -> Result<bool, core::Error> {
        let (since, deadline) = (Instant::now(), self.lease.limit(deadline));
        loop {
            if let Some(running) = self.named(database).filter(|running| self.holds(running)) {
                if self.may_read(&running, call)
                    || self.confirm_until(running, Some(*call), since, deadline)
                {
                    return Ok(true);
                }
            } else if let Some(&id) = self.known().ids.get(database) {
                if matches!(call.level, None | Some(ReadLevel::OwnWrites)) {
                    self.seed_route(id, database);
                }
                return Ok(false);
            } else if self.is_deleted(database) {
                return Err(core::Error::DatabaseNotFound(database.to_owned()));
            }
            self.pause(database, deadline)?;
        }
    }

    fn forward(&self, database: &str, request: &Request) -> Response {
        let known = self.known();
        let answered = known
            .id(database)
            // Until then, the handle may be that of a deleted database of this name.
            .filter(|_| {
                database == ADMIN_DATABASE_NAME || known.is_in_force.load(Ordering::Acquire)
            })
            .ok_or(Error::NoLeader)
            .and_then(|group| {
                let ask = encode(&Ask::Forward {
                    group: self.channel(group),
                    request: Cow::Borrowed(request),
                })?;
                self.block_on(|shared| async move {
                    let route = shared.routes.get(group);
                    let (response, index) =
                        shared.ask_leader::<(Response, u64)>(group, &ask).await?;
                    route.written.fetch_max(index, Ordering::AcqRel);
                    Ok(response)
                })
            });
        answered.unwrap_or_else(|_| Err(self.unavailable(database)))
    }

    fn forward_read(&self, database: &str, read: &ForwardedRead) -> Result<Answered, core::Error> {
        let begun = self
            .known()
            .id(database)
            .ok_or(Error::NoLeader)
            .and_then(|id| {
                let read = encode(read)?;
                self.block_on(|shared| async move { shared.begin_read(id, &read).await })
            });
        let (answer, stream) = begun.map_err(|_| self.unavailable(database))?;
        let (this, stream) = (self.this.clone(), Arc::new(tokio::sync::Mutex::new(stream)));
        let next = move |bytes: usize| {
            let stream = Arc::clone(&stream);
            let page = async move { exchange(&mut *stream.lock().await, &encode(&bytes)?).await };
            let page = this
                .upgrade()
                .and_then(|shared| shared.block_on(|_| page).ok());
            page.unwrap_or_else(|| {
                Err(core::Error::unavailable(
                    "the node that had the rest of this answer is gone",
                ))
            })
        };
        Ok((answer?, Some(Box::new(next))))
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

    fn publish(
        &self,
        database: &str,
        topics: Vec<Vec<u8>>,
        payload: Vec<u8>,
        token: Option<WriteToken>,
    ) {
        self.broadcast(Published {
            database: database.to_owned(),
            topics,
            payload: payload.into(),
            token,
        });
    }

    fn now(&self) -> Timestamp {
        self.lease.leaders_time()
    }
}
