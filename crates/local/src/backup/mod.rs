//! Online backups and restores.
//!
//! A [`source`] reads snapshots, a [`repository`] stores them in a [`location`], and [`restore`] writes them into
//! databases. The repository is the only format that is written. [`compat_v05`] reads that of BonsaiDb 0.5.

mod compat_v05;
mod lineage;
pub mod location;
mod omissions;
mod repository;
mod restore;
pub mod source;

use self::location::ObjectStore;
pub use self::location::{AnyBackupLocation, BackupLocation};
use self::repository::Repository;
pub use self::repository::{
    BackupInfo, IncrementalBackups, UnreadableBackup, encrypts_backups, record_backup,
};
pub use self::restore::RestoreOptions;
use crate::config::{BackupProgress, ProgressReporter};
use crate::forward::{on_owner, owner_only};
use crate::{Result, Storage};

impl Storage {
    /// Copies all databases, users, groups and roles included, to `location`, such as the path of a folder.
    ///
    /// **The backup is not encrypted**, even if the storage is, and it contains the password hashes. Protect the
    /// location, or use [`IncrementalBackups`], which encrypts, and keeps any number of backups in the same format.
    ///
    /// Each database is copied from one snapshot, while reads and writes continue. Up to 64 snapshots are taken at
    /// nearly the same time. Databases that are deleted meanwhile are skipped. Collections that the schema lacks
    /// are included. On a running cluster node, it copies the whole cluster. Each snapshot has all writes that were
    /// acknowledged before the call. Progress goes to the [listener](crate::config::Builder::on_backup_progress).
    ///
    /// When the backup is durable, the one that this method made before is removed. So an interruption leaves a good
    /// backup. Every call reads all data, and stores the parts that the location lacks or has damaged. In a location
    /// that cannot [remove](BackupLocation::retain) objects, it reads and stores only the changes.
    ///
    /// It never removes a backup of [`IncrementalBackups::add`] or of BonsaiDb 0.5, and leaves the
    /// [history](crate::config::StorageConfiguration::keep_history) to the former.
    ///
    /// No data is removed while the location has an unreadable backup of another call or storage, or a damaged file in
    /// `bonsaidb.backups/series/backups`. Delete that file when you no longer need it.
    ///
    /// # Errors
    ///
    /// - [`Error::Backup`](crate::Error::Backup) if the location fails or is full. The earlier backup stays.
    /// - [`core::Error::InvalidRequest`](bonsaidb_core::Error) if the location has a backup that this storage neither
    ///   made nor was restored from.
    /// - [`Error::IncompleteBackup`](crate::Error::IncompleteBackup) if documents, entries or databases are damaged, or
    ///   have no quorum. The backup is made with their earlier copies, and the last complete backup stays too.
    /// - [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may list everything, and
    ///   [`core::Error::SchemaNotRegistered`](bonsaidb_core::Error). Nothing is stored then.
    pub fn backup<L: AnyBackupLocation + ?Sized>(&self, location: &L) -> Result<()> {
        on_owner!(
            self,
            Task::backup(location.erased().folder(), BackupTask::Replace),
            |owner| owner.backup(location)
        );
        Repository::new(self, &*location.erased()).replace()
    }

    /// Restores all databases of the last backup in a location, including users, groups and roles. If the location has
    /// none of this version, it reads that of BonsaiDb 0.5.
    ///
    /// Schemas must be registered. A missing database is created, and becomes visible when it is complete. An existing
    /// one is restored in one transaction, which fails if a document id is taken, and overwrites key-value entries.
    /// Documents keep their revisions, and the ids of deleted ones are not reused.
    ///
    /// A new database keeps the collections that the schema lacks, and [lists them](crate::Database::schema_changes). For an
    /// existing database, or a backup of 0.5, they are an [error](crate::Error::UnknownCollectionInBackup).
    ///
    /// After an interruption, start again in a new folder, or restore [only](RestoreOptions::only) the missing
    /// databases.
    ///
    /// A cluster never merges. It refuses the restore with [`core::Error::InvalidRequest`](bonsaidb_core::Error) if one of
    /// the databases has data, unless that is to be [replaced](RestoreOptions::replace). An unused database is created
    /// again, so open its handles afterwards. A concurrent write to it either fails, or makes the restore fail. After an
    /// interruption, repeat the call on any node, or [abandon](Self::abandon_restores) it.
    ///
    /// The program can keep running while a database is replaced. Its handles, subscribers and live queries then continue
    /// with the restored data. If an incomplete backup has only an earlier state of a database, that never replaces an
    /// existing one: delete the database first.
    ///
    /// # Errors
    ///
    /// [`Error::NoBackup`](crate::Error::NoBackup), [`core::Error::SchemaNotRegistered`](bonsaidb_core::Error) and
    /// [`core::Error::SchemaMismatch`](bonsaidb_core::Error), before anything is restored.
    /// [`core::Error::DocumentConflict`](bonsaidb_core::Error) if a database already has a document of the backup, and
    /// [`Error::Backup`](crate::Error::Backup) if the location fails, or an object is missing or has changed: that database
    /// is unchanged, and those before it are restored. [`Error::ChangedPrimaryKey`](crate::Error::ChangedPrimaryKey) and
    /// [`Error::IncompatibleType`](crate::Error::IncompatibleType) likewise.
    /// [`Error::IncompleteBackup`](crate::Error::IncompleteBackup) if the backup [lacks](BackupInfo::missing) a database or its last
    /// writes: all that it has is restored.
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may create and insert everything.
    pub fn restore<L: AnyBackupLocation + ?Sized>(&self, location: &L) -> Result<()> {
        self.restore_with(location, &RestoreOptions::default())
    }

    /// Restores some databases of a backup, or under other names. See [`restore`](Self::restore).
    ///
    /// # Errors
    ///
    /// Those of [`restore`](Self::restore), and [`Error::NotInBackup`](crate::Error::NotInBackup) if the backup lacks a named database.
    pub fn restore_with<L: AnyBackupLocation + ?Sized>(
        &self,
        location: &L,
        options: &RestoreOptions,
    ) -> Result<()> {
        self.restore_last(&*location.erased(), options)
    }

    fn restore_last(&self, objects: &dyn ObjectStore, options: &RestoreOptions) -> Result<()> {
        owner_only!(self, "restore", |owner| owner
            .restore_last(objects, options));
        let repository = Repository::new(self, objects);
        match repository.last(options)? {
            Some(number) => repository.restore(number, options),
            None => compat_v05::restore(self, objects, options),
        }
    }

    /// Returns a reporter for the progress listener.
    fn backup_reporter(&self) -> ProgressReporter<BackupProgress> {
        self.state.configuration.backups.reporter()
    }
}
