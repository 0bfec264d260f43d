//! Implementations that only make the compiler say what to write instead. `tests/ui/filters.rs` has the messages.

use std::cmp::Ordering;

use super::Field;

/// The right side of `==` or `<` after a field. No type implements it.
#[diagnostic::on_unimplemented(
    message = "a field is compared by a method, and not by an operator",
    label = "write `.eq(..)` for `==`, or `.ne(..)`, `.lt(..)`, `.le(..)`, `.gt(..)`, `.ge(..)`",
    note = "an operator gives a `bool`, and the database needs a condition"
)]
pub trait UseMethod {}

impl<C, T, P, R: UseMethod> PartialEq<R> for Field<C, T, P> {
    fn eq(&self, _: &R) -> bool {
        false
    }
}

impl<C, T, P, R: UseMethod> PartialOrd<R> for Field<C, T, P> {
    fn partial_cmp(&self, _: &R) -> Option<Ordering> {
        None
    }
}
