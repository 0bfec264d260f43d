//! The import of SQLite files: see [`SqliteFile`].

mod connection;
mod plan;
mod schema;
mod table;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use bonsaidb_core::connection::HasSchema;
use bonsaidb_core::internal::request::Service;

use self::connection::Snapshot;
pub use self::plan::SqlitePlan;
pub use self::table::SqliteTable;
use super::destination::{Destination, Typed};
use super::options::Import;
use crate::dump::manifest::{referenced_collections, short_name};
use crate::relational::sql::{DEFINITIONS, FORMAT};
use crate::relational::table::Table;
use crate::report::Report;
use crate::{Error, Result};

/// A SQLite file of any origin, opened read-only. All of its tables are read in one transaction.
///
/// A table without a primary key takes its ids from the column `id`, or else from the `rowid`. New ids follow the
/// counter of `AUTOINCREMENT`. Blobs of `jsonb()` are converted. A `serde_json::Value` takes text as JSON if all text
/// in the column is JSON, and not all of it numbers.
#[derive(Debug)]
pub struct SqliteFile {
    snapshot: Arc<Snapshot>,
    /// The user's tables, each with its definition if BonsaiDb has exported it.
    tables: BTreeMap<String, Option<Table>>,
}

/// The result of [`SqliteFile::import`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "tables may have been left out"]
pub struct SqliteReport {
    /// Each imported table with its report, in the order of the import.
    pub imported: Vec<(String, Report)>,
    /// The tables that have no collection.
    pub left_out: Vec<String>,
}

impl SqliteFile {
    /// Opens a file.
    ///
    /// # Errors
    ///
    /// [`Error::Input`] if it is missing, locked, no SQLite database, or an export of a newer BonsaiDb.
    pub fn open(path: impl AsRef<Path>) -> Result<Self> {
        let snapshot = Snapshot::open(path.as_ref())?;
        let listing = "SELECT name FROM pragma_table_list WHERE type IN ('table', 'virtual') AND \
                       name NOT GLOB 'sqlite_*'";
        let mut tables = snapshot
            .query::<(String,)>(listing, [])?
            .into_iter()
            .map(|(name,)| (name, None))
            .collect::<BTreeMap<_, _>>();
        if tables.remove(DEFINITIONS).is_some() {
            for (name, format, definition) in snapshot.query::<(String, u32, String)>(
                &format!("SELECT name, format, definition FROM {DEFINITIONS}"),
                [],
            )? {
                if format > FORMAT {
                    return Err(snapshot.error("a newer version of BonsaiDb has exported it"));
                }
                let definition = serde_json::from_str(&definition).map_err(|error| {
                    snapshot.error(format_args!("the definition of `{name}`: {error}"))
                })?;
                tables
                    .entry(name)
                    .and_modify(|table| *table = Some(definition));
            }
        }
        Ok(Self {
            snapshot: Arc::new(snapshot),
            tables,
        })
    }

    /// Returns a table or view, as a source for [`Import::run`]. As in SQL, the case of its name does not matter.
    ///
    /// # Errors
    ///
    /// [`Error::Input`] if there is none.
    pub fn table(&self, name: &str) -> Result<SqliteTable> {
        SqliteTable::open(&self.snapshot, name, self.definition(name))
    }

    /// Imports each table into the collection of its name, without regard to case and punctuation. The targets of
    /// references come first, and cycles are checked at the end. After an error, the earlier tables stay, and [`Import::resume`] continues.
    ///
    /// # Errors
    ///
    /// [`Error::Input`] if no table has a collection. [`Error::Table`] around the errors of [`Import::run`].
    /// [`Error::Dangling`] if a reference of a cycle has no target.
    pub fn import(
        &self,
        options: &Import,
        database: &(impl Service + HasSchema),
    ) -> Result<SqliteReport> {
        let schematic = database.schematic();
        let collections = schematic
            .collections()
            .map(|name| (short_name(name), referenced_collections(schematic, name)));
        let SqlitePlan {
            steps, left_out, ..
        } = self.plan(&collections.collect(), &[])?;
        for (_, collection, _) in steps.iter().filter(|_| options.renumbers) {
            Typed::find(database, schematic, collection)?.check_renumber()?;
        }
        let (mut imported, mut unchecked) = (Vec::new(), Vec::new());
        for (mut table, collection, precedes_targets) in steps {
            let options = options.clone().precedes_targets(precedes_targets);
            let name = table.name().to_owned();
            match options.run(&mut table, database, &collection) {
                Ok(mut report) => {
                    unchecked.extend(
                        std::mem::take(&mut report.has_deferred_checks).then_some(collection),
                    );
                    imported.push((name, report));
                }
                Err(cause) => {
                    return Err(Error::Table {
                        name,
                        imported: imported.into_iter().map(|(name, _)| name).collect(),
                        cause: Box::new(cause),
                    });
                }
            }
        }
        for collection in unchecked {
            Typed::find(database, schematic, &collection)?.check_references()?;
        }
        Ok(SqliteReport { imported, left_out })
    }

    fn definition(&self, table: &str) -> Option<&Table> {
        self.tables
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(table))?
            .1
            .as_ref()
    }
}
