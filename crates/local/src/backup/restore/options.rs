//! The options of a restore.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::Sender;

/// The selection and renaming of databases in a restore.
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// # let (path, backup) = (folder.path().join("notes.bonsaidb"), folder.path().join("backup"));
/// use bonsaidb_core::connection::StorageConnection;
/// use bonsaidb_core::schema::{Collection, SerializedCollection};
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use bonsaidb_local::{RestoreOptions, Storage};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "notes")]
/// struct Note(String);
///
/// let storage = Storage::open(StorageConfiguration::new(path).with_schema::<Note>()?)?;
/// let work = storage.create_database::<Note>("work", false)?;
/// let note = Note("Water the tree".to_owned()).push_into(&work)?;
/// storage.backup(&backup)?;
/// note.delete(&work)?;
///
/// // Restore the backup under a new name, beside the current database.
/// let options = RestoreOptions::default().only("work").rename("work", "work-before");
/// storage.restore_with(&backup, &options)?;
/// let before = storage.database::<Note>("work-before")?;
/// assert_eq!(Note::all(&before).count()?, 1);
/// assert_eq!(Note::all(&work).count()?, 0);
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct RestoreOptions {
    pub(super) only: BTreeSet<String>,
    pub(super) names: BTreeMap<String, String>,
    pub(super) skips_unknown: bool,
    pub(super) replaces: bool,
    pub(super) ignores_placement: bool,
    notes: Option<Sender<String>>,
}

impl RestoreOptions {
    /// Returns whether [`only`](Self::only) was never called.
    pub(crate) fn selects_all(&self) -> bool {
        self.only.is_empty()
    }

    /// Restricts the restore to this database. Call it again to add others. A shard name, such as `notes_2of4`, selects
    /// only that shard.
    pub fn only(mut self, database: impl Into<String>) -> Self {
        self.only.insert(database.into());
        self
    }

    /// Leaves out the collections that the schema lacks. By default, a new database keeps them if it can, and they are
    /// otherwise an [error](crate::Error::UnknownCollectionInBackup).
    pub const fn skip_unknown_collections(mut self) -> Self {
        self.skips_unknown = true;
        self
    }

    /// Replaces existing databases, accounts and certificates with those of the backup. **Their present data is lost.**
    ///
    /// A database is deleted once its backup has been read without an error. This needs the permission to delete.
    /// Until it is restored, requests are [unavailable](bonsaidb_core::Error::is_unavailable), and live queries and
    /// change feeds wait. Handles, subscribers and live queries then continue with the restored database. Change feeds
    /// and page tokens fail, since they belong to another history.
    pub const fn replace(mut self) -> Self {
        self.replaces = true;
        self
    }

    /// Has a cluster place the databases like new ones, and not by the policies in the backup.
    pub const fn ignore_placement(mut self) -> Self {
        self.ignores_placement = true;
        self
    }

    /// Sends warnings and other notes for the operator there, as well as to the log. Each begins with its database.
    pub fn send_notes(mut self, notes: Sender<String>) -> Self {
        self.notes = Some(notes);
        self
    }

    pub(super) fn note(&self, database: &str, text: &str) {
        tracing::info!(db.namespace = database, "{text}");
        self.send(database, text);
    }

    pub(crate) fn warn(&self, database: &str, text: &str) {
        tracing::warn!(db.namespace = database, "{text}");
        self.send(database, text);
    }

    fn send(&self, database: &str, text: &str) {
        if let Some(notes) = &self.notes {
            let _ = notes.send(format!("{database}: {text}")); // The log has it.
        }
    }

    /// Restores a database under another name.
    pub fn rename(mut self, database: impl Into<String>, name: impl Into<String>) -> Self {
        self.names.insert(database.into(), name.into());
        self
    }
}
