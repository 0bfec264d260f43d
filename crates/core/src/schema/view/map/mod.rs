//! Mappings: the view entries that map functions emit and queries return.

mod documents;
mod mappings;
mod serialized;

pub use documents::{MappedDocument, MappedDocuments, MappedDocumentsIter};
pub use mappings::{Mappings, MappingsIntoIter, MappingsIter};
pub(crate) use serialized::decoded_value;
pub use serialized::{MappedSerializedDocuments, MappedSerializedValue, Serialized};

use crate::document::{CollectionDocument, CollectionHeader, Header, OwnedDocument};
use crate::schema::{Collection, View, ViewSchema};

/// A key and a value that a document emitted.
#[derive(Eq, PartialEq, Debug)]
pub struct Map<K = (), V = ()> {
    /// The header of the document.
    pub source: Header,
    /// The key.
    pub key: K,
    /// The value.
    pub value: V,
}

impl<K, V> Map<K, V> {
    /// Returns the mapping.
    pub const fn new(source: Header, key: K, value: V) -> Self {
        Self { source, key, value }
    }
}

/// A key and a value that a document of a known collection emitted.
#[derive(Eq, PartialEq, Debug)]
pub struct CollectionMap<PrimaryKey, K = (), V = ()> {
    /// The header of the document.
    pub source: CollectionHeader<PrimaryKey>,
    /// The key.
    pub key: K,
    /// The value.
    pub value: V,
}

/// A mapping of a view.
pub type ViewMapping<V> = CollectionMap<
    <<V as View>::Collection as Collection>::PrimaryKey,
    <V as View>::Key,
    <V as View>::Value,
>;

/// A mapping of a view with the document that emitted it.
pub type MappingWithDocument<V> = (ViewMapping<V>, OwnedDocument);

/// A mapping of a view with the deserialized document that emitted it.
pub type MappingWithCollectionDocument<V> =
    (ViewMapping<V>, CollectionDocument<<V as View>::Collection>);

/// The mappings that a query returns.
pub type ViewMappings<V> = Vec<ViewMapping<V>>;

/// A key and a value.
#[derive(Clone, Eq, PartialEq, Debug)]
pub struct MappedValue<K, V> {
    /// The key.
    pub key: K,
    /// The value.
    pub value: V,
}

impl<K, V> MappedValue<K, V> {
    /// Returns the pair.
    pub const fn new(key: K, value: V) -> Self {
        Self { key, value }
    }
}

/// A key and a value as a view's reduce function sees them.
pub type ViewMappedValue<'doc, V> =
    MappedValue<<V as ViewSchema>::MappedKey<'doc>, <<V as ViewSchema>::View as View>::Value>;
