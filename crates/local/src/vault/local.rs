//! A store for key-encryption keys (*vault keys*) in a local folder.

use std::io;
use std::path::Path;
use std::sync::Arc;

use bonsaidb_store::{DiskFolder, Folder};

use super::{Error, KeyPair, VaultKeyStorage};
use crate::StorageId;

/// Stores vault keys as files that only the process's user can read. Put the folder on another disk than the storages.
#[derive(Clone, Debug)]
pub struct LocalVaultKeyStorage {
    folder: Arc<dyn Folder>,
    /// The path of the keys within `folder`, which may be empty.
    subfolder: &'static str,
}

/// An error of [`LocalVaultKeyStorage`].
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LocalVaultKeyStorageError {
    /// The file could not be read or written.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The key could not be turned into bytes.
    #[error("{0}")]
    Serialization(Error),
    /// The file does not hold a vault key.
    #[error("the file does not hold a vault key: restore it from a copy of the file")]
    InvalidFile,
}

impl LocalVaultKeyStorage {
    /// Keeps keys in `folder`, which is created if needed.
    ///
    /// # Errors
    ///
    /// The folder could not be created.
    pub fn new<P: AsRef<Path>>(folder: P) -> Result<Self, io::Error> {
        let folder = DiskFolder::new(folder.as_ref());
        if folder.list("")?.is_empty() {
            folder.create_folder("")?;
        }
        Ok(Self::within(Arc::new(folder), ""))
    }

    pub(super) fn within(folder: Arc<dyn Folder>, subfolder: &'static str) -> Self {
        Self { folder, subfolder }
    }

    /// Calls `access` with the path of a key's file, and adds that to an error.
    fn with_file<T>(
        &self,
        id: StorageId,
        access: impl FnOnce(&str) -> io::Result<T>,
    ) -> io::Result<T> {
        let path = format!("{}/{id}", self.subfolder);
        let path = path.trim_start_matches('/');
        access(path).map_err(|error| {
            io::Error::new(
                error.kind(),
                format!("{}: {error}", self.folder.locate(path).display()),
            )
        })
    }
}

impl VaultKeyStorage for LocalVaultKeyStorage {
    type Error = LocalVaultKeyStorageError;

    fn set_vault_key_for(&self, storage_id: StorageId, key: KeyPair) -> Result<(), Self::Error> {
        let bytes = key
            .to_bytes()
            .map_err(LocalVaultKeyStorageError::Serialization)?;
        Ok(self.with_file(storage_id, |path| {
            self.folder.create_folder(self.subfolder)?;
            self.folder.replace_file(path, &bytes)
        })?)
    }

    fn vault_key_for(&self, storage_id: StorageId) -> Result<Option<KeyPair>, Self::Error> {
        let Some(bytes) = self.with_file(storage_id, |path| self.folder.read_file(path))? else {
            return Ok(None);
        };
        let pair = KeyPair::from_bytes(&zeroize::Zeroizing::new(bytes));
        pair.map(Some)
            .map_err(|_| LocalVaultKeyStorageError::InvalidFile)
    }
}
