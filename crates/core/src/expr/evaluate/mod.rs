//! The evaluation of [filters](crate::expr::syntax), sort keys and updates on documents.
//!
//! An [`Evaluator`] first *binds* an expression to a collection: it resolves names, and converts constants to the types of their
//! fields. Then it evaluates the result on one [`Row`] at a time.
//!
//! Invariants:
//! 1. An expression means what it would on the decoded Rust value. Stored bytes are read directly only where that is the same.
//! 2. A comparison with constants is a test of key bytes against ranges, so a scan and an index cannot disagree.
//! 3. A type that is no key is compared by its [description](crate::value::types). An order or an equality agrees with Rust's, or
//!    is refused with the remedy. A path that ends at a key describes nothing.
//! 4. Logic has two values. No order comparison matches `None`, and `!=` does.

mod affinity;
mod bind;
mod coerce;
mod column;
mod derived;
#[cfg(feature = "json")]
mod dropped;
mod dynamic;
mod edited;
mod equality;
mod errors;
mod evaluator;
mod field_key;
mod field_sets;
mod fingerprint;
mod fuel;
#[cfg(feature = "json")]
mod json_form;
mod location;
#[cfg(feature = "json")]
mod named_fields;
mod normal;
mod predicate;
mod ranges;
mod row;
mod slot;
mod step;
mod stored;
mod stored_time;
mod updater;

pub use self::column::Column;
pub(crate) use self::derived::Links;
pub use self::derived::{GroupBinder, Numeric, Related, bytes_of, element_keys};
pub use self::edited::{Before, Edited};
pub(crate) use self::errors::edit_distance;
pub use self::evaluator::Evaluator;
pub(crate) use self::evaluator::Source;
pub use self::field_sets::{ChangedFields, FieldBits, ReadFields};
#[cfg(feature = "json")]
pub use self::json_form::Conversion;
pub(crate) use self::location::path_of;
#[cfg(feature = "json")]
pub use self::named_fields::NamedField;
pub use self::predicate::{OtherTest, Predicate, RangeTest};
pub use self::ranges::{KeyRange, contains as ranges_contain};
pub use self::row::{Contents, Row};
pub use self::updater::Updater;
