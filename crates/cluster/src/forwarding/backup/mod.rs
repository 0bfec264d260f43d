//! The choice of the replica from which a backup reads a database. All methods in this file block.
//!
//! The order is fixed: this node, then the others by id. An incremental backup leaves its mark in one replica, and has
//! to read everything from another. Replicas in which this backup has found damage come last.

mod client;
mod server;

use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core as core;
use bonsaidb_core::connection::ReadLevel;
use bonsaidb_core::internal::request::RequestContext;
use bonsaidb_local::Database;
use bonsaidb_local::internal::{
    DamageCounts, Databases, LocalService, LocalSnapshot, SnapshotReader,
};
use tokio::time::Instant;

use self::client::{RemoteSnapshot, Response};
pub(super) use self::server::OpenSnapshots;
use super::Forwarder;
use super::storage::BARRIER;
use crate::NodeId;
use crate::backup_protocol::BackupRequest;
use crate::route::{Peers, Reader};
use crate::tasks::{POLL_INTERVAL, block_on};

pub(super) type Result<T, E = bonsaidb_local::Error> = std::result::Result<T, E>;

/// The time that a backup waits for a database to have a leader.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(8);
/// The time that one replica gets to catch up.
const REPLICA_TIMEOUT: Duration = Duration::from_secs(2);

impl Forwarder {
    /// Takes a linearizable snapshot. Without a quorum, it takes a stale one of the most recent live replica.
    pub(super) fn take_snapshot(
        self: &Arc<Self>,
        database: &str,
        may_wait: bool,
        damage: &DamageCounts,
    ) -> Result<Box<dyn SnapshotReader>> {
        let deadline = Instant::now() + self.node.timing.scale(QUORUM_TIMEOUT);
        let mut failure = None;
        let mut take = |(node, group), is_stale| {
            let snapshot: Result<Box<dyn SnapshotReader>> = if node == self.node.id {
                self.local_snapshot(group, is_stale)
                    .map(|one| Box::new(one) as _)
            } else {
                RemoteSnapshot::open(self, node, group, is_stale).map(|one| Box::new(one) as _)
            };
            snapshot
                .map_err(|error| failure = Some(error.to_string()))
                .ok()
        };
        loop {
            let mut replicas = self.live_replicas(database);
            replicas.sort_by_key(|(node, _)| damage.get(node));
            if let Some(snapshot) = replicas
                .into_iter()
                .find_map(|replica| take(replica, false))
            {
                return Ok(snapshot);
            }
            if self.is_deleted(database) {
                return Err(core::Error::DatabaseNotFound(database.to_owned()).into());
            }
            if !may_wait || Instant::now() >= deadline {
                break;
            }
            block_on(self.sleep(POLL_INTERVAL))?;
        }
        let stale = self
            .live_replicas(database)
            .into_iter()
            .filter_map(|replica| take(replica, true));
        let newest = stale.max_by_key(|snapshot| snapshot.info().transaction);
        tracing::warn!(
            db.namespace = database,
            failure,
            "no replica has a current snapshot"
        );
        newest.ok_or_else(|| self.unavailable(database).into())
    }

    pub(super) fn trim_on_leader(&self, database: &str, last: u64) -> Result<()> {
        let is_trimmed = self
            .live_replicas(database)
            .into_iter()
            .any(|(node, group)| {
                if node == self.node.id {
                    return self.trim_as_leader(group, last).is_ok();
                }
                let response = Response::of(self, node, BackupRequest::TrimHistory { group, last });
                response
                    .and_then(|mut response| response.next::<()>(self))
                    .is_ok()
            });
        is_trimmed
            .then_some(())
            .ok_or_else(|| self.unavailable(database).into())
    }

    /// Returns the nodes that may have a database, each with the channel of its group.
    fn live_replicas(&self, database: &str) -> Vec<(NodeId, u64)> {
        let Some(id) = self.groups.catalog().id(database) else {
            return Vec::new();
        };
        let mut others = self.groups.goal(id).unwrap_or_default().nodes;
        others.extend(self.peers.with_replica(database, |_| true));
        others.retain(|node| *node != self.node.id && !self.peers.is_down(*node));
        let own = self.groups.group(id).ok().map(|_| self.node.id);
        own.into_iter()
            .chain(others)
            .map(|node| (node, self.groups.channel(id)))
            .collect()
    }

    fn local_snapshot(&self, channel: u64, is_stale: bool) -> Result<LocalSnapshot> {
        let running = self
            .groups
            .on_channel(channel)
            .map_err(core::Error::unavailable)?;
        let name = &running.database;
        let replica = block_on(async {
            let local = LocalService::from(&Databases(&self.node.storage).open_local(name)?);
            if is_stale {
                return Result::<_>::Ok(running.is_initialized().then_some(local));
            }
            let deadline = Instant::now() + self.node.timing.scale(REPLICA_TIMEOUT);
            self.catch_up(name, &RequestContext::at(ReadLevel::Current), deadline)
                .await?;
            // This also has the leader create the tables of a new database.
            let read = Reader::new(self, &local)
                .current()
                .read_local(&BARRIER)
                .await?;
            Ok(read.map(|(replica, _)| replica))
        })?;
        let replica = replica.ok_or_else(|| self.unavailable(name))?;
        let engine = replica.access().engine;
        engine.key_value.flush()?; // Entries from before the database was replicated.
        let mut snapshot = LocalSnapshot::take(Database::clone(&replica))?;
        snapshot.info.is_stale = is_stale;
        snapshot.info.node = Some(self.node.id);
        // A group stops before its files are emptied, or its name is reused.
        let is_same = self
            .groups
            .on_channel(channel)
            .is_ok_and(|now| Arc::ptr_eq(&now, &running));
        if !is_same || engine.is_outdated() {
            return Err(self.unavailable(name).into());
        }
        Ok(snapshot)
    }

    fn trim_as_leader(&self, channel: u64, last: u64) -> Result<()> {
        let running = self
            .groups
            .on_channel(channel)
            .map_err(core::Error::unavailable)?;
        if !running.group.is_leading() {
            return Err(self.unavailable(&running.database).into());
        }
        let local = Databases(&self.node.storage).open_local(&running.database)?;
        local.access().engine.housekeeper.trimmer.trim_history(last)
    }
}
