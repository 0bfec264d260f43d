//! The key-value store of a database: entries in memory over rows of the database.
//!
//! Operations are executed in memory, one after the other, or several [`together`]. A [`journal`] has each change before it is
//! acknowledged. A thread of the storage
//! [writes](write) what has changed, when the configuration says so, and removes what has expired.

mod command;
mod entry;
mod journal;
mod memory;
mod persistence;
mod replicated;
mod store;
mod together;
mod verify;
mod write;

pub use entry::{Entry, row_key_of, split_row_key};
pub use persistence::{KeyValuePersistence, PersistenceThreshold};
pub use store::{EXPIRATIONS_TABLE, KEYS_TABLE, KeyValueStore, Moment};
pub use verify::{expiration, verify};
