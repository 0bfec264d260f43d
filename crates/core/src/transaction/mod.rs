//! Transactions: atomic batches of document operations, and the records of committed ones.

mod executed;
mod modification;
mod operation;
#[doc(hidden)]
pub mod reads;
mod shards;
mod token;
#[allow(clippy::module_inception)] // named after its main type
mod transaction;

pub use executed::{
    ChangedDocument, ChangedKey, Changes, DocumentChanges, DocumentChangesIntoIter,
    DocumentChangesIter, Executed,
};
pub use modification::{Modification, Modified, Mutation, Target};
pub use operation::{Command, Operation, OperationResult};
pub use shards::shard_of_push;
pub use token::WriteToken;
pub use transaction::Transaction;
