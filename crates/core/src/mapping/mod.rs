//! Mappings: the entries that map functions emit and view queries return.

mod emit;
mod entry;
mod mappings;
mod serialized;

pub use emit::Emit;
pub use entry::{CollectionMap, Map, MappedValue};
pub use mappings::{Mappings, MappingsIntoIter, MappingsIter};
pub use serialized::{MappedSerializedDocuments, MappedSerializedValue, Serialized};
