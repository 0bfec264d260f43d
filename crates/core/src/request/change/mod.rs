//! The changes that committed transactions have made, and the requests that wait for them.

mod batch;
mod executed;
mod watch;

pub use batch::{ChangesError, TransactionsAfter};
pub use executed::{
    ChangedDocument, ChangedKey, Changes, DocumentChanges, DocumentChangesIntoIter,
    DocumentChangesIter, Executed,
};
pub use watch::WatchRequest;
