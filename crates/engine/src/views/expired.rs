//! The visibility check of document expiry (TTL): it finds the documents that have expired but are not deleted yet.
//!
//! The first entry of the expiry index tells a read whether there are any. Only then does the read look up each id. Without
//! a complete index, as during its build or in a read-only storage, it decodes the documents instead. No read waits for the
//! index or for deletions.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::connection::Sort;
use bonsaidb_core::document::{BorrowedDocument, DocumentId, OwnedDocument};
use bonsaidb_core::key::{ByteSource, Key};
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_store::{Read, Snapshot};

use crate::context::Context;
use crate::documents::{Collection, ExpiryIndex, Hidden, Packing, packed};
use crate::tables::{ABSENT, continue_if, has_rows_from};
use crate::views::entry::Layout;
use crate::views::{State, ViewIndex, ViewSnapshot, emitted, map};
use crate::{Error, Result, alarm};

thread_local! {
    static CLOCK: Cell<Clock> = const { Cell::new(Clock::Running) };
}

/// The time by which documents expire for the work of a thread.
#[derive(Clone, Copy)]
enum Clock {
    Running,
    /// That of a closure, whose reads must agree with each other.
    Stopped(Duration),
    /// That of a step, for which nothing has expired.
    Suspended,
}

impl Clock {
    fn run<T>(self, work: impl FnOnce() -> T) -> T {
        /// Restores the clock, even after a panic.
        struct RestoreOnDrop(Clock);

        impl Drop for RestoreOnDrop {
            fn drop(&mut self) {
                CLOCK.set(self.0);
            }
        }

        let _former = RestoreOnDrop(CLOCK.replace(self));
        work()
    }
}

/// The expired documents of a collection at one moment. All methods take the snapshot or plan that it was made for.
#[derive(Clone, Debug)]
pub struct Expired {
    index: Arc<ExpiryIndex>,
    /// The time since the Unix epoch, unless expiry is suspended.
    now: Option<Duration>,
    /// Whether the index covers all documents.
    is_indexed: bool,
    /// Whether deleted documents count as expired.
    includes_deleted: bool,
}

impl Collection {
    /// Reads a document, unless it has expired.
    pub(crate) fn read_live(
        &self,
        reader: &impl Read,
        id: &DocumentId,
    ) -> Result<Option<OwnedDocument>> {
        if Expired::is_expired(self, reader, id)? {
            return Ok(None);
        }
        let collection = self;
        crate::documents::Documents { reader, collection }.get(id)
    }
}

/// An entry of the expiry index.
pub(crate) struct ExpiryEntry {
    /// The time since the Unix epoch.
    pub time: Duration,
    pub id: DocumentId,
    /// The key of its row.
    pub row: Vec<u8>,
}

impl Expired {
    /// Returns `None` if no document of `reader` has expired, so that a read needs no filter. O(log n).
    #[inline]
    pub fn find(collection: &Collection, reader: &dyn Read) -> Result<Option<Self>> {
        Self::now(collection, reader)?.map_or(Ok(None), |expired| expired.unless_empty(reader))
    }

    /// Like [`find`](Self::find), but returns `None` only if the collection has no expiry.
    #[inline]
    pub fn now(collection: &Collection, reader: &dyn Read) -> Result<Option<Self>> {
        collection
            .expiry
            .get()
            .map_or(Ok(None), |index| Self::open(index, reader).map(Some))
    }

    /// Returns whether one document has expired.
    #[inline]
    pub fn is_expired(collection: &Collection, reader: &dyn Read, id: &[u8]) -> Result<bool> {
        collection.expiry.get().map_or(Ok(false), |index| {
            Self::open(index, reader)?.contains(reader, id)
        })
    }

    /// Returns the filter for a scan of `snapshot`, if it needs one.
    pub fn hidden(collection: &Collection, snapshot: &Snapshot) -> Result<Option<Hidden>> {
        Ok(Self::find(collection, snapshot)?.map(|expired| expired.bind(snapshot.clone())))
    }

    /// Returns `ids` without those of expired documents.
    pub fn remove_from(
        ids: Vec<DocumentId>,
        collection: &Collection,
        reader: &dyn Read,
    ) -> Result<Vec<DocumentId>> {
        let Some(expired) = Self::find(collection, reader)? else {
            return Ok(ids);
        };
        let mut live = Vec::new();
        for id in ids {
            if !expired.contains(reader, &id)? {
                live.push(id);
            }
        }
        Ok(live)
    }

    /// Runs a read or a write of a step, for which nothing has expired.
    pub(crate) fn suspend<T>(work: impl FnOnce() -> T) -> T {
        Clock::Suspended.run(work)
    }

    /// Runs reads at a time since the Unix epoch, unless expiry is suspended.
    pub(crate) fn as_of<T>(time: Duration, work: impl FnOnce() -> T) -> T {
        match CLOCK.get() {
            Clock::Suspended => work(),
            _ => Clock::Stopped(time).run(work),
        }
    }

    fn has_passed(&self, time: Duration) -> bool {
        self.now.is_some_and(|now| time <= now)
    }

    fn open(index: &Arc<ExpiryIndex>, reader: &dyn Read) -> Result<Self> {
        let state = State::read(reader, index.state.0, &index.state.1)?;
        Ok(Self {
            index: Arc::clone(index),
            now: match CLOCK.get() {
                Clock::Running => Some(alarm::now()),
                Clock::Stopped(time) => Some(time),
                Clock::Suspended => None,
            },
            is_indexed: index.entries != ABSENT
                && state.is_some_and(|state| state.cursor.scan_from.is_none()),
            includes_deleted: false,
        })
    }

    fn unless_empty(self, reader: &dyn Read) -> Result<Option<Self>> {
        Ok(self.ids(reader, 0)?.is_none().then_some(self))
    }

    pub(super) fn bind(self, snapshot: Snapshot) -> Hidden {
        Box::new(move |id| self.contains(&snapshot, id))
    }

    /// Returns whether a document has expired. One that cannot be read has not.
    pub fn contains(&self, reader: &dyn Read, id: &[u8]) -> Result<bool> {
        Ok(match self.time_of(reader, id)? {
            Some(time) => self.has_passed(time),
            None => {
                self.includes_deleted && !crate::tables::has_row(reader, self.index.documents, id)?
            }
        })
    }

    /// Returns whether a document that is not stored yet has expired.
    pub fn covers(&self, document: &OwnedDocument) -> Result<bool> {
        Ok(self
            .time_in(document)?
            .is_some_and(|time| self.has_passed(time)))
    }

    /// Returns the ids of all expired documents, if the index has them and they are at most `limit`.
    pub fn ids(&self, reader: &dyn Read, limit: usize) -> Result<Option<Vec<DocumentId>>> {
        if !self.is_indexed
            || self.includes_deleted
            || has_rows_from(reader, self.index.skipped, &[])?
        {
            return Ok(None);
        }
        let (entries, _) = self.entries(reader, &[], limit + 1)?;
        Ok((entries.len() <= limit)
            .then(|| entries.into_iter().map(|entry| entry.id).collect_vec()))
    }

    /// Returns up to `limit` expired entries from the row `from` on, oldest first, and the time of the next entry.
    pub(crate) fn entries(
        &self,
        reader: &dyn Read,
        from: &[u8],
        limit: usize,
    ) -> Result<(Vec<ExpiryEntry>, Option<Duration>)> {
        let (mut entries, mut next) = (Vec::new(), None);
        reader
            .range_from(self.index.entries, from)?
            .visit(|row, value| {
                Layout::NonUnique.decode(
                    &self.index.name,
                    (row, value),
                    Sort::Ascending,
                    |mapping| {
                        let time = self.decode_time(&mapping.key)?;
                        if self.has_passed(time) && entries.len() < limit {
                            entries.push(ExpiryEntry {
                                time,
                                id: mapping.source.id,
                                row: row.to_vec(),
                            });
                        } else {
                            next = Some(time);
                        }
                        Ok(continue_if(next.is_none()))
                    },
                )
            })?;
        Ok((entries, next))
    }

    /// Returns the expiry time of a document since the Unix epoch, if it exists and has one.
    pub(crate) fn time_of(&self, reader: &dyn Read, id: &[u8]) -> Result<Option<Duration>> {
        if self.is_indexed {
            let Some(row) = reader.get(self.index.emitted, id)? else {
                return Ok(None);
            };
            if let Some([time]) = emitted::decode(&row).as_deref() {
                return self.decode_time(time).map(Some);
            }
        }
        match self.time_in_contents(reader, id) {
            // The read that needs the document reports it.
            Err(error) if error.is_damaged_data() => Ok(None),
            time => time,
        }
    }

    fn time_in_contents(&self, reader: &dyn Read, id: &[u8]) -> Result<Option<Duration>> {
        let ExpiryIndex {
            documents, packing, ..
        } = &*self.index;
        if *documents == ABSENT {
            return Ok(None);
        }
        let Some(stored) = reader.get(*documents, id)? else {
            return Ok(None);
        };
        self.time_in(&packed::document(reader, packing, &stored, id.try_into()?)?)
    }

    fn time_in(&self, document: &OwnedDocument) -> Result<Option<Duration>> {
        let ExpiryIndex {
            name, schematic, ..
        } = &*self.index;
        let document = BorrowedDocument {
            header: document.header.clone(),
            contents: document.contents.as_slice().into(),
        };
        match map(schematic.view_by_name(name)?, name, &document) {
            Ok(emissions) => emissions
                .keys()
                .next()
                .map(|time| self.decode_time(time))
                .transpose(),
            // A tool without the program's types depends on the index.
            Err(Error::Core(core::Error::Unsupported(_))) if !self.is_indexed => {
                Err(Error::OutdatedView { view: name.clone() })
            }
            Err(_) => Ok(None),
        }
    }

    fn decode_time(&self, key: &[u8]) -> Result<Duration> {
        let time = Timestamp::from_ord_bytes(ByteSource::Borrowed(key)).map(Duration::from);
        time.map_err(|_| Error::damaged(format!("an entry of view `{}`", self.index.name)))
    }
}

impl ViewIndex {
    /// Returns the documents of `snapshot.documents` whose entries a query must omit, if there may be any.
    #[inline]
    pub fn expired(&self, context: &Context, snapshot: &ViewSnapshot) -> Result<Option<Expired>> {
        if !self.has_expiry {
            return Ok(None);
        }
        let (collection, reader) = (
            context.collection(&self.name.collection)?,
            &snapshot.documents,
        );
        match Expired::now(collection, reader)? {
            None => Ok(None),
            Some(expired) => Expired {
                // A pinned snapshot may be older than the index.
                is_indexed: expired.is_indexed && reader.has_table(expired.index.entries),
                // The entries of a stale index must not reappear when their expired documents are deleted.
                includes_deleted: !snapshot.is_consistent,
                ..expired
            }
            .unless_empty(reader),
        }
    }

    /// Describes this view as the expiry index of its collection.
    pub(super) fn as_expiry_index(&self, context: &Context, snapshot: &Snapshot) -> ExpiryIndex {
        let [entries, emitted, skipped] = self.tables().map_or([ABSENT; 3], |tables| {
            [tables.entries, tables.emitted, tables.skipped]
        });
        ExpiryIndex {
            name: self.name.clone(),
            state: (self.states, self.state_key.clone()),
            entries,
            emitted,
            skipped,
            schematic: Arc::clone(&context.schematic),
            documents: self.documents,
            packing: Packing::for_reading(snapshot, &self.name.collection),
        }
    }
}
