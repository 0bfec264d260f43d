//! Background work of a database: building indexes and converting documents after opening, and giving space back when it is idle.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use super::Engine;
use crate::Error;
use crate::sync::lock;

/// A database without commits for this long is idle.
const IDLE: Duration = Duration::from_secs(3);
/// A database that is never idle is tidied up after this long.
const POSTPONED_MAX: Duration = Duration::from_secs(120);
/// The backoff after a failure: each attempt to compact may fill the disk for a while.
const BACKOFF: Duration = Duration::from_secs(60 * 60);
/// Fewer changes leave little to trim.
const TRIMMED_CHANGES_MIN: u64 = 1_024;
/// Closing waits for a compaction that copies up to this much.
const COPIED_AT_CLOSE_MAX: u64 = 128 << 20;
/// A shorter file is not compacted unasked.
const COMPACTED_BYTES_MIN: u64 = 8 << 20;

/// The schedule of the work on an idle database.
#[derive(Debug, Default)]
pub(super) struct Tidying {
    /// Set while a job waits for the database to be idle.
    is_due: AtomicBool,
    /// The [number of changes](Engine::change_count) from which garbage is removed again.
    trim_at: AtomicU64,
    /// When a compaction has last failed.
    failed_at: Mutex<Option<Instant>>,
}

impl Engine {
    /// Begins what has to be done after opening.
    pub fn start_housekeeping(self: &Arc<Self>) {
        if !self.is_read_only
            && self
                .store
                .file_bytes()
                .is_ok_and(|bytes| bytes >= COMPACTED_BYTES_MIN)
        {
            // The last process may have ended right after its deletions.
            self.tidy_when_idle();
        } else {
            self.tidying
                .trim_at
                .store(TRIMMED_CHANGES_MIN, Ordering::Relaxed);
        }
        let mut views = self
            .views()
            .filter(|view| !self.is_read_only && view.needs_long_build(self).unwrap_or(false))
            .cloned()
            .collect::<Vec<_>>();
        if views.is_empty() && !self.needs_conversion() {
            return;
        }
        // Writes wait for strict views.
        crate::sort::sort_by(&mut views, |one, other| {
            other.policy.is_eager().cmp(&one.policy.is_eager())
        });
        let data = Arc::clone(self);
        self.jobs.spawn_long(Instant::now(), move || {
            for view in views {
                data.warn_if_failed("building an index", view.check(&data));
            }
            data.warn_if_failed("converting documents", data.convert_and_compact());
        });
    }

    /// Has the database tidied up when it is idle next.
    pub fn tidy_when_idle(self: &Arc<Self>) {
        let is_due = &self.tidying.is_due;
        if !is_due.load(Ordering::Relaxed) && !is_due.swap(true, Ordering::Relaxed) {
            self.wait_until_idle(Instant::now() + POSTPONED_MAX);
        }
    }

    fn wait_until_idle(self: &Arc<Self>, deadline: Instant) {
        let commits = self.store.commits();
        self.after(IDLE, move |data| {
            if data.store.commits() != commits && Instant::now() < deadline {
                return data.wait_until_idle(deadline);
            }
            let Tidying {
                is_due, trim_at, ..
            } = &data.tidying;
            is_due.store(false, Ordering::Relaxed);
            let changes = data.change_count();
            let trims = changes >= trim_at.load(Ordering::Relaxed);
            data.tidy(trims);
            if trims {
                trim_at.store(changes + TRIMMED_CHANGES_MIN, Ordering::Relaxed);
                // The pages of a replaced index become free a little later.
                data.tidy_when_idle();
                data.after(data.transactions_kept.recent.saturating_add(IDLE), |data| {
                    data.tidy(true);
                });
            }
        });
    }

    /// Runs a job after a delay, unless the database is gone by then.
    fn after(self: &Arc<Self>, delay: Duration, job: impl FnOnce(&Arc<Self>) + Send + 'static) {
        let data = Arc::downgrade(self);
        if let Some(due) = Instant::now().checked_add(delay) {
            self.jobs
                .spawn_long(due, move || data.upgrade().as_ref().map_or((), job));
        }
    }

    /// Compacts the file if it is mostly free, after removing garbage if it `trims`.
    fn tidy(self: &Arc<Self>, trims: bool) {
        if !matches!(self.store.snapshot_if_open(), Ok(Some(_))) {
            return;
        }
        let (data, failed_at) = (self.newest(), &self.tidying.failed_at);
        if trims {
            self.warn_if_failed("trimming", data.remove_garbage());
        }
        let may_compact = lock(failed_at).is_none_or(|at| at.elapsed() > BACKOFF);
        let tidied = match data
            .store
            .drop_tombstones()
            .and_then(|()| data.store.sparse_bytes())
        {
            Ok(Some(_)) if may_compact => data.compact().inspect_err(|_| {
                *lock(failed_at) = Some(Instant::now());
                self.after(BACKOFF, Self::tidy_when_idle);
            }),
            other => other.map(drop).map_err(Error::from),
        };
        self.warn_if_failed("giving space back", tidied);
    }

    /// Trims old records, and rebuilds the indexes whose documents are mostly gone.
    fn remove_garbage(&self) -> Result<(), Error> {
        self.trim()?;
        for view in self
            .views()
            .filter(|view| view.is_mostly_deleted(self).unwrap_or(false))
        {
            self.warn_if_failed("building an index", view.check(self));
        }
        Ok(())
    }

    /// Compacts a file that is mostly free, if that is quick. A program that ends after its deletions is never idle.
    pub fn tidy_at_close(&self) {
        if self
            .store
            .sparse_bytes()
            .is_ok_and(|used| used.is_some_and(|used| used <= COPIED_AT_CLOSE_MAX))
        {
            // Closing reports a failure that matters.
            let _ = self.store.compact();
        }
    }

    /// Removes what is not needed any more, and copies the rest into a new file. It ends early when the storage is closed.
    pub fn compact(&self) -> Result<(), Error> {
        self.remove_garbage()?;
        self.compaction.follow(&self.name, |progress| {
            self.store.compact_with(&mut |rows| {
                self.jobs
                    .check_open()
                    .map_or(ControlFlow::Break(()), |()| progress(rows))
            })
        })?;
        // The old file stays for as long as a snapshot reads it.
        self.release_snapshots();
        Ok(())
    }

    fn needs_conversion(&self) -> bool {
        self.store.takes_writes()
            && !self.is_outdated()
            && self
                .collections
                .values()
                .any(|collection| matches!(collection.is_converted(self), Ok(false)))
    }

    /// Converts the documents of earlier versions. Its progress is reported as that of a compaction.
    pub fn convert(&self) -> Result<(), Error> {
        if !self.needs_conversion() {
            return Ok(());
        }
        tracing::info!(db.namespace = %self.name, "converting documents to the current format");
        self.compaction.follow(&self.name, |progress| {
            let mut count = 0;
            for collection in self.collections.values() {
                while !collection.is_converted(self)? {
                    self.jobs.check_open()?;
                    count += self
                        .store
                        .transact(|plan| collection.convert_batch(self, plan))?
                        .0;
                    if progress(count).is_break() {
                        return Err(bonsaidb_store::Error::Cancelled.into());
                    }
                }
            }
            Ok::<_, Error>(())
        })
    }

    fn convert_and_compact(&self) -> Result<(), Error> {
        let was_needed = self.needs_conversion();
        self.convert()?;
        if was_needed && self.store.file_bytes()? >= COMPACTED_BYTES_MIN {
            self.compact()
        } else {
            Ok(())
        }
    }

    pub fn warn_if_failed(&self, work: &str, outcome: Result<(), Error>) {
        if let (Err(error), Ok(())) = (outcome, self.jobs.check_open()) {
            tracing::warn!(db.namespace = %self.name, %error, "{work} failed");
        }
    }
}
