//! The check that refuses access to a collection that requires encryption at rest, if this build lacks the feature or
//! the key is unknown.

use bonsaidb_core::document::KeyId;

use crate::Result;

/// Fails if `key` is unavailable, so that documents meant to be encrypted are never stored in plaintext.
pub fn check_key(key: &KeyId) -> Result<()> {
    match key {
        KeyId::None => Ok(()),
        #[cfg(feature = "encryption")]
        KeyId::Master => Ok(()),
        #[cfg(feature = "encryption")]
        KeyId::Id(id) => Err(crate::error::VaultError::Encryption(format!(
            "there is no key `{id}`: `KeyId::Master` is the only supported key"
        ))
        .into()),
        #[cfg(not(feature = "encryption"))]
        KeyId::Master | KeyId::Id(_) => Err(crate::Error::EncryptionDisabled),
    }
}
