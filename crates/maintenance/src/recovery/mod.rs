//! Offline recovery of a corrupt database: it salvages the readable documents into a new file, and reports the losses.
//!
//! The store salvages all rows that match their checksums into a new file. [`repair`] then restores the invariants of a
//! database: it removes incomplete documents, and drops the indexes so that they are rebuilt.

mod repair;

use std::fmt::{self, Display};
use std::path::PathBuf;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::error::display;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_engine::documents::packed;
use bonsaidb_engine::recovery_marker::UNFINISHED_RECOVERY_KEY;
use bonsaidb_engine::tables::META_TABLE;
use bonsaidb_local::config::StorageConfiguration;
use bonsaidb_local::{Storage, internal};
use bonsaidb_store::{self as store, Mark};

use crate::Result;

/// The marker row of a database that is salvaged and not repaired yet.
const UNFINISHED: Mark<'_> = Mark {
    table: META_TABLE,
    key: UNFINISHED_RECOVERY_KEY,
};

/// The number of lost ids that the report prints.
const SHOWN_MAX: usize = 10;

/// The report of [`recover_database`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[allow(clippy::struct_excessive_bools)] // they are independent
pub struct RecoveredDatabase {
    /// The name of the database.
    pub database: String,
    /// The new path of the damaged file, whose contents are unchanged.
    pub damaged_file: PathBuf,
    /// The collections, in the order of their names.
    pub collections: Vec<RecoveredCollection>,
    /// The number of recovered key-value entries.
    pub keys: u64,
    /// The number of entries that were found damaged.
    pub lost_keys: u64,
    /// Whether more entries may be missing.
    pub lacks_keys: bool,
    /// The number of rows that were dropped because their collection or view is unknown.
    pub orphaned_rows: u64,
    /// Whether deleted documents or old revisions may have reappeared.
    pub is_uncertain: bool,
    /// Whether the last writes may be missing: the WAL is damaged, or the file is outdated or has lost its WAL position.
    pub lacks_wal: bool,
    /// The other databases whose last writes may be missing, because they share the damaged WAL.
    pub others_lacking_wal: Vec<String>,
    /// Whether an earlier recovery was interrupted. This report may then omit its losses.
    pub was_interrupted: bool,
}

/// The recovery report of one collection.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecoveredCollection {
    /// The name.
    pub name: CollectionName,
    /// The number of recovered documents.
    pub documents: u64,
    /// The number of documents known to be lost: their rows are damaged, or a view references them.
    pub lost_count: u64,
    /// The ids of these, up to 10,000.
    pub lost: Vec<DocumentId>,
    /// The id ranges in which more may be missing: after the first id, up to the second.
    pub gaps: Vec<(Option<DocumentId>, Option<DocumentId>)>,
}

/// Rebuilds a database from the readable parts of its damaged file, even if that file does not open.
///
/// The storage must be closed. The damaged file is renamed and left unchanged. Views are rebuilt when the database
/// is opened. `docs/operations/damage.md` has the steps.
///
/// If the WAL is damaged, each database keeps its writes up to the first that is lost. The report names them all.
///
/// It reads and writes the whole database, and needs space for a second file.
///
/// # Recovered data
///
/// | damaged part | recovered data |
/// |---|---|
/// | the file header, the list of its tables, or the free-page list | everything. Without any header, that cannot be proven, and the report has doubts |
/// | a branch page | everything, but without proof: its range of ids is reported, and `is_uncertain` |
/// | a document | all others. The range of ids of its page is reported, and `is_uncertain` for the rest of that page |
/// | a page with documents, as a whole | all documents in other pages |
/// | the page with the names of the collections | everything, by the copy that each checkpoint writes. If no copy is left, nothing: the damaged file stays where it is |
/// | one of the two copies of the field names of a collection | everything. Without both, the documents that were stored without their names cannot be read |
/// | the free-page list, and branch pages | everything, but documents that were deleted may be there again, and others as they were before their last change: `is_uncertain` |
/// | one page, whose write the disk has lost in whole or in part | its intact data, which may be as it was before its last change: `is_uncertain` |
/// | the file header, whose last write the disk has lost | everything, if the pages of the last checkpoint are intact |
/// | the WAL | the writes before the first lost one: `lacks_wal`, `others_lacking_wal` |
/// | the file header, after a crash while it was written | everything, but documents that were deleted may be there again, and what was written last is missing: `is_uncertain`, `lacks_wal` |
/// | the file's WAL position, after a crash | what was in the file. What was written last is in the WAL, and cannot be added: `lacks_wal` |
/// | one of the two copies of an encrypted file's key, at offsets 0 and 60 KiB | everything. It opens as before; `verify` names it, and compacting the database repairs it |
/// | both of them | nothing |
///
/// # Errors
///
/// [`Error::Store`](bonsaidb_local::Error::Store) if the database does not exist, its table catalog is lost, or the new file cannot be written;
/// the folder errors of [`Storage::open`](bonsaidb_local::Storage::open). The damaged file then stays in place.
/// After a later interruption, the database does not open until it is recovered again.
pub fn recover_database(
    configuration: StorageConfiguration,
    database: &str,
) -> Result<RecoveredDatabase> {
    if configuration.read_only {
        return Err(store::Error::ReadOnly.into());
    }
    let (store, salvaged) = internal::open_salvaged(
        configuration.clone(),
        |folder, options| {
            let salvaged = store::salvage(folder, database, options, &packed::is_newer, UNFINISHED);
            salvaged.map_err(|error| match error {
                store::Error::DatabaseNotFound(_) if folder.exists(database).unwrap_or(false) => {
                    let path = folder.locate(database);
                    bonsaidb_local::Error::MissingDatabase { path }
                }
                error => error.into(),
            })
        },
        store::Store::open_salvaged,
    )?;
    let may_lack_databases = database == ADMIN_DATABASE_NAME && !salvaged.is_lossless()
        || salvaged
            .others_lacking_wal
            .iter()
            .any(|name| name == ADMIN_DATABASE_NAME);
    // The meta table has the position from which the journal is replayed.
    let lacks_journal = salvaged.gaps.iter().any(|gap| gap.table == META_TABLE)
        && store.journaled().iter().any(|name| name == database);
    let mut recovered = repair::repair(&store.database(database)?, salvaged)?;
    recovered.lacks_keys |= lacks_journal;
    // Opening accepts their loss. It comes last, so that a repeated recovery still names them.
    for name in &recovered.others_lacking_wal {
        let _ = store.database(name); // One that fails to open needs a salvage of its own.
    }
    store.close()?;
    if may_lack_databases
        && let Err(error) = Storage::recover(configuration).and_then(Storage::close)
    {
        tracing::warn!(
            %error,
            "the list of databases may be incomplete: call `Storage::recover` once this is repaired"
        );
    }
    Ok(recovered)
}

impl Display for RecoveredDatabase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "database `{}`:", self.database)?;
        for collection in &self.collections {
            writeln!(f, "  {collection}")?;
        }
        write!(
            f,
            "  keys: {} saved, {} known to be lost",
            self.keys, self.lost_keys
        )?;
        if self.lacks_keys {
            write!(f, "; others may be missing")?;
        }
        writeln!(f)?;
        if self.orphaned_rows > 0 {
            let count = self.orphaned_rows;
            writeln!(
                f,
                "  {count} rows of lost collections or views were left out"
            )?;
        }
        if self.is_uncertain {
            writeln!(
                f,
                "  documents that were deleted or changed may have reappeared in an earlier state"
            )?;
        }
        if self.lacks_wal {
            writeln!(f, "  the last writes may be missing")?;
        }
        for other in &self.others_lacking_wal {
            writeln!(f, "  the last writes of database `{other}` may be missing")?;
        }
        if self.was_interrupted {
            writeln!(
                f,
                "  an earlier recovery was interrupted: its losses may be missing from this report"
            )?;
        }
        write!(f, "  the damaged file is {}", self.damaged_file.display())
    }
}

impl Display for RecoveredCollection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, saved, lost) = (&self.name, self.documents, self.lost_count);
        write!(
            f,
            "`{name}`: {saved} documents saved, {lost} known to be lost"
        )?;
        for (number, id) in self.lost.iter().take(SHOWN_MAX).enumerate() {
            let before = if number == 0 { ":" } else { "," };
            write!(f, "{before} {}", display::Id(id))?;
        }
        if self.lost.len() > SHOWN_MAX {
            write!(f, ", ...")?;
        }
        for (start, end) in &self.gaps {
            write!(f, "; others may be missing")?;
            if let Some(start) = start {
                write!(f, " after {}", display::Id(start))?;
            }
            if let Some(end) = end {
                write!(f, " up to {}", display::Id(end))?;
            }
        }
        Ok(())
    }
}
