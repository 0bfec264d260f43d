//! The shared implementation of the public connection traits. It turns method calls into `Request` values, so an
//! embedded or remote connection only has to execute those, as a [`Service`](crate::request::Service).
//!
//! A handle type implements the small traits of this module. The blanket implementations turn each method of the connection traits
//! into a request.

mod database;
mod storage;
mod transaction;

#[cfg(feature = "async")]
pub use database::{AsyncDatabaseHandle, AsyncPubSubHandle};
pub use database::{DatabaseHandle, PubSubHandle};
#[cfg(feature = "async")]
pub use storage::AsyncStorageHandle;
pub use storage::StorageHandle;
