//! [`IncrementalBackups`]: the public interface of a repository.

use std::time::SystemTime;

use super::archive::Archive;
use super::manifest::Manifest;
use super::{Repository, UnreadableBackup, add, claim, restore, retention, verify};
use crate::backup::location::AnyBackupLocation;
use crate::forward::{on_owner, owner_only};
use crate::{Error, RestoreOptions, Result, Storage};

/// The backups of one storage in a location, which form a *repository*. It has the format of [`Storage::backup`], and adds
/// retention, encryption, verification and point-in-time restore.
///
/// The first backup copies everything. Later ones take time in proportion to the changes, so they can run every few
/// minutes. Each backup is a snapshot that can be restored by itself.
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// # let path = folder.path().join("notes.bonsaidb");
/// # let [backups, other] = ["backups", "other"].map(|name| folder.path().join(name));
/// use bonsaidb_core::connection::StorageConnection;
/// use bonsaidb_core::schema::{Collection, SerializedCollection};
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use bonsaidb_local::{IncrementalBackups, RestoreOptions, Storage};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "notes")]
/// struct Note(String);
///
/// let storage = Storage::open(StorageConfiguration::new(path).with_schema::<Note>()?)?;
/// let db = storage.create_database::<Note>("work", false)?;
/// Note("Water the tree".to_owned()).push_into(&db)?;
///
/// let repository = IncrementalBackups::new(&storage, backups.clone());
/// let first = repository.add()?;
/// Note("Feed the cat".to_owned()).push_into(&db)?;
/// repository.add()?;
/// assert!(repository.verify()?.is_empty());
///
/// // After the loss of the disk, restore the last backup into a new storage.
/// let restored = Storage::open(StorageConfiguration::new(other).with_schema::<Note>()?)?;
/// IncrementalBackups::new(&restored, backups).restore()?;
/// assert_eq!(Note::all(&restored.database::<Note>("work")?).count()?, 2);
///
/// // Restore an earlier state under a new name, beside the current database.
/// let options = RestoreOptions::default().only("work").rename("work", "work-before");
/// repository.restore_backup(first.number, &options)?;
/// assert_eq!(Note::all(&storage.database::<Note>("work-before")?).count()?, 1);
///
/// repository.keep_last(30)?;
/// # Ok(())
/// # }
/// ```
///
/// A repository needs a location of its own. Only the storage that made the last backup, or one that was restored from
/// the repository since, can [add](Self::add) or [remove](Self::keep_last) backups. All methods block: async programs
/// call them in `tokio::task::spawn_blocking`, with `AsyncStorage::as_blocking`.
///
/// # Encryption
///
/// If any database is encrypted, so are the backups, unless they are [plain](Self::plain). The admin database, which
/// always is, counts only with an external vault key. Reading them requires the storage's vault key, which must be
/// external: give the restored storage the same `vault_key_storage`. After a rotation of the vault key, the next backup
/// copies everything, and earlier ones need the former key, which stays in the key storage. The number and times of
/// backups and the sizes of objects remain visible.
#[derive(Clone, Debug)]
pub struct IncrementalBackups<L> {
    pub(super) storage: Storage,
    location: L,
    options: add::Options,
}

/// The summary of one backup in [`IncrementalBackups`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "shared", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct BackupInfo {
    /// Its number, which is greater than those of earlier backups.
    pub number: u32,
    /// Its creation time.
    pub made_at: SystemTime,
    /// The names of the databases in it.
    pub databases: Vec<String>,
    /// The databases and shards that it lacks, or of which it may have an earlier state.
    pub missing: Vec<String>,
    /// Whether [`Storage::backup`] made it, whose next backup replaces it.
    pub is_replaceable: bool,
}

impl From<Manifest> for BackupInfo {
    fn from(manifest: Manifest) -> Self {
        let stale = manifest.databases.iter().filter(|one| one.is_stale);
        Self {
            missing: stale
                .map(|one| &one.name)
                .chain(&manifest.elsewhere)
                .cloned()
                .collect(),
            is_replaceable: manifest.is_replaceable,
            number: manifest.number,
            made_at: manifest.made_at(),
            databases: manifest
                .databases
                .into_iter()
                .map(|database| database.name)
                .collect(),
        }
    }
}

impl<L: AnyBackupLocation> IncrementalBackups<L> {
    /// Returns the repository in `location`, such as the path of a folder. It may be empty or missing.
    pub fn new(storage: &Storage, location: L) -> Self {
        Self {
            storage: storage.clone(),
            location,
            options: add::Options::default(),
        }
    }

    /// Disables encryption for new backups, even if the storage is encrypted.
    #[must_use]
    pub fn plain(mut self) -> Self {
        self.options.is_plain = true;
        self
    }

    /// Limits new backups of a cluster to the databases and shards that this node has, to keep data in its region or
    /// to share the work. [`restore_together`](Self::restore_together) combines such backups.
    #[must_use]
    pub fn this_node_only(mut self) -> Self {
        self.options.is_this_node_only = true;
        self
    }

    /// Returns the same backups for the storage that has the files of a shared folder.
    #[cfg(feature = "shared")]
    pub(super) fn of(&self, owner: &Storage) -> IncrementalBackups<Borrowed<'_>> {
        IncrementalBackups {
            storage: owner.clone(),
            location: Borrowed(&self.location),
            options: self.options,
        }
    }

    #[cfg(feature = "shared")]
    fn task(&self, task: crate::sharing::BackupTask) -> Result<crate::sharing::Task> {
        crate::sharing::Task::backup(self.location.erased().folder(), task)
    }

    pub(super) fn read<T>(&self, read: impl FnOnce(Archive<'_>) -> Result<T>) -> Result<T> {
        Repository::new(&self.storage, &*self.location.erased()).read(read)
    }

    /// Adds a backup of all databases, users, groups and roles included.
    ///
    /// Each database is copied from one snapshot, while reads and writes continue. Changes are found in the transaction
    /// log. If that [was trimmed](crate::config::StorageConfiguration::transactions_kept), or a database was restored
    /// since, everything is read, and only new objects are stored. A retry after an interruption stores its objects again,
    /// since they may not be durable.
    ///
    /// On a cluster node, it copies the whole cluster. Each snapshot has all writes that were acknowledged before the call.
    ///
    /// Progress goes to the [listener](crate::config::Builder::on_backup_progress).
    ///
    /// # Errors
    ///
    /// - [`core::Error::InvalidRequest`](bonsaidb_core::Error) if another storage made the last backup, or adds one
    ///   meanwhile.
    /// - [`Error::Backup`] if the location fails. Earlier backups are unaffected.
    /// - [`Error::IncompleteBackup`] if the storage is damaged. The backup is made, with the previous backup's version
    ///   of the damaged data. Every backup reports this until that data is rewritten. It also names the databases of a
    ///   cluster that have no quorum: the backup has a surviving replica of them, or the previous version.
    /// - [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may list everything.
    pub fn add(&self) -> Result<BackupInfo> {
        on_owner!(
            self.storage,
            self.task(BackupTask::Add {
                is_plain: self.options.is_plain
            }),
            |owner| self.of(owner).add()
        );
        Repository::new(&self.storage, &*self.location.erased()).add(self.options)
    }

    /// Checks that this storage may add backups: it made the last one or was restored from it, or there is none.
    ///
    /// # Errors
    ///
    /// [`core::Error::InvalidRequest`](bonsaidb_core::Error) if another storage made the last backup; [`Error::Backup`]
    /// if the location fails.
    pub fn check_lineage(&self) -> Result<()> {
        on_owner!(self.storage, self.task(BackupTask::CheckLineage), |owner| {
            self.of(owner).check_lineage()
        });
        self.read(|archive| claim::check_descendant(&self.storage, archive, &archive.backups()?))
    }

    /// Lists the backups, oldest first. A backup with an unreadable manifest is an `Err`.
    ///
    /// # Errors
    ///
    /// [`Error::Backup`] if the location cannot list them.
    pub fn list(&self) -> Result<Vec<Result<BackupInfo, UnreadableBackup>>> {
        on_owner!(self.storage, self.task(BackupTask::List), |owner| {
            self.of(owner).list()
        });
        self.read(|archive| {
            let backups = archive.backups()?.into_iter();
            let backups = backups.map(|number| {
                let manifest = Manifest::load(archive, number);
                let manifest = manifest.map_err(|error| UnreadableBackup::new(number, &error));
                manifest.map(BackupInfo::from)
            });
            Ok(backups.collect())
        })
    }

    /// Restores all databases of the last backup. See [`Storage::restore`].
    ///
    /// # Errors
    ///
    /// Those of [`restore_backup`](Self::restore_backup).
    pub fn restore(&self) -> Result<()> {
        owner_only!(self.storage, "restore", |owner| self.of(owner).restore());
        let (objects, options) = (self.location.erased(), RestoreOptions::default());
        let repository = Repository::new(&self.storage, &*objects);
        repository.restore(repository.last(&options)?.ok_or(Error::NoBackup)?, &options)
    }

    /// Restores databases of any backup, given by its number.
    ///
    /// # Errors
    ///
    /// Those of [`Storage::restore_with`]. [`Error::IncompleteBackup`] names the
    /// databases that were on other nodes of a cluster, unless the options select databases: all others are restored.
    /// It also names a database that is restored in an [earlier state](BackupInfo::missing). Such a copy
    /// [replaces](RestoreOptions::replace) no existing database.
    pub fn restore_backup(&self, number: u32, options: &RestoreOptions) -> Result<()> {
        owner_only!(self.storage, "restore_backup", |owner| {
            self.of(owner).restore_backup(number, options)
        });
        Repository::new(&self.storage, &*self.location.erased()).restore(number, options)
    }

    /// Point-in-time restore: restores a database as of a transaction, under a new name. `transaction` is an id from
    /// [`list_executed_transactions`](bonsaidb_core::connection::Connection::list_executed_transactions).
    ///
    /// If the storage [keeps history](crate::config::StorageConfiguration::keep_history), each backup covers every
    /// transaction since the previous one. [Add](Self::add) a backup first to reach newer transactions.
    ///
    /// Documents that were changed after that transaction come back with revision number 0. The check of types assumes
    /// that every recorded type has written documents. If this program has opened the database, the restore is refused
    /// only for a document with a value under a name that may have been renamed since, and has no `alias` any more. That
    /// also holds for the outdated documents in the backup of a damaged database.
    ///
    /// A `KeyTransaction` together with documents counts as two transactions, and the state after the second one has
    /// both changes. Other key-value changes enter the history when they are written to disk, which depends on the
    /// key-value persistence.
    ///
    /// # Errors
    ///
    /// [`Error::StateNotInBackups`], [`core::Error::DatabaseNameAlreadyTaken`](bonsaidb_core::Error), and those of [`restore_backup`](Self::restore_backup).
    /// [`Error::IncompleteBackup`] if documents were damaged when they were replaced: the database is restored without them.
    pub fn restore_until(&self, database: &str, transaction: u64, name: &str) -> Result<()> {
        owner_only!(self.storage, "restore_until", |owner| {
            self.of(owner).restore_until(database, transaction, name)
        });
        self.read(|archive| {
            restore::restore_until(&self.storage, archive, database, transaction, name)
        })
    }

    /// Reads all backups, and returns those that cannot be fully restored. Shared runs are read once.
    ///
    /// To repair a [damaged](UnreadableBackup::is_damaged) backup, remove the named object and [add](Self::add) a
    /// backup, which stores it again if the storage still has its data. For other failures, remove nothing: verify
    /// again when the location and the key are available.
    ///
    /// # Errors
    ///
    /// [`Error::NoBackup`] if the location has none, and [`Error::Backup`] if it cannot list them.
    pub fn verify(&self) -> Result<Vec<UnreadableBackup>> {
        on_owner!(self.storage, self.task(BackupTask::Verify), |owner| {
            self.of(owner).verify()
        });
        self.read(verify::verify)
    }

    /// Removes all but the last `count` readable backups, and all unreferenced objects. Does nothing unless the
    /// location can [remove](crate::BackupLocation::retain) objects.
    ///
    /// [Replaceable](BackupInfo::is_replaceable) backups do not count.
    ///
    /// Returns the unreadable backups among the retained ones. They may reference any object, so no object is removed
    /// until `count` backups have followed them. To drop one earlier, delete its number from `backups` in the location.
    ///
    /// # Errors
    ///
    /// [`Error::Backup`] if the location cannot list or remove something.
    pub fn keep_last(&self, count: usize) -> Result<Vec<UnreadableBackup>> {
        on_owner!(
            self.storage,
            self.task(BackupTask::KeepLast(count)),
            |owner| { self.of(owner).keep_last(count) }
        );
        let objects = self.location.erased();
        let repository = Repository::new(&self.storage, &*objects);
        let _guard = repository.lock()?;
        repository.read(|archive| {
            claim::check_descendant(&self.storage, archive, &archive.backups()?)?;
            retention::keep_last(archive, count)
        })
    }
}

/// A reference to a location.
#[cfg(feature = "shared")]
pub(super) struct Borrowed<'a>(&'a dyn AnyBackupLocation);

#[cfg(feature = "shared")]
impl AnyBackupLocation for Borrowed<'_> {
    fn erased(&self) -> Box<dyn crate::backup::location::ObjectStore + '_> {
        self.0.erased()
    }
}
