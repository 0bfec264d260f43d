//! A view's index entries (*mappings*), which map functions emit and queries return.

mod decode;

pub use crate::catalog::{
    MappedDocument, MappedDocuments, MappedDocumentsIter, ViewMapping, ViewMappings,
};
use crate::typed::document::{CollectionDocument, OwnedDocument};
use crate::typed::schema::{View, ViewSchema};
pub use crate::value::mapping::{
    CollectionMap, Map, MappedSerializedDocuments, MappedSerializedValue, MappedValue, Mappings,
    MappingsIntoIter, MappingsIter, Serialized,
};
pub(crate) use decode::decoded_value;

/// A mapping of a view with the document that emitted it.
pub type MappingWithDocument<V> = (ViewMapping<V>, OwnedDocument);

/// A mapping of a view with the deserialized document that emitted it.
pub type MappingWithCollectionDocument<V> =
    (ViewMapping<V>, CollectionDocument<<V as View>::Collection>);

/// A key and a value as a view's reduce function sees them.
pub type ViewMappedValue<'doc, V> =
    MappedValue<<V as ViewSchema>::MappedKey<'doc>, <<V as ViewSchema>::View as View>::Value>;
