//! What the storage asks of its node. Its threads block here, while the runtime of the node does the waiting.

use std::borrow::Cow;
use std::sync::atomic::Ordering;
use std::sync::{Arc, mpsc};
use std::thread::sleep;
use std::time::Instant;

use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::{Bookmark, ReadLevel};
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::transaction::WriteToken;
use bonsaidb_local::replication::{Call, Cluster, Request, Response};
use tokio::time::timeout_at;

use super::databases::{Origin, Running};
use super::requests::Ask;
use super::{RETRY, Shared};
use crate::mesh::encode;
use crate::outbox::Published;
use crate::{Error, lock};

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

    fn confirm_until(&self, running: Arc<Running>, since: Instant, deadline: Instant) -> bool {
        let confirmed = self.block_on(|shared| async move {
            let confirmed = timeout_at(deadline.into(), shared.confirm(&running, since)).await;
            confirmed.map_err(|_| Error::NoLeader)?
        });
        confirmed.is_ok()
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
                    self.confirm_until(admin, since, deadline)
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

    fn catch_up(&self, database: &str, call: &Call, deadline: Instant) -> Result<(), core::Error> {
        let (since, deadline) = (Instant::now(), self.lease.limit(deadline));
        loop {
            if let Some(running) = self.named(database) {
                if self.may_read(&running, call) || self.confirm_until(running, since, deadline) {
                    return Ok(());
                }
            } else if self.is_deleted(database) {
                return Err(core::Error::DatabaseNotFound(database.to_owned()));
            }
            self.pause(database, deadline)?;
        }
    }

    fn forward(&self, database: &str, request: &Request) -> Response {
        let answered = self
            .named(database)
            .ok_or(Error::NoLeader)
            .and_then(|running| {
                let ask = encode(&Ask::Forward {
                    group: running.id,
                    request: Cow::Borrowed(request),
                })?;
                self.block_on(|shared| async move {
                    let (response, index) =
                        shared.ask_leader::<(Response, u64)>(&running, &ask).await?;
                    running.written.fetch_max(index, Ordering::AcqRel);
                    Ok(response)
                })
            });
        answered.unwrap_or_else(|_| Err(self.unavailable(database)))
    }

    fn bookmark(&self, database: &str) -> Bookmark {
        let Some(running) = self.named(database) else {
            return Bookmark {
                epoch: self.epoch().into(),
                index: 0,
            };
        };
        let applied = running.group.applied().unwrap_or_default();
        Bookmark {
            epoch: running.epoch.into(),
            index: applied.max(running.written.load(Ordering::Acquire)),
        }
    }

    fn origin(&self, is_filled: bool, is_encrypted: bool) -> Result<Vec<u8>, core::Error> {
        let admin = self.admin().map_err(core::Error::unavailable)?;
        let (members, mut voters) = admin.group.members();
        if voters.is_empty() {
            return Err(self.unavailable(ADMIN_DATABASE_NAME));
        }
        // Only the node with the data can be the first leader.
        let source = is_filled.then_some(self.id);
        voters.extend(source);
        let origin = Origin {
            epoch: admin.epoch,
            founders: (members, voters),
            source,
            is_encrypted,
        };
        encode(&origin).map_err(core::Error::unavailable)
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
