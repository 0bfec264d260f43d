//! The conversion of a database into a replicated one, and the opening of its replica.

use std::sync::Arc;

use super::Replica;
use crate::error::Error;
use crate::ids::{Stream, TableId};
use crate::instance::Inner;
use crate::metadata::ENTRIES_KEY;
use crate::raft_log::{EntryId, Kept, RaftLog, last_entry, set_members};
use crate::store::Store;
use crate::sync::lock;
use crate::txn::{Admission, Draft, Kind};
use crate::write_set::Writes;

impl Store {
    /// Converts a database into a replicated one. Open handles stay valid.
    ///
    /// `founders` is the initial [membership](crate::Content::Members) if this node's data bootstraps the Raft group,
    /// and `None` on a joining node.
    ///
    /// # Errors
    ///
    /// Those of [`database`](Self::database) and of writing; [`Error::ReadOnly`] also for a store in memory.
    pub fn replicate(&self, name: &str, founders: Option<&[u8]>) -> Result<(), Error> {
        let inner = self.database(name)?.inner;
        let Some(log) = self
            .shared
            .log
            .as_ref()
            .filter(|_| !inner.checkpointer.read_only)
        else {
            return Err(Error::ReadOnly);
        };
        // The slot excludes a concurrent conversion.
        let slot = self.shared.slot(name)?;
        let _slot = lock(&slot);
        self.shared.check_open()?;
        if inner.raft_log().is_some() {
            return Ok(());
        }
        let stream = Stream::pick();
        note_group(&inner, stream, founders)?;
        let _maintenance = lock(&inner.checkpointer.maintenance);
        // The file must name the Raft log's stream before the WAL has any record of it.
        let flush = || inner.checkpointer.flush_locked();
        inner.pipeline.begin_group(flush, |published| {
            let mut kept = Kept::default();
            kept.go_on_behind(last_entry(published)?);
            let entries = Arc::new(RaftLog::new(name, log, stream, kept));
            if inner.files.is_encrypted() {
                entries.encrypt(inner.files.keys()?);
            }
            entries.register()?;
            let _ = inner.checkpointer.entries.set(entries);
            Ok(())
        })?;
        if let (Some(group), Some(_)) = (inner.pipeline.group(), founders) {
            // The founder accepts writes after its first election.
            group.expect_lead(true);
        }
        Ok(())
    }

    /// Opens a [replicated](Self::replicate) database for its consensus protocol.
    ///
    /// # Errors
    ///
    /// Those of [`database`](Self::database), and [`Error::DatabaseNotFound`] if it is not replicated.
    pub fn replica(&self, name: &str) -> Result<Replica, Error> {
        let database = self.database(name)?;
        let replica = Replica::new(database.inner, Arc::clone(&self.shared));
        replica.ok_or_else(|| Error::DatabaseNotFound(name.to_owned()))
    }
}

/// Records in the database that it is replicated, with its Raft log in `stream`.
fn note_group(inner: &Inner, stream: Stream, founders: Option<&[u8]>) -> Result<(), Error> {
    inner.check_write()?;
    let head = inner.file.head()?;
    let mut writes = Writes::default();
    if let Some(founders) = founders {
        let index = head.tail.progress.index;
        set_members(&mut writes, EntryId { term: 0, index }, founders);
    }
    writes.put(TableId::NODE_META, ENTRIES_KEY, &stream.0.to_be_bytes());
    let draft = Draft::internal(Kind::Swept, writes, None);
    match inner.checkpointer.admit(draft, &head)? {
        Admission::Admitted(node) => inner.finish(&node, false),
        _ => Err(Error::Closed),
    }
}
