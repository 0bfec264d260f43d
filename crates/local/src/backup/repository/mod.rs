//! The format of backups, and the operations on a location that has them.
//!
//! A *repository* is the set of backups in one location. A backup is a manifest with sorted runs of changes for each
//! database. Backups share content-addressed objects, so each one can be restored or removed independently.

mod add;
mod archive;
mod changed;
mod claim;
mod copier;
mod dedup;
mod fallback;
mod history;
mod incremental_backups;
#[cfg(feature = "encryption")]
mod keyring;
#[cfg(not(feature = "encryption"))]
#[path = "no_keyring.rs"]
mod keyring;
mod manifest;
mod marks;
mod restore;
mod retention;
mod run;
mod verify;

use std::sync::atomic::Ordering;
use std::time::{SystemTime, UNIX_EPOCH};

use self::add::{Options, Scope};
use self::archive::{Archive, Damage};
use self::claim::Claim;
pub use self::incremental_backups::{BackupInfo, IncrementalBackups};
use self::keyring::Keyring;
pub use self::keyring::encrypts_backups;
use self::manifest::Manifest;
pub use self::verify::UnreadableBackup;
use super::location::ObjectStore;
use super::omissions::Omissions;
use super::restore::RestoreOptions;
use crate::backup_locks::LocationGuard;
use crate::{Result, Storage};

/// A location, as one storage uses it.
#[derive(Clone, Copy)]
pub(super) struct Repository<'a> {
    storage: &'a Storage,
    objects: &'a dyn ObjectStore,
}

impl<'a> Repository<'a> {
    pub const fn new(storage: &'a Storage, objects: &'a dyn ObjectStore) -> Self {
        Self { storage, objects }
    }

    /// Adds a plain backup, and removes those that this method has added before.
    pub fn replace(self) -> Result<()> {
        let _guard = self.lock()?;
        let (backup, omissions) = self.commit(Options {
            is_plain: true,
            is_replaceable: true,
            is_this_node_only: false,
        })?;
        match self.read(|archive| retention::remove_replaced(self.storage, archive, &backup)) {
            Ok(()) => {}
            // The new backup cannot be restored.
            Err(error) if Damage::is_permanent_error(&error) => return Err(error),
            Err(error) => {
                tracing::warn!(%error, "the backup is finished, but the earlier one remains");
            }
        }
        self.finish(backup, omissions).map(drop)
    }

    /// Adds a backup.
    fn add(self, options: Options) -> Result<BackupInfo> {
        let _guard = self.lock()?;
        let (backup, omissions) = self.commit(options)?;
        self.finish(backup, omissions)
    }

    /// Copies the databases, and commits the backup. The caller has the lock.
    fn commit(self, options: Options) -> Result<(Manifest, Omissions)> {
        let Self { storage, objects } = self;
        let scope = Scope::of(storage, options)?;
        archive::create_containers(objects)?;
        let mut keyring = Keyring::open(objects, storage)?;
        let keys = &keyring;
        let claim = Claim::take(storage, Archive { objects, keys })?;
        keyring.prepare(objects, storage, options.is_plain, claim.number)?;
        let keys = &keyring;
        add::add(storage, Archive { objects, keys }, claim, scope, options)
    }

    /// Fails if a committed backup is incomplete, and otherwise records its time.
    fn finish(self, backup: Manifest, omissions: Omissions) -> Result<BackupInfo> {
        omissions.check()?;
        record_backup(self.storage, backup.made_at());
        Ok(backup.into())
    }

    /// Returns the number of the last backup. It skips those that were interrupted within their last write. Their claims
    /// tell them from finished ones whose reference was truncated later.
    pub fn last(self, options: &RestoreOptions) -> Result<Option<u32>> {
        for number in archive::backup_numbers(self.objects)?.into_iter().rev() {
            let is_unfinished = archive::is_torn(self.objects, number)?
                && claim::claimed(self.objects)?.contains(&number);
            if !is_unfinished {
                return Ok(Some(number));
            }
            let text = "it was not finished, and is skipped";
            options.warn(&format!("backup {number}"), text);
        }
        Ok(None)
    }

    /// Restores the databases of a backup.
    pub fn restore(self, number: u32, options: &RestoreOptions) -> Result<()> {
        self.read(|archive| restore::restore(self.storage, archive, number, options))
    }

    /// Loads the keys, and calls `read` with the objects.
    fn read<T>(self, read: impl FnOnce(Archive<'_>) -> Result<T>) -> Result<T> {
        let Self { storage, objects } = self;
        let keys = &Keyring::open(objects, storage)?;
        read(Archive { objects, keys })
    }

    /// Blocks until no other backup of this storage uses the location.
    fn lock(self) -> Result<LocationGuard<'a>> {
        let identity = self.objects.identity();
        let own = bonsaidb_store::platform::resolve(&self.storage.registry().path);
        // The backup would mix with the databases.
        if std::path::Path::new(&identity) == own {
            let text = format!("{identity} is the folder of this storage: name another one");
            return Err(bonsaidb_core::Error::invalid_request(text).into());
        }
        Ok(self.storage.state.backup_locks.take(identity))
    }
}

/// Records the time of a complete backup. Servers also find those of earlier processes.
pub fn record_backup(storage: &Storage, made_at: SystemTime) {
    let since = made_at.duration_since(UNIX_EPOCH).unwrap_or_default();
    let last = &storage.state.last_backup_s;
    last.fetch_max(since.as_secs(), Ordering::Relaxed);
}
