//! The schema catalog: definitions of collections and views, independent of any connection.

pub mod api;
mod attachments;
mod caller_types;
mod collection;
mod conflicts;
pub(crate) mod declared_index;
mod definition;
mod erased_view;
mod expiry;
mod expiry_keys;
mod foreign_key;
mod ids;
pub(crate) mod implicit_index;
pub mod index;
mod json_codec;
pub mod keep;
mod mapped_documents;
pub(crate) mod other_types;
pub mod reductions;
mod reference;
#[doc(hidden)]
pub mod reference_field;
mod removed_fields;
#[cfg(feature = "access")]
pub mod rules;
mod schema;
mod schematic;
pub mod search;
mod shared_index;
pub mod steps;
mod summary;
pub mod unknown_fields;
mod update_policy;
pub mod upgrade;
pub mod versions;
mod view;
mod view_error;

pub use attachments::AttachmentDefinition;
pub use caller_types::CallerTypes;
#[cfg(feature = "schemars")]
pub use collection::Describe;
pub use collection::{BorrowId, Collection, Decode, DefaultSerialization, WriteId};
pub use definition::{CollectionDefinition, DescribedCollection, NextId};
pub use erased_view::Serialized;
pub use expiry::{ExpiryDefinition, ExpiryTime};
#[cfg(feature = "json")]
pub(crate) use json_codec::ContentsSlot;
#[cfg(feature = "json")]
pub use json_codec::FromJson;
pub use json_codec::JsonDocuments;
pub use mapped_documents::{
    MappedDocument, MappedDocuments, MappedDocumentsIter, ViewMapping, ViewMappings,
};
pub use reference::Ref;
pub use schema::Schema;
pub use schematic::{HasSchema, Schematic};
pub use summary::{CollectionSummary, Database, SchemaSummary, ViewSummary};
pub use update_policy::ViewUpdatePolicy;
pub use view::{View, ViewKind};
pub use view_error::Error;
