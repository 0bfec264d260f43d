//! The key-value store: bytes and numbers under string keys, with atomic operations and expiration.
//!
//! Programs use [`KeyValue`] or [`AsyncKeyValue`]. Most methods build one [`KeyOperation`], for which a backend returns
//! an [`Output`]. A [`KeyTransaction`] combines several.

pub mod get;
pub mod increment;
#[allow(clippy::module_inception)] // named after its main trait
mod keyvalue;
pub mod list;
pub mod namespaced;
pub mod set;
mod target;

pub use crate::request::keyvalue::{
    AppliedWithKeys, Command, IncompatibleTypeError, KeyCheck, KeyCondition, KeyOperation,
    KeyRange, KeyStatus, KeyTransaction, Numeric, Output, SetCommand, Value,
};
pub use crate::value::key::timestamp::Timestamp;
#[cfg(feature = "async")]
pub use keyvalue::AsyncKeyValue;
pub use keyvalue::KeyValue;
