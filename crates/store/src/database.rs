//! `Database`: the storage engine's API for one set of ordered key-value tables, with snapshots, transactions, bulk
//! loads and compaction.

use std::ops::ControlFlow;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;

use crate::error::{Error, Result};
use crate::ids::{LogIndex, Scope, TableId};
use crate::instance::{Instance, Pending};
use crate::maintenance::import::Import;
use crate::maintenance::repair::{self, DamagedPage};
use crate::maintenance::verify::Verification;
use crate::maintenance::{compact, import, rekey, space, verify};
use crate::metadata::LOST_KEY;
use crate::mvcc::Snapshot;
use crate::recovery::read_number;
use crate::registry::Registry;
use crate::rows::DuplicateKey;
use crate::txn::{LeasePolicy, Plan, Quorum, WriteKind};

/// A handle on one database of a [`Store`](crate::Store). Cloning it is cheap, and clones are
/// handles on the same database.
#[derive(Clone)]
pub struct Database {
    pub(crate) inner: Arc<Instance>,
    pub(crate) store: Arc<Registry>,
}

impl Database {
    /// Counts a conflict that the caller's plan detected itself, for the statistics.
    pub fn count_conflict(&self) {
        self.inner.counters.add_conflict();
    }

    /// Fails in a child of `fork`, as reads and writes do.
    ///
    /// # Errors
    ///
    /// [`Error::Forked`].
    #[inline]
    pub fn check_process(&self) -> Result<()> {
        self.inner.process.check()
    }

    /// Fails if no write can succeed before the database is opened again.
    ///
    /// # Errors
    ///
    /// [`Error::Poisoned`], [`Error::Closed`], [`Error::DatabaseDeleted`].
    pub fn check_usable(&self) -> Result<()> {
        self.inner.pipeline.check_usable()
    }

    /// Returns the name of the database.
    pub fn name(&self) -> &str {
        &self.inner.name
    }

    /// Returns the last committed, durable state. Costs no I/O.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::DatabaseDeleted`].
    pub fn snapshot(&self) -> Result<Snapshot> {
        let published = self.inner.file.published()?;
        Ok(Snapshot::new(published, Arc::clone(&self.store)))
    }

    /// Returns a snapshot of the *head*, which includes the commits that wait for their sync. What it reads is speculative: a
    /// [rollback](Self::rollbacks) removes rows from it.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::DatabaseDeleted`].
    pub fn head_snapshot(&self) -> Result<Snapshot> {
        loop {
            if let Some((version, is_committed)) = self.inner.pipeline.head_version()? {
                let mut snapshot = Snapshot::new(version, Arc::clone(&self.store));
                snapshot.is_committed = is_committed;
                return Ok(snapshot);
            }
            self.inner.file.published()?; // It opens the file.
        }
    }

    /// Takes priority over the other transactions that write to `tables`, when the earlier priorities there have ended. Those then
    /// wait until it is dropped, or for `lease`. A later [head](Self::head_snapshot) has all that were admitted before.
    pub fn take_priority(&self, tables: &[TableId], lease: std::time::Duration) -> crate::Priority {
        let priority = self.inner.pipeline.priorities.take(tables, lease);
        drop(self.inner.pipeline.admission_lock());
        priority
    }

    /// Returns a snapshot, or `None` while the file is suspended. Does not count as a use, so periodic tasks keep no
    /// file open.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::DatabaseDeleted`].
    pub fn snapshot_if_open(&self) -> Result<Option<Snapshot>> {
        let published = self.inner.pipeline.published(false)?;
        Ok(published.map(|published| Snapshot::new(published, Arc::clone(&self.store))))
    }

    /// Returns whether a Raft group decides this database's commits.
    pub fn is_replicated(&self) -> bool {
        self.inner.pipeline.quorum().is_some()
    }

    /// Returns the number of write sets from other leaders applied since opening. A change invalidates the caller's
    /// caches.
    pub fn foreign_writes(&self) -> u64 {
        self.inner
            .pipeline
            .quorum()
            .map_or(0, Quorum::foreign_writes)
    }

    /// Returns whether this node accepts transactions. In a [replicated](crate::Store::replicate) database, only the
    /// leader does.
    pub fn takes_writes(&self) -> bool {
        let quorum = self.inner.pipeline.quorum();
        !self.inner.checkpointer.read_only && quorum.is_none_or(Quorum::is_leading)
    }

    /// Returns whether an [installed snapshot](crate::Store::install) has replaced the file, so that the database must
    /// be reopened.
    pub fn is_replaced(&self) -> bool {
        let pipeline = &self.inner.pipeline;
        pipeline.quorum().is_some() && matches!(pipeline.check_usable(), Err(Error::Closed))
    }

    /// Returns a number that changes with every published commit. Costs one atomic load.
    pub fn commits(&self) -> u64 {
        self.inner.pipeline.commits()
    }

    /// Sets a callback to run after commits are published. It must be quick, and not use the database. Only the first
    /// call has an effect.
    pub fn on_commit(&self, notify: impl Fn() + Send + Sync + 'static) {
        self.inner.pipeline.on_commit(Box::new(notify));
    }

    /// Returns the snapshots before and after each group of transactions that was published since the last call, and
    /// records the following ones. There can be only one caller.
    ///
    /// Returns `None` if commits were not recorded: at the first call, after [`stop_recording`](Self::stop_recording),
    /// and if too many have accumulated.
    pub fn take_commits(&self) -> Option<Vec<[Snapshot; 2]>> {
        let snapshot = |version| Snapshot::new(version, Arc::clone(&self.store));
        let commits = self.inner.pipeline.take_recording(true)?.into_iter();
        Some(commits.map(|versions| versions.map(snapshot)).collect_vec())
    }

    /// Ends the recording that [`take_commits`](Self::take_commits) began.
    pub fn stop_recording(&self) {
        self.inner.pipeline.take_recording(false);
    }

    /// Sets a callback to run before an idle file is suspended. It should drop cached snapshots, which keep the file
    /// open. Only the first call has an effect.
    pub fn on_idle(&self, release: impl Fn() + Send + Sync + 'static) {
        let _ = self.inner.file.on_idle.set(Box::new(release));
    }

    /// Sets a callback to run after each background checkpoint. It should drop cached snapshots, which pin memtables
    /// and pages. Only the first call has an effect.
    pub fn on_checkpoint(&self, release: impl Fn() + Send + Sync + 'static) {
        let _ = self.inner.checkpointer.on_checkpoint.set(Box::new(release));
    }

    /// Sets a callback to run when a read or a checkpoint finds another damaged page. It must be quick, and not use the
    /// database. Only the first call has an effect.
    pub fn on_damage(&self, notify: impl Fn() + Send + Sync + 'static) {
        let _ = self.inner.files.on_damage.set(Box::new(notify));
    }

    /// Frees space on a full disk, if the next transaction would have to. Call it before taking a snapshot that is held
    /// during that transaction, and would pin the freed pages.
    #[inline]
    pub fn make_room(&self) {
        if self
            .inner
            .checkpointer
            .space()
            .is_some_and(|space| space.is_due(true))
            && self.inner.check_write().is_ok()
        {
            self.inner.make_room(true);
        }
    }

    /// Returns whether the disk is full or nearly so. A deletion should then write no more than it must.
    pub fn is_disk_full(&self) -> bool {
        let wal = self.inner.pipeline.wal();
        wal.is_some_and(|(wal, _)| wal.space.is_full())
    }

    /// Returns whether a loss of its last writes was accepted, and no transaction has followed.
    ///
    /// # Errors
    ///
    /// Those of reading.
    pub fn lacks_last_writes(&self) -> Result<bool> {
        let published = self.inner.file.published()?;
        Ok(read_number(&published, LOST_KEY)? == Some(published.progress.index.as_u64()))
    }

    /// Returns the damaged pages that were found: derived ones until they are replaced, and others once. Unless there
    /// is none, it reads about a hundredth of the file.
    ///
    /// # Errors
    ///
    /// Those of reading.
    pub fn damaged_pages(&self) -> Result<Vec<DamagedPage>> {
        repair::damaged_pages(&self.inner)
    }

    /// Replaces a derived page by the rows that were [put](DamagedPage::put) into it, durably and on this node only. Its
    /// other rows are gone, so first commit the writes that make them needless.
    ///
    /// # Errors
    ///
    /// Those of [`flush`](Self::flush), and of reading.
    pub fn replace_page(&self, page: &DamagedPage) -> Result<()> {
        repair::replace(&self.inner, page)
    }

    /// Returns the memory budget of the store.
    pub fn memory(&self) -> &Arc<crate::MemoryBudget> {
        &self.inner.files.memory
    }

    /// Plans and commits one atomic transaction. On return it is durable and visible to snapshots. Concurrent
    /// transactions share a sync (group commit).
    ///
    /// Concurrency control is optimistic: `plan` runs without locks. If a concurrent transaction writes a key in its
    /// [read set](Plan::guard), `plan` is called again with a new [`Plan`]. From the fourth attempt on, other
    /// transactions yield to it for a limited time. `plan` must not write to the same database by other means.
    ///
    /// Returns the result of `plan` and the transaction's index, which is `None` if it wrote nothing. If `plan` fails,
    /// nothing is written. In both cases the call returns only when every write that the plan could read is durable.
    ///
    /// # Errors
    ///
    /// The error of `plan`, or [`Error::CommitFailed`], [`Error::Poisoned`], [`Error::ReadOnly`],
    /// [`Error::TableMissing`], [`Error::TransactionTooLarge`], [`Error::KeyTooLarge`],
    /// [`Error::ValueTooLarge`], [`Error::NestedWrite`], [`Error::Closed`] or
    /// [`Error::DatabaseDeleted`].
    pub fn transact<T, E: From<Error>>(
        &self,
        mut plan: impl FnMut(&mut Plan<'_>) -> Result<T, E>,
    ) -> Result<(T, Option<LogIndex>), E> {
        self.inner.run(WriteKind::Transaction, &mut plan)
    }

    /// Like [`transact`](Self::transact), but returns as soon as the transaction is queued. One thread can submit many
    /// transactions, and commit them with a single sync.
    ///
    /// # Errors
    ///
    /// Errors that are known at once, such as [`Error::ReadOnly`] and [`Error::Poisoned`]. The [`Pending`] returns the
    /// others.
    pub fn submit<T, E: From<Error>>(
        &self,
        mut plan: impl FnMut(&mut Plan<'_>) -> Result<T, E>,
    ) -> Result<Pending<(T, Option<LogIndex>), E>> {
        self.inner
            .submit(WriteKind::Transaction, LeasePolicy::Growing, &mut plan)
    }

    /// Like [`submit`](Self::submit). Without `may_block`, it takes no lease, and waits for no lease, checkpoint or election.
    ///
    /// # Errors
    ///
    /// Those of [`submit`](Self::submit), and [`Error::WouldBlock`].
    pub fn try_submit<T, E: From<Error>>(
        &self,
        may_block: bool,
        mut plan: impl FnMut(&mut Plan<'_>) -> Result<T, E>,
    ) -> Result<Pending<(T, Option<LogIndex>), E>> {
        let policy = LeasePolicy::blocking_if(may_block);
        self.inner.submit(WriteKind::Transaction, policy, &mut plan)
    }

    /// Like [`submit`](Self::submit), but no attempt delays other transactions by more than 50 ms. A slower plan may conflict forever,
    /// so it must limit its own attempts.
    ///
    /// # Errors
    ///
    /// Those of [`submit`](Self::submit).
    pub fn submit_with_short_leases<T, E: From<Error>>(
        &self,
        mut plan: impl FnMut(&mut Plan<'_>) -> Result<T, E>,
    ) -> Result<Pending<(T, Option<LogIndex>), E>> {
        self.inner
            .submit(WriteKind::Transaction, LeasePolicy::Short, &mut plan)
    }

    /// Runs `plan` on the state that a transaction would see now, and discards its writes. It waits for no commit, so the result is
    /// speculative: it may depend on writes that are [rolled back](Self::rollbacks) later.
    ///
    /// # Errors
    ///
    /// [`Error::Poisoned`], [`Error::Closed`] or [`Error::DatabaseDeleted`].
    pub fn speculate<T>(&self, mut plan: impl FnMut(&mut Plan<'_>) -> T) -> Result<T> {
        loop {
            let rollbacks = self.rollbacks();
            let head = self.inner.file.head()?;
            let output = plan(&mut Plan::new(&head, WriteKind::Transaction));
            // A rollback removes rows under the plan. This call takes its lock, and so waits until it is counted.
            self.inner.pipeline.check_usable()?;
            if self.rollbacks() == rollbacks {
                return Ok(output);
            }
        }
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
            || pipeline.quorum().is_some_and(Quorum::is_lead_expected)
            || self.memory().reserved_bytes(crate::Usage::Memtables)
                > pipeline.limits.memtable / 16 * 15
    }

    /// Like [`transact`](Self::transact), for node-local tables that can be rebuilt from replicated ones. Derived
    /// writes get no index, and cannot [append](Plan::append).
    ///
    /// They become durable with the next transaction or [`flush`](Self::flush). A crash leaves a prefix of all
    /// writes, so a transaction never survives without the derived writes before it.
    ///
    /// # Errors
    ///
    /// Those of [`transact`](Self::transact), and [`Error::AppendInDerived`] or
    /// [`Error::ReplicatedInDerived`].
    pub fn derive<T, E: From<Error>>(
        &self,
        mut plan: impl FnMut(&mut Plan<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        let (value, _) = self.inner.run(WriteKind::Derived, &mut plan)?;
        Ok(value)
    }

    /// Makes all [derived](Self::derive) writes that have returned survive a crash. One sync, or
    /// none if there is nothing to do.
    ///
    /// # Errors
    ///
    /// [`Error::CommitFailed`], [`Error::Poisoned`], [`Error::ReadOnly`], [`Error::Closed`] or
    /// [`Error::DatabaseDeleted`].
    pub fn flush(&self) -> Result<()> {
        self.inner.check_write()?;
        self.inner.pipeline.check_usable()?;
        let synced = self.inner.pipeline.sync();
        self.inner.checkpointer.start_due_checkpoint();
        synced
    }

    /// Writes a checkpoint in this thread if one is due, or spills its memtable to a temporary file; see
    /// [`Options::manual_checkpoints`](crate::Options::manual_checkpoints).
    ///
    /// # Errors
    ///
    /// [`Error::CommitFailed`], [`Error::Poisoned`], [`Error::Closed`] or [`Error::DatabaseDeleted`].
    pub fn checkpoint_if_due(&self) -> Result<()> {
        self.inner.pipeline.check_usable()?;
        self.inner.checkpointer.flush_frozen().map(drop)
    }

    /// Returns the replicated table of this name, creating it if necessary; see [`Plan::table`].
    ///
    /// # Errors
    ///
    /// Those of [`transact`](Self::transact).
    pub fn table(&self, name: &str) -> Result<TableId> {
        let published = self.inner.file.published()?;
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
    pub fn drop_table(&self, table: TableId) -> Result<()> {
        self.transact(|plan| plan.drop_table(table))?;
        Ok(())
    }

    /// Bulk-loads rows into the file, atomically and durably, with two syncs. If a key exists or occurs twice, writes
    /// nothing and returns that key. Later snapshots see the rows.
    ///
    /// An import bypasses the commit order, the WAL and the memtables. So no other writer may write to its tables
    /// meanwhile. After a crash, the caller must be able to determine from its other writes whether the import took
    /// effect.
    ///
    /// # Errors
    ///
    /// Those of [`transact`](Self::transact), [`Error::ReplicatedInImport`] and [`Error::ImportConflict`]. When [the
    /// disk was full](Error::is_transient), the rows may still have been stored, atomically.
    pub fn import(&self, rows: &mut Import) -> Result<Option<DuplicateKey>> {
        import::import(&self.inner, rows)
    }

    /// Rewrites the live rows into a new file, and switches to it. Reads and writes continue. The old file stays until
    /// its last snapshot is dropped.
    ///
    /// Needs time and disk space for all live rows. A crash leaves the old file or the new one, with the same content.
    ///
    /// # Errors
    ///
    /// Those of [`transact`](Self::transact), and read errors. [`Error::Io`] if another program keeps a file from
    /// being renamed or removed. The database stays usable, unless a sync has failed.
    pub fn compact(&self) -> Result<()> {
        self.compact_with(&mut |_| ControlFlow::Continue(()))
    }

    /// Like [`compact`](Self::compact). Calls `progress` periodically with the number of rows copied; it may cancel.
    ///
    /// # Errors
    ///
    /// Those of [`compact`](Self::compact), and [`Error::Cancelled`].
    pub fn compact_with(&self, progress: &mut dyn FnMut(u64) -> ControlFlow<()>) -> Result<()> {
        self.inner.check_write()?;
        compact::compact(&self.inner, false, progress)?;
        space::trim_wal(&self.store);
        Ok(())
    }

    /// Writes a checkpoint if the memtable has many tombstones, which range scans skip one by one, or if memtables are spilled.
    ///
    /// # Errors
    ///
    /// Those of [`checkpoint_if_due`](Self::checkpoint_if_due).
    pub fn drop_tombstones(&self) -> Result<()> {
        space::drop_tombstones(&self.inner)
    }

    /// Returns free space to the file system, if writes have left more than a sixteenth of a large file free. It moves the last
    /// pages in small commits, and needs no room for a copy. Reads and writes continue.
    ///
    /// It calls `proceed` with the bytes freed so far, and stops when that breaks.
    ///
    /// # Errors
    ///
    /// Those of [`checkpoint_if_due`](Self::checkpoint_if_due), and of reading.
    pub fn shrink(&self, proceed: &mut dyn FnMut(u64) -> ControlFlow<()>) -> Result<()> {
        space::shrink_file(&self.inner, proceed)
    }

    /// Returns the length of the database file. The latest writes may be only in the WAL.
    ///
    /// # Errors
    ///
    /// [`Error::Io`].
    pub fn file_bytes(&self) -> Result<u64> {
        self.inner.files.bytes()
    }

    /// Creates an anonymous temporary file, which is encrypted if the database is.
    ///
    /// # Errors
    ///
    /// [`Error::Io`].
    pub fn spill_file(&self) -> Result<crate::SpillFile> {
        self.inner
            .files
            .spill_file(self.inner.checkpointer.read_only)
    }

    /// Returns whether the database is encrypted at rest.
    pub fn is_encrypted(&self) -> bool {
        self.inner.files.is_encrypted()
    }

    /// Encrypts a plaintext database: first all new writes, then the existing rows, into a new file. Removes the old
    /// file and WAL segments. Reads and writes continue.
    ///
    /// Takes time and disk space as [`compact`](Self::compact) does. A crash leaves the old file or the new one.
    ///
    /// # Errors
    ///
    /// Those of [`compact`](Self::compact), and [`Error::Encrypted`] without keys in the options.
    pub fn encrypt(&self) -> Result<()> {
        self.encrypt_with(&mut |_| ControlFlow::Continue(()))
    }

    /// Like [`encrypt`](Self::encrypt). Calls `progress` periodically with the number of rows copied; it may cancel.
    ///
    /// # Errors
    ///
    /// Those of [`encrypt`](Self::encrypt), and [`Error::Cancelled`].
    pub fn encrypt_with(&self, progress: &mut dyn FnMut(u64) -> ControlFlow<()>) -> Result<()> {
        self.inner.check_write()?;
        rekey::encrypt(&self.inner, &self.store, progress)
    }

    /// Reads the whole file from disk, and reports any corruption. Reads and writes continue.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::DatabaseDeleted`]. Damage is not an error here.
    pub fn verify(&self) -> Result<Verification> {
        self.verify_with(&mut |_| ControlFlow::Continue(()))
    }

    /// Like [`verify`](Self::verify). Calls `progress` periodically with the number of rows read; it may cancel.
    ///
    /// # Errors
    ///
    /// Those of [`verify`](Self::verify), and [`Error::Cancelled`].
    pub fn verify_with(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Verification> {
        verify::verify(&self.inner, progress)
    }

    /// Returns the number of rollbacks of submitted transactions, as on a full disk.
    ///
    /// If two plans see the same number, the later transaction never commits without the earlier one.
    pub fn rollbacks(&self) -> u64 {
        self.inner.pipeline.rollbacks()
    }
}

impl std::fmt::Debug for Database {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Database")
            .field("name", &self.inner.name)
            .finish_non_exhaustive()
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
        let head = database.inner.file.head().unwrap();
        assert_eq!(head.tail.writes.bytes(), 0);
    }
}
