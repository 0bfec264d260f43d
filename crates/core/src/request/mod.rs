//! The internal request model: each database operation is a [`Request`] or [`StorageRequest`] value with a
//! [`Response`], and the [`Service`] trait executes it.
//!
//! Each request states, by exhaustive methods, the permissions that it needs, its [`Effect`] and its [`Scope`]. Authorization,
//! sharding and routing are services that wrap another one. A type that is a service gets the connection traits for free.
//!
//! Programs do not need this module. It is for code that wraps, forwards or observes every operation.

#[cfg(feature = "async")]
mod blocking;
mod context;
mod database;
mod effect;
mod response;
mod service;
mod storage;
mod watch;

#[cfg(feature = "async")]
pub use blocking::{Blocking, block_on};
pub use context::RequestContext;
pub use database::{CompactionTarget, Request, Scope};
pub use effect::Effect;
pub use response::Response;
#[cfg(feature = "async")]
pub use service::AsyncService;
pub use service::{PAGE_BYTES, Service};
pub use storage::StorageRequest;

pub use crate::permissions::needs::{DataUse, Needs, Resource};
pub use watch::WatchRequest;
