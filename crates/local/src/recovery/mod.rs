//! Saving what can be read of a damaged database.
//!
//! The store makes a new file of all rows that match their checksums, whatever is damaged around them. Here that is made a database
//! again ([`repair`]): documents that are not whole are taken out, and indexes are left to be built anew.

mod repair;

use std::fmt::{self, Display};
use std::path::PathBuf;

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::shown;
use bonsaidb_engine::tables::META_TABLE;
use bonsaidb_store::{self as store, Mark, Store};

use crate::config::StorageConfiguration;
use crate::documents::packed;
use crate::folder::Opening;
use crate::{Error, Storage};
use bonsaidb_engine::unrepaired::UNFINISHED_RECOVERY_KEY;

/// The marker row of a database that is salvaged and not repaired yet.
const UNFINISHED: Mark<'_> = Mark {
    table: META_TABLE,
    key: UNFINISHED_RECOVERY_KEY,
};

/// How many ids are in the text of what was lost.
const SHOWN_MAX: usize = 10;

/// What came of [`Storage::recover_database`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[allow(clippy::struct_excessive_bools)] // each is a doubt of its own
pub struct RecoveredDatabase {
    /// The name of the database.
    pub database: String,
    /// Where the damaged file is now. It is as it was.
    pub damaged_file: PathBuf,
    /// The collections, in the order of their names.
    pub collections: Vec<RecoveredCollection>,
    /// How many entries of the key-value store were saved.
    pub keys: u64,
    /// How many were found that are damaged.
    pub lost_keys: u64,
    /// Whether others may be missing.
    pub lacks_keys: bool,
    /// How many rows were left out, because it is lost to which collection or view they belonged.
    pub nameless: u64,
    /// Whether it is lost what was deleted or changed last: deleted documents may be there again, and former revisions of others.
    pub is_uncertain: bool,
    /// Whether what was written last before a crash may be missing: it is in the log, and it is lost where the file ended in that.
    pub lacks_log: bool,
    /// Whether an earlier recovery was interrupted. What that found to be lost may not be told here.
    pub was_interrupted: bool,
}

/// What is left of the documents of a collection.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecoveredCollection {
    /// The name.
    pub name: CollectionName,
    /// How many documents were saved.
    pub documents: u64,
    /// How many are known to be lost: what is left of them is damaged, or a view knows them.
    pub lost_count: u64,
    /// The ids of these, up to 10,000.
    pub lost: Vec<DocumentId>,
    /// Where others may be missing: behind the first id, up to the second.
    pub gaps: Vec<(Option<DocumentId>, Option<DocumentId>)>,
}

impl Storage {
    /// Makes a new file of a database, with all that can be read of the damaged one, also if that does not open.
    ///
    /// The storage must not be open. The damaged file gets another name and stays as it is. Views are built anew when the database is
    /// opened. `docs/operations/damage.md` shows the steps.
    ///
    /// It takes the time to read and write all of the database, and the space for a second file.
    ///
    /// # Errors
    ///
    /// [`Error::Store`] if there is no such database, if nothing in its file says what is in it, or if the new file cannot be written;
    /// those of [`open`](Self::open) that are about the folder. Then the damaged file stays where it was. If it is interrupted later, the
    /// database is refused until it is recovered again.
    pub fn recover_database(
        mut configuration: StorageConfiguration,
        database: &str,
    ) -> Result<RecoveredDatabase, Error> {
        if configuration.read_only {
            return Err(store::Error::ReadOnly.into());
        }
        let Opening {
            folder, options, ..
        } = Opening::new(&mut configuration)?;
        let salvaged = store::salvage(&folder, database, &options, &packed::is_newer, UNFINISHED)?;
        let store = Store::open(folder, options)?;
        let recovered = repair::repair(&store.database(database)?, salvaged)?;
        store.close()?;
        Ok(recovered)
    }
}

impl Display for RecoveredDatabase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "database `{}`:", self.database)?;
        for collection in &self.collections {
            writeln!(f, "  {collection}")?;
        }
        write!(f, "  keys: {} saved, {} lost", self.keys, self.lost_keys)?;
        writeln!(
            f,
            "{}",
            if self.lacks_keys {
                "; others may be missing"
            } else {
                ""
            }
        )?;
        if self.nameless > 0 {
            let count = self.nameless;
            writeln!(
                f,
                "  {count} rows of lost collections or views were left out"
            )?;
        }
        if self.is_uncertain {
            writeln!(
                f,
                "  documents that were deleted or changed may be there as they were"
            )?;
        }
        if self.lacks_log {
            writeln!(f, "  what was written last before the crash may be missing")?;
        }
        if self.was_interrupted {
            writeln!(
                f,
                "  an earlier recovery was interrupted: what it found to be lost may not be told here"
            )?;
        }
        write!(f, "  the damaged file is {}", self.damaged_file.display())
    }
}

impl Display for RecoveredCollection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, saved, lost) = (&self.name, self.documents, self.lost_count);
        write!(f, "`{name}`: {saved} documents saved, {lost} lost")?;
        for (number, id) in self.lost.iter().take(SHOWN_MAX).enumerate() {
            let before = if number == 0 { ":" } else { "," };
            write!(f, "{before} {}", shown::Id(id))?;
        }
        if self.lost.len() > SHOWN_MAX {
            write!(f, ", ...")?;
        }
        for (start, end) in &self.gaps {
            write!(f, "; others may be missing")?;
            if let Some(start) = start {
                write!(f, " behind {}", shown::Id(start))?;
            }
            if let Some(end) = end {
                write!(f, " up to {}", shown::Id(end))?;
            }
        }
        Ok(())
    }
}
