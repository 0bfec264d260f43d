//! The requests of a handle whose database a restore replaces. They go to the restored database, its *successor*.
//! Until that exists they are unavailable, and long polls wait.

use std::borrow::Cow;
use std::sync::Arc;

use bonsaidb_core::internal::support::opaque::Opaque;
use bonsaidb_core::{Error, Result};

use crate::Database;
use crate::catalog::check_schema_name;
use crate::catalog::replacement::being_restored;
use crate::registry::OpenDatabase;

impl Database {
    /// Returns this handle, or the same for the successor of its database, which it may have to open.
    pub(crate) fn latest(&self) -> Result<Cow<'_, Self>> {
        if !self.state.is_superseded() {
            return Ok(Cow::Borrowed(self));
        }
        let open = self.storage.catalog().open(&self.state.name, None)?;
        let successor = self.with_successor(open)?;
        successor.run_due_steps()?;
        Ok(Cow::Owned(successor))
    }

    /// Returns this handle for the present database of its name, if that is its successor.
    pub(crate) fn with_successor(&self, open: Arc<OpenDatabase>) -> Result<Self> {
        if !Arc::ptr_eq(&open.relay, &self.state.relay) {
            return Err(Error::DatabaseNotFound(open.name.clone()));
        }
        check_schema_name(&open.name, &self.state.schematic.name, &open.schematic.name)?;
        Ok(Self {
            state: crate::database::Target::Open(Opaque::new(open)),
            ..self.clone()
        })
    }

    /// Whether a request has failed only because a restore was replacing the database.
    pub(super) fn has_met_restore(&self, error: &Error) -> bool {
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
