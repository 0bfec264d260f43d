//! redb, behind a narrow door: one file, one table of rows.
//!
//! Invariants:
//! 1. There is at most one write transaction, and nothing of a user's runs while it is open.
//! 2. Every commit is durable when it returns. One that the disk had no room for is refused; readers may
//!    see it all the same, and it is in the file, or nothing of it, when [`Engine::catch_up`] returns.
//! 3. After close nothing of the file is read or written, also if a snapshot is still held.
//! 4. A file is marked as open, durably, before it is written and before anything is in the log that it
//!    lacks. The mark is taken away only when everything is in the file.

mod backend;
mod gap;
mod identity;
mod import;
mod layout;
mod live;
mod page_file;
mod pages;
mod ranges;
pub(crate) mod rows;
#[cfg(feature = "salvage")]
pub(crate) mod scan;
mod sorted;

use std::convert::Infallible;
use std::io;
use std::ops::{Bound, ControlFlow, Deref};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use redb::{ReadableDatabase, TableDefinition};

use self::backend::Backend;
pub(crate) use self::backend::was_closed;
pub(crate) use self::gap::Gap;
pub(crate) use self::identity::Identity;
pub(crate) use self::layout::has_header;
use self::layout::{HEADER_BYTES, Root};
use self::rows::{TABLE_BYTES, fill_row_key};
use self::sorted::RowWrite;
use crate::error::{Error, is_full};
use crate::folder::{Backing, Folder, MemoryFolder, OpenMode};
use crate::ids::TableId;
use crate::memtable::Memtable;
use crate::reading::read::Direction;
use crate::sync::lock;
use crate::transaction::writes::{Effect, Writes};

const ROWS: TableDefinition<&[u8], &[u8]> = TableDefinition::new("rows");

/// The rows while they are written.
type RowTable<'t> = redb::Table<'t, &'static [u8], &'static [u8]>;
/// The rows as of one commit.
pub(crate) struct Rows {
    table: redb::ReadOnlyTable<&'static [u8], &'static [u8]>,
    /// Where they are described, which stays as it is as long as they are held.
    tables: Option<Root>,
}

impl Deref for Rows {
    type Target = redb::ReadOnlyTable<&'static [u8], &'static [u8]>;

    fn deref(&self) -> &Self::Target {
        &self.table
    }
}

/// Some of those rows, in key order.
pub(crate) type RowRange = redb::Range<'static, &'static [u8], &'static [u8]>;

/// One open redb file.
pub(crate) struct Engine {
    pub(crate) identity: Arc<Identity>,
    database: Mutex<Option<redb::Database>>,
    cache_bytes_max: usize,
    /// Until it is closed: an engine that is still held does not keep the file open.
    backend: Mutex<Option<Backend>>,
    is_marked: AtomicBool,
    /// Whether redb found out by a search of the whole file which pages are free, and no commit has
    /// saved that since.
    is_repaired: Arc<AtomicBool>,
}

impl std::fmt::Debug for Engine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Engine")
            .field("identity", &self.identity)
            .finish_non_exhaustive()
    }
}

impl Engine {
    /// Opens the database in a file, or makes an empty one in an empty file. What was not
    /// acknowledged before a crash is rolled back.
    pub(crate) fn open(
        identity: Identity,
        file: Arc<dyn Backing>,
        cache_bytes: usize,
    ) -> Result<Self, Error> {
        let identity = Arc::new(identity);
        let backend = Backend::new(file, Arc::clone(&identity))
            .map_err(|source| io_error(&identity, "read", source))?;
        let is_repaired = Arc::new(AtomicBool::new(false));
        let open = |cache_bytes| {
            let repaired = Arc::clone(&is_repaired);
            identity.guarded(|| {
                Ok(redb::Builder::new()
                    .set_cache_size(cache_bytes)
                    .set_repair_callback(move |_| repaired.store(true, Ordering::Release))
                    .create_with_backend(backend.clone())?)
            })
        };
        let database = match open(cache_bytes) {
            // In debug builds, redb goes through all pages and ends at a damaged one. It can pass those with rows, but must not keep
            // in its cache how they look then.
            Err(Error::Corrupted { .. }) if backend.has_refused() => {
                backend.show_as_leaves(true);
                let opened = open(0);
                backend.show_as_leaves(false);
                opened?
            }
            opened => opened?,
        };
        Ok(Self {
            identity,
            database: Mutex::new(Some(database)),
            cache_bytes_max: cache_bytes,
            is_marked: AtomicBool::new(backend.is_marked()),
            backend: Mutex::new(Some(backend)),
            is_repaired,
        })
    }

    /// The header of an empty database, which says what is the same in all files.
    pub(crate) fn sound_header() -> Result<[u8; HEADER_BYTES], Error> {
        let folder = MemoryFolder::new();
        let file = folder.open("empty", OpenMode::Create);
        let file = file.map_err(|source| io_error(&Identity::unnamed(), "create", source))?;
        Self::open(Identity::unnamed(), Arc::clone(&file), 1 << 20)?.close(false, true)?;
        let mut header = [0; HEADER_BYTES];
        let read = file.read(0, &mut header);
        read.map_err(|source| io_error(&Identity::unnamed(), "read", source))?;
        Ok(header)
    }

    /// Whether the file is marked as open.
    pub(crate) fn is_marked(&self) -> bool {
        self.is_marked.load(Ordering::Acquire)
    }

    /// Marks the file as open, durably: from here on the log may have more than the file.
    pub(crate) fn mark(&self) -> Result<(), Error> {
        if self.is_marked() {
            return Ok(());
        }
        let marked = self.backend()?.mark();
        marked.map_err(|source| self.refused_if_full(io_error(&self.identity, "mark", source)))?;
        self.is_marked.store(true, Ordering::Release);
        Ok(())
    }

    /// Has the next commit take the mark away: there is nothing that the file will lack after it.
    pub(crate) fn end_with_next_commit(&self) {
        if let Some(backend) = &*lock(&self.backend) {
            backend.end_with_next_commit();
        }
    }

    /// The memory taken for caching; while something is written, the most it can be.
    pub(crate) fn cached_bytes(&self) -> usize {
        let Ok(database) = self.database.try_lock() else {
            return self.cache_bytes_max;
        };
        let stats = database.as_ref().map(redb::ReadableDatabase::cache_stats);
        stats.map_or(0, |stats| stats.used_bytes())
    }

    /// Writes in one redb transaction, and returns the rows after it.
    pub(crate) fn write<'w>(
        &self,
        sets: impl IntoIterator<Item = &'w Writes>,
    ) -> Result<Rows, Error> {
        self.commit_all(|table| fill(table, sets))
    }

    /// Writes the rows of a memtable whose keys are wanted, and `more`, in one redb transaction,
    /// and returns the rows after it.
    pub(crate) fn write_memtable(
        &self,
        memtable: &Memtable,
        is_wanted: impl Fn(&[u8]) -> bool,
        more: &Writes,
    ) -> Result<Rows, Error> {
        let backend = self.backend()?;
        self.commit_all(|table| {
            let all = (Bound::Unbounded, Bound::Unbounded);
            let rows = memtable.range(u64::MAX, all, Direction::Ascending);
            let rows = rows.filter(|row| is_wanted(row.row_key()));
            // What there is no room for would be kept in memory.
            sorted::write(table, rows, || !backend.is_behind())?;
            fill(table, [more])
        })
    }

    fn commit_all(
        &self,
        fill: impl FnOnce(&mut RowTable<'_>) -> Result<(), redb::Error>,
    ) -> Result<Rows, Error> {
        let ControlFlow::Continue(rows) = self.commit(|table| {
            fill(table)?;
            Ok(ControlFlow::<Infallible>::Continue(()))
        })?;
        Ok(rows)
    }

    /// Writes what `fill` does in one redb transaction and returns the rows after it, or nothing of
    /// it if that breaks off.
    fn commit<T>(
        &self,
        fill: impl FnOnce(&mut RowTable<'_>) -> Result<ControlFlow<T>, redb::Error>,
    ) -> Result<ControlFlow<T, Rows>, Error> {
        let backend = self.backend()?;
        self.mark()?;
        self.catch_up()?;
        let guard = lock(&self.database);
        let Some(database) = guard.as_ref() else {
            self.identity.check_open()?;
            return Err(Error::Closed);
        };
        let written = self.identity.guarded(|| {
            let mut transaction = database.begin_write()?;
            transaction.set_two_phase_commit(true);
            transaction.set_quick_repair(true);
            let filled = {
                let mut table = transaction.open_table(ROWS)?;
                fill(&mut table)?
            };
            if filled.is_break() || backend.is_behind() {
                transaction.abort()?;
                return Ok(filled.map_continue(|()| None));
            }
            transaction.commit()?;
            self.is_repaired.store(false, Ordering::Release);
            let rows = read_rows(database, &backend)?;
            Ok(ControlFlow::Continue(Some(rows)))
        })?;
        match written {
            ControlFlow::Break(reason) => Ok(ControlFlow::Break(reason)),
            ControlFlow::Continue(None) => Err(self.no_room()),
            ControlFlow::Continue(Some(rows)) => {
                self.catch_up()?;
                Ok(ControlFlow::Continue(rows))
            }
        }
    }

    /// Writes what the disk had no room for, if anything. As long as it has none, nothing else is written.
    pub(crate) fn catch_up(&self) -> Result<(), Error> {
        let Some(backend) = lock(&self.backend).clone() else {
            return Ok(()); // A file that is closed lacks nothing, or the log has it.
        };
        match backend.catch_up() {
            Ok(true) => Ok(()),
            Ok(false) => Err(self.no_room()),
            Err(source) => Err(io_error(&self.identity, "write", source)),
        }
    }

    fn backend(&self) -> Result<Backend, Error> {
        let backend = lock(&self.backend).clone();
        backend.ok_or_else(|| self.identity.gone())
    }

    fn no_room(&self) -> Error {
        let source = io::Error::from(io::ErrorKind::StorageFull);
        self.refused_if_full(io_error(&self.identity, "write", source))
    }

    /// Makes a full disk an error that is not final.
    fn refused_if_full(&self, error: Error) -> Error {
        if error.is_disk_full() {
            self.identity.refused(error)
        } else {
            error
        }
    }

    /// The rows as of the last commit.
    pub(crate) fn rows(&self) -> Result<Rows, Error> {
        let backend = self.backend()?;
        let guard = lock(&self.database);
        let Some(database) = guard.as_ref() else {
            self.identity.check_open()?;
            return Err(Error::Closed);
        };
        self.identity.guarded(|| read_rows(database, &backend))
    }

    /// Returns the first rows from `begin` on that are in a page which cannot be used, if reading has failed at one.
    pub(crate) fn gap(
        &self,
        rows: &Rows,
        begin: Bound<&[u8]>,
        direction: Direction,
    ) -> Option<Gap> {
        let backend = self.backend().ok()?;
        backend.gap(rows.tables?, begin, direction)
    }

    /// Closes the file; snapshots of it answer with an error from here on. A file that does not have
    /// everything stays marked as open.
    pub(crate) fn close(&self, deleted: bool, is_complete: bool) -> Result<(), Error> {
        self.identity.mark_closed(deleted);
        let Some(backend) = lock(&self.backend).take() else {
            return Ok(());
        };
        // Our last commit has left the file as redb would leave it, which takes four syncs for that.
        let is_left_to_redb = is_complete && self.is_repaired.load(Ordering::Acquire);
        if !is_left_to_redb {
            backend.abandon();
        }
        let database = lock(&self.database).take();
        self.identity.guarded(move || {
            drop(database);
            Ok(())
        })?;
        if is_complete
            && !is_left_to_redb
            && let Err(source) = backend.unmark()
            // On a full disk it stays marked: the next opening looks into the log, and finds nothing.
            && !is_full(&source)
        {
            return Err(io_error(&self.identity, "close", source));
        }
        match backend.take_failure() {
            Some(source) if !deleted => Err(io_error(&self.identity, "close", source)),
            _ => Ok(()),
        }
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        // Without a close nothing says that the file has everything.
        if let Some(backend) = lock(&self.backend).take() {
            backend.abandon();
        }
        let database = lock(&self.database).take();
        self.identity.release(move || drop(database));
    }
}

/// Takes the rows as of the last commit, while there is no other.
fn read_rows(database: &redb::Database, backend: &Backend) -> Result<Rows, redb::Error> {
    Ok(Rows {
        table: database.begin_read()?.open_table(ROWS)?,
        tables: backend.tables(),
    })
}

fn io_error(identity: &Identity, action: &'static str, source: io::Error) -> Error {
    Error::Io {
        action,
        path: identity.path.clone(),
        source,
    }
}

fn fill<'w>(
    table: &mut RowTable<'_>,
    sets: impl IntoIterator<Item = &'w Writes>,
) -> Result<(), redb::Error> {
    for writes in sets {
        let rows = writes.tables().flat_map(|(id, writes)| {
            writes.iter().map(move |(key, effect)| {
                let mut row_key = Vec::with_capacity(TABLE_BYTES + key.len());
                fill_row_key(&mut row_key, id, key);
                Assembled { row_key, effect }
            })
        });
        sorted::write(table, rows, || true)?;
    }
    Ok(())
}

/// A write whose row has its key put together.
struct Assembled<'w> {
    row_key: Vec<u8>,
    effect: &'w Effect,
}

impl RowWrite for Assembled<'_> {
    fn row_key(&self) -> &[u8] {
        &self.row_key
    }

    fn value(&self) -> Option<&[u8]> {
        self.effect.value()
    }
}

/// A write set that puts one row of the meta table.
pub(crate) fn meta_row(writes: &mut Writes, key: &[u8], value: &[u8]) {
    writes.set(
        TableId::META,
        key.to_vec(),
        Effect::Put(value.to_vec().into()),
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open(file: &Arc<dyn Backing>) -> Engine {
        let identity = Identity::new("test".to_owned(), "test".into());
        Engine::open(identity, Arc::clone(file), 1 << 20).unwrap()
    }

    fn write(engine: &Engine) {
        let mut writes = Writes::default();
        meta_row(&mut writes, b"key", b"value");
        engine.write([&writes]).unwrap();
    }

    #[test]
    fn a_file_is_marked_from_its_first_write_to_its_last() {
        let file = MemoryFolder::new().open("f", OpenMode::Create).unwrap();
        let is_marked = || !was_closed(&*file).unwrap();
        for ends_with_commit in [false, true] {
            let engine = open(&file);
            write(&engine);
            assert!(is_marked());
            if ends_with_commit {
                engine.end_with_next_commit();
                write(&engine);
                assert!(!is_marked());
            }
            engine.close(false, true).unwrap();
            assert!(!is_marked());

            let engine = open(&file);
            assert!(!engine.is_repaired.load(Ordering::Acquire));
            assert!(!engine.is_marked() && !is_marked());
            engine.mark().unwrap();
            assert!(engine.is_marked() && is_marked());
            engine.close(false, false).unwrap();
            assert!(is_marked());
        }
    }

    /// Others may have opened it by then.
    #[test]
    fn a_file_that_was_closed_is_not_marked_any_more() {
        let file = MemoryFolder::new().open("f", OpenMode::Create).unwrap();
        let engine = open(&file);
        write(&engine);
        engine.close(false, true).unwrap();
        let engine = open(&file);
        engine.close(false, true).unwrap();
        assert!(engine.mark().is_err());
        assert!(was_closed(&*file).unwrap());
    }
}
