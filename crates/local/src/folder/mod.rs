//! The first step of opening a data directory: it takes the file lock, and reads the instance id and the encryption
//! keys, before any database opens.

#[cfg(feature = "async")]
pub mod closing;
pub mod holder;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
#[cfg(feature = "encryption")]
use bonsaidb_core::document::KeyId;
use bonsaidb_store::{
    DiskFolder, FORMAT, Folder, Lock, MemoryFolder, OpenMode, Options, check_format,
};

use crate::config::StorageConfiguration;
use crate::database_name::REPOSITORY_SCHEMA;
use crate::encryption_policy::EncryptionPolicy;
use crate::{Error, Result};

use crate::storage_id::{ID_FILE, StorageId};
#[cfg(feature = "encryption")]
use crate::vault::{Vault, find_storage_id as id_of_vault};

/// A folder that this process has locked.
pub struct LockedFolder {
    pub path: PathBuf,
    pub id: StorageId,
    pub folder: Arc<dyn Folder>,
    /// The options of the store, including the lock.
    pub options: Options,
    pub encryption: EncryptionPolicy,
    #[cfg(feature = "encryption")]
    pub vault: Option<Vault>,
}

impl LockedFolder {
    /// Locks the folder, which is created if need be. A storage in memory touches no file.
    ///
    /// With `guesses_id`, a damaged `storage-id` is no error if the id is known otherwise, or does not matter.
    pub fn new(configuration: &mut StorageConfiguration, guesses_id: bool) -> Result<Self> {
        let encryption = encryption(configuration)?;
        let path = configuration.folder_path();
        let read_only = configuration.read_only;
        let is_on_disk = configuration.folder.is_none();
        let mut folder: Arc<dyn Folder> = match configuration.folder.take() {
            Some(folder) => folder,
            None if configuration.memory_only => Arc::new(MemoryFolder::new()),
            None => Arc::new(DiskFolder::new(&path)),
        };
        refuse_former_files(&*folder)?;
        let (lock, id) = if configuration.memory_only {
            (
                None,
                configuration
                    .unique_id
                    .map_or_else(StorageId::random, StorageId::from),
            )
        } else {
            let (lock, id) = lock_folder(&*folder, &path, configuration, guesses_id)?;
            if is_on_disk {
                let anchored = DiskFolder::anchored(&path, ID_FILE);
                folder = Arc::new(anchored.map_err(|error| Error::io_at(&path, &error))?);
            }
            (Some(lock), id)
        };
        let is_read_only = read_only && !configuration.memory_only;
        #[cfg(feature = "encryption")]
        let vault = Vault::open(
            id,
            configuration.vault_key_storage.take(),
            &folder,
            read_only,
        )
        .map_err(|error| match id_of_vault(&*folder) {
            Some(found) if found != id && configuration.unique_id.is_none() => {
                Error::InvalidStorageId {
                    path: folder.locate(ID_FILE),
                    id: Some(found.as_u64()),
                }
            }
            _ => error,
        })?;
        let budget = configuration.memory_bytes - headroom(configuration.memory_bytes);
        let memtable_bytes = bonsaidb_store::MemoryBudget::memtable_share(budget).max(1 << 20);
        let options = Options::default()
            .read_only(is_read_only)
            .memory_bytes(budget)
            .packed_tables(bonsaidb_engine::is_packed_table)
            .open_databases_max(configuration.open_databases_max)
            .memtable_bytes_max(configuration.memtable_bytes.unwrap_or(memtable_bytes))
            .log_segment_bytes(
                configuration
                    .log_segment_bytes
                    .unwrap_or((budget >> 23).max(memtable_bytes >> 22).clamp(1, 64) << 20),
            )
            .accept_missing_log(configuration.accept_missing_log)
            .has_list(true);
        let options = match lock {
            Some(lock) => options.lock(lock),
            None => options,
        };
        #[cfg(feature = "encryption")]
        let options = match &vault {
            Some(vault) => {
                options.master_keys(vault.keys(), encryption == EncryptionPolicy::Always)
            }
            None => options,
        };
        Ok(Self {
            path,
            id,
            folder,
            options,
            encryption,
            #[cfg(feature = "encryption")]
            vault,
        })
    }
}

/// The part of a memory budget that is left for short-lived buffers, and for memory that the allocator keeps.
fn headroom(memory_bytes: usize) -> usize {
    (10 << 20).clamp(memory_bytes / 4, memory_bytes / 3)
}

/// Creates the folder unless it is only read, locks it, checks its format, and returns the id of its storage.
fn lock_folder(
    folder: &dyn Folder,
    path: &Path,
    configuration: &StorageConfiguration,
    guesses_id: bool,
) -> Result<(Lock, StorageId)> {
    let in_folder = |error: io::Error| Error::io_at(path, &error);
    let (id_file, read_only) = (folder.locate(ID_FILE), configuration.read_only);
    let at = |error: io::Error| Error::io_at(&id_file, &error);
    let has = |name| folder.exists(name).map_err(in_folder);
    let has_data = || Ok::<_, Error>(has(ADMIN_DATABASE_NAME)? || has("master-keys")?);
    let lost = || Error::InvalidStorageId {
        path: id_file.clone(),
        id: id_of_vault(folder).map(StorageId::as_u64),
    };
    // Salvage creates no storage.
    if !read_only && !guesses_id {
        if !has(ID_FILE)? {
            if !has_data()? {
                refuse_other_data(folder, path)?;
            }
            folder.create_folder("").map_err(in_folder)?;
        }
    } else if let Err(error) = folder.open(ID_FILE, OpenMode::Read) {
        let is_lost = error.kind() == io::ErrorKind::NotFound && has_data()?;
        return Err(if is_lost { lost() } else { at(error) });
    }
    // An election tries again instead. The closing of its own guest may be waiting for it.
    #[cfg(feature = "async")]
    if !configuration.is_shared() {
        closing::wait_until_closed(path);
    }
    let lock =
        Lock::acquire(folder, ID_FILE, configuration.lock_wait, read_only).map_err(|error| {
            // The probes of an election could keep the new owner from recording itself.
            let is_election = configuration.is_shared() && configuration.lock_wait.is_zero();
            if is_election {
                error.into()
            } else {
                with_holder(error, folder)
            }
        })?;
    let file = lock.file().ok_or_else(lost)?;
    let given = configuration.unique_id.map(StorageId::from);
    let write = |id: StorageId| {
        id.write(file).map_err(at)?;
        folder.sync("").map_err(in_folder)
    };
    if guesses_id && file.length().map_err(at)? > 0 {
        let stored = StorageId::read(file).ok().flatten().map(|(id, _)| id);
        // After a rotation, a retired key with another name may decrypt older master keys.
        let confirmed =
            stored.filter(|id| folder.exists(&format!("vault-keys/{id}")).unwrap_or(false));
        let unimportant = (!has("master-keys")?).then(StorageId::random);
        return Ok((
            lock,
            given
                .or(confirmed)
                .or_else(|| id_of_vault(folder))
                .or(stored)
                .or(unimportant)
                .ok_or_else(lost)?,
        ));
    }
    let id = match StorageId::read(file) {
        Ok(Some((_, Some(..FORMAT)))) => {
            return Err(Error::OlderFormat {
                path: path.to_owned(),
            });
        }
        Ok(Some((stored, format))) => {
            // The WAL and each database record the format too, so this file may lack it.
            check_format(path, format.unwrap_or(FORMAT))?;
            if !read_only && folder.find_data_file(ADMIN_DATABASE_NAME)?.is_none() {
                // An interrupted creation may have left the id and the name of `master-keys` only in the page cache.
                write(stored)?;
            }
            given.unwrap_or(stored)
        }
        // Only the operator restores a lost id, even a known one: the file was the lock, so another process may still have the storage open.
        Ok(None) if has_data()? => given.ok_or_else(lost)?,
        Ok(None) => {
            let id = given.unwrap_or_else(StorageId::random);
            if !read_only {
                write(id)?;
            }
            id
        }
        Err(error) if error.kind() == io::ErrorKind::InvalidData => return Err(lost()),
        Err(error) => return Err(at(error)),
    };
    Ok((lock, id))
}

/// Names the process in the error of a locked folder, if it is known.
fn with_holder(error: bonsaidb_store::Error, folder: &dyn Folder) -> Error {
    if let bonsaidb_store::Error::InUse { path } = &error
        && let Some((process_id, program)) = holder::read(folder)
    {
        return Error::InUse {
            path: path.clone(),
            process_id,
            program,
        };
    }
    error.into()
}

#[cfg(not(feature = "encryption"))]
const fn id_of_vault(_: &dyn Folder) -> Option<StorageId> {
    None
}

/// Returns the encryption policy.
#[cfg(feature = "encryption")]
fn encryption(configuration: &StorageConfiguration) -> Result<EncryptionPolicy> {
    let key = configuration.default_encryption_key.as_ref();
    let key = key.unwrap_or(&KeyId::None);
    bonsaidb_engine::encryption::check_key(key)?;
    Ok(match key {
        _ if configuration.memory_only => EncryptionPolicy::Never,
        KeyId::None => EncryptionPolicy::PerSchema,
        _ => EncryptionPolicy::Always,
    })
}

#[cfg(not(feature = "encryption"))]
#[allow(clippy::unnecessary_wraps)] // the same signature as with the feature
fn encryption(_: &StorageConfiguration) -> Result<EncryptionPolicy> {
    Ok(EncryptionPolicy::Never)
}

/// Refuses to create a storage in a backup, or in the folder of one database. Their data would seem to be gone.
fn refuse_other_data(folder: &dyn Folder, path: &Path) -> Result<()> {
    let is_backup = folder.exists(REPOSITORY_SCHEMA);
    let problem = if is_backup.map_err(|error| Error::io_at(path, &error))? {
        "is a backup: open a storage in another folder, and restore into that"
    } else if folder.find_data_file("")?.is_some() {
        "is the folder of one database: open that of its storage, which contains it"
    } else {
        return Ok(());
    };
    Err(bonsaidb_core::Error::invalid_request(format!("{} {problem}", path.display())).into())
}

/// Refuses a folder of BonsaiDb 0.5, or of a format before 5. Its `storage-id` has no format, and its databases have
/// other file names, so it would look empty.
fn refuse_former_files(folder: &dyn Folder) -> Result<()> {
    let path = folder.locate("");
    let at = |error| Error::io_at(&path, &error);
    if folder.find_data_file(ADMIN_DATABASE_NAME)?.is_some() {
        return Ok(());
    }
    let is_v05_file = |file: &String| file.ends_with(".nebari") || file == "_transactions";
    for name in folder.list("").map_err(at)? {
        // An entry that cannot be listed is no database folder.
        let files = folder.list(&name).unwrap_or_default();
        if files.iter().any(is_v05_file) {
            return Err(Error::PublishedFormat { path });
        }
        if files.iter().any(|file| file.starts_with("data.redb")) {
            return Err(Error::OlderFormat { path });
        }
    }
    Ok(())
}
