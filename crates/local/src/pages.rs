//! Results that are read in pages, so that a large one is never in memory as a whole.
//!
//! 1. All pages are from the snapshot that was taken at the beginning. Together they are what the operation of the
//!    same name would have returned then.
//! 2. Between two pages there is only the snapshot and the query of what is left: no thread, no lock.

use std::fmt::{self, Debug};

use std::time::{Duration, Instant};

use bonsaidb_core as core;
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::connection::{self, Page};
pub(crate) use bonsaidb_engine::limits::Room;

use crate::{Database, Error};

/// About how long the pages are that streams are made of: so long that beginning one costs little beside it.
pub(crate) const PAGE_BYTES: usize = 64 << 10;

/// How long a session may take for the pages of one result.
const AGE_MAX: Duration = Duration::from_secs(60 * 60);

type ReadPage<T> = dyn FnMut(&Database, &mut Room) -> Result<T, Error> + Send;

/// A result that is read in pages, all from the state of one moment.
///
/// Until the last page was read or this is dropped, the space of what was overwritten since cannot be used again.
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// # let path = folder.path().join("notes.bonsaidb");
/// use bonsaidb_core::connection::{Bound, Range, Sort};
/// use bonsaidb_core::schema::{Collection, SerializedCollection};
/// use bonsaidb_local::Database;
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "notes")]
/// struct Note(String);
///
/// let db = Database::open::<Note>(StorageConfiguration::new(path))?;
/// for _ in 0..10 {
///     Note("n".repeat(1_000)).push_into(&db)?;
/// }
/// let all = Range { start: Bound::Unbounded, end: Bound::Unbounded };
/// let mut pages = db.list_in_pages(all, Sort::Ascending, None, &Note::collection_name())?;
/// let mut lengths = Vec::new();
/// while !pages.has_ended() {
///     lengths.push(pages.next(4_500)?.len());
/// }
/// assert_eq!(lengths, [4, 4, 2]);
/// # Ok(())
/// # }
/// ```
#[must_use]
pub struct Pages<T> {
    /// Has the snapshot. Nothing after the last page.
    read: Option<Box<ReadPage<T>>>,
    /// Dropped after the snapshot: the last handle closes the storage.
    database: Database,
}

impl<T> Pages<T> {
    /// `read` returns the next page. When it leaves something out for want of room, there is another.
    pub(crate) fn new(
        database: Database,
        read: impl FnMut(&Database, &mut Room) -> Result<T, Error> + Send + 'static,
    ) -> Self {
        let read = Some(Box::new(read) as Box<ReadPage<T>>);
        Self { read, database }
    }

    /// Pages that are made elsewhere. `next` returns one of about so many bytes, and whether it is the last.
    pub(crate) fn relayed(
        database: Database,
        mut next: impl FnMut(usize) -> Result<(T, bool), core::Error> + Send + 'static,
    ) -> Self {
        Self::new(database, move |_, room| {
            let (page, has_ended) = next(room.bytes)?;
            room.is_full = !has_ended;
            Ok(page)
        })
    }

    /// Whether the last page was read.
    pub fn has_ended(&self) -> bool {
        self.read.is_none()
    }
}

impl<T: 'static> Pages<T> {
    /// Has each page of a session need its permission again, and come within [`AGE_MAX`]: the snapshot keeps space from being reused.
    pub(crate) fn guarded(
        self,
        needs: impl Fn(&Database) -> Result<(), core::Error> + Send + 'static,
    ) -> Self {
        let Self { read, database } = self;
        let mut read = match read {
            Some(read) if database.session().is_some() => read,
            read => return Self { read, database },
        };
        let begun = Instant::now();
        Self::new(database, move |database, room| {
            needs(database)?;
            if begun.elapsed() > AGE_MAX {
                return Err(core::Error::limit_exceeded(
                    "the stream has been open for an hour: go on after its token",
                )
                .into());
            }
            read(database, room)
        })
    }

    pub(crate) fn and_then<U>(
        self,
        mut change: impl FnMut(T) -> Result<U, core::Error> + Send + 'static,
    ) -> Pages<U> {
        let Self { read, database } = self;
        let read = read.map(|mut read| {
            let read =
                move |database: &Database, room: &mut Room| Ok(change(read(database, room)?)?);
            Box::new(read) as Box<ReadPage<U>>
        });
        Pages { read, database }
    }
}

impl<T: Default> Pages<T> {
    /// Returns the next items, about `bytes` of them in all and at least one, or an empty page if there are no more.
    ///
    /// # Errors
    ///
    /// Those of the operation. After an error there are no more pages.
    pub fn next(&mut self, bytes: usize) -> Result<T, core::Error> {
        crate::span::enter_operation!(next_page, self.database);
        Ok(self.take_next(bytes)?)
    }

    /// Does the same, with an error that tells whether something is damaged.
    pub(crate) fn take_next(&mut self, bytes: usize) -> Result<T, Error> {
        self.fill(Room::of(bytes))
    }

    pub(crate) fn fill(&mut self, mut room: Room) -> Result<T, Error> {
        let Some(mut read) = self.read.take() else {
            return Ok(T::default());
        };
        let page = read(&self.database, &mut room)?;
        self.read = room.is_full.then_some(read);
        Ok(page)
    }
}

impl connection::Pages for Pages<Page> {
    fn next_page(&mut self) -> Result<Option<Page>, core::Error> {
        if self.has_ended() {
            return Ok(None);
        }
        self.next(PAGE_BYTES).map(Some)
    }
}

impl<T> Debug for Pages<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pages")
            .field("database", &self.database)
            .field("has_ended", &self.has_ended())
            .finish_non_exhaustive()
    }
}
