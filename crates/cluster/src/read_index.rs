//! Linearizable reads by Raft's read index (Ongaro's thesis, section 6.4). Concurrent readers share one request to the
//! leader.

use std::sync::{Arc, Mutex};

use bonsaidb_core::keyvalue::Timestamp;
use tokio::time::{Instant, sleep};

use crate::catalog::ADMIN_GROUP;
use crate::epoch::channel;
use crate::local_node::LocalNode;
use crate::locator::Locator;
use crate::protocol::PeerRequest;
use crate::registry::{GroupRegistry, RunningGroup};
use crate::tasks::RETRY_INTERVAL;
use crate::{Error, Result, lock};

/// Advances the read barriers of groups.
#[derive(bonsaidb_core::Inject)]
pub(crate) struct ReadIndex {
    node: Arc<LocalNode>,
    groups: Arc<GroupRegistry>,
    locator: Arc<Locator>,
    /// The last reading of a leader's clock, and its time of arrival.
    clock: Mutex<Option<(Timestamp, Instant)>>,
}

impl ReadIndex {
    /// Waits until this node has every write that was acknowledged before `since`. It fails only when the group does not run any more.
    pub async fn confirm(&self, running: &RunningGroup, since: Instant) -> Result<()> {
        let barrier = &running.barrier;
        let _guard = barrier.lock().await;
        while barrier.confirmed_at() <= Some(since) {
            let begun = Instant::now();
            if self.reach_read_index(running).await.is_ok() {
                barrier.confirm(begun);
            } else if std::ptr::eq(&raw const *self.groups.group(running.id)?, running) {
                sleep(RETRY_INTERVAL).await;
            } else {
                return Err(Error::NoLeader);
            }
        }
        Ok(())
    }

    pub async fn read_index(&self, running: &RunningGroup) -> Result<u64> {
        let (index, time) = if running.group.is_elected() {
            (running.group.read_index().await?, Timestamp::now())
        } else {
            let request = PeerRequest::ReadIndex {
                group: channel(running.id, running.floor.term),
                from: self.node.id,
            };
            self.locator.call_leader(running.id, &request).await?
        };
        *lock(&self.clock) = Some((time, Instant::now()));
        Ok(index)
    }

    async fn reach_read_index(&self, running: &RunningGroup) -> Result<()> {
        let index = self.read_index(running).await?;
        running.group.wait_applied(index).await?;
        if running.id == ADMIN_GROUP {
            self.groups.await_layout(index).await?;
        }
        Ok(())
    }

    pub fn leader_time(&self) -> Timestamp {
        lock(&self.clock).map_or_else(Timestamp::now, |(time, at)| time + at.elapsed())
    }
}
