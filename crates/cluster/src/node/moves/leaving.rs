//! How a node gives up a replica that has moved to others.
//!
//! Invariants:
//! 1. The data goes only when a confirmed leader says that this node is no member. The group has stopped here by then, so it has
//!    acknowledged nothing to a leader that adds it again.
//! 2. The node keeps its vote, and an entry that was committed without it. When it is added again, it helps no candidate that lacks
//!    this entry. Otherwise former members with empty logs could elect one of them.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout};

use crate::mesh::encode;
use crate::node::requests::Ask;
use crate::node::running::Running;
use crate::node::{LOOK, Shared};
use crate::{Error, NodeId};

/// For how long streams and backups may go on reading a replica that has moved.
const READERS: Duration = Duration::from_secs(60 * 60);
const ANSWERED: Duration = Duration::from_millis(500);

impl Shared {
    pub(in crate::node) async fn leave(&self, running: &Running) -> Result<(), Error> {
        let (id, begun) = (running.id, Instant::now());
        loop {
            let (replica, name) = (running.group.replica(), running.database.clone());
            let is_read = self.blocking(move |shared| {
                let _ = shared.storage.wake_readers(&name); // They ask another node from here on.
                Ok(replica.is_read())
            });
            if self.known().is_for(id, self.id) {
                return Ok(());
            } else if !is_read.await? || begun.elapsed() > READERS {
                break;
            }
            sleep(LOOK * 4).await;
        }
        self.ask_release(id).await?;
        let mut turn = self.listing.lock().await;
        if !std::ptr::eq(&raw const *self.group(id)?, running) {
            return Ok(());
        }
        // Reads still see what was written through this node.
        let route = self.routes.get(id);
        route
            .written
            .fetch_max(running.group.applied()?, Ordering::AcqRel);
        self.stop_group(id).await;
        let left = async {
            let (entry, name) = (self.ask_release(id).await?, running.database.clone());
            route.written.fetch_max(entry.1, Ordering::AcqRel);
            let replica = running.group.replica();
            self.blocking(move |shared| {
                shared.update_file(|state| _ = state.left.insert(id, entry))?;
                // Closing would write the memtables, while requests of this node's clients wait. A full disk does not matter here.
                let _ = replica.complete_file();
                shared.empty(&name)?;
                tracing::info!(db.namespace = name, "the database has moved to other nodes");
                shared.update_file(|state| _ = state.groups.remove(&id))
            })
            .await
        };
        let left = left.await;
        if left.is_err() {
            self.start_group(id, &mut turn).await;
        }
        left
    }

    async fn ask_release(&self, group: u64) -> Result<(u64, u64), Error> {
        let ask = Ask::Release {
            group: self.channel(group),
            from: self.id,
        };
        let asked = self.try_next(group, |node| self.ask(node, &ask));
        timeout(ANSWERED, asked)
            .await
            .map_err(|_| Error::NoLeader)?
    }

    pub(in crate::node) async fn answer_release(
        &self,
        channel: u64,
        node: NodeId,
    ) -> Result<Vec<u8>, Error> {
        let group = &self.led(channel).await?.group;
        group.read_index().await?;
        if group.members().0.contains_key(&node) || group.is_changing() || group.is_member(node) {
            return Err(Error::NoLeader);
        }
        let applied = group.progress().0;
        Ok(encode(&(applied.term, applied.index.as_u64()))?)
    }
}
