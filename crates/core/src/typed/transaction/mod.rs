//! Transactions: closures that read and write ([`Transact`]), batches of operations ([`Transaction`]), and the records of
//! committed ones ([`Executed`]). The [`Steps`] of a schema are closures that run once in each database.
//!
//! Closures are serializable, by optimistic concurrency control: they read a snapshot, their writes are buffered, and the commit
//! validates their reads.
//!
//! # Rules of closures
//!
//! A push gets its id at once, so a repeated attempt, or a closure with many pushes, leaves a gap in the ids. Deleting a
//! document and inserting its id again cascades; overwriting does not. A closure reads each id that it names. So there, a
//! deletion by id and an insert under an id also need the permission `Get`.
//!
//! Dropping the future of a nested closure undoes only its own writes.
//!
//! Queries use indexes as they do outside. Only memory limits their number: the reads of an attempt may take three eighths of
//! `memory_bytes` (51 MiB by default), but at least 16 MiB. That is room for over 100,000 queries, or about 15,000 of a
//! collection with expiry or access rules. All clients of a database share that limit. Beyond it, a read fails with
//! `LimitExceeded`.
//!
//! An `update` or `delete` by filter may take three eighths of `memory_bytes` (51 MiB by default), but at least 16 MiB, counted
//! as 512 bytes for each document plus the contents that it must read.
//!
//! # Closures over the network
//!
//! A repeated attempt fetches up to 256 of its former documents with one request. A closure runs again if the server ends its
//! attempt, and after a failover. A commit whose response is lost is never applied twice.
//!
//! # Unique keys
//!
//! `UniqueKeyViolation` names the value and the document that has it. A session that may read neither document sees only the
//! names of the fields, unless it has sent the value in a new document and the schema has no validators.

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
