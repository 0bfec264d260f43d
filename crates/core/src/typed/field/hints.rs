//! Implementations that only make the compiler say what to write instead. `tests/ui/filters.rs` has the messages.

use std::cmp::Ordering;

use super::{Field, Fields, Static};
use crate::catalog::Collection;
use crate::typed::schema::Ref;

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

/// The paths below a [`Ref`]. There are none, and the compiler lists this field as the only available one.
#[derive(Debug)]
pub struct BehindRef {
    /// The advice.
    pub a_ref_is_only_an_id_so_use_include_or_a_second_query: (),
}

impl<D: Collection + 'static> Fields for Ref<D> {
    type Paths<C: 'static> = BehindRef;

    fn paths<C: 'static>(_: Static) -> Self::Paths<C> {
        BehindRef {
            a_ref_is_only_an_id_so_use_include_or_a_second_query: (),
        }
    }
}
