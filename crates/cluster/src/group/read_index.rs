//! How far a node has to be for a linearizable read.

use std::io;

use bonsaidb_core::boxed;
use bonsaidb_store::EntryId;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::ReadPolicy;

use super::Group;
use crate::raft::entry_id;

impl Group {
    /// Has a quorum confirm that this node leads. Returns an index that every acknowledged write is at or before. No clock is trusted.
    #[boxed]
    pub async fn read_index(&self) -> io::Result<u64> {
        self.touch();
        let confirmed = self.raft.ensure_linearizable(ReadPolicy::ReadIndex).await;
        confirmed.map_err(io::Error::other)?;
        self.applied().map_err(io::Error::other)
    }

    /// Has followers hear of commits at once for a while: one of them has a reader.
    pub fn expedite(&self) {
        self.lead.pacing.expedite();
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

    /// The last entry that is applied, and the last one of the log, as of a moment ago. The file is not opened for it.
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
