//! Mappings: the index entries of map/reduce views, which map functions emit and queries return.

mod emit;
mod entry;
mod mappings;
mod serialized;

pub use emit::Emit;
pub use entry::{CollectionMap, Map, MappedValue};
pub use mappings::{Mappings, MappingsIntoIter, MappingsIter};
pub use serialized::{MappedSerializedDocuments, MappedSerializedValue, Serialized};
