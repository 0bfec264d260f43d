//! Backups: copies of all databases of a storage in another place, made while it is used.
//!
//! A [`BackupLocation`] holds objects under names. [`Storage::backup`] stores one for each document and key, as the
//! [published] BonsaiDb 0.5 does, whose backups can be restored therefore, and a [list] of the databases.

mod file_name;
mod folder;
mod lineage;
mod list;
mod loading;
mod location;
mod missing;
mod place;
mod published;
mod restore;
mod restore_plain;
mod selection;
#[cfg(feature = "backup-series")]
mod series;
mod source;
mod state;
mod write;

use std::time::SystemTime;

pub use file_name::FileName;
pub(crate) use folder::resolved;
pub use location::{AnyBackupLocation, BackupLocation};
pub use place::BackupPlace;
pub use restore::RestoreOptions;
#[cfg(feature = "backup-series")]
pub use series::{BackupSeries, SeriesBackup, UnreadableBackup};

use crate::backup_locks::Turn;
use crate::config::{BackupProgress, ProgressReporter};
use crate::{Error, Storage};

impl Storage {
    /// Waits until no other backup is being made to a place.
    pub(crate) fn backup_turn(&self, place: String) -> Result<Turn<'_>, Error> {
        // Its databases would stand beside those of the storage.
        if std::path::Path::new(&place) == resolved(&self.registry().path) {
            let text = format!("{place} is the folder of this storage: name another one");
            return Err(bonsaidb_core::Error::invalid_request(text).into());
        }
        Ok(self.state.backup_turns.take(place))
    }

    /// Tells programs how far a backup is.
    pub(crate) fn backup_reporter(&self) -> ProgressReporter<BackupProgress> {
        self.state.configuration.backups.reporter()
    }

    /// Copies all databases, users, groups and roles included, to `location`, such as the path of a folder.
    ///
    /// **What is encrypted in the storage is plain in the backup**, and so are the hashes of passwords: protect the place, or encrypt
    /// the objects in a [`BackupLocation`] of your own.
    ///
    /// Each database is copied as it is at one moment, which is nearly the same for all (for up to 64 at once), while reads and
    /// writes go on. One that is deleted meanwhile is left out, and so are documents of collections that its schema does not have any more. There is an object for each document with its contents, which in a folder
    /// is a file. Ids that differ in upper and lower case alone need a file system that tells them apart.
    ///
    /// A backup takes the place of an earlier one in the same folder, if that is of this storage or was restored into it. One of the two can
    /// be restored at every moment: the new one is first stored beside the old one, which takes twice the time and room. A listener for [progress](crate::config::Builder::on_backup_progress) is told how far it is.
    ///
    /// # Errors
    ///
    /// [`Error::Backup`] if the location fails, a full disk included; a first backup is [not restored](Error::UnfinishedBackup) then.
    /// [`core::Error::Other`](bonsaidb_core::Error) if the location has a backup of another storage.
    /// [`Error::IncompleteBackup`] if documents, keys or whole databases are damaged: all others are stored, and what an earlier backup in this place
    /// has of these stays.
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may list everything, and
    /// [`core::Error::SchemaNotRegistered`](bonsaidb_core::Error): nothing is stored then.
    pub fn backup<L: AnyBackupLocation + ?Sized>(&self, location: &L) -> Result<(), Error> {
        let objects = location.erased();
        let _turn = self.backup_turn(objects.identity())?;
        let begun = SystemTime::now();
        write::write(self, &*objects)?;
        self.note_backup(begun);
        Ok(())
    }

    /// Restores all databases of a backup, users, groups and roles included. Those of the published BonsaiDb 0.5 are restored as well.
    ///
    /// Schemas must be registered. A database that is not there is created, and can be seen when it is whole. One that
    /// is there takes in everything in one transaction, or nothing if there is a document with the same id. Its keys get the values of the backup.
    /// Documents keep their revisions, and the ids of deleted ones are not assigned again. Several objects are loaded at once.
    ///
    /// If it is interrupted, begin again in a new folder, or restore the databases alone that are [not there yet](RestoreOptions::only).
    ///
    /// # Errors
    ///
    /// [`Error::NoBackup`], [`Error::UnfinishedBackup`], [`core::Error::SchemaNotRegistered`](bonsaidb_core::Error) and [`core::Error::SchemaMismatch`](bonsaidb_core::Error), before anything is restored.
    /// [`core::Error::DocumentConflict`](bonsaidb_core::Error) if a database has a document of the backup, as after a restoration that was interrupted, and [`Error::Backup`] if the location fails: the database in
    /// question is as it was, and those before it, by schema and name, are restored.
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may create and insert everything.
    pub fn restore<L: AnyBackupLocation + ?Sized>(&self, location: &L) -> Result<(), Error> {
        self.restore_with(location, &RestoreOptions::default())
    }

    /// Restores some databases of a backup, or under other names. See [`restore`](Self::restore).
    ///
    /// # Errors
    ///
    /// Those of [`restore`](Self::restore), and [`Error::NotInBackup`] if the backup does not have one that is named.
    pub fn restore_with<L: AnyBackupLocation + ?Sized>(
        &self,
        location: &L,
        options: &RestoreOptions,
    ) -> Result<(), Error> {
        restore_plain::restore(self, &*location.erased(), options)
    }
}
