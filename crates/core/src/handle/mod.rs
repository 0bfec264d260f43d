//! The adapter from the public connection traits to request values, shared by embedded and remote handles. A
//! [`Service`](crate::request::Service) executes the requests.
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
