//! Expressions on documents: filters, orders and updates.
//!
//! - [`syntax`]: their trees, and their text form.
//! - [`evaluate`]: their binding to the type of a collection, and their evaluation on a document.
//! - `reflect`: the tables by which the derives describe a type to the evaluation.

pub mod evaluate;
#[doc(hidden)]
pub(crate) mod reflect;
pub mod syntax;
