//! The changes of a database: the transaction log that records them, and the readers that follow or wait for them.

pub mod epoch;
pub mod gaps;
pub mod history;
pub mod live;
mod log;
pub mod notifier;
mod record;
pub mod retention;
#[cfg(feature = "access")]
mod snapshot_cipher;

pub use log::{TransactionLog, list};
pub use record::{COLLECTIONS_MAX, KeyRecord, Record, TRANSACTIONS_TABLE, verify};
