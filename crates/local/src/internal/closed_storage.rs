//! Access to the folder of a storage that is not open, for recovery.

use std::sync::Arc;

use bonsaidb_store::{FORMAT, Folder, Lock, Options, Store};

use crate::config::StorageConfiguration;
use crate::folder::LockedFolder;
use crate::storage_id::{ID_FILE, StorageId};
use crate::{Error, Result};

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
