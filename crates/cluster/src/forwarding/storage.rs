//! The cluster's implementation of the hooks that the embedded database (`bonsaidb-local`) calls: to route a request,
//! to wait for a read lease or a leader, and to choose the nodes of a new or restored database.

use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core as core;
use bonsaidb_core::connection::ReadLevel;
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::internal::request::{AsyncService, Bookmark, Request};
use bonsaidb_core::keyvalue::KeyTransaction;
use bonsaidb_core::transaction::Transaction;
use bonsaidb_engine::write::Restored;
use bonsaidb_local::Database;
use bonsaidb_local::internal::{Cluster, DamageCounts, LocalService, Policy, SnapshotReader};

use super::{Forwarder, backup};
use crate::route::{Peers, Reader, ReplicaRead, Route, Writer};
use crate::tasks::block_on;
use crate::worker::without_worker;
use crate::{Error, PlacementPolicy};

/// A read that only waits for its read level.
pub(super) const BARRIER: ReplicaRead = ReplicaRead::Request(Request::CountShards);

#[async_trait]
impl Cluster for Forwarder {
    fn route(self: Arc<Self>, local: LocalService) -> Box<dyn AsyncService> {
        Box::new(Route { peers: self, local })
    }

    fn has_lease(&self) -> bool {
        self.groups.holds_lease()
    }

    fn await_lease(&self, level: Option<ReadLevel>) -> Result<(), core::Error> {
        block_on(self.acquire_lease(level))
    }

    async fn await_lease_async(&self, level: Option<ReadLevel>) -> Result<(), core::Error> {
        without_worker(self.acquire_lease(level)).await
    }

    fn wake(&self, database: &str) {
        if let Some(running) = self.groups.named(database) {
            self.locator.wake(&running);
        }
    }

    async fn await_replica(
        &self,
        local: &LocalService,
    ) -> Result<Option<LocalService>, core::Error> {
        if !self.has_lease() {
            self.acquire_lease(local.context().level).await?;
        }
        let read = Reader::new(self, local).read_local(&BARRIER).await?;
        Ok(read.map(|(replica, _)| replica))
    }

    fn await_leader(&self, database: &Database) -> Result<(), core::Error> {
        self.await_lease(Some(ReadLevel::Current))?;
        block_on(Reader::new(self, &database.into()).current().read(BARRIER)).map(drop)
    }

    fn snapshot(
        self: Arc<Self>,
        database: &str,
        may_wait: bool,
        damage: &DamageCounts,
    ) -> backup::Result<Box<dyn SnapshotReader>> {
        self.take_snapshot(database, may_wait, damage)
    }

    fn trim_history(&self, database: &str, last: u64) -> backup::Result<()> {
        self.trim_on_leader(database, last)
    }

    fn policy(&self, database: &str) -> Policy {
        let catalog = self.groups.catalog();
        encode_policy(&catalog.placement(catalog.id(database)?)?.policy)
    }

    fn adapt_policy(
        &self,
        database: &str,
        policy: &mut Policy,
    ) -> Result<Option<String>, core::Error> {
        let Some(stored) = decode_policy(policy)? else {
            return Ok(None);
        };
        let adapted = self.placer.adapt(database, &stored).map_err(|reason| {
            core::Error::invalid_request(format!(
                "{reason}. Or restore with `RestoreOptions::ignore_placement`"
            ))
        })?;
        *policy = encode_policy(&adapted);
        Ok((adapted != stored)
            .then(|| format!("its policy `{stored}` becomes `{adapted}` in this cluster")))
    }

    fn restore(
        &self,
        database: &Database,
        documents: Transaction,
        keys: KeyTransaction,
        restored: Restored,
    ) -> Result<(), core::Error> {
        let (peers, local) = (self, &database.into());
        let write = Write::with_keys(documents, keys);
        block_on(Writer { peers, local }.commit(write, Some(restored))).map(drop)
    }

    fn bookmark(&self, database: &str) -> Bookmark {
        let (epoch, id) = (self.node.epoch().into(), self.groups.catalog().id(database));
        let applied = id.and_then(|id| self.groups.group(id).ok()?.group.applied().ok());
        let written = id.map(|id| self.groups.routes.get(id).written());
        Bookmark {
            epoch,
            index: applied.max(written).unwrap_or(0),
        }
    }
}

impl bonsaidb_local::internal::Placement for Forwarder {
    fn provide(&self, database: &str) -> Result<(), core::Error> {
        let provided = self.on_runtime(|_| Arc::clone(&self.groups).provide(database.to_owned()));
        block_on(provided).map_err(core::Error::unavailable)
    }

    fn is_elsewhere(&self, database: &str) -> bool {
        let catalog = self.groups.catalog();
        let placement = catalog.id(database).and_then(|id| catalog.placement(id));
        placement.is_some_and(|placement| {
            placement.nodes.is_some() || catalog.layout.is_leaving(self.node.id)
        }) && !self.groups.failed().contains(database)
            && !self.is_initialized(database)
    }

    fn origins(
        &self,
        database: &str,
        shards: usize,
        restored: Option<&[Policy]>,
        is_encrypted: bool,
    ) -> Result<Vec<Vec<u8>>, core::Error> {
        let convert = |error| match error {
            Error::Refused(text) => core::Error::invalid_request(text),
            error => core::Error::unavailable(error),
        };
        let (defaults, mut origins) = (vec![None; shards], Vec::new());
        for alike in restored.unwrap_or(&defaults).chunk_by(Policy::eq) {
            let placements =
                self.placer
                    .place_new(database, alike.len(), decode_policy(&alike[0])?);
            for placement in placements.map_err(convert)? {
                origins.push(
                    self.placer
                        .origin(&placement, restored.is_some(), is_encrypted)
                        .map_err(convert)?,
                );
            }
        }
        Ok(origins)
    }
}

fn encode_policy(policy: &PlacementPolicy) -> Policy {
    (*policy != PlacementPolicy::default()).then(|| serde_json::json!(policy))
}

fn decode_policy(policy: &Policy) -> Result<Option<PlacementPolicy>, core::Error> {
    policy
        .clone()
        .map(serde_json::from_value)
        .transpose()
        .map_err(core::Error::invalid_json)
}
