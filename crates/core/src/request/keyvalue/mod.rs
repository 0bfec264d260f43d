//! The operations of the key-value store, their values and their results.

mod numeric;
mod operation;
mod range;
mod transaction;
mod value;

pub use numeric::{IncompatibleTypeError, Numeric};
pub use operation::{Command, KeyCheck, KeyOperation, KeyStatus, Output, SetCommand};
pub use range::KeyRange;
pub use transaction::{AppliedWithKeys, KeyCondition, KeyTransaction};
pub use value::Value;
