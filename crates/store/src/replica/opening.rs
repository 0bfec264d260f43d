//! How databases become replicated, and how nodes take in copies.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::copy::{write_end, write_part};
use super::{CopiedState, Entries, EntryId, Kept, Replica, last_entry, set_members};
use crate::checkpoint;
use crate::database::Inner;
use crate::engine::Engine;
use crate::error::Error;
use crate::files::Files;
use crate::ids::{Stream, TableId};
use crate::load::ENTRIES_KEY;
use crate::pipeline::{Admission, Draft, Kind, Stop};
use crate::store::Store;
use crate::sync::lock;
use crate::writes::{Effect, Writes};

/// A [copy](Replica::copy) that comes from another node, in a file beside that of the database. It is removed unless it is
/// [installed](Store::install).
pub struct ReceivedCopy {
    database: String,
    state: CopiedState,
    files: Files,
    /// Those of the database that it replaces.
    entries: Arc<Entries>,
    /// None when it is closed.
    fresh: Option<Arc<Engine>>,
}

impl ReceivedCopy {
    /// Writes the next part.
    ///
    /// # Errors
    ///
    /// Those of writing, and [`Error::Corrupted`] if it is no part of a copy. Nothing stays of the copy then.
    pub fn write(self, part: &[u8]) -> Result<Self, Error> {
        let fresh = self.fresh.as_ref().ok_or(Error::Closed)?;
        if !write_part(fresh, part)? {
            return Err(fresh.identity.corrupted("a part of the copy".to_owned()));
        }
        Ok(self)
    }
}

impl Drop for ReceivedCopy {
    fn drop(&mut self) {
        if self.fresh.take().is_some() {
            let _ = self.files.close(false, false);
            self.files.remove_copy();
        }
        self.entries.is_receiving.store(false, Ordering::Release);
    }
}

impl std::fmt::Debug for ReceivedCopy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ReceivedCopy")
            .field("database", &self.database)
            .field("state", &self.state)
            .finish_non_exhaustive()
    }
}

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

    /// Begins to receive a [copy](Replica::copy) from another node, beside a replicated database that is in use.
    ///
    /// # Errors
    ///
    /// Those of [`replica`](Self::replica) and of writing, and [`Error::CopyUnderWay`].
    pub fn receive(&self, name: &str, state: CopiedState) -> Result<ReceivedCopy, Error> {
        let Replica { inner, entries, .. } = self.replica(name)?;
        let database = name.to_owned();
        // All copies of a database have the same file name.
        if entries.is_receiving.swap(true, Ordering::AcqRel) {
            return Err(Error::CopyUnderWay { database });
        }
        let mut received = ReceivedCopy {
            database,
            state,
            files: self.shared.files(name),
            entries,
            fresh: None,
        };
        let is_encrypted = state.is_encrypted || inner.files.is_encrypted();
        received.fresh = Some(received.files.create_copy(is_encrypted)?);
        Ok(received)
    }

    /// Puts a copy in the place of the database, whose entries end before the first that others have. What this node kept in tables of its
    /// own is gone, and has to be made again. Handles that are open answer with [`Error::Closed`] afterwards: open the database again.
    /// The copy must have all its parts, and nothing may be [saved](Entries::save) meanwhile.
    ///
    /// # Errors
    ///
    /// Those of [`replica`](Self::replica) and of writing. The database is as before then, or has to be opened with the whole
    /// store again.
    pub fn install(&self, mut received: ReceivedCopy) -> Result<(), Error> {
        let name = received.database.clone();
        let inner = self.database(&name)?.inner();
        let is_the_same = |entries: &&Arc<Entries>| Arc::ptr_eq(entries, &received.entries);
        let Some(entries) = inner.entries.get().filter(is_the_same) else {
            return Err(Error::DatabaseNotFound(name));
        };
        let slot = self.shared.slot(&name)?;
        let mut slot = lock(&slot);
        self.shared.check_open()?;
        if let Some(fresh) = &received.fresh {
            write_end(fresh, &name, received.state, &entries.saved())?;
        }
        received.files.close(false, true)?;
        received.fresh = None;
        entries.end();
        // Nothing of the old file is needed, so it does not matter if the disk has no room for closing it.
        let _ = inner.close(Stop::Closed);
        received.files.adopt_copy()?;
        if let Some(log) = &self.shared.log {
            log.forget(inner.stream);
        }
        entries.forget();
        *slot = None;
        Ok(())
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
            Admission::Admitted(ticket) => self.finish(&ticket),
            _ => Err(Error::Closed),
        }
    }
}
