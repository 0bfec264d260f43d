//! When a node may answer a read: it asks the leader for its read index, once for all readers that wait, and applies up to there.

use std::sync::Mutex;
use std::sync::atomic::Ordering;
use std::time::Instant;

use bonsaidb_core::connection::ReadLevel;
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::request::RequestContext;
use tokio::time::sleep;

use crate::mesh::encode;
use crate::node::requests::Ask;
use crate::node::running::Running;
use crate::node::{ADMIN_GROUP, RETRY, Shared};
use crate::{Error, lock};

#[derive(Default)]
pub(in crate::node) struct Barrier {
    /// This node has every write that was acknowledged before this time.
    passed: Mutex<Option<Instant>>,
    /// Held by the reader that asks the leader.
    turn: tokio::sync::Mutex<()>,
}

impl Barrier {
    pub fn passed(&self) -> Option<Instant> {
        *lock(&self.passed)
    }
}

impl Running {
    /// The level of reads that ask for none.
    pub fn level(&self) -> ReadLevel {
        if self.group.voters().len() == 1 {
            ReadLevel::OwnWrites
        } else {
            ReadLevel::Current
        }
    }
}

impl Shared {
    /// Whether reads are answered here. Otherwise they go to another node.
    pub(in crate::node) fn holds(&self, running: &Running) -> bool {
        let has_arrived = !running.is_arriving() || self.lease.is_cut_off();
        running.id == ADMIN_GROUP
            || running.group.leader() == Some(self.id) && !running.group.is_over()
            || has_arrived && self.known().is_for(running.id, self.id) && running.has_copy(self.id)
    }

    /// Whether a read needs no word from the leader.
    pub(in crate::node) fn may_read(&self, running: &Running, call: &RequestContext) -> bool {
        if running.group.voters().iter().eq([&self.id]) && !running.group.is_over() {
            // No other node can lead. But after a start, this one has not applied all that it has acknowledged.
            return running.group.is_leading();
        }
        match call.level.unwrap_or_else(|| running.level()) {
            ReadLevel::OwnWrites => {
                let brought = Some(call.bookmark).filter(|mark| mark.epoch == running.epoch.into());
                let needed = self
                    .routes
                    .get(running.id)
                    .written
                    .load(Ordering::Acquire)
                    .max(brought.map_or(0, |mark| mark.index));
                // Which writes went through this node before it started, only the leader knows.
                (running.barrier.passed().is_some()
                    || self.lease.is_cut_off()
                    || running
                        .group
                        .voters()
                        .iter()
                        .all(|node| self.peers.is_down(*node)))
                    && running.has_copy(self.id)
                    && running
                        .group
                        .applied()
                        .is_ok_and(|applied| applied >= needed)
            }
            ReadLevel::Within(std::time::Duration::MAX) => running.has_copy(self.id),
            ReadLevel::Within(time) => running
                .barrier
                .passed()
                .is_some_and(|passed| passed.elapsed() <= time),
            _ => false,
        }
    }

    /// Waits until this node has every write that was acknowledged before `since`. It fails only when the group does not run any more.
    pub(in crate::node) async fn confirm(
        &self,
        running: &Running,
        since: Instant,
    ) -> Result<(), Error> {
        let barrier = &running.barrier;
        let _turn = barrier.turn.lock().await;
        while barrier.passed() <= Some(since) {
            let begun = Instant::now();
            if self.reach_read_index(running).await.is_ok() {
                *lock(&barrier.passed) = Some(begun);
            } else if std::ptr::eq(&raw const *self.group(running.id)?, running) {
                sleep(RETRY).await;
            } else {
                return Err(Error::NoLeader);
            }
        }
        Ok(())
    }

    pub(in crate::node) async fn read_index(&self, running: &Running) -> Result<u64, Error> {
        let (index, time) = if running.group.leader() == Some(self.id) {
            (running.group.read_index().await?, Timestamp::now())
        } else {
            let ask = Ask::ReadIndex {
                group: crate::epoch::channel(running.id, running.floor.term),
                from: self.id,
            };
            self.ask_leader(running.id, &encode(&ask)?).await?
        };
        self.lease.note_clock(time);
        Ok(index)
    }

    async fn reach_read_index(&self, running: &Running) -> Result<(), Error> {
        let index = self.read_index(running).await?;
        running.group.wait_applied(index).await?;
        if running.id == ADMIN_GROUP {
            self.await_layout(index).await?;
        }
        Ok(())
    }
}
