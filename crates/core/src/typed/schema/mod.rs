//! The definition of data as Rust types: collections of documents, their indexes and views, and schemas.
//!
//! Derive [`Collection`](macro@Collection) for a type, and [`SerializedCollection`] stores and reads its values. A
//! [`Schema`](macro@Schema) lists the collections of a database. A [`view`] is an index that functions of your own compute.

mod bulk_insert;
mod entry;
mod list;
mod migration;
mod named;
pub(crate) mod natural_id;
mod operations;
mod serialized_collection;
mod unknown_fields;
pub mod versions;
pub mod view;

#[cfg(feature = "async")]
pub use self::{
    entry::AsyncEntry, list::AsyncList, migration::AsyncMigration,
    unknown_fields::unknown_fields_async,
};
pub use crate::catalog::{
    Collection, CollectionSummary, DefaultSerialization, Schema, SchemaSummary, Schematic, View,
    ViewSummary, reductions,
};
pub use crate::catalog::{ExpiryTime, Ref, reference_field::Reference};
pub use crate::error::InsertError;
pub use crate::value::document::{Nameable, NamedReference};
pub use crate::value::mapping::{Map, MappedValue};
pub use crate::value::names::{
    Authority, CollectionName, InvalidNameError, Name, Qualified, QualifiedName, SchemaName,
    ViewName,
};
pub use bonsaidb_macros::{Collection, Schema, View, ViewSchema};
pub use entry::{Entry, EntryInsert, EntryUpdate};
pub use list::List;
pub use migration::{Migrated, Migration};
pub use named::NamedCollection;
pub use serialized_collection::SerializedCollection;
pub use unknown_fields::unknown_fields;
/// A former name of [`DefaultViewSerialization`].
#[doc(no_inline)]
pub use view::DefaultViewSerialization as DefaultSerializedView;
pub use view::map::ViewMappedValue;
pub use view::{
    CollectionMapReduce, DefaultViewSerialization, MapReduce, ReduceResult, SerializedView,
    ViewMapResult, ViewSchema,
};
