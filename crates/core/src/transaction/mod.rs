//! Transactions: atomic batches of document operations, and the records of committed ones.

mod executed;
mod operation;
mod shards;
mod token;
#[allow(clippy::module_inception)] // named after its main type
mod transaction;

pub use executed::{
    ChangedDocument, ChangedKey, Changes, DocumentChanges, DocumentChangesIntoIter,
    DocumentChangesIter, Executed,
};
pub use operation::{Command, Operation, OperationResult};
pub use token::WriteToken;
pub use transaction::Transaction;
