//! The public API for defining a schema in Rust: its collections of documents, and its views (map/reduce indexes).

mod bulk_insert;
#[doc(hidden)]
pub mod contents;
mod entry;
#[doc(hidden)]
pub mod index_support;
pub mod json;
mod list;
mod migration;
mod named;
mod operations;
mod serialized;
mod unknown_fields;
pub mod view;

#[cfg(feature = "async")]
pub use self::{
    entry::AsyncEntry, list::AsyncList, migration::AsyncMigration,
    unknown_fields::unknown_fields_async,
};
pub use crate::catalog::{
    Collection, CollectionSummary, DefaultSerialization, Schema, SchemaSummary, Schematic, View,
    ViewSummary, index, reductions, versions,
};
pub use crate::catalog::{ExpiryTime, Ref, reference_field::Reference};
pub use crate::error::InsertError;
pub use crate::value::mapping::{Map, MappedValue};
pub use crate::value::names::{
    Authority, CollectionName, InvalidNameError, Name, Qualified, QualifiedName, SchemaName,
    ViewName,
};
pub use crate::value::record::{Nameable, NamedReference};
pub use bonsaidb_macros::{Collection, Schema, View, ViewSchema};
pub use entry::{Entry, EntryInsert, EntryUpdate};
pub use list::List;
pub use migration::{Migrated, Migration};
pub use named::NamedCollection;
pub use serialized::SerializedCollection;
pub use unknown_fields::unknown_fields;
/// A former name of [`DefaultViewSerialization`].
#[doc(no_inline)]
pub use view::DefaultViewSerialization as DefaultSerializedView;
pub use view::map::ViewMappedValue;
pub use view::{
    CollectionMapReduce, DefaultViewSerialization, MapReduce, ReduceResult, SerializedView,
    ViewMapResult, ViewSchema,
};
