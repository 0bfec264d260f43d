//! Writes: the [`Write`] request, its operations on documents, and the reads of closures.

mod modification;
mod operation;
mod pending_commits;
#[doc(hidden)]
pub mod reads;
mod shards;
mod token;
mod transaction;
mod upsert;
#[allow(clippy::module_inception)] // named after its type
mod write;

pub use modification::{Modification, Modified, Mutation, Target};
pub use operation::{Command, Operation, OperationResult};
pub use pending_commits::PendingCommits;
pub use shards::{checkpoint_namespace, shard_of_push};
pub use token::WriteToken;
pub use transaction::Transaction;
pub use upsert::{UpsertCommand, UpsertResult};
pub use write::{Applied, KeyWrite, Write};
