//! Macros and small helpers, which know nothing of databases.

pub mod any_error;
#[cfg(feature = "async")]
pub(crate) mod awaitable;
pub(crate) mod by_key;
pub(crate) mod clock;
mod conversions;
mod debug_fields;
#[doc(hidden)]
pub mod hex;
#[doc(hidden)]
pub mod opaque;
pub(crate) mod platform;
mod setters;
