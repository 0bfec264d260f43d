//! Serialized documents, with owned or borrowed contents.

use arc_bytes::serde::{Bytes, CowBytes};
use serde::{Deserialize, Serialize};

use crate::value::document::{DocumentId, Header, Revision};

/// A document as bytes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OwnedDocument {
    /// The id and revision.
    pub header: Header,
    /// The serialized contents.
    pub contents: Bytes,
}

/// A document as bytes, borrowed from where they are stored if possible.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BorrowedDocument<'a> {
    /// The id and revision.
    pub header: Header,
    /// The serialized contents.
    #[serde(borrow)]
    pub contents: CowBytes<'a>,
}

impl<'a> BorrowedDocument<'a> {
    /// Returns a document of the first revision.
    pub fn new<Contents: Into<CowBytes<'a>>>(id: DocumentId, contents: Contents) -> Self {
        let contents = contents.into();
        let revision = Revision::new(&contents);
        Self {
            header: Header { id, revision },
            contents,
        }
    }

    /// Returns a document that owns its contents.
    pub fn into_owned(self) -> OwnedDocument {
        OwnedDocument {
            header: self.header,
            contents: Bytes::from(self.contents),
        }
    }
}
