//! The Redis-like key-value store of a database: a write-back cache over a table of entries and an expiration index.
//!
//! Operations run in the [`cache`], singly or as a [`transaction`]. The [`journal`] records each change before it is
//! acknowledged. A background thread [flushes](flush) dirty entries by the persistence policy, and deletes expired
//! ones. A replicated database bypasses the cache, and uses the [`tables`] directly.

mod cache;
mod command;
mod entry;
mod flush;
mod journal;
mod repair;
mod schedule;
mod snapshot;
mod store;
mod tables;
#[cfg(test)]
mod tests;
mod transaction;
mod verify;

pub use entry::{Entry, row_key_of};
pub(crate) use repair::repair;
pub use snapshot::KvSnapshot;
pub use store::KeyValueStore;
pub use tables::{EXPIRATIONS_TABLE, KEYS_TABLE};
pub(crate) use transaction::LockedWrite;
pub use verify::{expiration, verify};
