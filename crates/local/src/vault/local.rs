//! A store for key-encryption keys (*vault keys*) in a local folder.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use bonsaidb_store::{DiskFolder, Folder, write_secret};

use super::{Error, KeyPair, VaultKeyStorage};
use crate::StorageId;

/// Stores vault keys as files that only the process's user can read. Put the folder on another disk than the storages.
#[derive(Clone, Debug)]
pub struct LocalVaultKeyStorage {
    folder: PathBuf,
}

/// An error of [`LocalVaultKeyStorage`].
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LocalVaultKeyStorageError {
    /// The file could not be read or written.
    #[error("{0}")]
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
        let folder = folder.as_ref().to_owned();
        DiskFolder::new(&folder).create_folder("")?;
        Ok(Self::at(folder))
    }

    pub(super) fn at(folder: PathBuf) -> Self {
        Self { folder }
    }
}

fn with_path<T>(path: &Path, result: io::Result<T>) -> Result<T, LocalVaultKeyStorageError> {
    result.map_err(|error| {
        let text = format!("{}: {error}", path.display());
        io::Error::new(error.kind(), text).into()
    })
}

impl VaultKeyStorage for LocalVaultKeyStorage {
    type Error = LocalVaultKeyStorageError;

    fn set_vault_key_for(&self, storage_id: StorageId, key: KeyPair) -> Result<(), Self::Error> {
        let bytes = key
            .to_bytes()
            .map_err(LocalVaultKeyStorageError::Serialization)?;
        let path = self.folder.join(storage_id.to_string());
        with_path(&path, write_secret(&path, |file| file.write_all(&bytes)))
    }

    fn vault_key_for(&self, storage_id: StorageId) -> Result<Option<KeyPair>, Self::Error> {
        let path = self.folder.join(storage_id.to_string());
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => zeroize::Zeroizing::new(with_path(&path, read)?),
        };
        let pair = KeyPair::from_bytes(&bytes);
        pair.map(Some)
            .map_err(|_| LocalVaultKeyStorageError::InvalidFile)
    }
}
