//! Macros and small helpers, which know nothing of databases.

pub mod any_error;
pub(crate) mod by_key;
pub(crate) mod clock;
mod debug_fields;
pub mod hex;
mod if_async;
mod impl_from;
pub mod one_or_many;
pub mod opaque;
pub(crate) mod platform;
mod setters;

// Rust exports a macro only from the crate's root, so each has a hidden name there.
pub use crate::{
    __debug_fields as debug_fields, __if_async as if_async, __impl_from as impl_from,
    __setters as setters,
};
