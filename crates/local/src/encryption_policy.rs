//! The policy that decides which databases are encrypted at rest: none, all, or those whose schema requires it.

use bonsaidb_core::document::KeyId;
use bonsaidb_core::schema::Schematic;

/// The encrypted databases of a storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "encryption"), allow(dead_code))]
pub enum EncryptionPolicy {
    /// None: there is no disk to protect, or this build has no encryption.
    Never,
    /// Those with a collection that requires it.
    PerSchema,
    /// All of them.
    Always,
}

impl EncryptionPolicy {
    /// Whether a database with this schema must be encrypted.
    pub fn applies_to(self, schematic: &Schematic) -> bool {
        let mut keys = schematic
            .collections()
            .filter_map(|collection| schematic.encryption_key_for_collection(collection));
        match self {
            Self::Never => false,
            Self::PerSchema => keys.any(|key| *key != KeyId::None),
            Self::Always => true,
        }
    }
}
