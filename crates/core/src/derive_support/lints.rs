//! Marker traits behind the compile-time warnings of `#[derive(Collection)]` and `#[derive(View)]`: for a missing serde
//! derive, and for a view that its collection does not list.
//!
//! This is autoref specialization. `check` on a `&&&Probe<T>` resolves to the first trait that applies to `T`: the
//! expected one, a deprecated one that the derive generates, or [`Fallback`].

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Probe;
use crate::typed::schema::View;

/// Expected of collections that are serialized by default.
pub trait IsSerialized {
    /// Passes without a warning.
    fn check(&self) {}
}

impl<T: Serialize + DeserializeOwned> IsSerialized for &&Probe<T> {}

/// A collection whose derive knows all of its views.
pub trait Lists {}

/// A collection that lists the view `V`.
pub trait ListsView<V> {}

/// Expected of views.
pub trait IsListed {
    /// Passes without a warning.
    fn check(&self) {}
}

impl<T: View<Collection: ListsView<T>>> IsListed for &&Probe<T> {}

/// Selected for a reference whose field lacks `#[references]`.
pub trait IsUndeclaredReference {
    /// Warns.
    #[deprecated(
        note = "the database does not check this reference: add `#[references(on_delete = \
                restrict)]`, `cascade` or `clear`, or `#[references(unchecked)]`"
    )]
    fn check(&self) {}
}

impl<T: crate::typed::schema::Reference> IsUndeclaredReference for &&Probe<T> {}

/// Selected for a reference in a nested type, an enum or a tuple struct.
pub trait IsNestedReference {
    /// Warns.
    #[deprecated(
        note = "the database does not check this reference: move it to a named field of the \
                collection's own struct, or add `#[references(unchecked)]`"
    )]
    fn check(&self) {}
}

impl<T: crate::typed::schema::Reference> IsNestedReference for &&Probe<T> {}

/// The fallback for all other types.
pub trait Fallback {
    /// Passes without a warning.
    fn check(&self) {}
}

impl<T> Fallback for Probe<T> {}
