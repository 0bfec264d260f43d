//! Schemas: the collections and views of a database.

#[doc(hidden)]
pub mod checked;
mod collection;
#[doc(hidden)]
pub mod contents;
mod entry;
mod insert_error;
pub mod json;
mod list;
mod mapped_view;
mod migration;
mod named;
pub(crate) mod names;
pub mod reductions;
mod reference;
#[allow(clippy::module_inception)] // the room's main trait
mod schema;
mod schematic;
mod serialized;
mod summary;
#[doc(hidden)]
pub mod upgrade;
pub mod versions;
pub mod view;

pub use bonsaidb_macros::{Collection, Schema, View, ViewSchema};
pub use collection::{Collection, DefaultSerialization};
#[cfg(feature = "async")]
pub use entry::AsyncEntry;
pub use entry::{Entry, EntryInsert, EntryUpdate};
pub use insert_error::InsertError;
#[cfg(feature = "async")]
pub use list::AsyncList;
pub use list::List;
#[cfg(feature = "async")]
pub use migration::AsyncMigration;
pub use migration::{Migrated, Migration};
pub use named::NamedCollection;
pub use names::{
    Authority, CollectionName, InvalidNameError, Name, Qualified, QualifiedName, SchemaName,
    ViewName,
};
pub use reference::{Nameable, NamedReference};
pub use schema::Schema;
pub use schematic::Schematic;
#[doc(hidden)]
pub use schematic::{DescribedCollection, NextId};
pub use serialized::SerializedCollection;
pub use summary::{CollectionSummary, SchemaSummary, ViewSummary};
/// The name that older guides have for [`DefaultViewSerialization`].
#[doc(no_inline)]
pub use view::DefaultViewSerialization as DefaultSerializedView;
pub use view::map::{Map, MappedValue, ViewMappedValue};
pub use view::{
    CollectionMapReduce, DefaultViewSerialization, MapReduce, ReduceResult, SerializedView, View,
    ViewMapResult, ViewSchema,
};
