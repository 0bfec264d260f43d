//! The internal request model: each database operation is a [`Request`] or [`StorageRequest`] value with a
//! [`Response`], and the [`Service`] trait executes it.
//!
//! Each request states, by exhaustive methods, the permissions that it needs, its [`Effect`] and its [`Scope`]. Authorization,
//! sharding and routing are services that wrap another one. A type that is a service gets the connection traits for free.

#[cfg(feature = "async")]
mod blocking;
pub mod change;
mod context;
mod database;
mod effect;
pub mod keyvalue;
pub mod limits;
pub mod migration;
pub(crate) mod needs;
mod other_types;
pub mod page;
pub mod query;
mod read_level;
mod response;
mod service;
mod storage;
pub mod write;

#[cfg(feature = "async")]
pub use blocking::{Blocking, block_on};
pub use context::RequestContext;
pub use database::{CompactionTarget, Request, Scope};
pub use effect::Effect;
pub use needs::{DataUse, Needs, Resource};
pub use read_level::{Bookmark, ReadLevel};
pub use response::Response;
#[cfg(feature = "async")]
pub use service::AsyncService;
pub use service::{PAGE_BYTES, Service};
pub use storage::StorageRequest;
