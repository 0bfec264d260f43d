//! The key-value store of a database: entries in memory over rows of the database.
//!
//! Operations are executed in memory, one after the other, or several [`together`]. A [`journal`] has each change before it is
//! acknowledged. A thread of the storage
//! [writes](write) what has changed, when the configuration says so, and removes what has expired.

mod cache;
mod command;
mod entry;
mod flush;
mod journal;
mod snapshot;
mod store;
mod tables;
mod transaction;
mod verify;

pub use entry::{Entry, row_key_of};
pub use snapshot::Moment;
pub use store::KeyValueStore;
pub use tables::{EXPIRATIONS_TABLE, KEYS_TABLE};
pub use verify::{expiration, verify};
