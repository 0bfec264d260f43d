//! The wrapping of backup encryption keys with the storage's key-encryption key (the *vault key*).

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_store::find_encrypted;
use zeroize::Zeroizing;

use super::key_pair::{KeyPair, PublicKey};
use super::{Error, Vault};
use crate::StorageId;

/// The HPKE `info` string, for domain separation.
const HPKE_INFO: &[u8] = b"BonsaiDb backup keys";

type Plaintext = Zeroizing<Vec<u8>>;

impl Vault {
    pub(crate) fn id(&self) -> StorageId {
        self.id
    }

    /// Whether backups need encryption. The admin database is always encrypted, so it counts only with an external key
    /// storage.
    pub(crate) fn has_encrypted_data(&self) -> Result<bool, crate::Error> {
        let counts = |database: &str| self.has_external_key || database != ADMIN_DATABASE_NAME;
        Ok(find_encrypted(&*self.files, counts)?.is_some())
    }

    /// Wraps a key. Requires an external key storage, because a backup must outlive the storage's folder.
    pub(crate) fn encrypt_backup_key(&self, key: &[u8]) -> Result<Vec<u8>, Error> {
        if !self.has_external_key {
            return Err(Error::VaultKeyInDataFolder);
        }
        // After a failed rotation, only a retired key may exist.
        let public = self
            .storage
            .find(self.id, |pair| Some(PublicKey::from(pair)))?;
        public
            .ok_or(Error::VaultKeyNotFound)?
            .value
            .encrypt(HPKE_INFO, key)
    }

    /// Unwraps a backup key of the storage `id`, or returns `None` if no vault key fits. The flag is true for this
    /// storage's current key.
    pub(crate) fn decrypt_backup_key(
        &self,
        id: StorageId,
        encrypted: &[u8],
    ) -> Result<Option<(Plaintext, bool)>, Error> {
        let opened = self
            .storage
            .find(id, |pair: &KeyPair| pair.decrypt(HPKE_INFO, encrypted))?;
        Ok(opened.map(|opened| (opened.value, opened.is_current && id == self.id)))
    }
}
