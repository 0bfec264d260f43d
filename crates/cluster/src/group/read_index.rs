//! The read index and the applied index of a group, for linearizable reads.

use std::io;

use bonsaidb_core::boxed;
use bonsaidb_store::EntryId;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::ReadPolicy;

use super::Group;
use crate::raft::entry_id;

impl Group {
    /// Confirms the leadership with a quorum, and returns an index that covers every acknowledged write. It relies on
    /// no clock.
    #[boxed]
    pub async fn read_index(&self) -> io::Result<u64> {
        self.touch();
        let confirmed = self.raft.ensure_linearizable(ReadPolicy::ReadIndex);
        let confirmed = self
            .leadership
            .timing
            .timeout(crate::timing::ELECTION_TIMEOUT, confirmed)
            .await?;
        confirmed.map_err(io::Error::other)?;
        self.applied().map_err(io::Error::other)
    }

    /// Suspends the batching of commit notifications, since a follower has a reader.
    pub fn expedite(&self) {
        self.leadership.pacing.expedite();
    }

    /// Waits until readers see the entries up to an index.
    pub async fn wait_applied(&self, index: u64) -> io::Result<()> {
        let mut metrics = self.raft.data_metrics();
        while self.applied().map_err(io::Error::other)? < index {
            metrics
                .changed()
                .await
                .map_err(|_| io::ErrorKind::BrokenPipe)?;
        }
        Ok(())
    }

    /// The last applied and the last logged entry, from slightly stale metrics. It does not open the file.
    pub fn progress(&self) -> (EntryId, EntryId) {
        let metrics = self.raft.data_metrics();
        let metrics = metrics.borrow_watched();
        (
            entry_id(metrics.last_applied.as_ref()),
            entry_id(metrics.last_log.as_ref()),
        )
    }

    pub fn term(&self) -> u64 {
        self.raft
            .server_metrics()
            .borrow_watched()
            .vote
            .leader_id
            .term
    }

    pub fn replica(&self) -> bonsaidb_store::Replica {
        self.handle.get()
    }
}
