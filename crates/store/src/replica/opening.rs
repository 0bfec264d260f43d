//! The methods that enable Raft replication for a database, by giving it a Raft log, and that open it as a replica for
//! the consensus layer.

use std::sync::Arc;

use super::Replica;
use crate::error::{Error, Result};
use crate::ids::{StreamId, TableId};
use crate::instance::Instance;
use crate::metadata::RAFT_LOG_KEY;
use crate::raft_log::{EntryId, RaftLog, RaftLogCache, last_entry, set_members};
use crate::store::Store;
use crate::sync::lock;
use crate::txn::{Admission, Draft, WriteKind};
use crate::write_set::Writes;

impl Store {
    /// Converts a database into a replicated one. Open handles stay valid.
    ///
    /// `initial_members` is the initial [membership](crate::Content::Members) if this node's data bootstraps the Raft group,
    /// and `None` on a joining node.
    ///
    /// # Errors
    ///
    /// Those of [`database`](Self::database) and of writing; [`Error::ReadOnly`] also for a store in memory.
    pub fn replicate(&self, name: &str, initial_members: Option<&[u8]>) -> Result<()> {
        let inner = self.database(name)?.inner;
        let wal = match &self.registry.wal {
            Some(wal) if !inner.checkpointer.read_only => wal,
            _ => return Err(Error::ReadOnly),
        };
        // The slot excludes a concurrent conversion.
        let slot = self.registry.slot(name)?;
        let _slot = lock(&slot);
        self.registry.check_open()?;
        if inner.raft_log().is_some() {
            return Ok(());
        }
        let stream = StreamId::random();
        record_replication(&inner, stream, initial_members)?;
        let _file_lock = lock(&inner.checkpointer.file_lock);
        // The file must name the Raft log's stream before the WAL has any record of it.
        let flush = || inner.checkpointer.flush_locked();
        inner.pipeline.begin_replication(flush, |published| {
            let mut cache = RaftLogCache::default();
            cache.advance_start(last_entry(published)?);
            let raft_log = Arc::new(RaftLog::new(name, wal, stream, cache));
            if inner.files.is_encrypted() {
                raft_log.encrypt(inner.files.keys()?);
            }
            raft_log.register()?;
            let _ = inner.checkpointer.raft_log.set(raft_log);
            Ok(())
        })?;
        if let (Some(quorum), Some(_)) = (inner.pipeline.quorum(), initial_members) {
            // The bootstrap node accepts writes after its first election.
            quorum.expect_lead(true);
        }
        Ok(())
    }

    /// Opens a [replicated](Self::replicate) database for its consensus protocol.
    ///
    /// # Errors
    ///
    /// Those of [`database`](Self::database), and [`Error::DatabaseNotFound`] if it is not replicated.
    pub fn replica(&self, name: &str) -> Result<Replica> {
        let inner = self.database(name)?.inner;
        let raft_log = inner.raft_log().cloned();
        Ok(Replica {
            raft_log: raft_log.ok_or_else(|| Error::DatabaseNotFound(name.to_owned()))?,
            inner,
            _store: Arc::clone(&self.registry),
        })
    }
}

/// Records in the database that it is replicated, with its Raft log in `stream`.
fn record_replication(
    inner: &Instance,
    stream: StreamId,
    initial_members: Option<&[u8]>,
) -> Result<()> {
    inner.check_write()?;
    let head = inner.file.head()?;
    let mut writes = Writes::default();
    if let Some(initial_members) = initial_members {
        let index = head.tail.progress.index;
        set_members(&mut writes, EntryId { term: 0, index }, initial_members);
    }
    writes.put(TableId::NODE_META, RAFT_LOG_KEY, &stream.0.to_be_bytes());
    let draft = Draft::internal(WriteKind::Internal, writes, None);
    match inner.checkpointer.admit(draft, &head)? {
        Admission::Admitted(entry) => inner.finish(&entry, false),
        _ => Err(Error::Closed),
    }
}
