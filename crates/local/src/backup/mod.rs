//! Online full backups and restores, and the parts that incremental backups share with them.
//!
//! [`Storage::backup`] stores one object per document and key-value entry in a [`BackupLocation`], in the layout of
//! BonsaiDb 0.5, plus a list of the databases.

mod compat_v05;
mod database_list;
mod dyn_location;
mod file_name;
mod file_tree;
mod folder;
mod full_backup;
mod full_restore;
mod inventory;
#[doc(hidden)]
pub mod lineage;
#[doc(hidden)]
pub mod local_snapshot;
pub mod location;
#[doc(hidden)]
pub mod omissions;
mod parallel_load;
pub mod restore;
mod restore_abandon;
#[cfg(feature = "replication")]
mod restore_fence;
mod restore_journal;
mod restore_options;
mod restore_plan;
#[doc(hidden)]
pub mod restore_writer;
#[doc(hidden)]
pub mod selection;
#[doc(hidden)]
pub mod source;
mod state;
mod unknown_collections;

use std::time::SystemTime;

pub use dyn_location::DynLocation;
pub use file_tree::FileTree;
pub use folder::FolderLocation;
pub use location::{AnyBackupLocation, BackupLocation};
pub use restore_options::RestoreOptions;

use crate::backup_locks::LocationGuard;
use crate::config::{BackupProgress, ProgressReporter};
use crate::{Result, Storage};

impl Storage {
    /// Blocks until no other backup uses the location.
    #[doc(hidden)]
    pub fn lock_backup_location(&self, identity: String) -> Result<LocationGuard<'_>> {
        // The backup would mix with the databases.
        if std::path::Path::new(&identity)
            == bonsaidb_store::platform::resolve(&self.registry().path)
        {
            let text = format!("{identity} is the folder of this storage: name another one");
            return Err(bonsaidb_core::Error::invalid_request(text).into());
        }
        Ok(self.state.backup_locks.take(identity))
    }

    /// Returns a reporter for the progress listener.
    #[doc(hidden)]
    pub fn backup_reporter(&self) -> ProgressReporter<BackupProgress> {
        self.state.configuration.backups.reporter()
    }

    /// Copies all databases, users, groups and roles included, to `location`, such as the path of a folder.
    ///
    /// **The backup is not encrypted**, even if the storage is, and it contains the password hashes. Protect the
    /// location, or encrypt the objects in your own [`BackupLocation`].
    ///
    /// Each database is copied from one snapshot, while reads and writes continue. Up to 64 snapshots are taken at
    /// nearly the same time. Databases that are deleted meanwhile are skipped. Collections that the schema lacks
    /// are included. Each document becomes one object, which is a file in a folder. File names are escaped, so the folder
    /// can be copied to any system. All files are durable before the backup counts as finished.
    ///
    /// On a running cluster node, it copies the whole cluster. Each snapshot has all writes that were acknowledged before
    /// the call. If a database has no quorum, the backup fails as [unavailable](bonsaidb_core::Error::is_unavailable).
    ///
    /// The backup replaces an earlier one in the location, if this storage made that one or was restored from it. One
    /// of the two is always restorable: the new one is staged first, which doubles the time and space. Progress goes to
    /// the [listener](crate::config::Builder::on_backup_progress).
    ///
    /// # Errors
    ///
    /// - [`Error::Backup`](crate::Error::Backup) if the location fails or is full. A first backup then stays
    ///   [unfinished](crate::Error::UnfinishedBackup).
    /// - [`core::Error::InvalidRequest`](bonsaidb_core::Error) if the location has a backup of another storage.
    /// - [`Error::IncompleteBackup`](crate::Error::IncompleteBackup) if documents, entries or databases are damaged. All others are stored, and the
    ///   earlier backup's copies of the damaged ones remain.
    /// - [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may list everything, and
    ///   [`core::Error::SchemaNotRegistered`](bonsaidb_core::Error). Nothing is stored then.
    pub fn backup<L: AnyBackupLocation + ?Sized>(&self, location: &L) -> Result<()> {
        let objects = location.erased();
        let _guard = self.lock_backup_location(objects.identity())?;
        let begun = SystemTime::now();
        full_backup::write(self, &*objects)?;
        self.record_backup(begun);
        Ok(())
    }

    /// Restores all databases of a backup, including users, groups and roles. It also reads backups of BonsaiDb 0.5.
    ///
    /// Schemas must be registered. A missing database is created, and becomes visible when it is complete. An existing
    /// one is restored in one transaction, which fails if a document id is taken, and overwrites key-value entries.
    /// Documents keep their revisions, and the ids of deleted ones are not reused.
    ///
    /// A new database keeps the collections that the schema lacks, and [lists them](crate::Database::unknown_schema). For an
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
    /// # Errors
    ///
    /// [`Error::NoBackup`](crate::Error::NoBackup), [`Error::UnfinishedBackup`](crate::Error::UnfinishedBackup), [`core::Error::SchemaNotRegistered`](bonsaidb_core::Error) and [`core::Error::SchemaMismatch`](bonsaidb_core::Error), before anything is restored.
    /// [`core::Error::DocumentConflict`](bonsaidb_core::Error) if a database already has a document of the backup, and
    /// [`Error::Backup`](crate::Error::Backup) if the location fails, or an object is missing or has changed: that database is unchanged, and those before it, by schema and name,
    /// are restored.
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
        full_restore::restore(self, &*location.erased(), options)
    }
}
