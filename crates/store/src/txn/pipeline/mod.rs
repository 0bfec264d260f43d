//! The commit pipeline of a database: serial validation and ordering (admission), group commit, and publication of MVCC
//! versions.
//!
//! A write set is *admitted* under the admission lock, which fixes its order and makes it visible to plans. Its thread
//! inserts it into the memtable, still invisible to snapshots, and waits for the WAL. Once it and all earlier ones are
//! durable, the first thread to notice *publishes* it to readers.
//!
//! *Freezing* the active memtable sets a *freeze point*: later write sets go to a new memtable. Once all up to it
//! are committed, the memtables rotate, and a checkpoint writes the old one to the file. So no write set is ever split.
//!
//! Invariants:
//! 1. The published state is that after `committed`, and `tail` is reached from there.
//! 2. Every published write set is in the memtables, the spill tree or the file.
//! 3. `writable` is the active memtable unless a freeze is pending. Then nothing is frozen, `freeze_point` is after
//!    `committed`, and earlier write sets go to the active memtable.
//! 4. A failed commit or checkpoint poisons the pipeline, unless the cause is transient. Then the commit and all later ones
//!    are rolled back, and the checkpoint is retried.

mod admission;
mod commit;
mod recording;
mod state;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, Weak};

pub(crate) use self::admission::Admission;
use self::state::State;
pub(crate) use self::state::StopReason;
use crate::catalog::Catalog;
use crate::encryption::MasterKeys;
use crate::environment::yield_while;
use crate::error::{Error, Result};
use crate::ids::{LogIndex, StreamId};
use crate::mvcc::{FileVersion, FrozenMemtable, SpillTree, Version};
use crate::sync::lock;
use crate::txn::timeline::Timeline;
use crate::txn::{CommitQueueEntry, Priorities, Quorum, commit_queue};
use crate::wal::Wal;

/// The size limits of a pipeline, in bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(crate) transaction: usize,
    pub(crate) memtable: usize,
}

impl Limits {
    /// Returns the size at which a memtable is frozen, which leaves room for its successor.
    pub(crate) fn freeze_bytes(self) -> usize {
        self.memtable / 2
    }
}

pub(crate) struct Pipeline {
    database: String,
    pub(crate) limits: Limits,
    /// The WAL and this database's stream. `None` for a store in memory.
    wal: Option<(Arc<Wal>, StreamId)>,
    /// The quorum that decides commits in a replicated database. Set under both locks below.
    quorum: OnceLock<Quorum>,
    /// The keys, if WAL records are encrypted.
    keys: OnceLock<MasterKeys>,
    /// Notified on a freeze, checkpoint, failure or stop.
    changed: Condvar,
    /// Whether a memtable was frozen and no checkpoint was started yet.
    checkpoint_due: AtomicBool,
    /// Whether the last checkpoint failed and needs a retry. Changes under the `state` lock, so that no wake-up is
    /// lost.
    is_stalled: AtomicBool,
    /// The position of the last entry that was published.
    committed: AtomicU64,
    /// Called after that has changed.
    on_commit: OnceLock<Box<dyn Fn() + Send + Sync>>,
    /// The number of rollbacks. Changes under the `state` lock.
    rollbacks: AtomicU64,
    pub(crate) priorities: Arc<Priorities>,
    /// Held while a write set is admitted. Taken before `state`, never the other way around.
    admission_lock: Mutex<Timeline>,
    state: Mutex<State>,
}

/// The state that a plan reads: the published version and all queued write sets.
pub(crate) struct ReadView {
    pub(crate) published: Arc<Version>,
    /// The admitted write sets that `published` does not show, newest first.
    pub(crate) queued: Vec<Arc<CommitQueueEntry>>,
    /// The last entry admitted.
    pub(crate) tail: Arc<CommitQueueEntry>,
}

impl ReadView {
    pub(crate) fn catalog(&self) -> &Catalog {
        &self.tail.catalog
    }
}

impl Pipeline {
    /// Starts from a recovered version.
    pub(crate) fn new(
        published: Arc<Version>,
        limits: Limits,
        wal: Option<(Arc<Wal>, StreamId)>,
        quorum: Option<Quorum>,
    ) -> Self {
        let catalog = Arc::clone(&published.catalog);
        let origin = Arc::new(CommitQueueEntry::new(
            published.position,
            published.progress,
            catalog,
        ));
        Self {
            database: published.info().database.clone(),
            limits,
            wal,
            quorum: quorum.map(OnceLock::from).unwrap_or_default(),
            keys: OnceLock::new(),
            changed: Condvar::new(),
            checkpoint_due: AtomicBool::new(false),
            is_stalled: AtomicBool::new(false),
            committed: AtomicU64::new(origin.position),
            on_commit: OnceLock::new(),
            rollbacks: AtomicU64::new(0),
            priorities: Arc::default(),
            admission_lock: Mutex::default(),
            state: Mutex::new(State {
                writable: Arc::clone(&published.active),
                published,
                committed: Arc::clone(&origin),
                tail: origin,
                inserted: Weak::new(),
                freeze_point: None,
                has_rotated: false,
                paced_bytes: None,
                needs_checkpoint: false,
                poison: None,
                stop: None,
                is_suspended: false,
                was_used: true,
                recording: None,
            }),
        }
    }

    /// Returns the WAL and this database's stream.
    pub(crate) fn wal(&self) -> Option<&(Arc<Wal>, StreamId)> {
        self.wal.as_ref()
    }

    /// Returns the quorum of a replicated database.
    pub(crate) fn quorum(&self) -> Option<&Quorum> {
        self.quorum.get()
    }

    /// Switches to replicated commits. Commits all queued writes, calls `flush` to checkpoint them, then calls `begin`.
    /// Admission is blocked throughout.
    pub(crate) fn begin_replication(
        &self,
        flush: impl FnOnce() -> Result<()>,
        begin: impl FnOnce(&Version) -> Result<()>,
    ) -> Result<()> {
        let _admission = self.admission_lock();
        self.sync()?;
        self.publish();
        flush()?;
        let mut state = lock(&self.state);
        self.check(&state)?;
        begin(&state.published)?;
        let first = state.tail.extend_empty(0);
        state.tail = Arc::clone(&first);
        self.committed.store(first.position, Ordering::Release);
        state.committed = first;
        let _ = self.quorum.set(Quorum::new(state.published.progress.index));
        state.check();
        Ok(())
    }

    /// Returns the index of the last write set that was admitted.
    pub(crate) fn last_index(&self) -> LogIndex {
        lock(&self.state).tail.progress.index
    }

    /// Encrypts all future WAL records.
    pub(crate) fn encrypt(&self, keys: &MasterKeys) {
        // Wait for a record that is encoded but not yet enqueued.
        let _admission = self.admission_lock();
        let _ = self.keys.set(keys.clone());
    }

    pub(crate) fn on_commit(&self, notify: Box<dyn Fn() + Send + Sync>) {
        let _ = self.on_commit.set(notify);
    }

    /// Returns the position of the last entry that was published.
    pub(crate) fn commits(&self) -> u64 {
        self.committed.load(Ordering::Acquire)
    }

    /// Returns the number of rollbacks.
    pub(crate) fn rollbacks(&self) -> u64 {
        self.rollbacks.load(Ordering::Acquire)
    }

    /// Returns the published version, or `None` while suspended. Works after a failed commit. `is_use` sets the
    /// reference bit.
    pub(crate) fn published(&self, is_use: bool) -> Result<Option<Arc<Version>>> {
        let mut state = lock(&self.state);
        self.check_stop(&state)?;
        state.was_used |= is_use;
        Ok((!state.is_suspended).then(|| Arc::clone(&state.published)))
    }

    /// Returns the total size of the memtables.
    pub(crate) fn memtable_bytes(&self) -> u64 {
        let state = lock(&self.state);
        let published = &state.published;
        let is_freezing = !Arc::ptr_eq(&state.writable, &published.active);
        let writable = if is_freezing {
            state.writable.bytes()
        } else {
            0
        };
        (published.memtable_bytes() + writable) as u64
    }

    /// Returns the state for a new plan, or `None` while suspended.
    pub(crate) fn head(&self) -> Result<Option<ReadView>> {
        let mut state = lock(&self.state);
        self.check(&state)?;
        state.was_used = true;
        if state.is_suspended {
            return Ok(None);
        }
        let mut published = Arc::clone(&state.published);
        let inserted = state.last_in_active();
        let is_ahead = inserted.position > state.committed.position;
        let tail = Arc::clone(&state.tail);
        drop(state);
        if is_ahead {
            // One memtable lookup replaces a lookup in each of these write sets. A rollback may remove them under the
            // plan, but it rolls back `tail` too, which discards the plan's result.
            Arc::make_mut(&mut published).position = inserted.position;
        }
        let mut queued = commit_queue::between(&inserted, &tail);
        queued.reverse();
        Ok(Some(ReadView {
            published,
            queued,
            tail,
        }))
    }

    /// Returns that state as a version, and whether it is committed.
    pub(crate) fn head_version(&self) -> Result<Option<(Arc<Version>, bool)>> {
        let mut state = lock(&self.state);
        self.check_stop(&state)?;
        state.was_used = true;
        if state.is_suspended {
            return Ok(None);
        } else if state.tail.progress.index == state.published.progress.index
            || state.poison.is_some()
        {
            return Ok(Some((Arc::clone(&state.published), true)));
        }
        let (inserted, tail) = (state.last_in_active(), Arc::clone(&state.tail));
        let mut version = Version::clone(&state.published);
        if let Some(freeze_point) = &state.freeze_point {
            let memtable = std::mem::replace(&mut version.active, Arc::clone(&state.writable));
            let progress = freeze_point.progress;
            version.frozen = Some(FrozenMemtable { memtable, progress });
        }
        drop(state);
        for entry in commit_queue::between(&inserted, &tail) {
            entry.insert_into_memtable();
        }
        (version.position, version.progress) = (tail.position, tail.progress);
        version.catalog = Arc::clone(&tail.catalog);
        Ok(Some((Arc::new(version), false)))
    }

    /// Returns whether the database was used since this was last called.
    pub(crate) fn take_used(&self) -> bool {
        std::mem::take(&mut lock(&self.state).was_used)
    }

    pub(crate) fn is_suspended(&self) -> bool {
        lock(&self.state).is_suspended
    }

    /// Returns whether a snapshot, a plan or a commit is under way, or nothing can be written any more.
    pub(crate) fn is_in_use(&self) -> bool {
        lock(&self.state).is_in_use()
    }

    /// Returns whether the published state is held, or an earlier one of the same file.
    pub(crate) fn has_readers(&self) -> bool {
        let published = &lock(&self.state).published;
        Arc::strong_count(published) > 1
            || Arc::strong_count(&published.stored) > 1
            || Arc::strong_count(&published.stored.btree) > 1
    }

    /// Releases the file's tree, unless the database is in use or has a non-empty memtable.
    pub(crate) fn suspend(&self) -> Option<Arc<FileVersion>> {
        let mut state = lock(&self.state);
        if state.is_in_use() || !state.published.is_checkpointed() || state.freeze_point.is_some() {
            return None;
        }
        state.is_suspended = true;
        state.release_last_writes();
        let stored = &mut Arc::make_mut(&mut state.published).stored;
        Some(std::mem::replace(stored, Arc::new(stored.without_tree())))
    }

    /// Resumes a suspended database with its reopened file.
    pub(crate) fn resume(&self, stored: FileVersion) {
        let mut state = lock(&self.state);
        Arc::make_mut(&mut state.published).stored = Arc::new(stored);
        state.is_suspended = false;
    }

    /// Returns the published state, also when the pipeline is stopped.
    pub(crate) fn last_published(&self) -> Arc<Version> {
        Arc::clone(&lock(&self.state).published)
    }

    /// Returns whether the database was deleted.
    pub(crate) fn is_deleted(&self) -> bool {
        lock(&self.state).stop == Some(StopReason::Deleted)
    }

    /// Fails if a commit or a checkpoint has failed.
    pub(crate) fn check_poison(&self) -> Result<()> {
        match &lock(&self.state).poison {
            Some(cause) => Err(self.poisoned(cause)),
            None => Ok(()),
        }
    }

    /// Fails if a commit has failed or the database is gone.
    pub(crate) fn check_usable(&self) -> Result<()> {
        self.check(&lock(&self.state))
    }

    /// Freezes the active memtable, unless one is frozen or all is checkpointed, and waits for the queued commits. Returns
    /// whether one is frozen now. Fails if the queued commits were abandoned.
    pub(crate) fn freeze(&self) -> Result<bool> {
        let freeze_point = {
            let mut state = lock(&self.state);
            state.freeze();
            state.freeze_point.clone()
        };
        // Other failures are reported to the thread that commits.
        if let Some(freeze_point) = freeze_point
            && let Err(Error::Undecided { database }) = self.wait_for(&freeze_point)
        {
            return Err(Error::NotLeading { database });
        }
        Ok(lock(&self.state).published.frozen.is_some())
    }

    /// Freezes the active memtable once the queued write sets are committed. With `needs_checkpoint`, it is not spilled.
    pub(crate) fn request_freeze(&self, needs_checkpoint: bool) {
        let mut state = lock(&self.state);
        state.needs_checkpoint |= needs_checkpoint;
        state.freeze();
        self.signal_checkpoint(&mut state);
    }

    /// Returns whether a checkpoint was requested, or has to be retried.
    pub(crate) fn needs_checkpoint(&self) -> bool {
        lock(&self.state).needs_checkpoint || self.is_stalled()
    }

    fn freeze_if_large(&self, state: &mut State) {
        if state.writable.needs_checkpoint(self.limits.freeze_bytes())
            || state.needs_checkpoint && state.published.spilled.is_some()
        {
            state.freeze();
        }
        self.signal_checkpoint(state);
    }

    /// Marks a checkpoint as due if the memtables have rotated.
    fn signal_checkpoint(&self, state: &mut State) {
        if std::mem::take(&mut state.has_rotated) {
            self.checkpoint_due.store(true, Ordering::Release);
            self.changed.notify_all();
        }
    }

    /// Returns whether a checkpoint is to be started.
    pub(crate) fn take_checkpoint_due(&self) -> bool {
        // The thread that has frozen the memtable may have written it too.
        self.checkpoint_due.swap(false, Ordering::AcqRel)
            && lock(&self.state).published.frozen.is_some()
    }

    /// The frozen memtable does not count, because waiting can only limit the new one.
    fn is_full_state(&self, state: &State) -> bool {
        let is_writing = state.published.frozen.is_some() || state.freeze_point.is_some();
        state.poison.is_none()
            && state.stop.is_none()
            && is_writing
            && state.writable.bytes() > self.writable_bytes_max(state)
    }

    fn writable_bytes_max(&self, state: &State) -> usize {
        state.paced_bytes.unwrap_or(self.limits.freeze_bytes())
    }

    /// Lets the active memtable grow with the progress of a checkpoint. Writers that outrun it then wait for one step at a time,
    /// instead of all that remain.
    pub(crate) fn pace_writers(&self, written: usize, rows: usize) {
        let quarter = self.limits.freeze_bytes() / 4;
        let gained = 3 * quarter as u128 * written as u128 / rows.max(1) as u128;
        lock(&self.state).paced_bytes = usize::try_from(gained).ok().map(|gained| quarter + gained);
    }

    /// Returns whether a write needs the file opened or marked dirty first, or back-pressure is near.
    pub(crate) fn would_block(&self) -> bool {
        let state = lock(&self.state);
        let is_checkpointing = state.published.frozen.is_some() || state.freeze_point.is_some();
        state.is_suspended || !state.published.stored.btree.is_dirty()
// The margin covers what other threads write before the caller does.
|| (is_checkpointing && state.writable.bytes() > self.writable_bytes_max(&state) / 8 * 7)
    }

    /// Returns whether memtables take so much memory that writers must wait.
    pub(crate) fn is_full(&self) -> bool {
        let mut state = lock(&self.state);
        let is_full = self.is_full_state(&state);
        if is_full {
            self.freeze_if_large(&mut state);
        }
        is_full
    }

    /// Records a failed checkpoint, and whether the next write retries it.
    pub(crate) fn stall(&self, retries: bool) {
        let mut state = lock(&self.state);
        state.paced_bytes = None;
        self.is_stalled.store(true, Ordering::Release);
        self.checkpoint_due.store(retries, Ordering::Release);
        self.changed.notify_all();
    }

    /// Returns whether the last checkpoint has failed, so that there is nothing to wait for.
    pub(crate) fn is_stalled(&self) -> bool {
        self.is_stalled.load(Ordering::Acquire)
    }

    /// Waits for a checkpoint or another state change, if the memtables are full.
    pub(crate) fn wait_for_capacity(&self) {
        // A pending freeze waits for commits, not for a checkpoint.
        let is_blocked = |state: &State| {
            self.is_full_state(state) && state.freeze_point.is_none() && !self.is_stalled()
        };
        yield_while(|| is_blocked(&lock(&self.state)));
        let state = lock(&self.state);
        if is_blocked(&state) {
            drop(self.changed.wait(state));
        }
    }

    /// Waits until the frozen memtable is written, if there is one and that can be done.
    pub(crate) fn wait_for_checkpoint(&self, timeout: std::time::Duration) {
        let is_blocked = |state: &State| state.published.frozen.is_some() && !self.is_stalled();
        yield_while(|| self.check_usable().is_ok() && is_blocked(&lock(&self.state)));
        let state = lock(&self.state);
        if is_blocked(&state) {
            drop(self.changed.wait_timeout(state, timeout));
        }
    }

    /// Replaces the frozen memtable and the spill tree by the file version that contains them.
    pub(crate) fn checkpointed(&self, stored: FileVersion) {
        self.replace_version(|after, state| {
            (after.stored, after.spilled, after.frozen) = (Arc::new(stored), None, None);
            (state.paced_bytes, state.needs_checkpoint) = (None, false);
            self.is_stalled.store(false, Ordering::Release);
        });
    }

    /// Replaces the frozen memtable by the spill tree that contains it.
    pub(crate) fn spilled(&self, tree: SpillTree) {
        self.replace_version(|after, _| {
            (after.spilled, after.frozen) = (Some(Arc::new(tree)), None);
        });
    }

    /// Replaces the file version, and keeps the memtables.
    pub(crate) fn replace_file_version(&self, stored: FileVersion) {
        self.replace_version(|after, _| after.stored = Arc::new(stored));
    }

    fn replace_version(&self, change: impl FnOnce(&mut Version, &mut State)) {
        let before = {
            let mut state = lock(&self.state);
            let mut after = Version::clone(&state.published);
            change(&mut after, &mut state);
            let before = std::mem::replace(&mut state.published, Arc::new(after));
            self.freeze_if_large(&mut state);
            state.check();
            self.changed.notify_all();
            before
        };
        // Free the old version outside the lock.
        drop(before);
    }

    /// Refuses all further writes, because the state on disk is unknown.
    pub(crate) fn poison(&self, cause: Error) -> Error {
        let cause = Arc::new(cause);
        let mut state = lock(&self.state);
        state.poison.get_or_insert_with(|| Arc::clone(&cause));
        self.changed.notify_all();
        self.poisoned(&cause)
    }

    /// Blocks admission until the guard is dropped.
    pub(crate) fn admission_lock(&self) -> MutexGuard<'_, Timeline> {
        lock(&self.admission_lock)
    }

    /// Fails if a commit has failed or the database is gone.
    fn check(&self, state: &State) -> Result<()> {
        self.check_stop(state)?;
        match &state.poison {
            Some(cause) => Err(self.poisoned(cause)),
            None => Ok(()),
        }
    }

    fn check_stop(&self, state: &State) -> Result<()> {
        match state.stop {
            None => Ok(()),
            Some(StopReason::Closed) => Err(Error::Closed),
            Some(StopReason::Deleted) => Err(Error::DatabaseDeleted(self.database.clone())),
        }
    }

    fn poisoned(&self, cause: &Arc<Error>) -> Error {
        Error::Poisoned {
            database: self.database.clone(),
            cause: Arc::clone(cause),
        }
    }

    /// Refuses new writes, and waits for the admitted ones.
    pub(crate) fn stop(&self, stop: StopReason) -> Result<()> {
        let tail = {
            let _admission = self.admission_lock();
            let mut state = lock(&self.state);
            state.stop.get_or_insert(stop);
            self.changed.notify_all();
            Arc::clone(&state.tail)
        };
        if let Some(quorum) = self.quorum() {
            // The Raft group may still commit the queued writes.
            quorum.follow();
            quorum.expect_lead(false);
            let cause = Arc::new(Error::Undecided {
                database: self.database.clone(),
            });
            self.roll_back(quorum.committed(), &cause);
        }
        // A failed commit is reported to its own caller.
        match self.wait_for(&tail) {
            Err(Error::CommitFailed { .. } | Error::Undecided { .. } | Error::Displaced { .. }) => {
                Ok(())
            }
            waited => waited,
        }
    }

    /// Returns the index of the last checkpointed entry.
    pub(crate) fn stored_index(&self) -> LogIndex {
        self.last_published().stored.progress.index
    }
}
