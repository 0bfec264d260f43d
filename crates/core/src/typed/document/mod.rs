//! Documents, serialized and deserialized. A document consists of an id, a revision and contents.

mod collection;
#[cfg(feature = "access")]
pub(crate) mod read_back;
mod serialization;
mod traits;

pub use crate::value::document::{
    AnyHeader, BorrowedDocument, CollectionHeader, DocumentId, HasHeader, Header,
    InvalidHexadecimal, KeyId, OwnedDocument, Revision,
};
pub use crate::value::mapping::Emit;
pub use collection::CollectionDocument;
pub use traits::{Document, OwnedDocuments};
