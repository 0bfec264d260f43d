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
mod numeric;
mod operation;
pub mod set;
mod target;
mod transaction;
mod value;

pub use crate::key::timestamp::Timestamp;
#[cfg(feature = "async")]
pub use keyvalue::AsyncKeyValue;
pub use keyvalue::KeyValue;
pub use list::KeyRange;
pub use numeric::{IncompatibleTypeError, Numeric};
pub use operation::{Command, KeyCheck, KeyOperation, KeyStatus, Output, SetCommand};
pub use transaction::{AppliedWithKeys, KeyCondition, KeyTransaction};
pub use value::Value;
