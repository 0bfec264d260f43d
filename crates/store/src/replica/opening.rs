//! The conversion of a database into a replicated one, and the opening of its replica.

use std::sync::Arc;

use super::{Entries, EntryId, Kept, Replica, last_entry, set_members};
use crate::checkpoint;
use crate::database::Inner;
use crate::error::Error;
use crate::ids::{Stream, TableId};
use crate::load::ENTRIES_KEY;
use crate::pipeline::{Admission, Draft, Kind};
use crate::store::Store;
use crate::sync::lock;
use crate::transaction::writes::{Effect, Writes};

#[cfg(feature = "replication")]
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
        let inner = self.database(name)?.inner();
        let Some(log) = self.shared.log.as_ref().filter(|_| !inner.read_only) else {
            return Err(Error::ReadOnly);
        };
        // The slot excludes a concurrent conversion.
        let slot = self.shared.slot(name)?;
        let _slot = lock(&slot);
        self.shared.check_open()?;
        if inner.entries.get().is_some() {
            return Ok(());
        }
        let stream = Stream::pick();
        inner.note_group(stream, founders)?;
        let _maintenance = lock(&inner.maintenance);
        // The file must name the Raft log's stream before the WAL has any record of it.
        let flush = || checkpoint::flush_locked(&inner);
        inner.pipeline.begin_group(flush, |published| {
            let mut kept = Kept::default();
            kept.go_on_behind(last_entry(published)?);
            let entries = Arc::new(Entries::new(name, log, stream, kept));
            if inner.files.is_encrypted() {
                entries.encrypt(inner.files.keys()?);
            }
            entries.register()?;
            let _ = inner.entries.set(entries);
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
        let replica = Replica::new(database.inner(), Arc::clone(&self.shared));
        replica.ok_or_else(|| Error::DatabaseNotFound(name.to_owned()))
    }
}

impl Inner {
    /// Records in the database that it is replicated, with its Raft log in `stream`.
    fn note_group(&self, stream: Stream, founders: Option<&[u8]>) -> Result<(), Error> {
        self.check_write()?;
        let head = self.head()?;
        let mut writes = Writes::default();
        if let Some(founders) = founders {
            let index = head.tail.progress.index;
            set_members(&mut writes, EntryId { term: 0, index }, founders);
        }
        let stream = stream.as_u64().to_be_bytes().to_vec();
        let stream = Effect::Put(stream.into());
        writes.set(TableId::NODE_META, ENTRIES_KEY.to_vec(), stream);
        let draft = Draft::internal(Kind::Swept, writes, None);
        match self.admit(draft, &head)? {
            Admission::Admitted(ticket) => self.finish(&ticket.node, ticket.changes_tables),
            _ => Err(Error::Closed),
        }
    }
}
