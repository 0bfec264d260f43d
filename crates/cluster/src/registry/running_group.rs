//! The per-database state of a Raft group that runs on this node: the group itself, whether its replica has caught up,
//! its linearizable-read barrier, and its last snapshot error.

use std::io;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bonsaidb_core::connection::ReadLevel;
use bonsaidb_store::EntryId;
use tokio::time::{Instant, sleep};

use super::read_barrier::ReadBarrier;
use crate::epoch::{EpochId, channel};
use crate::group::Group;
use crate::lock;
use crate::mesh::{Stream, StreamKind};

/// The delay before the next snapshot is accepted, after one could not be written.
const SNAPSHOT_RETRY_DELAY: Duration = Duration::from_secs(15);

pub(crate) struct RunningGroup {
    pub id: u64,
    pub database: String,
    pub epoch: EpochId,
    /// Earlier entries belong to another generation, or to an earlier membership of this node.
    pub floor: EntryId,
    pub group: Group,
    pub started: Instant,
    /// Whether the replica was empty at the start.
    pub is_new: bool,
    pub barrier: ReadBarrier,
    /// Limits the concurrent reads for other nodes.
    pub forwarded_reads: tokio::sync::Semaphore,
    /// The reason that the last snapshot could not be written.
    pub snapshot_error: Mutex<Option<String>>,
    /// Whether the database refuses the types of this node's program.
    pub refuses_types: AtomicBool,
}

impl RunningGroup {
    /// The id of the group on the wire.
    pub fn channel(&self) -> u64 {
        channel(self.id, self.floor.term)
    }

    /// Receives a snapshot from the leader.
    pub async fn receive(&self, stream: Stream) -> io::Result<()> {
        if lock(&self.snapshot_error).is_some() {
            sleep(SNAPSHOT_RETRY_DELAY).await;
        }
        let received = self
            .group
            .serve(StreamKind::Snapshot(self.id), stream)
            .await;
        let cause = received
            .as_ref()
            .err()
            .and_then(|error| error.get_ref()?.downcast_ref());
        *lock(&self.snapshot_error) = match cause {
            None | Some(bonsaidb_store::Error::SnapshotInProgress { .. }) => None,
            Some(error) => {
                let error = if error.is_disk_full() {
                    "the disk is full".to_owned()
                } else {
                    error.to_string()
                };
                tracing::error!(
                    db.namespace = self.database,
                    error,
                    "a snapshot of the database cannot be written"
                );
                Some(error)
            }
        };
        received
    }

    /// Whether the replica has completed its initial sync since this node became a member.
    pub fn is_initialized(&self) -> bool {
        self.group.progress().0 >= self.floor && self.group.is_member(self.group.node())
    }

    /// Whether a new replica still lacks the writes since its snapshot.
    pub fn is_catching_up(&self) -> bool {
        self.is_new && self.barrier.confirmed_at().is_none()
    }

    /// Whether this node could plan no write as the leader.
    pub fn is_refused(&self) -> bool {
        self.refuses_types.load(Ordering::Relaxed)
    }

    /// The default read level.
    pub fn level(&self) -> ReadLevel {
        if self.group.voters().len() == 1 {
            ReadLevel::OwnWrites
        } else {
            ReadLevel::Current
        }
    }
}
