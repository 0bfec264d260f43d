//! The traits for external stores of key-encryption keys (*vault keys*).

use std::fmt::{Debug, Display};

use super::{Error, KeyPair};
use crate::StorageId;

/// A store of vault keys by storage id. It should not share a disk with the storages. Calls may block.
pub trait VaultKeyStorage: Send + Sync + Debug + 'static {
    /// The error type.
    type Error: Display;

    /// Stores or replaces the key of a storage. The key must be durable when this returns.
    ///
    /// # Errors
    ///
    /// The key could not be stored.
    fn set_vault_key_for(&self, storage_id: StorageId, key: KeyPair) -> Result<(), Self::Error>;

    /// Returns the key of a storage, or `None` if it has none here.
    ///
    /// # Errors
    ///
    /// The key store is unreachable, or the key is unreadable.
    fn vault_key_for(&self, storage_id: StorageId) -> Result<Option<KeyPair>, Self::Error>;
}

/// The object-safe form of [`VaultKeyStorage`].
pub trait AnyVaultKeyStorage: Send + Sync + Debug + 'static {
    /// See [`VaultKeyStorage::set_vault_key_for`].
    ///
    /// # Errors
    ///
    /// [`Error::VaultKeyStorage`].
    fn set_vault_key_for(&self, storage_id: StorageId, key: KeyPair) -> Result<(), Error>;

    /// See [`VaultKeyStorage::vault_key_for`].
    ///
    /// # Errors
    ///
    /// [`Error::VaultKeyStorage`].
    fn vault_key_for(&self, storage_id: StorageId) -> Result<Option<KeyPair>, Error>;
}

impl<T: VaultKeyStorage> AnyVaultKeyStorage for T {
    fn set_vault_key_for(&self, storage_id: StorageId, key: KeyPair) -> Result<(), Error> {
        VaultKeyStorage::set_vault_key_for(self, storage_id, key)
            .map_err(|error| Error::VaultKeyStorage(error.to_string()))
    }

    fn vault_key_for(&self, storage_id: StorageId) -> Result<Option<KeyPair>, Error> {
        VaultKeyStorage::vault_key_for(self, storage_id)
            .map_err(|error| Error::VaultKeyStorage(error.to_string()))
    }
}
