//! The background work of a database: index builds and repairs, log truncation, and the return of free space.

mod backlog;
mod repair;
mod rounds;
mod trim;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use bonsaidb_collections::{IteratorExt, LiteMap, sort_by};
use bonsaidb_core::schema::CollectionName;

use self::backlog::Backlog;
use self::repair::Repairer;
use self::trim::Trimmer;
use crate::context::ChangeObserver;
use crate::context::Context;
use crate::index::{CHANGES_MAX, Index, Indexes};
use crate::sync::lock;
use crate::tables::continue_if;
use crate::{Error, Result};

/// A database without commits for this long is idle.
const IDLE: Duration = Duration::from_secs(3);
/// The longest time that a busy database postpones reclaiming space.
const RECLAIM_DELAY_MAX: Duration = Duration::from_secs(120);
/// The fewest changes after which an idle database is trimmed.
const TRIMMED_CHANGES_MIN: u64 = 1_024;
/// Closing waits for the file to shrink by up to this much.
const SHRUNK_AT_CLOSE_MAX: u64 = 128 << 20;
/// A smaller file is not examined after opening.
const LARGE_BYTES_MIN: u64 = 8 << 20;

/// The number of changed documents between two trims.
const TRIM_EVERY: u64 = 16_384;

/// The scheduler of a database's background work.
pub struct Housekeeper {
    context: Arc<Context>,
    indexes: Indexes,
    /// Removes obsolete rows.
    pub trimmer: Trimmer,
    /// Replaces damaged index pages.
    pub repairer: Repairer,
    /// The housekeeper of the current engine, which takes over scheduled work.
    current: Arc<Mutex<Weak<Self>>>,
    /// One for each collection with an index that follows the writes.
    backlogs: LiteMap<CollectionName, Backlog>,
    /// Set while a job waits to build such indexes.
    is_build_queued: AtomicBool,
    /// The number of changed documents and keys.
    written: AtomicU64,
    /// Set while a job waits for the database to be idle.
    is_scheduled: AtomicBool,
    /// The [number of changes](Context::change_count) from which garbage is removed again.
    trim_at: AtomicU64,
}

impl ChangeObserver for Housekeeper {
    fn on_write(self: Arc<Self>, count: u64) {
        self.reclaim_when_idle();
        let before = self.written.fetch_add(count, Ordering::Relaxed);
        if before / TRIM_EVERY == (before + count) / TRIM_EVERY {
            return;
        }
        let jobs = Arc::clone(&self.context.options.jobs);
        jobs.spawn(move || {
            // Waiting for a running trim would tie up a pool thread.
            if !self.trimmer.is_running() {
                self.context.warn_if_failed("trimming", self.trimmer.trim());
            }
        });
    }

    fn on_logged(self: Arc<Self>, collection: &CollectionName, count: u64, may_wait: bool) {
        let Some(backlog) = self.backlogs.get(collection) else {
            return;
        };
        if backlog.add(count) {
            self.start_rounds(collection.clone());
        }
        if may_wait {
            backlog.wait(count, &|| self.context.check_open().is_ok());
        }
    }

    fn has_full_backlog(&self, collection: &CollectionName) -> bool {
        let backlog = self.backlogs.get(collection);
        backlog.is_some_and(|backlog| backlog.is_full(0))
    }

    fn on_change_count(&self, change_count: u64) {
        self.indexes
            .release_before(change_count.saturating_sub(CHANGES_MAX));
    }
}

impl Housekeeper {
    /// Creates the housekeeper of an engine, and makes it the observer of its writes.
    pub(crate) fn new(
        context: &Arc<Context>,
        indexes: &Indexes,
        previous: Option<&Self>,
    ) -> Arc<Self> {
        let this = Arc::new(Self {
            context: Arc::clone(context),
            indexes: indexes.clone(),
            repairer: Repairer::new(Arc::clone(context), indexes.clone()),
            trimmer: Trimmer::new(Arc::clone(context), indexes.clone()),
            current: previous.map_or_else(Arc::default, |previous| Arc::clone(&previous.current)),
            backlogs: indexes
                .iter()
                .filter(|index| index.follows_writes())
                .map(|index| (index.name().collection.clone(), Backlog::default()))
                .collect_lite_map(),
            is_build_queued: AtomicBool::new(false),
            // The first write triggers a trim, so that short-lived programs trim too.
            written: AtomicU64::new(TRIM_EVERY - 1),
            is_scheduled: AtomicBool::new(false),
            trim_at: AtomicU64::new(0),
        });
        if let Some(previous) = previous {
            previous.repairer.retire();
        }
        *lock(&this.current) = Arc::downgrade(&this);
        context.observer.get_or_init(|| Arc::downgrade(&this) as _);
        this
    }

    /// Starts the index builds that are due after opening.
    pub fn start(self: &Arc<Self>) {
        let (context, options) = (&self.context, &self.context.options);
        if !options.read_only && self.is_large().unwrap_or(false) {
            // The last process may have ended right after its deletions.
            self.reclaim_when_idle();
        } else {
            self.trim_at.store(TRIMMED_CHANGES_MIN, Ordering::Relaxed);
        }
        if !options.read_only && !self.backlogs.is_empty() {
            // It reads up to a round of changes for each index. A query reports an error.
            let this = Arc::clone(self);
            options.jobs.spawn(move || drop(this.count_backlogs()));
        }
        let mut indexes = self.indexes.iter().cloned().collect_vec();
        indexes
            .retain(|index| !options.read_only && index.needs_long_build(context).unwrap_or(false));
        if indexes.is_empty() {
            return;
        }
        // Eager indexes go first, because writes wait for them.
        sort_by(&mut indexes, |one, other| {
            other.is_eager().cmp(&one.is_eager())
        });
        let this = Arc::clone(self);
        options.jobs.spawn_long(Instant::now(), move || {
            for index in indexes {
                this.build(&*index);
            }
        });
    }

    /// Catches all indexes up in the background.
    pub fn catch_up_indexes(&self) {
        for index in self.indexes.iter() {
            let (index, context) = (Arc::clone(index), Arc::clone(&self.context));
            let job = move || context.warn_if_failed("indexing", index.catch_up(&context));
            self.context.options.jobs.spawn(job);
        }
    }

    fn build(&self, index: &dyn Index) {
        let built = index.catch_up(&self.context);
        self.context
            .warn_if_failed(&format!("building the index `{}`", index.name()), built);
    }

    fn is_large(&self) -> Result<bool> {
        Ok(self.context.store.file_bytes()? >= LARGE_BYTES_MIN)
    }

    /// Schedules space reclamation for the next idle period.
    pub fn reclaim_when_idle(self: &Arc<Self>) {
        let is_scheduled = &self.is_scheduled;
        if !is_scheduled.load(Ordering::Relaxed) && !is_scheduled.swap(true, Ordering::Relaxed) {
            self.schedule_idle_check(Instant::now() + RECLAIM_DELAY_MAX);
        }
    }

    fn schedule_idle_check(self: &Arc<Self>, deadline: Instant) {
        let commits = self.context.store.commits();
        self.defer(IDLE, move |this| {
            if this.context.store.commits() != commits && Instant::now() < deadline {
                return this.schedule_idle_check(deadline);
            }
            let (is_scheduled, trim_at) = (&this.is_scheduled, &this.trim_at);
            is_scheduled.store(false, Ordering::Relaxed);
            let changes = this.context.change_count();
            let trims = changes >= trim_at.load(Ordering::Relaxed);
            this.reclaim_space(trims);
            if trims {
                trim_at.store(changes + TRIMMED_CHANGES_MIN, Ordering::Relaxed);
                // The pages of a replaced index become free a little later.
                this.reclaim_when_idle();
                let recent = this.context.options.transactions_kept.recent;
                this.defer(recent.saturating_add(IDLE), |this| this.reclaim_space(true));
            }
        });
    }

    /// Runs a job after a delay, unless the database has been dropped.
    fn defer(self: &Arc<Self>, delay: Duration, job: impl FnOnce(&Arc<Self>) + Send + 'static) {
        let this = Arc::downgrade(self);
        if let Some(due) = Instant::now().checked_add(delay) {
            let job = move || this.upgrade().as_ref().map_or((), job);
            if !self.context.options.jobs.spawn_long(due, job) {
                self.is_scheduled.store(false, Ordering::Relaxed);
            }
        }
    }

    /// Shrinks the file if much of it is free, after removing garbage if it `trims`.
    fn reclaim_space(self: &Arc<Self>, trims: bool) {
        if !matches!(self.context.store.snapshot_if_open(), Ok(Some(_))) {
            return;
        }
        let this = lock(&self.current)
            .upgrade()
            .unwrap_or_else(|| Arc::clone(self));
        if trims {
            self.context
                .warn_if_failed("trimming", this.remove_garbage());
        }
        let store = &this.context.store;
        let proceed = &mut |_| continue_if(this.context.check_open().is_ok());
        let reclaimed = store.drop_tombstones().and_then(|()| store.shrink(proceed));
        self.context
            .warn_if_failed("reclaiming space", reclaimed.map_err(Error::from));
    }

    /// Trims old records, and rebuilds the indexes whose documents are mostly deleted.
    fn remove_garbage(&self) -> Result<()> {
        for collection in self.backlogs.keys() {
            self.follow_writes(collection, 0);
        }
        self.trimmer.trim()?;
        for index in self.indexes.iter() {
            if index.is_mostly_deleted(&self.context).unwrap_or(false) {
                self.build(&**index);
            }
        }
        Ok(())
    }

    /// Shrinks a file with much free space, as far as that is quick. A program that ends after its deletions is never idle.
    /// It also repairs the damage that the next program would only find again.
    pub fn finish(&self) {
        let _ = self.context.store.checkpoint_if_due();
        self.repairer.repair();
        // A failure that matters also fails the close.
        let _ = self
            .context
            .store
            .shrink(&mut |freed| continue_if(freed < SHRUNK_AT_CLOSE_MAX));
    }

    /// Removes garbage, and copies the live rows into a new file. Stops early when the storage closes.
    pub fn compact(&self) -> Result<()> {
        self.remove_garbage()?;
        let (context, listener) = (&self.context, &self.context.options.compaction);
        for index in self.indexes.iter() {
            context.warn_if_failed("compacting an index", index.compact(context));
        }
        listener.track(&context.name, |progress| {
            let mut proceed =
                |rows| continue_if(context.check_open().is_ok() && progress(rows).is_continue());
            context.store.compact_with(&mut proceed)
        })?;
        // The old file stays for as long as a snapshot reads it.
        self.indexes.release_before(u64::MAX);
        Ok(())
    }
}
