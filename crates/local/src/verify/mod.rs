//! The online integrity check of a storage or a database.
//!
//! The store verifies the checksums of pages and values. This module checks logical consistency in one snapshot:
//! [`documents`], indexes and the other [`records`]. Without the schema, view functions are not run.

mod documents;
mod records;
mod references;
mod unique;

use std::fmt::{self, Display};

use bonsaidb_core::connection::HasSession;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::internal::request::{Needs, Resource};
use bonsaidb_core::permissions::bonsai::DatabaseAction;
use bonsaidb_core::schema::{CollectionName, Schematic, ViewName};
use bonsaidb_engine::index::StoredIndex;
use bonsaidb_engine::stored_indexes;
use bonsaidb_engine::tables::{collection_of, stored_collections};
use bonsaidb_store::{self as store, Snapshot};

pub use self::documents::id_above_counter;
use crate::config::{ProgressListener, ProgressReporter, VerificationProgress};
use crate::documents::lost;
use crate::forward::on_owner;
use crate::shards::{self, Part};

use crate::{Database, DatabaseNonBlocking, Error, Result, Storage};

/// An integrity problem in a database.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "shared", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct Problem {
    /// The name of the database.
    pub database: String,
    /// The affected collection, if any.
    pub collection: Option<CollectionName>,
    /// The affected view, if any. Compacting the database rebuilds its damaged pages.
    pub view: Option<ViewName>,
    /// A human-readable description.
    pub detail: String,
}

impl Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "database `{}`", self.database)?;
        if let Some(collection) = &self.collection {
            write!(f, ", collection `{collection}`")?;
        }
        if let Some(view) = &self.view {
            write!(f, ", view `{view}`")?;
        }
        write!(f, ": {}", self.detail)
    }
}

impl Storage {
    /// Checks all databases, and returns their problems. Changes nothing.
    ///
    /// A database whose files are missing or cannot be opened is a problem as well. See [`Database::verify`] for the
    /// other checks. `docs/operations/damage.md` describes the remedies.
    ///
    /// # Errors
    ///
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may list and compact all
    /// databases; errors of reading the list of databases.
    pub fn verify(&self) -> Result<Vec<Problem>> {
        on_owner!(self, Ok(Task::Verify(None)), Self::verify);
        let mut problems = Vec::new();
        for database in self
            .catalog()
            .list_parts(self.list_databases()?, Part::name)?
        {
            let name = &database.name;
            check_permission(self, shards::name::base_name(name))?;
            match self.catalog().stored(name) {
                Ok(stored) => {
                    let schematic = self.registry().schema(&database.schema).ok();
                    let listener = &self.registry().options.verification;
                    problems.extend(verify(name, &stored, schematic.as_deref(), listener)?);
                }
                Err(error @ Error::Elsewhere(_)) => tracing::warn!(%error, "it is not verified"),
                Err(error) => problems.push(Problem {
                    database: name.clone(),
                    collection: None,
                    view: None,
                    detail: error.to_string(),
                }),
            }
        }
        Ok(problems)
    }
}

impl Database {
    /// Reads the whole database from disk, and returns its problems. Changes nothing.
    ///
    /// It checks data pages and values against their checksums, documents against their revisions, view entries against
    /// the recorded and the recomputed mappings, reduce trees against their entries, and key-value entries against the
    /// expiration index. It also reports dangling references in fields with `#[references]`, and duplicate unique keys.
    ///
    /// Reads and writes continue meanwhile. It reads the whole file, and maps every document for each view. Progress
    /// goes to [`on_verification_progress`](crate::config::Builder::on_verification_progress).
    /// `docs/operations/damage.md` explains what to do about a problem.
    ///
    /// # Errors
    ///
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may compact the database;
    /// [`Error::Store`] if it is closed or deleted. Damage is not an error here.
    pub fn verify(&self) -> Result<Vec<Problem>> {
        on_owner!(
            self.storage,
            Ok(Task::Verify(Some(self.name().to_owned()))),
            |owner| owner.open_by_name(self.name())?.verify()
        );
        if self.state.is_superseded() {
            return self.latest()?.verify();
        }
        check_permission(&self.storage, self.name())?;
        self.storage.catalog().check_local(self.name())?;
        let engine = self.current_replica()?.state;
        let mut problems = verify(
            self.name(),
            &engine.store,
            Some(&engine.schematic),
            &engine.options.verification,
        )?;
        for shard in self.each_shard() {
            problems.extend(shard?.verify()?);
        }
        Ok(problems)
    }
}

fn check_permission(storage: &Storage, database: &str) -> Result<()> {
    storage.check_operator(database)?;
    let needs = Needs::action(DatabaseAction::Compact, Resource::Database);
    Ok(needs.check(storage.session(), database)?)
}

/// The number of rows between progress reports.
const PROGRESS_ROWS: u64 = 1 << 14;

/// The check of one snapshot.
struct Verifier<'a> {
    database: &'a str,
    snapshot: &'a Snapshot,
    schematic: Option<&'a Schematic>,
    reporter: &'a mut ProgressReporter<VerificationProgress>,
    rows: u64,
    problems: Vec<Problem>,
}

fn verify(
    name: &str,
    stored: &store::Database,
    schematic: Option<&Schematic>,
    listener: &ProgressListener<VerificationProgress>,
) -> Result<Vec<Problem>> {
    let mut reporter = listener.reporter();
    reporter.check()?;
    let progress = |rows, is_complete| VerificationProgress::new(name, rows, is_complete);
    let found = stored.verify_with(&mut |rows| {
        reporter.report(progress(rows, false));
        reporter.flow()
    })?;
    let snapshot = stored.snapshot()?;
    let mut check = Verifier {
        database: name,
        snapshot: &snapshot,
        schematic,
        reporter: &mut reporter,
        rows: found.entries,
        problems: Vec::new(),
    };
    for problem in found.problems {
        check.add_store_problem(problem);
    }
    // A replica that awaits its first snapshot has views, but no documents.
    if !stored.is_replicated()
        || snapshot
            .tables()
            .any(|(_, table)| table.scope() == store::Scope::Replicated)
    {
        check.all(stored.memory().bytes() / 4)?;
    }
    let (rows, problems) = (check.rows, check.problems);
    reporter.report(progress(rows, true));
    Ok(problems)
}

impl Verifier<'_> {
    fn all(&mut self, memory: usize) -> Result<()> {
        for (name, documents) in stored_collections(self.snapshot) {
            let checked = self.collection(&name, documents);
            self.record_error(Some(&name), None, checked)?;
        }
        let mut views = Vec::new();
        let listed = stored_indexes(self.snapshot).and_then(|stored| {
            views = stored;
            self.check_unique_views(memory)
        });
        self.record_error(None, None, listed)?;
        for view in views {
            let checked = self.check_index(&*view);
            self.record_error(None, Some(view.name()), checked)?;
        }
        let checked = self.check_records();
        self.record_error(None, None, checked)
    }

    /// Records a read error as a problem, unless the store has reported it. Fails only if the check must stop.
    fn record_error(
        &mut self,
        collection: Option<&CollectionName>,
        view: Option<&ViewName>,
        checked: Result<()>,
    ) -> Result<()> {
        use store::Error::{Cancelled, Closed, DatabaseDeleted};
        match checked {
            Ok(()) => {}
            Err(error) if error.is_damaged_page() => {}
            Err(error @ Error::Store(Cancelled | Closed | DatabaseDeleted(_))) => {
                return Err(error);
            }
            Err(error) => {
                let collection = collection.or(view.map(|view| &view.collection));
                self.add(collection, view, error.to_string());
            }
        }
        Ok(())
    }

    fn add(
        &mut self,
        collection: Option<&CollectionName>,
        view: Option<&ViewName>,
        detail: String,
    ) {
        self.problems.push(Problem {
            database: self.database.to_owned(),
            collection: collection.cloned(),
            view: view.cloned(),
            detail,
        });
    }

    /// Counts rows and reports progress. Fails if the check was cancelled.
    fn count_rows(&mut self, rows: u64) -> Result<()> {
        let before = self.rows;
        self.rows += rows;
        if before / PROGRESS_ROWS != self.rows / PROGRESS_ROWS {
            self.reporter
                .report(VerificationProgress::new(self.database, self.rows, false));
            self.reporter.check()?;
        }
        Ok(())
    }

    /// Adds a problem that the store found.
    fn add_store_problem(&mut self, problem: store::Problem) {
        let table = problem.table.as_deref().unwrap_or_default();
        // `kind/collection` or `kind/view/generation`
        let owner = table.split('/').nth(1).unwrap_or_default();
        let detail = match (collection_of(table), &problem.between) {
            (Some(collection), Some(keys)) => lost(&collection, keys),
            (None, Some(_)) if owner.is_empty() => problem.to_string(),
            _ => problem.detail,
        };
        let (collection, view) = (owner.parse().ok(), owner.parse().ok());
        self.add(collection.as_ref(), view.as_ref(), detail);
    }

    fn check_index(&mut self, view: &dyn StoredIndex) -> Result<()> {
        let (name, mut problems) = (view.name(), Vec::new());
        let verified = view.verify(
            self.snapshot,
            self.schematic,
            &mut |rows| drop(self.count_rows(rows)),
            &mut problems,
        );
        for detail in problems {
            self.add(Some(&name.collection), Some(name), detail);
        }
        self.reporter.check().and(verified)
    }
}
