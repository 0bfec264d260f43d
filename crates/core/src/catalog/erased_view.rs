//! The object-safe, byte-level interface of a view (a map/reduce index), through which the engine calls the
//! application's `map` and `reduce` functions without their Rust types.

use crate::catalog::index::IndexDefinition;
use crate::catalog::reductions::Shape;
use crate::catalog::{Error, ViewKind, ViewUpdatePolicy};
use crate::value::document::BorrowedDocument;
use crate::value::key::{KeyDescription, KeyLayout};
use crate::value::mapping;
use crate::value::names::{CollectionName, ViewName};

/// A view whose types were erased.
pub trait Serialized: Send + Sync {
    /// Returns the collection whose documents are mapped.
    fn collection(&self) -> CollectionName;
    /// Returns the description of the view's keys.
    fn key_description(&self) -> KeyDescription;
    /// Returns the layout of the view's keys.
    fn key_layout(&self) -> KeyLayout {
        KeyLayout::Other(format!("the key of `{}`", self.view_name()))
    }
    /// Returns the name of the format that values have, if it is known.
    fn value_format(&self) -> Option<&'static str> {
        None
    }
    /// Returns the shape of the values, for tools.
    fn value_shape(&self) -> Shape {
        Shape::Plain
    }

    /// Returns the update policy.
    fn update_policy(&self) -> ViewUpdatePolicy;
    /// Makes an `#[index(..)]` eager, because a foreign key uses it.
    #[doc(hidden)]
    fn make_eager(&mut self) {}
    /// Returns the version of the view's functions.
    fn version(&self) -> u64;
    /// Returns whether reduced values may depend on how mappings are grouped.
    fn is_approximate(&self) -> bool {
        false
    }
    /// Returns the kind of the view's functions.
    #[doc(hidden)]
    fn kind(&self) -> ViewKind {
        ViewKind::Custom
    }
    /// Returns the definition of an `#[index(..)]`, with which queries can use it.
    #[doc(hidden)]
    fn index_definition(&self) -> Option<&IndexDefinition> {
        None
    }

    /// Returns the name of the view.
    fn view_name(&self) -> ViewName;

    /// Returns the encoded mappings of `document`.
    ///
    /// # Errors
    ///
    /// [`Error::KeySerialization`], or [`Error::Core`] with the map function's error.
    fn map(&self, document: &BorrowedDocument<'_>) -> Result<Vec<mapping::Serialized>, Error>;

    /// Fails if `document` does not decode, independently of the map function.
    ///
    /// # Errors
    ///
    /// [`Error::Core`] with the reason.
    #[allow(unused_variables)]
    fn check_document(&self, document: &BorrowedDocument<'_>) -> Result<(), Error> {
        Ok(())
    }

    /// Reduces encoded keys and values to one encoded value.
    ///
    /// # Errors
    ///
    /// [`Error::KeySerialization`], or [`Error::Core`] with the reduce function's error.
    fn reduce(&self, mappings: &[(&[u8], &[u8])], rereduce: bool) -> Result<Vec<u8>, Error>;
}
