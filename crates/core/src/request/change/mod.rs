//! The one way to learn of changes: a [`ChangeRequest`] names a [`Subject`] and the position that the reader has seen, and a
//! [`Change`] answers it.

mod executed;
mod request;
mod response;

pub use executed::{
    ChangedDocument, ChangedKey, Changes, DocumentChanges, DocumentChangesIntoIter,
    DocumentChangesIter, Executed,
};
pub use request::{ChangeRequest, Matching, Subject};
pub use response::{Change, ChangesError, Discontinuity};
