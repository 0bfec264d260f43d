//! Keys of backups, encrypted so that the vault key opens them.

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_store::find_encrypted;
use zeroize::Zeroizing;

use super::key_pair::{KeyPair, PublicKey};
use super::{Error, Vault};
use crate::StorageId;

/// What these keys are bound to.
const PURPOSE: &[u8] = b"BonsaiDb backup keys";

type Plaintext = Zeroizing<Vec<u8>>;

impl Vault {
    pub fn id(&self) -> StorageId {
        self.id
    }

    /// Whether backups are to be encrypted. The administration database always is: where there is nothing else, that asks for no key elsewhere.
    pub fn is_used(&self) -> Result<bool, crate::Error> {
        let counts = |database: &str| self.is_key_apart || database != ADMIN_DATABASE_NAME;
        Ok(find_encrypted(&*self.files, counts)?.is_some())
    }

    /// Encrypts a key. The vault key has to be elsewhere: a backup is for when the storage is gone.
    pub fn encrypt_backup_key(&self, key: &[u8]) -> Result<Vec<u8>, Error> {
        if !self.is_key_apart {
            return Err(Error::VaultKeyBeside);
        }
        // After a rotation that failed, there may be only a former one.
        let public = self
            .storage
            .find(self.id, |pair| Some(PublicKey::from(pair)))?;
        public
            .ok_or(Error::VaultKeyNotFound)?
            .value
            .encrypt(PURPOSE, key)
    }

    /// Decrypts a key of a backup of some storage, unless no vault key of that fits. Returns whether the current one of this storage
    /// did, too.
    pub fn decrypt_backup_key(
        &self,
        id: StorageId,
        encrypted: &[u8],
    ) -> Result<Option<(Plaintext, bool)>, Error> {
        let opened = self
            .storage
            .find(id, |pair: &KeyPair| pair.decrypt(PURPOSE, encrypted))?;
        Ok(opened.map(|opened| (opened.value, opened.is_current && id == self.id)))
    }
}
