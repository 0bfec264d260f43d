//! Predicates that test whether an [`Error`] is a unique key violation of a view, or a write conflict in a collection.

use crate::Error;
use crate::catalog::{self, HasSchema};
use crate::value::document::Header;

impl Error {
    /// Returns true if this is a [`UniqueKeyViolation`](Self::UniqueKeyViolation) of `View` as
    /// `connection`'s schema knows it.
    pub fn is_unique_key_error<View: catalog::View, C: HasSchema>(&self, connection: &C) -> bool {
        match self {
            Self::UniqueKeyViolation { view, .. } => connection
                .schematic()
                .view::<View>()
                .is_ok_and(|registered| registered.view_name() == *view),
            _ => false,
        }
    }

    /// Returns the stored document's header if this is a
    /// [`DocumentConflict`](Self::DocumentConflict) in `Collection`.
    pub fn conflicting_document<Collection: catalog::Collection>(&self) -> Option<Header> {
        match self {
            Self::DocumentConflict(collection, header)
                if *collection == Collection::collection_name() =>
            {
                Some((**header).clone())
            }
            _ => None,
        }
    }
}
