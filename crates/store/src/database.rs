//! One database: snapshots, transactions and tables.

use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, OnceLock, Weak};

use crate::checkpoint;
use crate::error::Error;
use crate::files::Files;
use crate::ids::{LogIndex, Scope, Stream, TableId};
use crate::import::{self, DuplicateKey, Import};
use crate::log::Client;
use crate::maintenance::suspend::OpenDatabases;
use crate::maintenance::verify::{self, Verification};
use crate::maintenance::{compact, rekey, space};
use crate::pipeline::{Kind, Pipeline, Stop};
use crate::process::Process;
use crate::reading::snapshot::Snapshot;
use crate::replica::{Entries, Group};
use crate::shared::Shared;
use crate::statistics::Counters;
use crate::sync::lock;
use crate::transaction::lease::Leases;
use crate::transaction::pending::Pending;
use crate::transaction::plan::Plan;
use crate::transaction::wal_writer::WalWriter;
use crate::worker::Worker;

/// What is told how many rows were copied or read, and may end it.
pub(crate) type Progress<'a> = &'a mut dyn FnMut(u64) -> ControlFlow<()>;

/// What all handles of one database share.
pub(crate) struct Inner {
    pub(crate) this: Weak<Self>,
    pub(crate) process: Process,
    pub(crate) name: String,
    pub(crate) read_only: bool,
    pub(crate) manual_checkpoints: bool,
    pub(crate) is_packed: fn(&str) -> bool,
    pub(crate) pipeline: Pipeline,
    pub(crate) files: Files,
    /// The place in the log.
    pub(crate) stream: Stream,
    /// Those of a replicated database.
    pub(crate) entries: OnceLock<Arc<Entries>>,
    pub(crate) leases: Leases,
    pub(crate) counters: Counters,
    /// Held while the file is written, exchanged or removed.
    pub(crate) maintenance: Mutex<()>,
    /// Held while rows are imported. Taken before `maintenance`.
    pub(crate) importing: Mutex<()>,
    pub(crate) wal_writer: Arc<WalWriter>,
    pub(crate) sweeper: Worker,
    pub(crate) checkpointer: Worker,
    pub(crate) open_databases: Arc<OpenDatabases>,
    /// Lets go of snapshots that are kept in case that they are of use.
    pub(crate) on_idle: OnceLock<Box<dyn Fn() + Send + Sync>>,
    pub(crate) on_checkpoint: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

/// A handle on one database of a [`Store`](crate::Store). Cloning it is cheap, and clones are
/// handles on the same database.
#[derive(Clone)]
pub struct Database {
    inner: Arc<Inner>,
    store: Arc<Shared>,
}

impl Database {
    /// Counts a transaction that its plan has refused because of the change of another one.
    pub fn count_conflict(&self) {
        self.inner.counters.add_conflict();
    }

    pub(crate) fn new(inner: Arc<Inner>, store: Arc<Shared>) -> Self {
        Self { inner, store }
    }

    pub(crate) fn inner(&self) -> Arc<Inner> {
        Arc::clone(&self.inner)
    }

    pub(crate) fn shared(&self) -> &Shared {
        &self.store
    }

    /// Fails in a child of `fork`, as reads and writes do.
    ///
    /// # Errors
    ///
    /// [`Error::Forked`].
    #[inline]
    pub fn check_process(&self) -> Result<(), Error> {
        self.inner.process.check()
    }

    /// The name of the database.
    pub fn name(&self) -> &str {
        &self.inner.name
    }

    /// Returns the last committed, durable state. Costs no I/O.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::DatabaseDeleted`].
    pub fn snapshot(&self) -> Result<Snapshot, Error> {
        let published = self.inner.published()?;
        Ok(Snapshot::new(published, Arc::clone(&self.store)))
    }

    /// Returns the same unless the file of the database is closed because it was not used lately. It does not count as a
    /// use either: for those who look at all databases now and then.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::DatabaseDeleted`].
    pub fn snapshot_if_open(&self) -> Result<Option<Snapshot>, Error> {
        let published = self.inner.pipeline.published_unused()?;
        Ok(published.map(|published| Snapshot::new(published, Arc::clone(&self.store))))
    }

    /// Whether a group decides on what is written.
    pub fn is_replicated(&self) -> bool {
        self.inner.pipeline.group().is_some()
    }

    /// How many write sets of other nodes this one has applied since it was opened. What a program keeps in memory of a database it leads
    /// is out of date when there were any.
    pub fn writes_of_others(&self) -> u64 {
        self.inner.pipeline.group().map_or(0, Group::of_others)
    }

    /// Whether transactions are taken here: those of a [replicated](crate::Store::replicate) database are by the node that leads.
    pub fn takes_writes(&self) -> bool {
        let group = self.inner.pipeline.group();
        !self.inner.read_only && group.is_none_or(Group::is_leading)
    }

    /// Whether a [copy](crate::Store::install) took the place of the files, so that the database has to be opened again.
    pub fn is_replaced(&self) -> bool {
        let pipeline = &self.inner.pipeline;
        pipeline.group().is_some() && matches!(pipeline.check_usable(), Err(Error::Closed))
    }

    /// Returns a number that changes with every commit that readers see. It costs next to nothing.
    pub fn commits(&self) -> u64 {
        self.inner.pipeline.commits()
    }

    /// Has `tell` called after each commit, when readers see it. It must be quick, and not use the database. Only
    /// the first call counts.
    pub fn on_commit(&self, tell: impl Fn() + Send + Sync + 'static) {
        self.inner.pipeline.on_commit(Box::new(tell));
    }

    /// Has `let_go` called before the file of the database is closed because it was not used lately. It
    /// should drop snapshots that are held in case that they are of use, since the file stays open for
    /// every snapshot. Only the first call counts.
    pub fn on_idle(&self, let_go: impl Fn() + Send + Sync + 'static) {
        let _ = self.inner.on_idle.set(Box::new(let_go));
    }

    /// Has `release` called after each checkpoint in the background. It should drop snapshots that are held in case that they are of
    /// use, since they pin memtables and pages. Only the first call counts.
    pub fn on_checkpoint(&self, release: impl Fn() + Send + Sync + 'static) {
        let _ = self.inner.on_checkpoint.set(Box::new(release));
    }

    /// Returns the memory budget of the store.
    pub fn memory(&self) -> &Arc<crate::MemoryBudget> {
        &self.inner.open_databases.memory
    }

    /// Plans and commits one transaction: all of its writes happen, or none. It is durable, and
    /// visible to snapshots, when this returns; one disk sync serves all transactions that
    /// arrived during the one before.
    ///
    /// `plan` always runs outside all locks, side by side with the plans of other threads. When another
    /// transaction, admitted meanwhile, has written a key that the plan guarded, `plan` is called
    /// again with a new [`Plan`]; from the fourth time on other transactions wait before they are
    /// planned, but for a limited time. It must not write to the same database by other means.
    ///
    /// Returns what `plan` returned, and the index of the transaction, or `None` when it wrote
    /// nothing. When `plan` fails, nothing is written. Either way the answer is held back until
    /// every write that the plan could see is durable.
    ///
    /// # Errors
    ///
    /// What `plan` returns, or [`Error::CommitFailed`], [`Error::Poisoned`], [`Error::ReadOnly`],
    /// [`Error::TableMissing`], [`Error::TransactionTooLarge`], [`Error::KeyTooLarge`],
    /// [`Error::ValueTooLarge`], [`Error::NestedWrite`], [`Error::Closed`] or
    /// [`Error::DatabaseDeleted`].
    pub fn transact<T, E: From<Error>>(
        &self,
        mut plan: impl FnMut(&mut Plan<'_>) -> Result<T, E>,
    ) -> Result<(T, Option<LogIndex>), E> {
        self.inner.carry_out(Kind::Transaction, &mut plan)
    }

    /// Like [`transact`](Self::transact), but returns as soon as the transaction has its place in the order of
    /// writes. One thread can submit many, wait for the last, and has their answers with a single sync.
    ///
    /// # Errors
    ///
    /// Those that need not wait for anything; the others come with the answer.
    pub fn submit<T, E: From<Error>>(
        &self,
        mut plan: impl FnMut(&mut Plan<'_>) -> Result<T, E>,
    ) -> Result<Pending<(T, Option<LogIndex>), E>, Error> {
        self.inner.submit(Kind::Transaction, &mut plan)
    }

    /// Returns whether [`submit`](Self::submit) is likely to block now, so that an async caller should call it on a
    /// blocking thread. Takes one short lock.
    ///
    /// The causes are back-pressure from full memtables, another transaction's lease, a suspended file, the first write
    /// since opening, and a pending election. It is a hint: it cannot foresee the plan's cache misses or conflicts.
    pub fn submit_would_block(&self) -> bool {
        let pipeline = &self.inner.pipeline;
        self.inner.leases.is_held()
            || pipeline.would_block()
            || pipeline.group().is_some_and(Group::is_lead_expected)
            || self.memory().reserved_bytes(crate::Usage::Memtables)
                > pipeline.limits.memtable / 16 * 15
    }

    /// Like [`transact`](Self::transact), for writes to tables of this node, which can be made again
    /// from replicated ones. They take no index, and cannot [append](Plan::append).
    ///
    /// They are not durable when this returns, but become so with the next transaction, or by
    /// [`settle`](Self::settle). What a crash leaves is the state after some write, of either kind,
    /// and everything before it: never a transaction without the derived writes that came before.
    ///
    /// # Errors
    ///
    /// Those of [`transact`](Self::transact), and [`Error::AppendInDerived`] or
    /// [`Error::ReplicatedInDerived`].
    pub fn derive<T, E: From<Error>>(
        &self,
        mut plan: impl FnMut(&mut Plan<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        let (value, _) = self.inner.carry_out(Kind::Derived, &mut plan)?;
        Ok(value)
    }

    /// Makes all [derived](Self::derive) writes that have returned survive a crash. One sync, or
    /// none if there is nothing to do.
    ///
    /// # Errors
    ///
    /// [`Error::CommitFailed`], [`Error::Poisoned`], [`Error::ReadOnly`], [`Error::Closed`] or
    /// [`Error::DatabaseDeleted`].
    pub fn settle(&self) -> Result<(), Error> {
        self.inner.check_write()?;
        self.inner.pipeline.check_usable()?;
        let synced = self.inner.pipeline.sync();
        self.inner.start_due_checkpoint();
        synced
    }

    /// Writes a checkpoint in this thread if one is due; see [`Options::manual_checkpoints`](crate::Options::manual_checkpoints).
    ///
    /// # Errors
    ///
    /// [`Error::CommitFailed`], [`Error::Poisoned`], [`Error::Closed`] or [`Error::DatabaseDeleted`].
    pub fn checkpoint_if_due(&self) -> Result<(), Error> {
        self.inner.pipeline.check_usable()?;
        checkpoint::step(&self.inner).map(drop)
    }

    /// Returns the replicated table of this name, creating it if necessary; see [`Plan::table`].
    ///
    /// # Errors
    ///
    /// Those of [`transact`](Self::transact).
    pub fn table(&self, name: &str) -> Result<TableId, Error> {
        let published = self.inner.published()?;
        if let Some(table) = published.catalog.find(name, Scope::Replicated) {
            return Ok(table);
        }
        let (table, _) = self.transact(|plan| plan.table(name, Scope::Replicated))?;
        Ok(table)
    }

    /// Drops a table; see [`Plan::drop_table`].
    ///
    /// # Errors
    ///
    /// Those of [`transact`](Self::transact).
    pub fn drop_table(&self, table: TableId) -> Result<(), Error> {
        self.transact(|plan| plan.drop_table(table))?;
        Ok(())
    }

    /// Writes rows straight to the file: all of them, durably, when this returns; or none, if one of
    /// the keys has a value already or comes twice, which is answered then. Two syncs.
    ///
    /// They take no place in the order of writes and no memory but their own, and are not written to
    /// the log first. That is right only for rows of tables which others do not write to
    /// meanwhile, and which can be told after a crash from what
    /// [derived](Self::derive) writes or transactions say: those from before the import that were not
    /// durable may be missing then. Snapshots see the rows from here on.
    ///
    /// # Errors
    ///
    /// Those of [`transact`](Self::transact), [`Error::ReplicatedInImport`] and [`Error::ImportDisturbed`]. When
    /// [the disk was full](Error::is_disk_full), the rows may be there all the same: all of them or none.
    pub fn import(&self, rows: &mut Import) -> Result<Option<DuplicateKey>, Error> {
        import::import(&self.inner, rows)
    }

    /// Copies what is alive into a fresh file and continues with that one. Reads and writes go on
    /// meanwhile; writers wait only while the last few changes are copied. The old file stays
    /// until its last snapshot is dropped.
    ///
    /// Takes time and disk space for everything that is alive. A crash leaves the old file or the
    /// new one, with the same content.
    ///
    /// # Errors
    ///
    /// Those of [`transact`](Self::transact), or of reading what is to be copied. The old file
    /// stays in use then.
    pub fn compact(&self) -> Result<(), Error> {
        self.compact_with(&mut |_| ControlFlow::Continue(()))
    }

    /// Does what [`compact`](Self::compact) does, and calls `progress` with the number of rows copied so far, now and then, which may end it.
    ///
    /// # Errors
    ///
    /// Those of [`compact`](Self::compact), and [`Error::Cancelled`].
    pub fn compact_with(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<(), Error> {
        self.inner.check_write()?;
        compact::compact(&self.inner, progress)?;
        space::trim_wal(&self.store);
        Ok(())
    }

    /// Writes a checkpoint if the memtable has many tombstones, which readers of ranges pass one by one.
    ///
    /// # Errors
    ///
    /// Those of [`checkpoint_if_due`](Self::checkpoint_if_due).
    pub fn drop_tombstones(&self) -> Result<(), Error> {
        space::drop_tombstones(&self.inner)
    }

    /// Returns the bytes that [`compact`](Self::compact) would copy, if writes have left a large file mostly free. It may write a checkpoint.
    ///
    /// # Errors
    ///
    /// Those of [`checkpoint_if_due`](Self::checkpoint_if_due), and of reading.
    pub fn sparse_bytes(&self) -> Result<Option<u64>, Error> {
        space::sparse_bytes(&self.inner)
    }

    /// How long the file of the database is. What was written last may be in the log alone.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] if it cannot be looked at.
    pub fn file_bytes(&self) -> Result<u64, Error> {
        self.inner.files.bytes()
    }

    /// Whether what is stored of the database is encrypted.
    pub fn is_encrypted(&self) -> bool {
        self.inner.files.is_encrypted()
    }

    /// Encrypts a database that was created without: everything that is written from here on, and then all that it
    /// has, in a fresh file. The old file and what the log had are removed. Reads and writes go on meanwhile.
    ///
    /// Takes time and disk space as [`compact`](Self::compact) does. A crash leaves the old file or the new one.
    ///
    /// # Errors
    ///
    /// Those of [`compact`](Self::compact), and [`Error::Encrypted`] without keys in the options.
    pub fn encrypt(&self) -> Result<(), Error> {
        self.encrypt_with(&mut |_| ControlFlow::Continue(()))
    }

    /// Does what [`encrypt`](Self::encrypt) does, and calls `progress` with the number of rows copied so far, now and then, which may end it.
    ///
    /// # Errors
    ///
    /// Those of [`encrypt`](Self::encrypt), and [`Error::Cancelled`].
    pub fn encrypt_with(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<(), Error> {
        self.inner.check_write()?;
        rekey::encrypt(&self.inner, &self.store, progress)
    }

    /// Reads everything from the disk and tells what is wrong with it. Takes time for the whole file; reads and writes
    /// go on meanwhile.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::DatabaseDeleted`]. Damage is not an error here.
    pub fn verify(&self) -> Result<Verification, Error> {
        self.verify_with(&mut |_| ControlFlow::Continue(()))
    }

    /// Does what [`verify`](Self::verify) does, and calls `progress` with the number of rows read so far, now and then, which may end it.
    ///
    /// # Errors
    ///
    /// Those of [`verify`](Self::verify), and [`Error::Cancelled`].
    pub fn verify_with(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Verification, Error> {
        verify::verify(&self.inner, progress)
    }

    /// Returns how often submitted transactions were taken back, as when the disk is full.
    ///
    /// Where two plans get the same number, the transaction submitted later is not committed without the earlier one.
    pub fn undos(&self) -> u64 {
        self.inner.pipeline.undos()
    }
}

impl std::fmt::Debug for Database {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Database")
            .field("name", &self.inner.name)
            .finish_non_exhaustive()
    }
}

impl Inner {
    /// Refuses all writes from here on, because of what went wrong with the file.
    pub(crate) fn poison(&self, cause: Error) -> Error {
        self.pipeline.poison(cause)
    }

    /// What it means that the file could not be written: only a full disk is not final.
    pub(crate) fn writing_failed(&self, error: Error) -> Error {
        match error {
            Error::CommitFailed { .. } => error,
            error => self.poison(error),
        }
    }

    /// Starts a checkpoint if one is due.
    pub(crate) fn start_due_checkpoint(&self) {
        if self.pipeline.take_checkpoint_due() {
            self.start_checkpoint();
        }
    }

    /// Refuses what is new, waits for what was admitted, writes all of it to the file, and closes
    /// that.
    pub(crate) fn close(&self, stop: Stop) -> Result<(), Error> {
        let stopped = self.pipeline.stop(stop);
        self.sweeper.join();
        let flushed = self.pipeline.check_poison().and_then(|()| {
            if stop == Stop::Closed && !self.read_only {
                checkpoint::flush_last(self)
            } else {
                Ok(())
            }
        });
        self.checkpointer.join();
        let _maintenance = lock(&self.maintenance);
        let is_complete = stop == Stop::Closed && stopped.is_ok() && flushed.is_ok();
        let closed = self.files.close(stop == Stop::Deleted, is_complete);
        let flushed = flushed.or_else(|error| match error {
            // The disk was full. The log has what the file lacks.
            Error::CommitFailed { .. } if self.pipeline.log().is_some() => Ok(()),
            error => Err(error),
        });
        stopped.and(flushed).and(closed)
    }
}

impl Client for Inner {
    fn request_checkpoint(&self) {
        self.pipeline.freeze_soon();
        self.start_due_checkpoint();
    }

    fn undo(&self, durable: u64, cause: &Arc<Error>) {
        self.pipeline.undo(durable, cause);
        // What the log lets go of makes room, perhaps enough for the next write.
        self.request_checkpoint();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{MemoryFolder, Options, Store};

    #[test]
    fn committed_write_sets_are_not_kept() {
        let store = Store::open(Arc::new(MemoryFolder::new()), Options::default()).unwrap();
        let database = store.database("test").unwrap();
        let table = database.table("things").unwrap();
        database
            .transact(|plan| {
                plan.put(table, b"a".to_vec(), vec![0; 1 << 20]);
                Ok::<_, Error>(())
            })
            .unwrap();
        let head = database.inner.head().unwrap();
        assert_eq!(head.tail.writes.bytes(), 0);
    }
}
