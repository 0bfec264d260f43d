//! The traits and functions that the code of the derives calls. The derives themselves are in the crate `bonsaidb-macros`.

#![allow(missing_docs, clippy::missing_errors_doc)] // Only generated code names these items.

#[cfg(feature = "access")]
pub mod access;
pub mod decoder;
pub mod fields;
pub mod index;
pub mod json;
#[cfg(feature = "schemars")]
pub mod json_schema;
pub mod lints;
mod probe;

pub use probe::Probe;
