//! The lookup and crash-safe rotation of the key-encryption key (the *vault key*) in a [key
//! store](super::VaultKeyStorage), which also retains its former versions.
//!
//! A key storage has one slot for each id, and a failed write may leave a slot empty. So a rotation first copies the current key to a
//! slot of its own, under an id derived from the storage's. Those slots never get another key, and earlier backups stay readable.

use std::sync::Arc;

use super::{AnyVaultKeyStorage, Error, KeyPair, PublicKey};
use crate::StorageId;

/// The most retired keys that are searched.
const RETIRED_MAX: u64 = 10_000;

/// A key storage, with its slots for former keys.
#[derive(Debug)]
pub(super) struct VaultKeys(pub Arc<dyn AnyVaultKeyStorage>);

/// A value that a vault key has decrypted.
pub(super) struct Unwrapped<T> {
    pub value: T,
    /// Whether the key is the current one.
    pub is_current: bool,
}

/// The id of the slot for the `number`th former key. The factor, 2^64 over the golden ratio, keeps slots away from ids that people pick.
fn retired_slot(id: StorageId, number: u64) -> StorageId {
    StorageId::from(id.as_u64() ^ number.wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

impl VaultKeys {
    /// Returns the first success of `open`, trying the current key and then the retired ones.
    pub fn find<T>(
        &self,
        id: StorageId,
        mut open: impl FnMut(&KeyPair) -> Option<T>,
    ) -> Result<Option<Unwrapped<T>>, Error> {
        let unwrapped = |value, is_current| Ok(Some(Unwrapped { value, is_current }));
        let current = self.0.vault_key_for(id);
        if let Ok(Some(pair)) = &current
            && let Some(value) = open(pair)
        {
            return unwrapped(value, true);
        }
        let retired = self.retired(id);
        match retired.map(|retired| retired.iter().rev().find_map(open)) {
            Ok(Some(value)) => unwrapped(value, false),
            retired => current.and(retired).map(|_| None),
        }
    }

    /// Returns the former keys, the oldest first.
    pub fn retired(&self, id: StorageId) -> Result<Vec<KeyPair>, Error> {
        let slots = (1..=RETIRED_MAX)
            .map(|number| self.0.vault_key_for(retired_slot(id, number)).transpose());
        slots.map_while(|slot| slot).collect()
    }

    /// Makes `pair` the current key. The previous key is first copied to a retired slot, and read back.
    pub fn rotate(&self, id: StorageId, pair: KeyPair) -> Result<(), Error> {
        if let Some(current) = self.0.vault_key_for(id)? {
            let (retired, public) = (self.retired(id)?, PublicKey::from(&current));
            // The copy of an interrupted rotation may not be durable.
            let copy = retired
                .iter()
                .position(|retired| PublicKey::from(retired) == public);
            self.store(
                retired_slot(id, copy.unwrap_or(retired.len()) as u64 + 1),
                current,
            )?;
        }
        self.store(id, pair).map(drop)
    }

    /// Makes the current key durable.
    pub fn store_again(&self, id: StorageId) -> Result<(), Error> {
        match self.0.vault_key_for(id)? {
            Some(pair) => self.store(id, pair).map(drop),
            None => Ok(()),
        }
    }

    /// Puts a key into a slot, and reads it back.
    pub fn store(&self, slot: StorageId, pair: KeyPair) -> Result<KeyPair, Error> {
        let public = PublicKey::from(&pair);
        self.0.set_vault_key_for(slot, pair)?;
        let text = match self.0.vault_key_for(slot)? {
            Some(found) if PublicKey::from(&found) == public => return Ok(found),
            Some(_) => "reading the key back after storing it returned a different key",
            None => "reading the key back after storing it returned nothing",
        };
        Err(Error::VaultKeyStorage(text.to_owned()))
    }
}
