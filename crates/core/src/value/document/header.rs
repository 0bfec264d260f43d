//! Headers: the id and revision of a document.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use crate::value::document::{DocumentId, Revision};
use crate::value::key::Key;
use crate::{Error, Result};

/// The id and revision of a document, whatever its collection.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Header {
    /// The encoded primary key.
    pub id: DocumentId,
    /// The revision of the contents.
    pub revision: Revision,
}

impl Display for Header {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.id, self.revision)
    }
}

/// The primary key and revision of a document of a known collection.
///
/// In a human-readable format, it is the HTTP API's answer to a write: `{"id": 1, "rev": "0-9f0c.."}`. The id has the form of its
/// type, but an integer beyond 2^53 is a string. So an id of another type than an integer, a text or a UUID may differ from the API's.
/// Other formats have the fields `id` and `revision`, which all formats read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct CollectionHeader<PrimaryKey> {
    /// The primary key.
    pub id: PrimaryKey,
    /// The revision of the contents.
    pub revision: Revision,
}

impl<PrimaryKey: for<'k> Key<'k>> TryFrom<Header> for CollectionHeader<PrimaryKey> {
    type Error = Error;

    fn try_from(header: Header) -> Result<Self> {
        Self::try_from(&header)
    }
}

impl<PrimaryKey: for<'k> Key<'k>> TryFrom<&Header> for CollectionHeader<PrimaryKey> {
    type Error = Error;

    fn try_from(header: &Header) -> Result<Self> {
        Ok(Self {
            id: header.id.deserialize::<PrimaryKey>()?,
            revision: header.revision,
        })
    }
}

impl<PrimaryKey: for<'k> Key<'k>> TryFrom<CollectionHeader<PrimaryKey>> for Header {
    type Error = Error;

    fn try_from(header: CollectionHeader<PrimaryKey>) -> Result<Self> {
        Self::try_from(&header)
    }
}

impl<PrimaryKey: for<'k> Key<'k>> TryFrom<&CollectionHeader<PrimaryKey>> for Header {
    type Error = Error;

    fn try_from(header: &CollectionHeader<PrimaryKey>) -> Result<Self> {
        Ok(Self {
            id: DocumentId::new::<PrimaryKey, PrimaryKey>(&header.id)?,
            revision: header.revision,
        })
    }
}

/// A header in either form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AnyHeader<PrimaryKey> {
    /// With the encoded primary key.
    Serialized(Header),
    /// With the decoded primary key.
    Collection(CollectionHeader<PrimaryKey>),
}

impl<PrimaryKey: for<'k> Key<'k>> AnyHeader<PrimaryKey> {
    /// Returns the header with the encoded primary key.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key serialization`, [`Error::DocumentIdTooLong`].
    pub fn into_header(self) -> Result<Header> {
        match self {
            Self::Serialized(header) => Ok(header),
            Self::Collection(header) => header.try_into(),
        }
    }
}

/// A value that has a document header.
pub trait HasHeader {
    /// Returns the header with the encoded primary key.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key serialization`, [`Error::DocumentIdTooLong`].
    fn header(&self) -> Result<Header>;
}

impl HasHeader for Header {
    fn header(&self) -> Result<Header> {
        Ok(self.clone())
    }
}

impl<PrimaryKey: for<'k> Key<'k>> HasHeader for CollectionHeader<PrimaryKey> {
    fn header(&self) -> Result<Header> {
        self.try_into()
    }
}
