//! The encryption keys of a backup repository.
//!
//! Each key is a numbered object: a storage id (8 bytes, little-endian), and 32 random bytes wrapped with that
//! storage's vault key. A new key is created if the last one is not wrapped with the current vault key, which happens
//! after a rotation or a restore.

use std::collections::BTreeMap;
use std::io;

use bonsaidb_store::{DecryptError, MasterKeys};
use zeroize::Zeroizing;

use super::archive::{Damage, KEYS, ObjectId, at, format_number, numbers};
use crate::backup::location::ObjectStore;
use crate::vault::Vault;
use crate::{Error, Result, Storage, StorageId};

const KEY_BYTES: usize = 32;

/// The domain separator for deriving the id secret from a key.
const ID_DOMAIN: &[u8] = b"names of objects";

/// The keys that the vault could unwrap.
#[derive(Default)]
pub(super) struct Keyring {
    unwrapped: Option<MasterKeys>,
    /// The key for new objects.
    active: Option<ActiveKey>,
    /// The errors of unreadable keys, by key number.
    unreadable: BTreeMap<u32, String>,
}

/// A key, and whether the current vault key of this storage opens it.
type Key = (Zeroizing<[u8; KEY_BYTES]>, bool);

struct ActiveKey {
    number: u32,
    /// Keys the object ids, so that they reveal nothing about the contents.
    secret: Zeroizing<[u8; KEY_BYTES]>,
}

impl Keyring {
    /// Loads the keys that the storage's vault can unwrap.
    pub fn open(objects: &dyn ObjectStore, storage: &Storage) -> Result<Self> {
        let mut found = Self::default();
        let Some(vault) = storage.state.vault.as_ref() else {
            return Ok(found);
        };
        found.unwrapped = Some(MasterKeys::new()?);
        for number in numbers(objects, KEYS)? {
            found.active = None;
            match read(objects, vault, number) {
                Ok(None) => {}
                Ok(Some((key, is_current))) => {
                    found.add(number, &key);
                    found.active.take_if(|_| !is_current);
                }
                Err(error) => _ = found.unreadable.insert(number, error.to_string()),
            }
        }
        Ok(found)
    }

    /// Selects or creates the key for new objects, if the storage is encrypted and `is_plain` is false.
    pub fn prepare(
        &mut self,
        objects: &dyn ObjectStore,
        storage: &Storage,
        is_plain: bool,
        backup: u32,
    ) -> Result<()> {
        let vault = match storage.state.vault.as_ref() {
            Some(vault) if !is_plain && encrypts_backups(storage)? => vault,
            _ => {
                self.active = None;
                return Ok(());
            }
        };
        if self.active.is_some() {
            return Ok(());
        }
        let last = numbers(objects, KEYS)?.last().copied();
        // No other storage has claimed the number of the backup.
        let number = backup.max(last.unwrap_or(0) + 1);
        let mut key = Zeroizing::new([0; KEY_BYTES]);
        getrandom::fill(&mut *key).map_err(|error| Error::Io(io::Error::other(error)))?;
        let encrypted = vault.encrypt_backup_key(&*key)?;
        let object = [&vault.id().as_u64().to_le_bytes()[..], &encrypted].concat();
        // A retry reuses any key that it can read.
        objects.store_durably(at(KEYS), &format_number(number), &object)?;
        self.add(number, &key);
        Ok(())
    }

    fn add(&mut self, number: u32, key: &[u8; KEY_BYTES]) {
        if let Some(keys) = &self.unwrapped {
            keys.add(number, key);
        }
        let secret = Zeroizing::new([ID_DOMAIN, key].concat());
        let secret = Zeroizing::new(ObjectId::of(&secret).0);
        self.active = Some(ActiveKey { number, secret });
    }

    /// Whether new objects are encrypted.
    pub fn is_active(&self) -> bool {
        self.active.is_some()
    }

    /// The number of the key for new objects.
    pub fn number(&self) -> Option<u32> {
        self.active.as_ref().map(|last| last.number)
    }

    /// Returns the id of an object with this content.
    pub fn object_id(&self, content: &[u8]) -> ObjectId {
        let name = ObjectId::of(content);
        match &self.active {
            None => name,
            Some(last) => ObjectId::of(&[*last.secret, name.0].concat()),
        }
    }

    /// Encrypts `bytes[start..]` in place.
    pub fn encrypt(&self, associated: &[u8], bytes: &mut Vec<u8>, start: usize) {
        if let Some(keys) = &self.unwrapped {
            keys.encrypt(associated, bytes, start);
        }
    }

    pub fn decrypt(&self, associated: &[u8], encrypted: &[u8]) -> Result<Vec<u8>, Damage> {
        let keys = self.unwrapped.as_ref().ok_or(Damage::NoKey)?;
        keys.decrypt(associated, encrypted)
            .map_err(|error| match error {
                DecryptError::NoKey(number) => match self.unreadable.get(&number) {
                    Some(reason) => Damage::UnreadableKey(format_number(number), reason.clone()),
                    None => Damage::NoKey,
                },
                _ => Damage::Corrupt,
            })
    }
}

/// Whether a database is encrypted, or will be when it is opened.
///
/// # Errors
///
/// Fails if the files or the catalog cannot be read.
pub fn encrypts_backups(storage: &Storage) -> Result<bool> {
    crate::forward::on_owner!(storage, Ok(Task::EncryptsBackups), encrypts_backups);
    let Some(vault) = &storage.state.vault else {
        return Ok(false);
    };
    Ok(vault.has_encrypted_data()? || storage.catalog().requires_encryption()?)
}

/// Loads a key, or returns `None` if the vault cannot unwrap it.
fn read(objects: &dyn ObjectStore, vault: &Vault, number: u32) -> Result<Option<Key>> {
    let object = objects.load(at(KEYS), &format_number(number))?;
    let Some((id, encrypted)) = object.split_first_chunk() else {
        return Ok(None);
    };
    let id = StorageId::from(u64::from_le_bytes(*id));
    let key = vault.decrypt_backup_key(id, encrypted)?;
    Ok(key
        .and_then(|(key, is_current)| Some((Zeroizing::new(key[..].try_into().ok()?), is_current))))
}
