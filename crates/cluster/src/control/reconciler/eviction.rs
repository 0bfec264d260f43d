//! The safe deletion of this node's replica of a database, after the database has moved to other nodes.
//!
//! Invariants:
//! 1. The data is deleted only after a confirmed leader reports that this node is no member. The group has stopped here
//!    by then, so it has acknowledged nothing to a leader that adds it again.
//! 2. The node keeps its vote, and the id of an entry that was committed without it. If it is added again, it votes for
//!    no candidate that lacks this entry. Otherwise former members with empty logs could elect one of them.

use bonsaidb_local::internal::Replication;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::Reconciler;
use crate::mesh::encode;
use crate::protocol::PeerRequest;
use crate::registry::RunningGroup;
use crate::tasks::{Offload, POLL_INTERVAL};
use crate::{Error, NodeId, Result};

/// The time that streams and backups may keep reading a replica that has moved.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(60 * 60);
const RELEASE_TIMEOUT: Duration = Duration::from_millis(500);

impl Reconciler {
    pub async fn evict(self: &Arc<Self>, running: &RunningGroup) -> Result<()> {
        let (id, begun) = (running.id, Instant::now());
        loop {
            let (replica, name) = (running.group.replica(), running.database.clone());
            let has_readers = self.offload(move |this| {
                let _ = Replication(&this.node.storage).wake_readers(&name); // Long polls move to another node.
                Ok(replica.has_readers())
            });
            if self.groups.catalog().is_assigned(id, self.node.id) {
                return Ok(());
            } else if !has_readers.await? || begun.elapsed() > DRAIN_TIMEOUT {
                break;
            }
            sleep(POLL_INTERVAL * 4).await;
        }
        self.request_release(id).await?;
        let mut guard = self.groups.lock().await;
        if !std::ptr::eq(&raw const *self.groups.group(id)?, running) {
            return Ok(());
        }
        // Preserves read-your-writes through this node.
        let route = self.groups.routes.get(id);
        route.advance(running.group.applied()?);
        self.groups.stop_group(id).await;
        let evicted = async {
            let (entry, name) = (self.request_release(id).await?, running.database.clone());
            route.advance(entry.1);
            let replica = running.group.replica();
            self.offload(move |this| {
                this.node
                    .update_file(|state| _ = state.left.insert(id, entry))?;
                // Otherwise closing would flush the memtables while requests wait. A full disk does not matter here.
                let _ = replica.complete_file();
                this.files.reset(&name)?;
                tracing::info!(db.namespace = name, "the database has moved to other nodes");
                this.node.update_file(|state| _ = state.groups.remove(&id))
            })
            .await
        };
        let evicted = evicted.await;
        if evicted.is_err() {
            self.groups.start_group(id, &mut guard).await;
        }
        evicted
    }

    async fn request_release(&self, group: u64) -> Result<(u64, u64)> {
        let request = PeerRequest::Release {
            group: self.groups.channel(group),
            from: self.node.id,
        };
        let response = self
            .locator
            .try_next(group, |node| self.node.call(node, &request));
        timeout(self.node.timing.delay() * 4 + RELEASE_TIMEOUT, response).await?
    }

    pub async fn serve_release(&self, channel: u64, node: NodeId) -> Result<Vec<u8>> {
        let running = self.locator.require_leader(channel)?;
        self.reads.confirm_leadership(&running).await?;
        let group = &running.group;
        if group.members().0.contains_key(&node) || group.is_changing() || group.is_member(node) {
            return Err(Error::NoLeader);
        }
        let applied = group.progress().0;
        Ok(encode(&(applied.term, applied.index.as_u64()))?)
    }
}
