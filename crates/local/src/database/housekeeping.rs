//! Background work of a database: building indexes and converting documents after opening, and giving space back when it is idle.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use super::Data;
use crate::Error;

/// A database without commits for this long is idle.
const IDLE: Duration = Duration::from_secs(3);
/// Closing waits for a compaction that copies up to this much.
const COPIED_AT_CLOSE_MAX: u64 = 128 << 20;
/// A shorter file is not compacted after its conversion.
const CONVERTED_BYTES_MIN: u64 = 8 << 20;

impl Data {
    /// Begins what has to be done after opening.
    pub fn start_housekeeping(self: &Arc<Self>) {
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
        if self.is_tidying_due.load(Ordering::Relaxed)
            || self.is_tidying_due.swap(true, Ordering::Relaxed)
        {
            return;
        }
        let (data, commits) = (Arc::downgrade(self), self.store.commits());
        self.jobs.spawn_long(Instant::now() + IDLE, move || {
            let Some(data) = data.upgrade() else { return };
            data.is_tidying_due.store(false, Ordering::Relaxed);
            if data.store.commits() != commits {
                data.tidy_when_idle();
            } else if matches!(data.store.snapshot_if_open(), Ok(Some(_))) {
                data.warn_if_failed("giving space back", data.newest().tidy());
            }
        });
    }

    fn tidy(&self) -> Result<(), Error> {
        self.store.drop_tombstones()?;

        self.store
            .sparse_bytes()?
            .map_or(Ok(()), |_| self.compact())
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
        self.trim()?;
        for view in self
            .views()
            .filter(|view| view.is_mostly_deleted(self).unwrap_or(false))
        {
            self.warn_if_failed("building an index", view.check(self));
        }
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
        if was_needed && self.store.file_bytes()? >= CONVERTED_BYTES_MIN {
            self.compact()
        } else {
            Ok(())
        }
    }

    pub(super) fn warn_if_failed(&self, work: &str, outcome: Result<(), Error>) {
        if let (Err(error), Ok(())) = (outcome, self.jobs.check_open()) {
            tracing::warn!(db.namespace = %self.name, %error, "{work} failed");
        }
    }
}
