//! [`Import`]: the options of an import, and its entry points.

use std::ops::ControlFlow;

use bonsaidb_core::connection::HasSchema;
use bonsaidb_core::internal::request::Service;

use super::checkpoint::Start;
use super::commit::Existing;
use super::convert::{Mapping, Unit};
use super::destination::{Destination, Typed};
use super::pipeline::{self, Observer, Settings};
use super::remote::{Remote, Transport};
use super::source::{Role, Source};
use crate::report::Report;
use crate::{Error, Result};

/// An import into one collection. The database is any blocking handle, embedded or remote.
///
/// ```no_run
/// use std::fs::File;
///
/// use bonsaidb_transfer::import::{Csv, Import};
///
/// # fn example(db: bonsaidb_local::Database) -> bonsaidb_transfer::Result<()> {
/// let mut rows = Csv::new("notes.csv", File::open("notes.csv")?)?;
/// let report = Import::new().rename("colour", "color").resume().run(&mut rows, &db, "notes")?;
/// println!("{} notes are stored", report.stored);
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, Default)]
pub struct Import {
    settings: Settings,
    pub(super) renumbers: bool,
    ids: Vec<String>,
    renamed: Vec<(String, String)>,
    ignored: Vec<String>,
    texts: Vec<String>,
    units: Vec<(String, Unit)>,
    zone: Option<String>,
}

impl Import {
    /// Returns the default options: ids are kept, and an id that exists is an error.
    pub fn new() -> Self {
        Self::default()
    }

    bonsaidb_core::internal::setters! {
        /// Sets the action for rows whose id exists.
        pub fn existing(action: Existing) { settings.existing = action }
        /// Assigns new ids, except for natural ones. It is refused for the target of a foreign key.
        pub fn renumber() { renumbers = true }
        /// Stores documents whose references have no target yet. It needs the permission to compact the database.
        pub fn skip_reference_checks() { settings.skips_reference_checks = true }
        /// Skips the rows that earlier runs have imported from a source of this name, after checking that they are unchanged.
        pub fn resume() { settings.start = Start::Resume }
        /// Begins at the first row, even if an earlier run is unfinished. The documents of that run stay.
        pub fn restart() { settings.start = Start::Restart }
        /// Sets the name of the checkpoint, instead of the name of the source.
        pub fn name(name: impl Into<String>) { settings.name = Some(name.into()) }
        /// Leaves out the lines or rows before this number.
        pub fn first_row(number: u64) { settings.first_row = number }
        /// Takes the ids from a column. Several calls give the fields of a composite id.
        pub fn id(column: impl Into<String>) { ids.push(column.into()) }
        /// Stores a column in a field of another name.
        pub fn rename(column: impl Into<String>, field: impl Into<String>) {
            renamed.push((column.into(), field.into()))
        }
        /// Leaves out a column, or the field of JSON documents with a path such as `address.zip`. Otherwise, a column that no
        /// field takes is an error.
        pub fn ignore(column: impl Into<String>) { ignored.push(column.into()) }

        /// Keeps a column as text in a type that takes any value, even if it looks like numbers or JSON.
        pub fn text(column: impl Into<String>) { texts.push(column.into()) }

        /// Sets the unit of numbers that are times or durations. `path` is a column, a nested field without indexes such as
        /// `events.at`, or else `*` for all. Without a unit, such a number is an error.
        pub fn unit(path: impl Into<String>, unit: Unit) { units.push((path.into(), unit)) }

        /// Sets the zone of times without an offset, such as `UTC`, `+01:00` or `Europe/Oslo`. Without one, such a time is an
        /// error in the field of an instant. An instant in a field without an offset gets the time of day of this zone.
        pub fn zone(zone: impl Into<String>) { zone = Some(zone.into()) }
    }

    /// Sets whether a later input has targets of the references. The caller then runs the [deferred checks](Report::has_deferred_checks).
    #[doc(hidden)]
    #[must_use]
    pub const fn precedes_targets(mut self, precedes: bool) -> Self {
        self.settings.precedes_targets = precedes;
        self
    }

    /// Imports all rows into a collection of a blocking database, embedded or remote, and then updates its indexes.
    ///
    /// Each batch of rows is one durable transaction with a checkpoint. Memory does not grow with the input.
    /// If a row refers to one of a later batch, the references of the whole collection are checked at the end.
    /// [Ignored fields](Report::ignored) and [warnings](Report::warnings) are logged before their rows are written.
    ///
    /// # Errors
    ///
    /// [`Error::Row`] names a bad row. If this run has stored documents, any error comes within [`Error::Partial`].
    pub fn run(
        &self,
        source: &mut dyn Source,
        database: &(impl Service + HasSchema),
        collection: &str,
    ) -> Result<Report> {
        let mut logged = 0;
        self.run_with_progress(
            source,
            database,
            collection,
            |Report {
                 ignored, warnings, ..
             }| {
                if ignored.len() + warnings.len() > logged {
                    logged = ignored.len() + warnings.len();
                    tracing::warn!(
                        db.collection.name = collection,
                        ?ignored,
                        ?warnings,
                        "an import does not keep all values"
                    );
                }
                ControlFlow::Continue(())
            },
        )
    }

    /// Like [`run`](Self::run), and calls `progress` on another thread: after each of the first batches, then at most four times a second, and at the end.
    ///
    /// It is also called before a batch that has new ignored fields or warnings. If it breaks then, that batch is not stored.
    ///
    /// # Errors
    ///
    /// Those of `run`, and [`Error::Cancelled`] if `progress` breaks before the last batch.
    pub fn run_with_progress(
        &self,
        source: &mut dyn Source,
        database: &(impl Service + HasSchema),
        collection: &str,
        mut progress: impl FnMut(&Report) -> ControlFlow<()> + Send,
    ) -> Result<Report> {
        self.run_typed(
            source,
            &Typed::find(database, database.schematic(), collection)?.in_process(),
            &mut progress,
        )
    }

    /// Imports through a server that has the types.
    #[doc(hidden)]
    pub fn run_remote(
        &self,
        source: &mut dyn Source,
        transport: Transport<'_>,
        progress: Observer<'_>,
    ) -> Result<Report> {
        self.run_into(source, &Remote(transport), progress)
    }

    fn run_typed(
        &self,
        source: &mut dyn Source,
        typed: &Typed<'_>,
        progress: Observer<'_>,
    ) -> Result<Report> {
        let report = self.run_into(source, typed, progress)?;
        Ok(Report {
            index_errors: typed.update_indexes(),
            ..report
        })
    }

    fn run_into(
        &self,
        source: &mut dyn Source,
        destination: &impl Destination,
        progress: Observer<'_>,
    ) -> Result<Report> {
        let mapping = self.mapping(source)?;
        pipeline::run(&self.settings, &mapping, source, destination, progress)
    }

    /// Applies the options to the columns of a source.
    fn mapping(&self, source: &dyn Source) -> Result<Mapping> {
        let original = source.describe().columns;
        let find = |name: &String| {
            if original.is_empty() {
                return Err(Error::Input(format!(
                    "the input has no column `{name}`, but whole documents. Options for columns \
                     do not apply to their fields: use `#[serde(alias = ..)]` in the type, or \
                     change the input"
                )));
            }
            original
                .iter()
                .position(|column| column.name == *name)
                .ok_or_else(|| Error::Input(format!("the input has no column `{name}`")))
        };
        if self.renumbers && !self.ids.is_empty() {
            return Err(Error::Input(
                "`renumber` assigns new ids, so it takes no id column".to_owned(),
            ));
        }
        // A path within a column of JSON is no column.
        let is_nested = |path: &&String| {
            let is_below = |name: &str| {
                path.strip_prefix(name)
                    .is_some_and(|rest| rest.starts_with('.'))
            };
            original.is_empty() || original.iter().any(|column| is_below(&column.name))
        };
        let (nested, whole): (Vec<_>, Vec<_>) = self.ignored.iter().partition(is_nested);
        whole
            .into_iter()
            .chain(&self.texts)
            .try_for_each(|name| find(name).map(drop))?;
        let (mut columns, mut ids) = (
            original.clone(),
            self.ids.iter().map(find).collect::<Result<Vec<_>>>()?,
        );
        for (index, column) in columns.iter_mut().enumerate() {
            match column.role {
                _ if self.ignored.contains(&column.name) => column.role = Role::Ignored,
                Role::Id | Role::IdAndField if self.ids.is_empty() => ids.push(index),
                Role::Field | Role::JsonField if ids.contains(&index) => {
                    column.role = Role::IdAndField;
                }
                Role::Field | Role::JsonField if self.texts.contains(&column.name) => {
                    column.role = Role::TextField;
                }
                Role::IdAndField if !ids.contains(&index) => column.role = Role::Field,
                _ => {}
            }
        }
        for (column, field) in &self.renamed {
            columns[find(column)?].name.clone_from(field);
        }
        let renamed = |path: &String| {
            let replaced = self.renamed.iter().find_map(|(column, field)| {
                let rest = path
                    .strip_prefix(column)
                    .filter(|rest| rest.is_empty() || rest.starts_with('.'));
                Some(format!("{field}{}", rest?))
            });
            replaced.unwrap_or_else(|| path.clone())
        };
        let mapping = Mapping {
            ignored: nested.into_iter().map(renamed).collect(),
            units: self
                .units
                .iter()
                .map(|(path, unit)| (renamed(path), *unit))
                .collect(),
            zone: self.zone.clone(),
            has_json: Vec::new(),
            former_names: self
                .renamed
                .iter()
                .filter_map(|(name, _)| Some((name.clone(), find(name).ok()?)))
                .collect(),
            columns,
            ids,
            renumbers: self.renumbers,
            strict_fields: source.strict_fields().iter().cloned().collect(),
        };
        mapping.check().map(|()| mapping)
    }
}
