//! The connection traits, implemented once for every [`Service`](crate::request::Service).
//!
//! A handle type implements the small traits of this module. The blanket implementations turn each method of the connection traits
//! into a request.

mod database;
mod storage;

#[cfg(feature = "async")]
pub use database::{AsyncDatabaseHandle, AsyncPubSubHandle};
pub use database::{DatabaseHandle, PubSubHandle};
#[cfg(feature = "async")]
pub use storage::AsyncStorageHandle;
pub use storage::StorageHandle;
