//! The traits with which the code of `#[index(..)]` names the types of nested and lower-case fields.

use std::borrow::Cow;
use std::sync::Arc;

pub use crate::catalog::declared_index::{Declaration, DeclaredColumn};
use crate::value::key::Lowercase;

/// A field of a struct. `NAME` is a hash of its Rust name.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no field of this name that an index can reach",
    label = "unknown field",
    note = "check the spelling, and add `#[derive(Fields)]` to `{Self}`",
    note = "the field must be as visible as its struct, and cannot be within a variant of an enum"
)]
pub trait NestedField<const NAME: u64> {
    /// The type of the field, without its `Option`.
    type Value;
    /// Whether the field is optional, given whether its parent is.
    type Presence<Parent: Presence>: Presence;

    fn get(&self) -> Option<&Self::Value>;
}

#[diagnostic::do_not_recommend]
impl<const NAME: u64, T: NestedField<NAME>> NestedField<NAME> for Box<T> {
    type Value = T::Value;
    type Presence<Parent: Presence> = T::Presence<Parent>;

    fn get(&self) -> Option<&Self::Value> {
        T::get(self)
    }
}

/// Whether a path leads through an `Option`, as a type.
pub trait Presence {
    /// `T` or `Option<T>`.
    type Of<T>;

    const IS_OPTIONAL: bool;

    fn wrap<T>(value: Option<T>) -> Self::Of<T>;
}

#[derive(Debug)]
pub enum Required {}

#[derive(Debug)]
pub enum Optional {}

impl Presence for Required {
    type Of<T> = T;

    const IS_OPTIONAL: bool = false;

    fn wrap<T>(value: Option<T>) -> T {
        value.expect("a path without options has a value")
    }
}

impl Presence for Optional {
    type Of<T> = Option<T>;

    const IS_OPTIONAL: bool = true;

    fn wrap<T>(value: Option<T>) -> Option<T> {
        value
    }
}

/// Text that has a key in lower case.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not text, and has no lower case",
    label = "neither a string nor an optional one",
    note = "for a list of strings, write `each(lower(field))`"
)]
pub trait Lower {
    type Key;

    fn lower(&self) -> Self::Key;
}

macro_rules! impl_lower {
    ($($text:ty),+) => {$(
        impl Lower for $text {
            type Key = Lowercase;

            fn lower(&self) -> Lowercase {
                Lowercase::new(self)
            }
        }
    )+};
}

impl_lower!(String, Box<str>, Arc<str>, Cow<'_, str>);

impl<T: Lower<Key = Lowercase>> Lower for Option<T> {
    type Key = Option<Lowercase>;

    fn lower(&self) -> Self::Key {
        self.as_ref().map(T::lower)
    }
}
