//! The private API for the backup and repair tools of `bonsaidb-maintenance`: access to raw database files, backup
//! snapshots and encryption keys. It is not covered by semantic versioning, and callers check permissions.

use std::sync::Arc;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_store::{Database, FORMAT, Folder, Lock, Options, Store};

pub use crate::backup::lineage::{Lineage, epoch, foreign_backup};
pub use crate::backup::local_snapshot::{LocalSnapshot, document_value, read_marks};
pub use crate::backup::location::{AnyBackupLocation, Container, ObjectStore, location_cause};
pub use crate::backup::omissions::Omissions;
pub use crate::backup::restore::restore_all;
pub use crate::backup::restore_writer::RestoreWriter;
pub use crate::backup::selection::RestoreSource;
pub use crate::backup::source::{Source, catalog_ids, is_unavailable};
use crate::config::StorageConfiguration;
use crate::folder::LockedFolder;
pub use crate::shards::name as shard_name;
pub use crate::shards::unsupported::no_history;
use crate::shards::{Part, unsupported};
pub use crate::snapshot_reader::{DamageCounts, Presence, SnapshotInfo, SnapshotReader, Visitor};
use crate::storage_id::{ID_FILE, StorageId};
pub use crate::unreadable::unreadable_documents;
#[cfg(feature = "encryption")]
pub use crate::vault::Vault;
pub use crate::verify::id_above_counter;
use crate::{Error, Result, Storage};

#[cfg(feature = "encryption")]
pub fn backup_vault(storage: &Storage) -> Option<&Vault> {
    storage.state.vault.as_ref()
}

/// Whether a database is encrypted, or will be when it is opened.
#[cfg_attr(not(feature = "encryption"), allow(unused_variables))]
pub fn encrypts_backups(storage: &Storage) -> Result<bool> {
    #[cfg(feature = "encryption")]
    if let Some(vault) = storage.state.vault.as_ref() {
        return Ok(vault.has_encrypted_data()? || storage.catalog().requires_encryption()?);
    }
    Ok(false)
}

/// Returns a handle without the session.
pub fn unrestricted(storage: &Storage) -> Storage {
    storage.unrestricted()
}

pub fn has_database(storage: &Storage, name: &str) -> Result<bool> {
    let databases = storage.unrestricted().list_databases()?;
    Ok(databases.iter().any(|database| database.name == name))
}

/// Opens the files of a database and of its shards, without the schema.
pub fn stored_parts(storage: &Storage, name: &str) -> Result<(Database, Vec<Database>)> {
    unsupported::check_not_shard(name)?;
    let (database, mut shards) = (storage.catalog().stored(name)?, Vec::new());
    if name != ADMIN_DATABASE_NAME {
        for shard in Part::all(storage.catalog().shard_count(name)?).skip(1) {
            shards.push(storage.catalog().stored(&shard.name(name))?);
        }
    }
    Ok((database, shards))
}

/// Locks the folder of a closed storage, runs `salvage`, and opens the store. The options hold the encryption keys.
///
/// A damaged `storage-id` is written again, once `salvage` has shown that the folder has this format.
pub fn open_salvaged<T>(
    mut configuration: StorageConfiguration,
    salvage: impl FnOnce(&Arc<dyn Folder>, &Options) -> Result<T>,
    open: fn(Arc<dyn Folder>, Options) -> Result<Store, bonsaidb_store::Error>,
) -> Result<(Store, T)> {
    let LockedFolder {
        id,
        folder,
        options,
        ..
    } = LockedFolder::new(&mut configuration, true)?;
    let salvaged = salvage(&folder, &options)?;
    if let Some(file) = options.lock.as_ref().and_then(Lock::file)
        && configuration.unique_id.is_none()
        && StorageId::read(file).ok().flatten() != Some((id, Some(FORMAT)))
    {
        id.write(file)
            .map_err(|error| Error::io_at(&folder.locate(ID_FILE), &error))?;
    }
    Ok((open(folder, options)?, salvaged))
}

/// Checks that the folder of a closed storage can be locked and has this format.
pub fn check_folder(mut configuration: StorageConfiguration) -> Result<()> {
    LockedFolder::new(&mut configuration, false).map(drop)
}
