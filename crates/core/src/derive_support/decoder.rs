//! The function by which the planner checks that a document deserializes as its collection's type, and finds its natural id.

use super::Probe;
use crate::catalog::Decode;
use crate::typed::schema::SerializedCollection;
use crate::typed::schema::natural_id::natural_id;

/// The method of a `&Probe<C>` where `C` is a [`SerializedCollection`].
pub trait Typed {
    fn decoder(&self) -> Option<Decode>;
}

impl<C: SerializedCollection> Typed for Probe<C> {
    fn decoder(&self) -> Option<Decode> {
        Some(|bytes| natural_id::<C>(&C::deserialize(bytes)?))
    }
}

/// The method of a `&Probe<C>` where documents are bytes.
pub trait Untyped {
    fn decoder(&self) -> Option<Decode> {
        None
    }
}

impl<C> Untyped for &Probe<C> {}
