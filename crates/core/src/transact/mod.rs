//! Serializable transactions as closures: see [`Transact`].
//!
//! Concurrency control is optimistic. The closure's writes are buffered, and the commit validates its reads.

mod backoff;
mod documents;
mod queries;
mod retry;
mod tx;
mod workspace;

#[cfg(feature = "async")]
pub use self::{retry::AsyncTransact, tx::AsyncTx};
pub use self::{retry::Transact, tx::Tx};
