//! Writes: atomic batches of operations on documents.

mod modification;
mod operation;
#[doc(hidden)]
pub mod reads;
mod shards;
mod token;
mod transaction;

pub use modification::{Modification, Modified, Mutation, Target};
pub use operation::{Command, Operation, OperationResult};
pub use shards::shard_of_push;
pub use token::WriteToken;
pub use transaction::Transaction;
