//! The traits and builders that programs call. Each call becomes a [`Request`](crate::request::Request), in [`handle`].
//!
//! The crate's root re-exports these modules, and they re-export the types of the lower folders that a program names.

#[cfg(feature = "access")]
pub mod access;
pub mod admin;
#[cfg(feature = "async")]
mod awaitable;
pub mod circulate;
pub mod connection;
pub mod document;
pub mod field;
pub mod find;
pub mod handle;
pub mod keyvalue;
pub mod permissions;
pub mod pubsub;
pub mod schema;
pub mod search;
pub mod transaction;
mod view_macros;

// The items of these modules that only our other crates use.
#[cfg(feature = "access")]
pub use access::{validators::Validators, write::WriteHost};
pub use admin::grant::permissions_of;
pub use circulate::queue::{Backlog, Queue};
#[cfg(feature = "async")]
pub use find::non_atomic::modify_in_batches_async;
pub use find::{filter_watch::FilterWatch, non_atomic::modify_in_batches};
