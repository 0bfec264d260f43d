//! The requests of a handle whose database a restore replaces. They go to the restored database, its *successor*.
//! Until that exists they are unavailable, and long polls wait.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bonsaidb_core::circulate::flume;
use bonsaidb_core::internal::request::{Request, Response};
use bonsaidb_core::internal::support::opaque::Opaque;
use bonsaidb_core::{Error, Result};

use crate::Database;
use crate::catalog::check_schema_name;
use crate::catalog::replacement::being_restored;
use crate::registry::OpenDatabase;

/// The interval at which a long poll looks for the successor.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl Database {
    /// Returns this handle, or the same for the successor of its database, which it may have to open.
    pub(crate) fn latest(&self) -> Result<Cow<'_, Self>> {
        if !self.state.is_superseded() {
            return Ok(Cow::Borrowed(self));
        }
        let open = self.storage.catalog().open(&self.state.name, None)?;
        self.with_successor(open).map(Cow::Owned)
    }

    /// Returns this handle for the present database of its name, if that is its successor.
    pub(crate) fn with_successor(&self, open: Arc<OpenDatabase>) -> Result<Self> {
        if !Arc::ptr_eq(&open.relay, &self.state.relay) {
            return Err(Error::DatabaseNotFound(open.name.clone()));
        }
        check_schema_name(&open.name, &self.state.schematic.name, &open.schematic.name)?;
        Ok(Self {
            state: Opaque::new(open),
            ..self.clone()
        })
    }

    /// Whether a request has failed only because a restore was replacing the database.
    fn has_met_restore(&self, error: &Error) -> bool {
        let (name, catalog) = (&self.state.name, self.storage.catalog());
        // The restore may have finished since the failure.
        let has_successor =
            || self.state.is_superseded() && matches!(catalog.contains(name), Ok(true));
        matches!(error, Error::DatabaseNotFound(_))
            && (catalog.has_replacement(name) || has_successor())
            && self
                .storage
                .registry()
                .relays
                .is_current(name, &self.state.relay)
    }

    /// Makes the error of a request that has met a restore a transient one.
    #[cold]
    pub(crate) fn explain(&self, error: Error) -> Error {
        if self.has_met_restore(&error) {
            being_restored(&self.state.name)
        } else {
            error
        }
    }
}

/// A long poll, which is repeated while a restore replaces its database.
pub(crate) struct LongPoll {
    pub request: Request,
    attempted_at: Instant,
}

/// The step after an attempt of a [`LongPoll`].
pub(crate) type Step = std::ops::ControlFlow<Result<Response>, flume::Receiver<()>>;

impl LongPoll {
    /// Whether a request waits for a change.
    #[inline]
    pub fn is_one(request: &Request) -> bool {
        match request {
            Request::Watch(watch) => !watch.wait.is_zero(),
            Request::FollowTransactions { wait, .. } => *wait,
            _ => false,
        }
    }

    pub fn new(request: Request) -> Self {
        Self {
            request,
            attempted_at: Instant::now(),
        }
    }

    /// Returns the final result, or a channel that closes when the next attempt is due.
    pub fn step(&mut self, database: &Database, result: Result<Response>) -> Step {
        if !result
            .as_ref()
            .is_err_and(|error| database.has_met_restore(error))
        {
            return Step::Break(result);
        }
        let mut due = Instant::now() + POLL_INTERVAL;
        if let Request::Watch(watch) = &mut self.request {
            if watch.wait.is_zero() {
                let unchanged = watch.version.map(Response::from);
                return Step::Break(unchanged.ok_or_else(|| being_restored(&database.state.name)));
            }
            let spent = watch.wait.min(due.duration_since(self.attempted_at));
            watch.wait = watch.wait.saturating_sub(spent);
            due = self.attempted_at + spent;
        }
        self.attempted_at = due;
        let (wake, woken) = flume::bounded(1);
        database.state.options.timers.spawn_at(due, || drop(wake));
        Step::Continue(woken)
    }
}
