//! Progress events and listeners for index builds, steps, verification, compaction and backups.

mod tracker;

use std::collections::VecDeque;
use std::fmt::Debug;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};

use bonsaidb_core::schema::ViewName;
use bonsaidb_store as store;

pub use self::tracker::{ProgressPosition, ProgressTracker};
use crate::sync::lock;
use crate::{Result, jobs};

/// The progress of building a new or changed view.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct IndexingProgress {
    /// The database of the view.
    pub database: String,
    /// The view.
    pub view: ViewName,
    /// The number of documents mapped since the build started, or resumed after reopening.
    pub documents: u64,
    /// Whether all documents are mapped now.
    pub is_complete: bool,
}

/// The progress of a [step](bonsaidb_core::transaction::Steps).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StepProgress {
    /// The database or shard.
    pub database: String,
    /// The name of the step.
    pub step: String,
    /// The number of documents visited, also before it resumed.
    pub documents: u64,
    /// Whether the step is done.
    pub is_complete: bool,
}

/// The progress of verifying one database.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct VerificationProgress {
    /// The database.
    pub database: String,
    /// The number of rows read. A row counts several times: once for its checksum, and again in cross-checks.
    pub rows: u64,
    /// Whether the database is done.
    pub is_complete: bool,
}

/// The progress of backing up or restoring one database.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BackupProgress {
    /// The database that is copied.
    pub database: String,
    /// The number of documents and key-value entries copied.
    pub copied: u64,
    /// Whether the database is done.
    pub is_complete: bool,
}

/// The progress of copying a database into a new file, to compact or encrypt it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CompactionProgress {
    /// The database.
    pub database: String,
    /// The number of rows copied, of all tables.
    pub rows: u64,
    /// Whether the copy is done.
    pub is_complete: bool,
}

macro_rules! constructors {
    ($($type:ident.$count:ident),*) => {$(
        impl $type {
            #[doc(hidden)]
            pub fn new(database: &str, $count: u64, is_complete: bool) -> Self {
                Self { database: database.to_owned(), $count, is_complete }
            }
        }
    )*};
}

constructors! { VerificationProgress.rows, BackupProgress.copied, CompactionProgress.rows }

/// A progress event.
pub trait Progress: Clone + Debug + Send + 'static {
    /// Returns the database, and the amount of work done in it.
    fn position(&self) -> (&str, u64);
}

macro_rules! progress {
    ($($type:ident, $count:ident;)*) => {$(
        impl Progress for $type {
            fn position(&self) -> (&str, u64) {
                (&self.database, self.$count)
            }
        }
    )*};
}

progress! {
    IndexingProgress, documents;
    StepProgress, documents;
    VerificationProgress, rows;
    BackupProgress, copied;
    CompactionProgress, rows;
}

impl ProgressListener<CompactionProgress> {
    /// Runs `copy` with a callback that reports its row count, and breaks on cancellation.
    pub fn track<E>(
        &self,
        database: &str,
        copy: impl FnOnce(&mut dyn FnMut(u64) -> ControlFlow<()>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut reporter = self.reporter();
        let mut last = 0;
        let mut report = |rows, is_complete| {
            reporter.report(CompactionProgress::new(database, rows, is_complete));
            reporter.flow()
        };
        copy(&mut |rows| {
            last = rows;
            report(rows, false)
        })?;
        let _ = report(last, true); // Too late to cancel.
        Ok(())
    }
}

/// An optional progress callback of the program.
#[derive(Clone)]
pub struct ProgressListener<P>(Option<Arc<Listener<P>>>);

type Listener<P> = dyn Fn(&P) + Send + Sync;

/// The reporter of one operation. It calls the listener on a separate thread, because a listener that writes may wait
/// for the very view that is being built. Dropping it waits for all calls, so it must outlive the operation.
pub struct ProgressReporter<P> {
    listener: ProgressListener<P>,
    /// The tracker of this operation.
    tracker: Option<ProgressTracker>,
    /// The events that the listener has not got yet, and the worker that passes them on. Most operations have no listener.
    delivery: Option<(Arc<Mutex<VecDeque<P>>>, store::Worker)>,
}

impl<P> Default for ProgressListener<P> {
    fn default() -> Self {
        Self(None)
    }
}

impl<P: Progress> ProgressListener<P> {
    /// Wraps a callback.
    pub fn new(listener: impl Fn(&P) + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(listener)))
    }

    /// Returns the reporter for one operation, bound to the tracker of this thread.
    pub fn reporter(&self) -> ProgressReporter<P> {
        ProgressReporter {
            listener: self.clone(),
            tracker: tracker::current(),
            delivery: None,
        }
    }
}

impl<P: Progress> ProgressReporter<P> {
    /// Breaks if the operation is cancelled.
    pub fn flow(&self) -> ControlFlow<()> {
        bonsaidb_store::continue_if(
            !self
                .tracker
                .as_ref()
                .is_some_and(ProgressTracker::is_cancelled),
        )
    }

    /// Fails if the operation is cancelled.
    pub fn check(&self) -> Result<()> {
        match self.flow() {
            ControlFlow::Continue(()) => Ok(()),
            ControlFlow::Break(()) => Err(store::Error::Cancelled.into()),
        }
    }

    /// Reports to the tracker and the listener.
    pub fn report(&mut self, progress: P) {
        if let Some(tracker) = &self.tracker {
            let (database, count) = progress.position();
            tracker.report(database, count);
        }
        let Some(listener) = self.listener.0.clone() else {
            return;
        };
        let start = || (Arc::default(), store::Worker::new(jobs::THREAD_NAME));
        let (events, worker) = self.delivery.get_or_insert_with(start);
        lock(events).push_back(progress);
        let events = Arc::clone(events);
        let has_started = worker.start(move || {
            for progress in std::iter::from_fn(|| lock(&events).pop_front()) {
                if catch_unwind(AssertUnwindSafe(|| listener(&progress))).is_err() {
                    tracing::error!(?progress, "the progress listener panicked");
                }
            }
        });
        if !has_started {
            tracing::warn!("failed to spawn the progress listener's thread");
        }
    }
}

impl<P> Drop for ProgressReporter<P> {
    fn drop(&mut self) {
        if let Some((_, worker)) = &self.delivery {
            worker.join();
        }
    }
}
