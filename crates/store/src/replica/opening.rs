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
    /// Has a group decide on all that is written to a database from here on. `founders` says who is in it, in the words of
    /// [`Members`](super::Content::Members), where the data of this node is what the group begins with; nodes that join it do not know yet.
    /// Handles stay as they are.
    ///
    /// # Errors
    ///
    /// Those of [`database`](Self::database) and of writing; [`Error::ReadOnly`] also where nothing is durable.
    pub fn replicate(&self, name: &str, founders: Option<&[u8]>) -> Result<(), Error> {
        let inner = self.database(name)?.inner();
        let Some(log) = self.shared.log.as_ref().filter(|_| !inner.read_only) else {
            return Err(Error::ReadOnly);
        };
        // No other thread does the same meanwhile.
        let slot = self.shared.slot(name)?;
        let _slot = lock(&slot);
        self.shared.check_open()?;
        if inner.entries.get().is_some() {
            return Ok(());
        }
        let stream = Stream::pick();
        inner.note_group(stream, founders)?;
        let _maintenance = lock(&inner.maintenance);
        // The file has to say that there is a group before the log has anything of it.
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
            // It takes writes as soon as it has agreed with itself.
            group.expect_lead(true);
        }
        Ok(())
    }

    /// Opens a [replicated](Self::replicate) database for the one that has its group agree. For others it is a database as any.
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
    /// Has the file say that there is a group, whose entries are in this stream of the log.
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
