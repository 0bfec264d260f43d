//! Raft log retention: the entries that stay in memory for followers. A follower that lacks purged entries gets a
//! snapshot.
//!
//! The WAL does not wait for followers; see [`Replica::trim_log`](bonsaidb_store::Replica::trim_log). Entries that it
//! has released stay in memory only for responsive followers. So the length of the WAL bounds the memory of idle groups
//! and dead followers.

use std::io;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;

use super::Group;
use crate::raft::entry_id;

/// The wait for openraft to register a snapshot. It purges only up to its last one.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_millis(100);

/// The limits on the retained entries of a group.
#[derive(Clone, Copy)]
pub(crate) struct Retention {
    /// The limit on entries that no follower is known to lack.
    pub spare_bytes: usize,
    /// The limit on entries that an unresponsive follower lacks.
    pub unresponsive_bytes: usize,
    /// A follower needs all entries that are written during its snapshot transfer, or it would need another snapshot.
    pub responsive_bytes: usize,
    /// A follower is unresponsive after this time without an acknowledgement.
    pub ack_timeout: Duration,
}

const RETENTION: Retention = Retention {
    spare_bytes: 16 << 20,
    unresponsive_bytes: 64 << 20,
    responsive_bytes: 1 << 30,
    ack_timeout: Duration::from_secs(10),
};

impl Group {
    /// Frees memory and WAL segments. Call it about once a second on every node, also for an idle group.
    pub async fn purge_log(&self) -> io::Result<()> {
        self.retain(RETENTION).await
    }

    /// Purges the log with the given retention limits.
    pub async fn retain(&self, retention: Retention) -> io::Result<()> {
        let purged = self.raft.data_metrics().borrow_watched().purged;
        // They may not have been checkpointed when openraft purged them.
        let purged = entry_id(purged.as_ref()).index;
        self.handle.trim_log(purged).await?;
        let last = self.purge_index(retention);
        if last <= purged.as_u64() {
            return Ok(());
        }
        let trigger = self.raft.trigger();
        trigger.snapshot().await.map_err(io::Error::other)?;
        let wait = self.raft.wait(Some(SNAPSHOT_TIMEOUT));
        let registered = wait.metrics(
            |now| entry_id(now.snapshot.as_ref()).index.as_u64() >= last,
            "snapshot",
        );
        let _ = registered.await; // The next call purges the rest.
        trigger.purge_log(last - 1).await.map_err(io::Error::other)
    }

    fn purge_index(&self, retention: Retention) -> u64 {
        let replica = self.handle.get();
        let entries = replica.entries();
        let released = entries.released().index;
        let mut last = entries
            .before_last(retention.spare_bytes)
            .max(released)
            .as_u64();
        // A transfer may begin before the first acknowledgement of a follower that has returned.
        if let Some(sent) = self.snapshots.oldest_outgoing() {
            last = last.min(sent.max(entries.before_last(retention.responsive_bytes).as_u64()));
        }
        let ack_ages = self.ack_ages();
        for (node, matched) in self.match_indexes() {
            if matched >= last {
                continue;
            }
            let limit = if ack_ages
                .get(&node)
                .is_some_and(|time| *time > retention.ack_timeout)
            {
                entries
                    .before_last(retention.unresponsive_bytes)
                    .max(released)
            } else {
                entries.before_last(retention.responsive_bytes)
            };
            last = last.min(matched.max(limit.as_u64()));
        }
        last
    }
}
