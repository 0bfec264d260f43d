//! The cluster's implementation of the hooks that the embedded database (`bonsaidb-local`) calls: to route a request,
//! to wait for a read lease or a leader, and to choose the nodes of a new or restored database.

use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core as core;
use bonsaidb_core::connection::{Bookmark, ReadLevel};
use bonsaidb_core::keyvalue::KeyTransaction;
use bonsaidb_core::request::{AsyncService, Request, block_on};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_engine::write::Restored;
use bonsaidb_local::node_support::{Cluster, LocalService};
use bonsaidb_local::{Database, DatabaseNonBlocking};

use super::Router;
use crate::Error;
use crate::route::{Peers, Reader, ReplicaRead, Route, Writer};

/// A read that only waits for its read level.
const BARRIER: ReplicaRead = ReplicaRead::Request(Request::CountShards);

#[async_trait]
impl Cluster for Router {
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
        self.acquire_lease(level).await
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

    fn local_replica(&self, database: &Database) -> Result<Database, core::Error> {
        let (local, name) = (LocalService::from(database), database.name());
        self.await_lease(database.context().level)?;
        let error = match block_on(Reader::new(self, &local).read_local(&BARRIER)) {
            Ok(Some((replica, _))) => return Ok(Database::clone(&replica)),
            Ok(None) => bonsaidb_local::Error::Elsewhere(name.to_owned()).into(),
            Err(error) if error.is_unavailable() && self.has_lease() => error,
            Err(error) => return Err(error),
        };
        let replica = block_on(local.current())?;
        if !self.is_initialized(name) {
            return Err(error);
        }
        tracing::warn!(db.namespace = name, "this replica may lack the last writes");
        Ok(Database::clone(&replica))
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

impl bonsaidb_local::node_support::Placement for Router {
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
        has_data: bool,
        is_encrypted: bool,
    ) -> Result<Vec<Vec<u8>>, core::Error> {
        let origin = |placement| self.placer.origin(&placement, has_data, is_encrypted);
        let placements = self.placer.place_new(database, shards);
        let origins = placements.and_then(|all| all.into_iter().map(origin).collect());
        origins.map_err(|error| match error {
            Error::Refused(text) => core::Error::invalid_request(text),
            error => core::Error::unavailable(error),
        })
    }
}
