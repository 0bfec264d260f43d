//! Series of backups, each of which has what changed since the ones before.
//!
//! A backup is a [manifest](manifest) with [runs](run) of changes for each database. It shares with others what they have in common,
//! down to [objects](archive) that are named after their contents. So adding one that was interrupted again stores what is missing, and each can be restored, and
//! removed, whatever becomes of the others.

mod add;
mod additions;
mod archive;
mod changed;
mod claim;
mod copying;
mod earlier;
mod history;
mod keep;
#[cfg(feature = "encryption")]
mod keys;
#[cfg(not(feature = "encryption"))]
#[path = "absent.rs"]
mod keys;
mod manifest;
mod marks;
mod restore;
mod run;
mod verify;

use std::time::SystemTime;

use self::claim::Claim;
use archive::Archive;
use keys::Keys;
use manifest::Manifest;
pub use verify::UnreadableBackup;

use super::{AnyBackupLocation, RestoreOptions};
use crate::{Error, Storage};

/// Backups of a storage in one place, each of which adds what has changed since the last one.
///
/// The first one copies everything; others take as long as what was changed in between, so one can be made every few minutes. Every
/// backup is of a moment, and can be restored by itself.
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// # let path = folder.path().join("notes.bonsaidb");
/// # let [backups, other] = ["backups", "other"].map(|name| folder.path().join(name));
/// use bonsaidb_core::connection::StorageConnection;
/// use bonsaidb_core::schema::{Collection, SerializedCollection};
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use bonsaidb_local::{BackupSeries, RestoreOptions, Storage};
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
/// let series = BackupSeries::new(&storage, backups.clone());
/// let first = series.add()?;
/// Note("Feed the cat".to_owned()).push_into(&db)?;
/// series.add()?;
/// assert!(series.verify()?.is_empty());
///
/// // After the disk is gone: the last one, into a new storage.
/// let restored = Storage::open(StorageConfiguration::new(other).with_schema::<Note>()?)?;
/// BackupSeries::new(&restored, backups).restore()?;
/// assert_eq!(Note::all(&restored.database::<Note>("work")?).count()?, 2);
///
/// // A database as it was, beside the one as it is.
/// let options = RestoreOptions::default().only("work").rename("work", "work-before");
/// series.restore_backup(first.number, &options)?;
/// assert_eq!(Note::all(&storage.database::<Note>("work-before")?).count()?, 1);
///
/// series.keep_last(30)?;
/// # Ok(())
/// # }
/// ```
///
/// A series takes a place of its own. Only the storage that made the last backup, or one that was restored from the series since, can
/// [add](Self::add) or [remove](Self::keep_last) backups. Async programs call it
/// in `tokio::task::spawn_blocking`, with the storage that `AsyncStorage::as_blocking` returns.
///
/// # Encryption
///
/// If any database of the storage is encrypted, so are the backups, unless they are to be [plain](Self::plain). The one with users, which always is, counts if
/// the vault key is elsewhere. They can be read with the vault key
/// of the storage alone, which has to be [elsewhere](crate::config::StorageConfiguration::vault_key_storage): give the storage that
/// they are restored into the same `vault_key_storage`. After the vault key was changed, the next backup copies everything; those before it are read with the former key, which stays in that place.
/// Visible are the number of backups and when they were made, and the sizes of their objects.
#[derive(Clone, Debug)]
pub struct BackupSeries<L> {
    storage: Storage,
    location: L,
    is_plain: bool,
}

/// A backup of a [series](BackupSeries).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SeriesBackup {
    /// Greater than those of the backups before it.
    pub number: u32,
    /// When it was made.
    pub made_at: SystemTime,
    /// The names of the databases in it.
    pub databases: Vec<String>,
}

impl From<Manifest> for SeriesBackup {
    fn from(manifest: Manifest) -> Self {
        Self {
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

impl<L: AnyBackupLocation> BackupSeries<L> {
    /// Returns the series in a place, such as the path of a folder, for a storage. There need not be any backups yet.
    pub fn new(storage: &Storage, location: L) -> Self {
        Self {
            storage: storage.clone(),
            location,
            is_plain: false,
        }
    }

    /// Leaves backups plain that are added from now on, though the storage is encrypted.
    #[must_use]
    pub fn plain(mut self) -> Self {
        self.is_plain = true;
        self
    }

    fn read<T>(&self, read: impl FnOnce(Archive<'_>) -> Result<T, Error>) -> Result<T, Error> {
        let objects = self.location.erased();
        let objects = &*objects;
        let keys = &Keys::open(objects, &self.storage)?;
        read(Archive { objects, keys })
    }

    /// Adds a backup of all databases, users, groups and roles included.
    ///
    /// Each database is copied as it is at one moment, while reads and writes go on. What has changed is known by the record of executed
    /// transactions. Where that [was trimmed](crate::config::StorageConfiguration::transactions_kept), or a database was restored in between, all is read,
    /// and stored as far as it is new. After an interruption, call it again: what is stored already is not stored again.
    ///
    /// A listener for [progress](crate::config::Builder::on_backup_progress) is told how far it is.
    ///
    /// # Errors
    ///
    /// [`core::Error::Other`](bonsaidb_core::Error) if the last backup is of another storage, or another one adds a backup meanwhile.
    /// [`Error::Backup`] if the location fails; the backups before are not touched. [`Error::IncompleteBackup`] if something is damaged in the storage:
    /// there is a backup with everything else, and with damaged documents, keys and databases as the one before has them. They are told of each time, until they are written anew.
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may list everything.
    pub fn add(&self) -> Result<SeriesBackup, Error> {
        let objects = self.location.erased();
        let _turn = self.storage.backup_turn(objects.identity())?;
        let objects = &*objects;
        let mut keys = Keys::open(objects, &self.storage)?;
        let claim = Claim::take(
            &self.storage,
            Archive {
                objects,
                keys: &keys,
            },
        )?;
        keys.prepare(objects, &self.storage, self.is_plain, claim.number)?;
        let keys = &keys;
        let backup = SeriesBackup::from(add::add(&self.storage, Archive { objects, keys }, claim)?);
        self.storage.note_backup(backup.made_at);
        Ok(backup)
    }

    /// Fails unless this storage may add to the series: it has made the last backup, or was restored from it, or there is none.
    ///
    /// # Errors
    ///
    /// [`core::Error::Other`](bonsaidb_core::Error) if the last backup is of another storage; [`Error::Backup`] if the location fails.
    pub fn check_lineage(&self) -> Result<(), Error> {
        self.read(|archive| claim::expect_descendant(&self.storage, archive, &archive.backups()?))
    }

    /// Returns the backups that there are, the last one last, and in the place of those that cannot be read, why.
    ///
    /// # Errors
    ///
    /// [`Error::Backup`] if the location cannot list them.
    pub fn list(&self) -> Result<Vec<Result<SeriesBackup, UnreadableBackup>>, Error> {
        self.read(|archive| {
            let backups = archive.backups()?.into_iter();
            let backups = backups.map(|number| {
                let manifest = Manifest::load(archive, number);
                let manifest = manifest.map_err(|error| UnreadableBackup::new(number, &error));
                manifest.map(SeriesBackup::from)
            });
            Ok(backups.collect())
        })
    }

    /// Restores all databases of the last backup. See [`Storage::restore`].
    ///
    /// # Errors
    ///
    /// Those of [`restore_backup`](Self::restore_backup).
    pub fn restore(&self) -> Result<(), Error> {
        let last = self.read(|archive| Ok(archive.backups()?.last().copied()))?;
        self.restore_backup(last.ok_or(Error::NoBackup)?, &RestoreOptions::default())
    }

    /// Restores databases of any backup, given by its number.
    ///
    /// # Errors
    ///
    /// Those of [`Storage::restore_with`], and [`Error::ChangedPrimaryKey`]. [`Error::IncompleteBackup`] names the databases that were on
    /// other nodes of a cluster, unless the options say what to restore: all others are restored.
    pub fn restore_backup(&self, number: u32, options: &RestoreOptions) -> Result<(), Error> {
        self.read(|archive| restore::restore(&self.storage, archive, number, options))
    }

    /// Restores a database as it was after a transaction, under another name: before a deletion that was a mistake, for example. `transaction`
    /// is an id as [`list_executed_transactions`](bonsaidb_core::connection::Connection::list_executed_transactions) returns them.
    ///
    /// That is possible for the state of the backup before and each transaction since, if the storage [keeps history](crate::config::StorageConfiguration::keep_history), up to the last
    /// one in a backup; [add](Self::add) one first if it is not there yet.
    ///
    /// # Errors
    ///
    /// [`Error::StateNotInBackups`], [`core::Error::DatabaseNameAlreadyTaken`](bonsaidb_core::Error), and those of [`restore_backup`](Self::restore_backup).
    /// [`Error::IncompleteBackup`] if documents were damaged when they were replaced: the database is restored without them.
    pub fn restore_until(&self, database: &str, transaction: u64, name: &str) -> Result<(), Error> {
        self.read(|archive| {
            restore::restore_until(&self.storage, archive, database, transaction, name)
        })
    }

    /// Reads all backups, and returns those that cannot be restored as a whole: none, if all is well. What they have in common is read once.
    ///
    /// To mend a backup that [is damaged](UnreadableBackup::is_damaged), remove the object that is named, if it is there, and [add](Self::add) another one: that stores again what the storage still
    /// has of it. Remove nothing of the others, but verify again when the place can be reached, and with the key that they need.
    ///
    /// # Errors
    ///
    /// [`Error::Backup`] if the location cannot list the backups.
    pub fn verify(&self) -> Result<Vec<UnreadableBackup>, Error> {
        self.read(verify::verify)
    }

    /// Removes all backups but the last `count` that can be read, and what belongs to none of these, such as the remains of one that was interrupted. Does nothing unless
    /// the location can [remove](crate::BackupLocation::retain) objects.
    ///
    /// Returns those among the last ones that cannot be read. They are kept beside the others, and so are all objects, since it is not known which ones they need, until `count`
    /// backups have followed. To give one up before, remove its number from `backups` in the place.
    ///
    /// # Errors
    ///
    /// [`Error::Backup`] if the location cannot list or remove something.
    pub fn keep_last(&self, count: usize) -> Result<Vec<UnreadableBackup>, Error> {
        let _turn = self
            .storage
            .backup_turn(self.location.erased().identity())?;
        self.read(|archive| {
            claim::expect_descendant(&self.storage, archive, &archive.backups()?)?;
            keep::keep_last(archive, count)
        })
    }
}
