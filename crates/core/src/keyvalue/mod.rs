//! The key-value store: values and numbers under text keys, each changed by one atomic operation.
//!
//! [`KeyValue`] and [`AsyncKeyValue`] are what a program uses. Most of their methods end in one operation, a
//! [`KeyOperation`], which is what a backend executes and answers with an [`Output`]. A [`KeyTransaction`] has several.

pub mod get;
pub mod increment;
#[allow(clippy::module_inception)] // the room's main trait
mod keyvalue;
pub mod list;
pub mod namespaced;
mod numeric;
mod operation;
pub mod set;
mod target;
mod timestamp;
mod transaction;
mod value;

#[cfg(feature = "async")]
pub use keyvalue::AsyncKeyValue;
pub use keyvalue::KeyValue;
pub use list::KeyRange;
pub use numeric::{IncompatibleTypeError, Numeric};
pub use operation::{Command, KeyCheck, KeyOperation, KeyStatus, Output, SetCommand};
pub use timestamp::Timestamp;
pub use transaction::{AppliedWithKeys, KeyCondition, KeyTransaction};
pub use value::Value;
