//! The policy that decides which databases are encrypted.

use bonsaidb_core::document::KeyId;
use bonsaidb_core::schema::Schematic;

/// The encrypted databases of a storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "encryption"), allow(dead_code))]
pub enum Protection {
    /// None: there is no disk to protect, or this build has no encryption.
    Nowhere,
    /// Those with a collection that requires it.
    WhereAsked,
    /// All of them.
    Everywhere,
}

impl Protection {
    /// Whether a database with this schema must be encrypted.
    pub fn is_for(self, schematic: &Schematic) -> bool {
        let mut keys = schematic
            .collections()
            .filter_map(|collection| schematic.encryption_key_for_collection(collection));
        match self {
            Self::Nowhere => false,
            Self::WhereAsked => keys.any(|key| *key != KeyId::None),
            Self::Everywhere => true,
        }
    }
}
