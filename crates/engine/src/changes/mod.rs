//! The changes of a database: the logs that record them, and the readers that follow or wait for them.
//!
//! A reader sends a `ChangeRequest`. The engine answers at once, with the position of its subject, and never waits. A long poll
//! registers with the [`Waiters`] under the [`Topic`] of its subject, and repeats the request each time that it is woken.
//!
//! | subject | position | topic |
//! |---|---|---|
//! | database, transactions | an id of the [`TransactionLog`] | commits |
//! | documents | the version of a subscription in [`live`] | its filter |
//! | keys | the [version](crate::kv::KeyValueStore::version) of the key-value store | keys, or commits if it is replicated |
//!
//! Two other tables hold what no such reader needs. The [`history`] has before-images for point-in-time restores. The
//! [change log](crate::documents::change_log) of a collection is node-local, and retained until its lazy indexes have read it.

pub mod epoch;
pub mod gaps;
pub mod history;
pub mod live;
mod log;
mod record;
pub mod retention;
#[cfg(feature = "access")]
mod snapshot_cipher;
mod waiters;

pub use log::{TransactionLog, list};
pub use record::{COLLECTIONS_MAX, KeyRecord, Record, TRANSACTIONS_TABLE, verify};
pub use waiters::{FilterHash, Registration, Topic, Waiters};
