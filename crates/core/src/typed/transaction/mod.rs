//! Transactions: closures that read and write ([`Transact`]), batches of operations ([`Transaction`]), and the records of
//! committed ones ([`Executed`]). The [`Steps`] of a schema are closures that run once in each database.
//!
//! Closures are serializable, by optimistic concurrency control: they read a snapshot, their writes are buffered, and the commit
//! validates their reads.

mod backoff;
pub(crate) mod beside;
mod lent;
mod reads;
mod retry;
mod service;
mod state;
#[doc(hidden)]
pub mod step_tx;
mod steps;
mod tx;
mod workspace;
mod writes;

pub use self::steps::{FormerName, StepResult, Steps};
pub(crate) use self::tx::other_database;
#[cfg(feature = "async")]
pub use self::{retry::AsyncTransact, tx::AsyncTx};
pub use self::{retry::Transact, tx::Tx};
pub use crate::request::change::{
    ChangedDocument, ChangedKey, Changes, DocumentChanges, DocumentChangesIntoIter,
    DocumentChangesIter, Executed,
};
pub use crate::request::write::{Command, Operation, OperationResult, Transaction, WriteToken};
