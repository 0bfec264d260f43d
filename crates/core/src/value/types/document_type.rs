//! `DocumentType`: the description of a collection's documents, as a database records it and a client sends it.

use std::sync::OnceLock;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::canonical::CanonicalForm;
use super::{Name, Type};

/// The type with which one program reads and writes a collection.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DocumentType {
    /// The [version](crate::schema::versions).
    pub version: u16,
    /// The type of the contents.
    pub contents: Type,
    /// The [paths](super::Difference::field) of the former fields that the program erases.
    pub removed: Vec<Name>,
    #[serde(skip)]
    fingerprint: OnceLock<Fingerprint>,
    #[serde(skip)]
    reader_fingerprint: OnceLock<Fingerprint>,
}

/// The identity of a [`DocumentType`]: the first 128 bits of a SHA-256.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Fingerprint(pub [u8; 16]);

impl DocumentType {
    /// Returns a description.
    pub const fn new(version: u16, contents: Type, removed: Vec<Name>) -> Self {
        Self {
            version,
            contents,
            removed,
            fingerprint: OnceLock::new(),
            reader_fingerprint: OnceLock::new(),
        }
    }

    /// Returns the description of a writer whose type is unknown.
    pub const fn opaque(version: u16) -> Self {
        Self::new(version, Type::Opaque, Vec::new())
    }

    /// Returns its identity, which is computed once. The order of fields and the values of defaults do not count.
    pub fn fingerprint(&self) -> Fingerprint {
        *self.fingerprint.get_or_init(|| self.hash(false))
    }

    /// Like [`fingerprint`](Self::fingerprint), but a computed default differs from a constant one.
    pub fn reader_fingerprint(&self) -> Fingerprint {
        *self.reader_fingerprint.get_or_init(|| self.hash(true))
    }

    fn hash(&self, tells_computed: bool) -> Fingerprint {
        let hash = Sha256::digest(CanonicalForm::of(self, tells_computed));
        Fingerprint(std::array::from_fn(|index| hash[index]))
    }
}
