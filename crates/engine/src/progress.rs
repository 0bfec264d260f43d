//! Telling programs how far something is that takes long: the building of a view, reading or copying all of a database, a backup.

use std::fmt::{self, Debug};
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{self, Sender};
use std::thread::JoinHandle;

use bonsaidb_core::schema::ViewName;
use bonsaidb_store as store;

use crate::jobs::Job;
use crate::watch::{self, Watch};
use crate::{Error, jobs};

/// How far the building of a view is: a new one, or one whose version changed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct IndexingProgress {
    /// The database of the view.
    pub database: String,
    /// The view.
    pub view: ViewName,
    /// How many documents were mapped since the building was begun or, after the storage was
    /// reopened, continued.
    pub documents: u64,
    /// Whether all documents are mapped now.
    pub is_complete: bool,
}

/// How far `Storage::verify` or `Database::verify` is with a database.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct VerificationProgress {
    /// The database.
    pub database: String,
    /// How many rows were read. Each is read several times: by itself, then with what belongs to it.
    pub rows: u64,
    /// Whether all was read.
    pub is_complete: bool,
}

/// How far `Storage::backup` or `Storage::restore` is with a database.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BackupProgress {
    /// The database that is copied.
    pub database: String,
    /// How many documents of it were copied, and keys of the key-value store.
    pub copied: u64,
    /// Whether this is all of the database.
    pub is_complete: bool,
}

/// How far a database is copied into a fresh file: compacted, or encrypted because the configuration asks for it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CompactionProgress {
    /// The database.
    pub database: String,
    /// How many rows were copied: documents, entries of views, records.
    pub rows: u64,
    /// Whether all was copied.
    pub is_complete: bool,
}

impl VerificationProgress {
    #[doc(hidden)]
    pub const fn new(database: String, rows: u64, is_complete: bool) -> Self {
        Self {
            database,
            rows,
            is_complete,
        }
    }
}

impl BackupProgress {
    #[doc(hidden)]
    pub const fn new(database: String, copied: u64, is_complete: bool) -> Self {
        Self {
            database,
            copied,
            is_complete,
        }
    }
}

/// Something that is told of progress.
pub trait Progress: Debug + Send + 'static {
    /// The database, and how much of it is done.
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
    VerificationProgress, rows;
    BackupProgress, copied;
    CompactionProgress, rows;
}

impl ProgressListener<CompactionProgress> {
    /// Tells how far `copy` is, which is given what to call with the number of rows.
    pub fn follow<E>(
        &self,
        database: &str,
        copy: impl FnOnce(&mut dyn FnMut(u64) -> ControlFlow<()>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut reporter = self.reporter();
        let mut last = 0;
        let mut tell = |rows, is_complete| {
            reporter.tell(CompactionProgress {
                database: database.to_owned(),
                rows,
                is_complete,
            });
            reporter.flow()
        };
        copy(&mut |rows| {
            last = rows;
            tell(rows, false)
        })?;
        let _ = tell(last, true); // There is nothing left to end.
        Ok(())
    }
}

/// The function of a program that is told how far something is.
pub struct ProgressListener<P>(Option<Arc<Listener<P>>>);

type Listener<P> = dyn Fn(&P) + Send + Sync;

/// Tells the listener about one run, in a thread of its own: a listener that stores a document may have
/// to wait for the view which it is told about. It has been told everything when this is dropped, which
/// must be after the run.
pub struct ProgressReporter<P> {
    listener: ProgressListener<P>,
    /// What follows this run alone.
    watch: Option<Watch>,
    thread: Option<(Sender<Job>, JoinHandle<()>)>,
}

impl<P> Clone for ProgressListener<P> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<P> Default for ProgressListener<P> {
    fn default() -> Self {
        Self(None)
    }
}

impl<P: Progress> ProgressListener<P> {
    pub fn new(listener: impl Fn(&P) + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(listener)))
    }

    pub fn reporter(&self) -> ProgressReporter<P> {
        ProgressReporter {
            listener: self.clone(),
            watch: watch::current(),
            thread: None,
        }
    }
}

impl<P: Progress> ProgressReporter<P> {
    /// Whether to go on.
    pub fn flow(&self) -> ControlFlow<()> {
        match &self.watch {
            Some(watch) if watch.is_cancelled() => ControlFlow::Break(()),
            _ => ControlFlow::Continue(()),
        }
    }

    /// Fails if the run is to end.
    pub fn check(&self) -> Result<(), Error> {
        match self.flow() {
            ControlFlow::Continue(()) => Ok(()),
            ControlFlow::Break(()) => Err(store::Error::Cancelled.into()),
        }
    }

    /// Tells the listener.
    pub fn tell(&mut self, progress: P) {
        if let Some(watch) = &self.watch {
            let (database, count) = progress.position();
            watch.tell(database, count);
        }
        let Some(listener) = self.listener.0.clone() else {
            return;
        };
        if self.thread.is_none() {
            self.thread = spawn_listener_thread();
        }
        if let Some((sender, _)) = &self.thread {
            // Fails if the thread is gone, which it is not before this is dropped.
            let _ = sender.send(Box::new(move || call(&*listener, &progress)));
        }
    }
}

impl<P> Drop for ProgressReporter<P> {
    fn drop(&mut self) {
        if let Some((sender, thread)) = self.thread.take() {
            drop(sender);
            let _ = thread.join(); // It does not panic.
        }
    }
}

/// Starts a thread that runs the calls it is sent, in order.
fn spawn_listener_thread() -> Option<(Sender<Job>, JoinHandle<()>)> {
    let (sender, calls) = mpsc::channel::<Job>();
    let thread = jobs::spawn_thread(Box::new(move || calls.into_iter().for_each(|call| call())));
    let thread = thread
        .inspect_err(|error| tracing::warn!(%error, "no thread for the listener for progress"));
    Some((sender, thread.ok()?))
}

/// Calls the listener. Its panic is logged, and does not end the operation.
fn call<P: Debug>(listener: &Listener<P>, progress: &P) {
    if catch_unwind(AssertUnwindSafe(|| listener(progress))).is_err() {
        tracing::error!(?progress, "the listener for progress panicked");
    }
}

impl<P> Debug for ProgressListener<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ProgressListener({})", self.0.is_some())
    }
}
